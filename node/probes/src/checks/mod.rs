//! Runs a health check once and returns its result.
//!
//! A service that does not answer in time is unhealthy, so a timeout is `fail`. If the probe itself
//! cannot run (no such program, invalid URL), the verdict is `unknown`.
//!
//! - `command`, `http`, `tcp`, `dns`, `icmp` and `container` test a service.
//! - `host_checks`, `averages`, `processes`, `disk`, `file`, `log`, `smart` and `systemd_unit` test the host.
//! - `site` asks the sites of a web server, and `listener` watches ports without a connection.
//! - `work` watches the processes and visitors of a running service. `program` also asks its manager.
//! - `items` lists what a pattern covers, and `bindings` what `each` means on this host. `volumes` adds those that are missing.
//! - `bound_probe` asks a unit on its current address. `service` asks its manager, and `judged` has the result.
//! - `resting` leaves out a request that would start a service, and `remote_rest` does so for other hosts.
//! - `launched` finds the stop of a service that a runbook would start with a program of the user.
//! - `masking` removes secrets from the results, and `watched` gives them to the watcher.
//! - `tools` gives checks access to the agent's own state (`Own`), for example for `mesh` checks.
//! - [`crate::plugins`] runs plugins.

pub(crate) mod averages;
mod bindings;
mod bound_probe;
mod command;
mod container;
mod disk;
mod dns;
mod file;
mod file_content;
mod guard;
pub(crate) mod host_checks;
pub(crate) mod http;
mod http_body;
mod http_json;
mod http_redirects;
pub(crate) mod icmp;
mod items;
mod judged;
mod launched;
mod listener;
mod log;
mod log_copies;
mod log_file;
mod log_position;
mod masking;
pub(crate) mod processes;
mod program;
mod remote_rest;
mod resting;
pub(crate) mod result;
mod service;
pub mod site;
mod site_log;
mod site_placeholder;
mod site_turns;
mod site_visit;
mod smart;
pub(crate) mod systemd_unit;
mod tcp;
mod tls;
pub mod tools;
mod volumes;
pub mod watched;
pub(crate) mod work;

pub use launched::{RunningLaunch, consider_stop};
pub use protocol_watch::SocketState;
pub use remote_rest::socket_state;
pub use result::CheckRun;
pub use {bound_probe::address_of, judged::Judged};

use crate::{plugins as plugin, service_watch::targets};
use bound_probe::BoundRun;
use node_system::{
    HostError, HostResult,
    environment::Environment,
    facts::shortage::{self, Shortage},
    process::bounded_output::beginning,
    secrets::{Mask, Secrets},
};
use protocol::{
    agent::Observation,
    document::{Check, Probe, host_probes::ExitCodes, spec::ServiceName},
    types::{health_report::STARTING, text_order::in_order, verdict::Verdict},
};
use protocol_watch::{Finding, ServiceId};
use result::{Unanswered, timed_out};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};
use tokio::time;
use tools::Tools;

/// Limit for the summary. It is short, because gossip repeats it often.
const SUMMARY_MAX_BYTES: usize = 200;

/// How long it may take to find the state of a service after the time limit of a check.
const STATE_WITHIN: Duration = Duration::from_secs(30);

/// Runs a check once, within its timeout, and returns what else the run has found. It masks the `secrets` of the host.
pub async fn run_spec(
    check: &Check,
    environment: &Environment,
    tools: &Tools,
    secrets: Option<&Secrets>,
) -> (CheckRun, Option<Observation>) {
    let judged = run_with_details(check, environment, tools, secrets).await;
    (judged.run, judged.observation)
}

