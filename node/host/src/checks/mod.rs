//! Runs a health check once and returns its result.
//!
//! A service that does not answer in time is unhealthy, so a timeout is `fail`. If the probe itself
//! cannot run (no such program, invalid URL), the verdict is `unknown`.
//!
//! - `command`, `http`, `tcp`, `dns`, `icmp` and `container` test a service.
//! - `host_checks`, `averages`, `processes`, `disk`, `file`, `log`, `smart` and `systemd_unit` test the host.
//! - `items` lists what a pattern covers.
//! - `masking` removes secrets from the results.
//! - `tools` gives checks access to the agent's own state (`Own`), for example for `mesh` checks.
//! - [`crate::plugins`] runs plugins.

mod averages;
pub(super) mod certificates;
mod command;
mod container;
mod disk;
mod dns;
mod file;
mod host_checks;
pub(crate) mod http;
mod http_body;
mod http_redirects;
pub(crate) mod icmp;
mod items;
mod log;
mod log_file;
mod masking;
pub(crate) mod processes;
pub(crate) mod result;
mod smart;
mod systemd_unit;
mod tcp;
mod tls;
pub mod tools;

pub use result::CheckRun;

use crate::{
    environment::Environment,
    plugins as plugin,
    process::bounded_output::beginning,
    secrets::{Mask, Secrets},
    system::shortage::{self, Shortage},
};
use protocol::{
    agent::Observation,
    document::{
        Check, Probe,
        host_probes::{ExitCodes, FileOptions, ProcessOptions},
        network_probes::RequestOptions,
    },
    types::{health_report::STARTING, verdict::Verdict},
};
use result::{Unanswered, timed_out};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};
use tokio::time;
use tools::Tools;

/// Limit for the summary. It is short, because gossip repeats it often.
const SUMMARY_MAX_BYTES: usize = 200;

/// Runs a check once, within its timeout.
///
/// If a command does not end by itself, the call can take up to [`process::RunOptions::longest`].
///
/// [`process::RunOptions::longest`]: crate::process::RunOptions::longest
pub async fn run_check(check: &Check, environment: &Environment, tools: &Tools) -> CheckRun {
    observe(check, environment, tools, None).await.0
}

/// Like [`run_check`], and returns what else the run has found. It masks the `secrets` of the host.
pub async fn observe(
    check: &Check,
    environment: &Environment,
    tools: &Tools,
    secrets: Option<&Secrets>,
) -> (CheckRun, Option<Observation>) {
    let (started, facts) = (Instant::now(), &tools.facts);
    let was_short = shortage::of_descriptors();
    facts.run_memory().expire();
    let may_quote = masking::may_quote(&check.probe);
    let mask = secrets.filter(|_| may_quote).map(Secrets::mask_without_warning).unwrap_or_default();
    let (mut run, mut observation) = match check.probe.items() {
        Some(items) => match time::timeout(check.timeout, items::list(facts, items)).await {
            Ok(Ok((run, names))) => (run, Some(Observation::Items(names))),
            Ok(Err(why)) => (CheckRun::new(Verdict::Unknown, why), None),
            Err(_elapsed) => (CheckRun::new(Verdict::Unknown, timed_out(check.timeout)), None),
        },
        None => Box::pin(probe(check, environment, tools, &mask)).await,
    };
    if may_quote {
        masking::mask_and_cut(&mut run, &mask);
    }
    // Older hosts read this prefix, so no mask may change it.
    if observation == Some(Observation::Starting) {
        run.summary.insert_str(0, STARTING);
    }
    if run.verdict != Verdict::Pass
        && let Some(why) = lacks_resources(&check.probe, was_short)
    {
        run = CheckRun::new(Verdict::Unknown, format!("{why}: {}", run.summary));
        observation.take_if(|found| *found == Observation::Starting);
    }
    if run.verdict != Verdict::Fail && observation == Some(Observation::Refusal) {
        observation = None;
    }
    run.summary = summary_of(&run.summary);
    run.took = started.elapsed();
    (run, observation)
}

