//! The `process` check: counts processes, as `pgrep -x`, `pgrep -f` and `pgrep -u` find them.

use crate::checks::result::CheckRun;
use node_net::identity::token;
use node_system::{
    HostResult, account,
    facts::{
        Facts,
        processes::{self, Process},
    },
};
use protocol::{
    document::{Check, Thresholds, spec::ProcessSpec},
    types::verdict::Verdict,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

/// The kernel counts processor time in steps of 10 ms, so a shorter period says little.
const PERIOD_MIN: Duration = Duration::from_secs(1);

/// The processor time of each process at the last run, and their use until then.
#[derive(Default)]
struct CpuSample {
    at: Option<Instant>,
    times: BTreeMap<i32, Duration>,
    percent: Option<u32>,
}

/// How many processes the output lists.
const NAMED_MAX: usize = 20;

pub(super) async fn probe(facts: &Facts, check: &Check, probe: &ProcessSpec) -> CheckRun {
    let found = match find(facts, probe).await {
        Ok(found) => found,
        Err(reason) => return CheckRun::new(Verdict::Unknown, reason),
    };
    let mut run = judge(probe, &found);
    if probe.memory_kib != Thresholds::default() {
        let kib = u32::try_from(found.iter().map(|one| one.rss_bytes >> 10).sum::<u64>())
            .unwrap_or(u32::MAX);
        run = run.limited(
            ("memory", kib, "KB"),
            probe.memory_kib,
            format!("using {} MiB of memory", kib >> 10),
        );
    }
    if probe.cpu_percent != Thresholds::default()
        && let Some(percent) =
            facts.run_memory().lock::<CpuSample>(check).await.update(&facts.places().proc, &found)
    {
        run = run.limited(
            ("cpu", percent, "%"),
            probe.cpu_percent,
            format!("using {percent} % of a core"),
        );
    }
    run
}

impl CpuSample {
    /// The use since the last run, in percent of one core.
    fn update(&mut self, proc: &Path, found: &[Process]) -> Option<u32> {
        let period = self.at.map(|at| at.elapsed());
        let is_known = |one: &Process| self.times.contains_key(&one.pid);
        if period.is_none_or(|period| period >= PERIOD_MIN) || !found.iter().any(is_known) {
            let times: BTreeMap<i32, Duration> = found
                .iter()
                .filter_map(|one| Some((one.pid, processes::cpu_time(proc, one.pid)?)))
                .collect();
            let used: Duration = times
                .iter()
                .map(|(pid, now)| {
                    now.saturating_sub(self.times.get(pid).copied().unwrap_or_default())
                })
                .sum();
            // The start of a service says nothing about its load.
            let period = period.filter(|_| found.iter().any(is_known));
            let percent = period.map(|period| {
                u32::try_from(used.as_millis() * 100 / period.as_millis().max(1))
                    .unwrap_or(u32::MAX)
            });
            *self = Self { at: Some(Instant::now()), times, percent };
        }
        self.percent
    }
}

pub(crate) async fn find(facts: &Facts, probe: &ProcessSpec) -> HostResult<Vec<Process>> {
    let uid = match &probe.user {
        None => None,
        Some(user) => Some(account::id_of(user, false).await?),
    };
    let needs_all = probe.pidfile.is_none() || probe.children;
    let all = if needs_all { facts.processes().await } else { Arc::new(Ok(Vec::new())) };
    let (proc, probe) = (facts.places().proc.clone(), probe.clone());
    let search = move || {
        let all = all.as_ref().as_ref()?;
        let named = probe.pidfile.as_deref().map(|path| in_pidfile(&proc, path)).transpose()?;
        let wanted = |one: &&Process| {
            !one.is_dead()
                && uid.is_none_or(|uid| one.uid == uid)
                && fits(&proc, &probe, one)
                && !(probe.host_only && processes::is_in_container(&proc, one.pid))
        };
        let candidates = named.as_ref().map_or(all.as_slice(), Option::as_slice);
        let mut found: Vec<Process> = candidates.iter().filter(wanted).cloned().collect();
        if probe.oldest {
            found.sort_by_key(|one| (one.started_after_seconds, one.pid));
            found.truncate(1);
        }
        if probe.children {
            add_descendants(&mut found, all);
        }
        Ok(found)
    };
    node_disk::blocking::run_blocking(search).await?
}

/// A missing or empty file names no process.
fn in_pidfile(proc: &Path, path: &str) -> HostResult<Option<Process>> {
    use std::{io::Read, os::unix::fs::OpenOptionsExt};
    let mut bytes = Vec::new();
    let flags = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
    let file = std::fs::File::options().read(true).custom_flags(flags).open(path);
    match file.and_then(|file| file.take(64).read_to_end(&mut bytes)) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            return Err(format!("{path}: {error}").into());
        }
        Ok(_) | Err(_) => {}
    }
    let text = String::from_utf8_lossy(&bytes);
    let Some(word) = text.split_whitespace().next() else { return Ok(None) };
    let pid = word
        .parse()
        .ok()
        .filter(|pid| *pid > 0)
        .ok_or_else(|| format!("{path} does not begin with the ID of a process"))?;
    Ok(processes::one(proc, pid))
}

fn add_descendants(found: &mut Vec<Process>, all: &[Process]) {
    let mut known: BTreeSet<i32> = found.iter().map(|one| one.pid).collect();
    let mut next = 0;
    while let Some(parent) = found.get(next).map(|one| one.pid) {
        found.extend(
            all.iter()
                .filter(|one| one.parent == parent && !one.is_dead() && known.insert(one.pid))
                .cloned(),
        );
        next += 1;
    }
}

fn fits(proc: &Path, probe: &ProcessSpec, process: &Process) -> bool {
    probe.name.as_ref().is_none_or(|name| process.has_name(proc, name))
        && probe.pattern.as_ref().is_none_or(|pattern| pattern.fits(&process.whole_command(proc)))
}

fn judge(probe: &ProcessSpec, found: &[Process]) -> CheckRun {
    let count = u32::try_from(found.len()).unwrap_or(u32::MAX);
    let wanted = match (probe.min, probe.max) {
        (min, None) => format!("at least {min}"),
        (min, Some(max)) if min == max => format!("exactly {min}"),
        (min, Some(max)) => format!("{min} to {max}"),
    };
    let what = [
        probe.name.as_ref().map(|name| format!("called {name}")),
        probe.pattern.as_ref().map(|pattern| format!("matching {pattern}")),
        probe.user.as_ref().map(|user| format!("of {user}")),
        probe.pidfile.as_ref().map(|path| format!("named in {path}")),
        probe.children.then(|| "with children".to_owned()),
    ];
    let what: Vec<String> = what.into_iter().flatten().collect();
    let noun = if count == 1 { "process" } else { "processes" };
    let verdict = if probe.allows(count) { Verdict::Pass } else { Verdict::Fail };
    let mut summary = format!("{count} {noun} {}", what.join(", "));
    if verdict != Verdict::Pass {
        summary = format!("{summary}; wanted {wanted}");
    }
    let line = |one: &Process| {
        format!(
            "{} {} {}\n",
            one.pid,
            one.user,
            token::redacted(&protocol_changes::shown_command(one.quotable_command()))
        )
    };
    CheckRun {
        output: found.iter().take(NAMED_MAX).map(line).collect(),
        ..CheckRun::new(verdict, summary)
    }
    .with("processes", f64::from(count), "", [None, probe.max.map(f64::from)])
}