/// Like [`run_spec`], with the state of the service.
pub async fn run_with_details(
    check: &Check,
    environment: &Environment,
    tools: &Tools,
    secrets: Option<&Secrets>,
) -> Judged {
    let (started, facts) = (Instant::now(), &tools.facts);
    let was_short = facts.shared::<shortage::LatestLook>().of_descriptors();
    facts.run_memory().expire();
    let may_quote = check.items().is_none() && check.probe.secrets().may_be_quoted;
    let mask = secrets.filter(|_| may_quote).map(Secrets::mask_without_warning).unwrap_or_default();
    let judged = async {
        match check.items() {
            Some(items) => Judged::from(
                match time::timeout(check.timeout, items::list(facts, check, items)).await {
                    Ok(Ok((run, names))) => (run, Some(Observation::Items(names))),
                    Ok(Err(why)) => (CheckRun::new(Verdict::Unknown, why), None),
                    Err(_elapsed) => {
                        (CheckRun::new(Verdict::Unknown, timed_out(check.timeout)), None)
                    }
                },
            ),
            None => Box::pin(judge(check, environment, tools, &mask)).await,
        }
    };
    let Judged { mut run, mut observation, mut details, awaits_restart, source } =
        Box::pin(resting::unless_it_starts(tools, check, judged)).await;
    if may_quote {
        masking::mask_and_cut(&mut run, &mask);
    }
    if matches!(check.probe, Probe::Log(_)) && run.verdict == Verdict::Fail {
        run.summary = protocol_changes::without_private_parts(&run.summary);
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
    details.is_starting = observation == Some(Observation::Starting);
    Judged { run, observation, details, awaits_restart, source }
}

/// Runs the probe, and considers the state of its service.
async fn judge(check: &Check, environment: &Environment, tools: &Tools, mask: &Mask) -> Judged {
    let (facts, watched) = (&tools.facts, check.watched_service());
    if watched.is_none() && !bound_probe::is_bound(check) && !check.probe.is_learned() {
        return Judged::from(Box::pin(probe(check, environment, tools, mask)).await);
    }
    let ask = |check: Check, environment: Environment| async move {
        Box::pin(probe(&check, &environment, tools, mask)).await
    };
    let judged = async {
        if let Probe::Site(spec) = &check.probe {
            return site::probe(tools, check, &spec.name, environment).await;
        } else if let Probe::Program(spec) = &check.probe {
            return Box::pin(program::probe(facts, check, &spec.name, environment)).await;
        } else if let (Probe::Work(_), Some(service)) = (&check.probe, &watched) {
            return Box::pin(work::probe(facts, check, service, environment)).await;
        }
        if let (Probe::Process(_), Some(service)) = (&check.probe, &watched) {
            Box::pin(launched::record_if_running(facts, service)).await?;
        }
        let Some(name) = bound_probe::unit_of(check) else {
            let probed = Box::pin(probe(check, environment, tools, mask)).await;
            let name = watched.as_ref().map_or("", ServiceName::as_str);
            let judged = service::of_container(facts, (check, name), environment, probed.into());
            return judged.await.map_err(HostError::from);
        };
        service::accept(facts, &ServiceId::unit(&name), environment);
        let bound = if bound_probe::is_bound(check) {
            bound_probe::run(facts, (check, &name), environment, ask).await?
        } else {
            let probed = ask(check.clone(), environment.clone()).await;
            BoundRun { judged: probed.into(), address: targets::address(&check.probe) }
        };
        match &watched {
            Some(_) => service::of_unit(facts, check, &name, bound).await,
            None => Ok(bound.judged),
        }
    };
    let limit = check.timeout + STATE_WITHIN;
    let judged =
        time::timeout(limit, judged).await.unwrap_or_else(|_elapsed| Err(timed_out(limit).into()));
    judged.unwrap_or_else(|why| {
        let finding =
            Finding::new(Verdict::Unknown, format!("the state of the service is unknown: {why}"));
        finding.about(watched.as_ref().map_or("", ServiceName::as_str), None).into()
    })
}

/// The secrets that a check needs, as variables with the names `secret:NAME`.
pub fn secrets_of(probe: &Probe) -> BTreeSet<String> {
    let secrets = probe.secrets();
    let mut names = node_system::templates::secrets_in_texts(secrets.texts.into_iter());
    names.extend(secrets.names.iter().map(ToString::to_string));
    names
}

async fn probe(
    check: &Check,
    environment: &Environment,
    tools: &Tools,
    mask: &Mask,
) -> (CheckRun, Option<Observation>) {
    let (limit, facts) = (check.timeout, &tools.facts);
    if check.from.is_some() {
        return (
            CheckRun::new(Verdict::Unknown, "only a running agent can divide this check"),
            None,
        );
    }
    let run = match &check.probe {
        Probe::Command(probe) => {
            let codes = probe.exit_codes.unwrap_or(ExitCodes::Plugin);
            command::run(&probe.command, codes, environment, limit, mask).await
        }
        Probe::Http(probe) => {
            return ask_server(limit, http::probe(&tools.http, probe, environment, limit)).await;
        }
        Probe::Tcp(probe) => {
            return ask_server(limit, tcp::exchange(&tools.http, probe, environment, limit)).await;
        }
        Probe::Dns(probe) => in_time(limit, dns::probe(probe, limit)).await,
        Probe::Icmp(probe) => in_time(limit, icmp::probe(probe, limit)).await,
        Probe::Smart(probe) => smart::probe(probe, environment, limit).await,
        Probe::Process(probe) => in_time(limit, processes::probe(facts, check, probe)).await,
        Probe::Unit(unit) => {
            // A slow systemd says nothing about the unit.
            let found = time::timeout(limit, systemd_unit::probe(facts, check, unit)).await;
            let found = found
                .unwrap_or_else(|_elapsed| Err(format!("systemd {}", timed_out(limit)).into()));
            return judged::probed(found.unwrap_or_else(|why| Finding::new(Verdict::Unknown, why)));
        }
        Probe::Container(probe) => {
            let found = time::timeout(limit, container::probe(facts, check, probe)).await;
            return judged::probed(
                found.unwrap_or_else(|_elapsed| Finding::new(Verdict::Unknown, timed_out(limit))),
            );
        }
        Probe::Disk(probe) if probe.writable => {
            in_time(limit, disk::probe_writable(facts, check, probe)).await
        }
        Probe::Disk(probe) => in_time(limit, disk::probe(facts, check, probe)).await,
        Probe::Memory(probe) => host_checks::memory(facts, &probe.percent),
        Probe::Load(probe) => host_checks::load(facts, probe),
        Probe::Cpu(probe) => {
            or_unknown(limit, averages::cpu(facts, check, probe.average, probe.of)).await
        }
        Probe::Swap(probe) => or_unknown(limit, averages::swap(facts, check, probe.average)).await,
        Probe::Link(probe) => host_checks::link(&probe.link),
        Probe::File(probe) => in_time(limit, file::probe(facts, check, probe)).await,
        Probe::Log(probe) => or_unknown(limit, log::probe(facts, check, probe, environment)).await,

        Probe::Plugin(probe) => plugin::scan(check, probe, environment, tools, mask).await,
        Probe::Listener(_) | Probe::Site(_) | Probe::Program(_) | Probe::Work(_) => {
            unreachable!("`judge` runs these kinds")
        }
        Probe::Guard(spec) => Box::pin(guard::probe(spec.guard)).await,
        Probe::Aggregate(_) => {
            CheckRun::new(Verdict::Unknown, "aggregates are computed by the leader, not on a host")
        }
        Probe::Job(_) => {
            CheckRun::new(Verdict::Unknown, "jobs are monitored by the leader, not on a host")
        }
        Probe::Mesh(probe) => match &tools.own {
            Some(own) => {
                let looked = async {
                    let (verdict, summary) = probe.part.judge(&own.measure(probe.part).await);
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
    probe: impl Future<Output = HostResult<CheckRun>>,
) -> CheckRun {
    let found = time::timeout(timeout, probe)
        .await
        .unwrap_or_else(|_elapsed| Err(timed_out(timeout).into()));
    found.unwrap_or_else(|why| CheckRun::new(Verdict::Unknown, why))
}

/// Whether the agent itself may have caused a bad result.
fn lacks_resources(probe: &Probe, before: Option<Shortage>) -> Option<Shortage> {
    if matches!(probe, Probe::Alert(_) | Probe::Mesh(_)) {
        return None;
    }
    let forks = || runs_program(probe).then(shortage::of_processes).flatten();
    before.or_else(shortage::of_descriptors).or_else(forks)
}

pub const fn runs_program(probe: &Probe) -> bool {
    matches!(probe, Probe::Command(_) | Probe::Plugin(_) | Probe::Smart(_))
}

async fn in_time(timeout: Duration, probe: impl Future<Output = CheckRun>) -> CheckRun {
    match time::timeout(timeout, probe).await {
        Ok(found) => found,
        Err(_elapsed) => CheckRun::new(Verdict::Fail, timed_out(timeout)),
    }
}

/// Returns one short line without control characters, safe to show anywhere.
fn summary_of(text: &str) -> String {
    let printable: String =
        in_order(text).chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    beginning(printable.trim(), SUMMARY_MAX_BYTES).to_owned()
}

#[cfg(test)]
pub(super) mod tests;