/// The secrets that a check needs, as variables with the names `secret:NAME`.
pub fn secrets_named_in(probe: &Probe) -> BTreeSet<String> {
    use crate::http_request::secrets_in_texts;
    if let Probe::Request(_, options) = probe {
        let mut names = secrets_in_texts(options.headers.values().chain(&options.body));
        names.extend(options.login.iter().map(|(_, secret)| secret.to_string()));
        names
    } else if let Probe::Socket(probe) = probe {
        secrets_in_texts(probe.send.iter())
    } else {
        BTreeSet::new()
    }
}

async fn probe(
    check: &Check,
    environment: &Environment,
    tools: &Tools,
    mask: &Mask,
) -> (CheckRun, Option<Observation>) {
    let (limit, facts) = (check.timeout, &tools.facts);
    let request = async |probe, options: &RequestOptions| {
        ask_server(limit, http::probe(&tools.http, (probe, options), environment, limit)).await
    };
    let run = match &check.probe {
        Probe::Command(command) => {
            command::run(command, ExitCodes::Plugin, environment, limit, mask).await
        }
        Probe::CommandWith(command, codes) => {
            command::run(command, *codes, environment, limit, mask).await
        }
        Probe::Http(probe) => return request(probe, &RequestOptions::default()).await,
        Probe::HttpWith(probe, tls) => {
            let mut options = RequestOptions::default();
            options.tls.clone_from(tls);
            return request(probe, &options).await;
        }
        Probe::Request(probe, options) => return request(probe, options).await,
        Probe::Tcp { address } => return ask_server(limit, tcp::probe(address, limit)).await,
        Probe::Socket(probe) => {
            return ask_server(limit, tcp::exchange(&tools.http, probe, environment, limit)).await;
        }
        Probe::Dns(probe) => in_time(limit, dns::probe(probe, limit)).await,
        Probe::Icmp(probe) => in_time(limit, icmp::probe(probe, limit)).await,
        Probe::Smart(probe) => smart::probe(probe, environment, limit).await,
        Probe::Process(probe) => {
            in_time(limit, processes::probe(facts, check, probe, &ProcessOptions::default())).await
        }
        Probe::ProcessWith(probe, options) => {
            in_time(limit, processes::probe(facts, check, probe, options)).await
        }
        Probe::Unit(name) | Probe::UnitWith { name, .. } => {
            let only_failed = matches!(check.probe, Probe::UnitWith { only_failed: true, .. });
            // A slow systemd says nothing about the unit.
            let late = |_elapsed| {
                (CheckRun::new(Verdict::Unknown, format!("systemctl {}", timed_out(limit))), None)
            };
            return time::timeout(limit, systemd_unit::probe(facts, check, name, only_failed))
                .await
                .unwrap_or_else(late);
        }
        Probe::Container(probe) => {
            let late = |_elapsed| (CheckRun::new(Verdict::Unknown, timed_out(limit)), None);
            return time::timeout(limit, container::probe(facts, check, probe))
                .await
                .unwrap_or_else(late);
        }
        Probe::Disk(probe) => in_time(limit, disk::probe(facts, check, probe, false)).await,
        Probe::Mount(probe) => in_time(limit, disk::probe(facts, check, probe, true)).await,
        Probe::DiskWith(probe, options) if options.must_be_writable => {
            in_time(limit, disk::probe_writable(facts, check, probe, options.must_be_mounted)).await
        }
        Probe::DiskWith(probe, options) => {
            in_time(limit, disk::probe(facts, check, probe, options.must_be_mounted)).await
        }
        Probe::Memory(limits) => host_checks::memory(facts, limits),
        Probe::Load(probe) => host_checks::load(facts, probe, true),
        Probe::TotalLoad(probe) => host_checks::load(facts, probe, false),
        Probe::Cpu(average, of) => {
            or_unknown(limit, averages::cpu(facts, check, *average, *of)).await
        }
        Probe::Swap(average) => or_unknown(limit, averages::swap(facts, check, *average)).await,
        Probe::Link(name) => host_checks::link(name),
        Probe::File(probe) => {
            in_time(limit, file::probe(facts, check, probe, &FileOptions::default())).await
        }
        Probe::FileWith(probe, options) => {
            in_time(limit, file::probe(facts, check, probe, options)).await
        }
        Probe::Log(probe) => or_unknown(limit, log::probe(facts, check, probe, environment)).await,
        Probe::Each(..) | Probe::Remote(..) => {
            CheckRun::new(Verdict::Unknown, "only a running agent can divide this check")
        }
        Probe::Plugin(probe) => plugin::scan(check, probe, environment, tools, mask).await,
        Probe::Aggregate(_) => {
            CheckRun::new(Verdict::Unknown, "aggregates are computed by the leader, not on a host")
        }
        Probe::Job(_) => {
            CheckRun::new(Verdict::Unknown, "jobs are monitored by the leader, not on a host")
        }
        Probe::Mesh(probe) => match &tools.own {
            Some(own) => {
                let looked = async {
                    let (verdict, summary) = probe.judge(&own.measure(*probe).await);
                    CheckRun::new(verdict, summary)
                };
                in_time(limit, looked).await
            }
            None => CheckRun::new(Verdict::Unknown, "only a running agent can check the mesh"),
        },
        Probe::Alert(probe) => match &tools.own {
            Some(own) => {
                let (verdict, summary) = own.alerts(probe);
                CheckRun::new(verdict, summary)
            }
            None => CheckRun::new(Verdict::Unknown, "only a running agent receives alerts"),
        },
    };
    (run, None)
}

