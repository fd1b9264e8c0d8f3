//! How busy this host is, and what it runs that no check sees.

use crate::{
    coverage::{self, Gaps},
    service_watch::targets,
};
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult, crontabs,
    facts::{
        Facts,
        filesystems::percent,
        load::{cpu_ticks, memory_use},
        service_memory::wall_clock,
    },
};
use protocol::{
    document::{Check, host_probes::CpuTime},
    text::counted,
    types::{numbered, time::Timestamp},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

/// Lines with one of these report already, or belong to the system and leave their work to others.
const NO_OWN_JOB: [&str; 5] =
    ["hearten job run", " --cron 2>/dev/null)", "run-parts", "/run/systemd/system", "debian-sa1"];

const CPU_SAMPLE: Duration = Duration::from_millis(250);
const UNINSTALLED_SHOWN_FOR: Duration = Duration::from_secs(7 * 86_400);
pub const UNWATCHED_MAX: usize = 20;

numbered! {
    /// The shares are percentages.
    pub struct Survey {
        1 => unwatched: Vec<Unwatched>, since Services;
        2 => processor: Option<u32>, since Services;
        3 => memory: Option<u32>, since Services;
        /// Of the root file system.
        4 => disk: Option<u32>, since Services;
        /// Further things that no check sees. An older host couldn't read a new variant of [`Unwatched`].
        5 => notes: Vec<String>, since Work;
        /// The latest events, newest first.
        6 => changes: Vec<protocol_changes::TimelineEvent>, since Releases;
        7 => coverage: Vec<protocol_changes::Coverage>, since WaysBack;
        /// Only for `discover`. A health report has them otherwise.
        8 => risks: Vec<protocol::types::risk::Risk>, since Risks;
    }
}

/// Sent over the network: add variants only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unwatched {
    NoSystemd,
    CronJobs {
        file: String,
        count: usize,
    },
    /// No service and no container has this port.
    Port {
        port: u16,
        program: String,
    },
    Uninstalled {
        service: String,
        at: Timestamp,
    },
}

impl Unwatched {
    /// Returns a description, and the command that helps. The command may be empty.
    pub fn describe(&self) -> (String, String) {
        match self {
            Self::NoSystemd => (
                "its services, because it has no systemd".to_owned(),
                "hearten watch URL".to_owned(),
            ),
            Self::CronJobs { file, count } => {
                // Another host has chosen this text, and people paste the command.
                let plain =
                    Some(file.as_str()).filter(|it| node_system::inventory::is_plain(it, "/._-"));
                let file = plain.unwrap_or("FILE");
                (
                    format!("{} in {file}", counted(*count, "job")),
                    format!("hearten watch --cron {file}"),
                )
            }
            Self::Port { port, program } => (
                format!("port {port} of {program}, which is no service"),
                format!("hearten watch http://ADDRESS:{port}/"),
            ),
            Self::Uninstalled { service, at } => {
                let date = at.to_string();
                let day = date.split('T').next().unwrap_or_default();
                let done = if service.contains("://") { "removed" } else { "uninstalled" };
                (format!("{service}, which was {done} on {day}"), String::new())
            }
        }
    }
}

/// `checks` are those of this host.
pub async fn take(facts: &Facts, checks: &[Check]) -> HostResult<Survey> {
    let before = cpu_ticks(facts, CpuTime::Busy);
    tokio::time::sleep(CPU_SAMPLE).await;
    let ticks = before.ok().zip(cpu_ticks(facts, CpuTime::Busy).ok());
    let addresses = checks.iter().filter_map(|check| targets::address(&check.probe));
    let asked: BTreeSet<u16> =
        addresses.filter_map(|address| address.rsplit_once(':')?.1.parse().ok()).collect();
    let has_systemd = facts.places().systemd.exists();
    let gone = facts.services().ask(|it| it.uninstalled()).into_iter();
    let gone = gone.filter(|(_, at)| wall_clock().since(*at) < UNINSTALLED_SHOWN_FOR);
    let gone = gone.map(|(id, at)| {
        let service =
            if id.is_container() { format!("the container {}", id.name) } else { id.name };
        Unwatched::Uninstalled { service, at }
    });
    let Gaps { ports, mut notes } = coverage::gaps(facts, checks).await?;
    let loss = facts
        .services()
        .ask(|it| it.loss().cloned())
        .filter(|(at, _)| wall_clock().since(*at) < UNINSTALLED_SHOWN_FOR);
    notes.splice(..0, loss.map(|(_, file)| format!("failures from before {file} was damaged")));
    let ports = ports.into_iter().filter(|(port, _)| !asked.contains(port));
    let mut unwatched = Vec::from_iter((!has_systemd).then_some(Unwatched::NoSystemd));
    unwatched.extend(gone);
    let ports = Vec::from_iter(ports.map(|(port, program)| Unwatched::Port { port, program }));
    unwatched.extend(run_blocking(|| Vec::from_iter(cron_jobs())).await?);
    unwatched.extend(ports);
    let rest =
        unwatched.len().saturating_sub(UNWATCHED_MAX) + notes.len().saturating_sub(UNWATCHED_MAX);
    unwatched.truncate(UNWATCHED_MAX);
    notes.truncate(UNWATCHED_MAX);
    notes.extend((rest > 0).then(|| counted(rest, "further thing")));
    Ok(Survey {
        changes: Vec::new(),
        coverage: Vec::new(),
        risks: Vec::new(),
        unwatched,
        notes,
        processor: ticks.map(|(a, b)| percent(b.0.saturating_sub(a.0), b.1.saturating_sub(a.1))),
        memory: memory_use(facts).ok().map(|(used, _)| used),
        disk: facts.space(Path::new("/")).await.as_ref().as_ref().ok().map(|it| it.used_percent),
    })
}

/// The files of this host with jobs that don't report, each with their number.
fn unwatched_crontabs() -> impl Iterator<Item = (PathBuf, usize)> {
    crontabs::read_by_cron().filter_map(|file| {
        let count = own_jobs(&String::from_utf8_lossy(&fs::read(&file).ok()?));
        (count > 0).then_some((file, count))
    })
}

fn cron_jobs() -> impl Iterator<Item = Unwatched> {
    let all = unwatched_crontabs();
    all.map(|(file, count)| Unwatched::CronJobs { file: file.display().to_string(), count })
}

/// Whether this line of a crontab is a job of an admin that doesn't report yet.
pub fn is_own_job(line: &str) -> bool {
    line.trim_start().starts_with(|c: char| c.is_ascii_digit() || "*@-".contains(c))
        && !NO_OWN_JOB.iter().any(|sign| line.contains(sign))
}

fn own_jobs(crontab: &str) -> usize {
    crontab.lines().filter(|line| is_own_job(line)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_jobs_that_do_not_report_are_counted() {
        let crontab = "MAILTO=a\n# 1 * * * * old\n17 * * * * root run-parts /etc/cron.hourly\n\
            @daily /srv/backup\n  */5 * * * * /srv/sync\n0 1 * * * hearten job run dump -- /srv/dump\n";
        assert_eq!(own_jobs(crontab), 2);
    }

    #[test]
    fn odd_name_of_a_file_never_reaches_the_command() {
        let command =
            |file: &str| Unwatched::CronJobs { file: file.to_owned(), count: 1 }.describe().1;
        assert_eq!(command("/etc/cron.d/shop"), "hearten watch --cron /etc/cron.d/shop");
        assert_eq!(command("/etc/cron.d/a;reboot"), "hearten watch --cron FILE");
    }
}