/// For a probe that connects to a server.
async fn ask_server(
    timeout: Duration,
    probe: impl Future<Output = Result<CheckRun, Unanswered>>,
) -> (CheckRun, Option<Observation>) {
    match time::timeout(timeout, probe).await {
        Ok(Ok(run)) => (run, None),
        Ok(Err(Unanswered { verdict, why, is_refused })) => {
            (CheckRun::new(verdict, why), is_refused.then_some(Observation::Refusal))
        }
        Err(_elapsed) => (CheckRun::new(Verdict::Fail, timed_out(timeout)), None),
    }
}

/// For a probe whose own trouble says nothing about its service.
async fn or_unknown(
    timeout: Duration,
    probe: impl Future<Output = Result<CheckRun, String>>,
) -> CheckRun {
    let found =
        time::timeout(timeout, probe).await.unwrap_or_else(|_elapsed| Err(timed_out(timeout)));
    found.unwrap_or_else(|why| CheckRun::new(Verdict::Unknown, why))
}

/// Whether the agent itself may have caused a bad result.
fn lacks_resources(probe: &Probe, before: Option<Shortage>) -> Option<Shortage> {
    if matches!(probe, Probe::Alert(_) | Probe::Mesh(_)) {
        return None;
    }
    let forks = || starts_process(probe).then(shortage::of_processes).flatten();
    before.or_else(shortage::of_descriptors).or_else(forks)
}

pub const fn starts_process(probe: &Probe) -> bool {
    matches!(probe, Probe::Command(_) | Probe::CommandWith(..) | Probe::Plugin(_) | Probe::Smart(_))
}

async fn in_time(timeout: Duration, probe: impl Future<Output = CheckRun>) -> CheckRun {
    match time::timeout(timeout, probe).await {
        Ok(found) => found,
        Err(_elapsed) => CheckRun::new(Verdict::Fail, timed_out(timeout)),
    }
}

/// Returns one short line without control characters, safe to show anywhere.
fn summary_of(text: &str) -> String {
    let printable: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    beginning(printable.trim(), SUMMARY_MAX_BYTES).to_owned()
}

#[cfg(test)]
pub(super) mod tests;
