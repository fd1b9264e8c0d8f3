//! Examines the running agent, and compares it with the other hosts.

mod notifiers;

use crate::context::Daemon;
use futures::StreamExt;
use node_api::{
    concern::{Area, Concern, word},
    peer_messages::{PeerRequest, PeerResponse},
    views::{PeerRow, PeerState, StatusView, full_status::FullStatus, old_recipes, small_mesh},
};
use node_disk::blocking::run_blocking;
use node_net::StreamKind;
use protocol::{
    agent::protection::{Weakness, WeaknessKind},
    codec,
    old_variables::OldVariableUse,
    types::id::PeerId,
};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// With 1,000 hosts that don't answer, asking takes 48 seconds.
const ASKED_AT_ONCE: usize = 64;

const LONG_ROUND_TRIP: Duration = Duration::from_millis(250);

/// Synchronized clocks differ by much less.
const CLOCK_WARNING_MILLIS: u64 = 1_000;

/// From here on, a host should not lead.
const CLOCK_PROBLEM_MILLIS: u64 = 10_000;

async fn recipe_versions(daemon: &Daemon) -> Option<Concern> {
    let signed = {
        let agent = daemon.agent();
        agent.ledger().documents().written_at(agent.ledger().documents().revision())?
    };
    let compare =
        move || node_recipes::load(None).map(|all| old_recipes::note_on_versions(all, &signed));
    let failed = |why: String| {
        Area::Versions.warning("the recipes can't be read", "hearten recipe list").because(why)
    };
    match run_blocking(compare).await {
        Ok(Ok(note)) => note.map(|note| Area::Versions.warning(note, "hearten discover")),
        Ok(Err(error)) => Some(failed(error.to_string())),
        Err(error) => Some(failed(error.to_string())),
    }
}

/// Names the repairs that wait for a person, now or during the outage of a site or zone.
fn silent_places(ledger: &protocol::ledger::Ledger) -> Option<Concern> {
    if let Some(cut_off) = ledger.cut_off() {
        let count = cut_off.silences.len();
        let summary = format!(
            "a whole site or zone is unreachable, so the repairs of {count} hosts wait for a person"
        );
        return Some(
            Area::Agent.warning(summary, format!("hearten incident explain {}", cut_off.storm)),
        );
    }
    let waiting =
        Vec::from_iter(ledger.waiting_for_silent_places().iter().map(ToString::to_string));
    (!waiting.is_empty()).then(|| Area::Agent.ok(format!(
        "if a whole site or zone is unreachable, these wait for `hearten unfreeze`, unless you write `storm_calm`: {}",
        waiting.join(", ")
    )))
}

fn old_variable(OldVariableUse { key, variable, .. }: OldVariableUse) -> Concern {
    let summary = format!("{key} names the old variable {}: {}", variable.old, variable.advice());
    Area::Versions.warning(summary, format!("hearten document show {}", word(key.to_string())))
}

pub(crate) async fn diagnose(daemon: &Daemon) -> Vec<Concern> {
    let (mut findings, notifiers) = tokio::join!(hosts(daemon), notifiers::diagnose(daemon));
    findings.extend(notifiers);
    let now = daemon.now();
    let full = FullStatus::of(&daemon.agent(), now);
    findings.extend(full.setup_concerns());
    findings.push(if daemon.agent().context().has_quorum() {
        let lacks = small_mesh_note(daemon).map(|note| format!("; {note}"));
        Area::Agent.ok(format!("it runs, and the mesh has a quorum{}", lacks.unwrap_or_default()))
    } else {
        Area::Agent.problem(
            "it knows no leader with a quorum: start the missing voters",
            "hearten host list",
        )
    });
    let at = daemon.log_now();
    let weaknesses = daemon.agent().context().weaknesses(at);
    findings.extend(weaknesses.into_iter().map(|Weakness { kind, summary, command }| match kind {
        WeaknessKind::Voters => Area::Agent.warning(summary, command),
        WeaknessKind::Paths => Area::Ports.warning(summary, command),
        WeaknessKind::Secret(_) => Area::Notifiers.warning(summary, command),
    }));
    findings.extend(silent_places(daemon.agent().ledger()));
    findings.extend(crate::cluster::path_survey::finding(daemon));
    findings.extend(recipe_versions(daemon).await);
    let old_variables = OldVariableUse::in_ledger(daemon.agent().ledger());
    findings.extend(old_variables.into_iter().map(old_variable));
    let round_trip = daemon.net().longest_round_trip();
    if round_trip > LONG_ROUND_TRIP {
        let summary = format!(
            "a round trip to another host takes {} ms, and the limit is 400 ms: keep the voters close together",
            round_trip.as_millis()
        );
        findings.push(Area::Ports.warning(summary, "hearten host list"));
    }
    let mut status = StatusView::of(&daemon.agent(), at);
    status.http_problem = daemon.http_problem().clone();
    status.audit_problem = daemon.audit.problem();
    // Each host knows of old ones, and not only the one that has raised the alarm.
    findings.extend(status.own_concerns().into_iter().filter(|it| it.area != Area::Versions));
    // The kernel marks the link if the file was replaced.
    if std::fs::read_link("/proc/self/exe")
        .is_ok_and(|path| path.to_string_lossy().ends_with(" (deleted)"))
    {
        let summary = "the program was replaced, but the agent still runs the old one";
        findings.push(Area::Versions.warning(summary, "systemctl restart hearten"));
    }
    findings
}

fn small_mesh_note(daemon: &Daemon) -> Option<&'static str> {
    let agent = daemon.agent();
    let ledger = agent.ledger();
    small_mesh::note(ledger.roster().members().count())
        .filter(|_| !ledger.is_slice() && ledger.settings().check_in.is_none())
}

async fn hosts(daemon: &Daemon) -> Vec<Concern> {
    let hosts = PeerRow::all(&daemon.agent());
    let mut findings =
        vec![versions(hosts.iter().map(|host| (host.name.as_str(), host.version.as_str())))];
    let asking = futures::stream::iter(hosts).map(|host| async move {
        let is_off = matches!(host.state, PeerState::Stopped | PeerState::Invited);
        (if is_off { None } else { Some(clock_offset(daemon, host.id).await) }, host)
    });
    let (mut asking, mut offsets) = (asking.buffer_unordered(ASKED_AT_ONCE), Vec::new());
    while let Some((answer, PeerRow { name, address, .. })) = asking.next().await {
        match answer {
            Some(Ok(offset)) => offsets.push((offset, name)),
            Some(Err(error)) => {
                let summary = format!(
                    "{name} doesn't answer at {address}/udp: its agent is down, or a firewall blocks the port"
                );
                findings.push(
                    Area::Ports.problem(summary, on_host(&name, "hearten doctor")).because(error),
                );
            }
            None => findings.push(Area::Agent.warning(
                format!("the agent of {name} is not started"),
                on_host(&name, "systemctl start hearten"),
            )),
        }
    }
    findings.push(Area::Ports.ok(format!("all running hosts answer ({})", offsets.len())));
    findings.extend(clocks(offsets));
    findings
}

/// Hosts choose their own names, which must not become options of ssh.
fn on_host(name: &str, command: &str) -> String {
    format!("ssh root@{} {command}", word(name))
}

/// By how many milliseconds the clock of a host is certainly ahead of this one.
async fn clock_offset(daemon: &Daemon, peer: PeerId) -> Result<i64, String> {
    if peer == daemon.me {
        return Ok(0);
    }
    let (request, before, began) =
        (codec::encode(&PeerRequest::Time), daemon.clock.wall(), Instant::now());
    let answer = daemon.net().request(peer, StreamKind::Forward, &request, ANSWER_WITHIN).await;
    let Ok(PeerResponse::Time(theirs, _)) =
        codec::decode(&answer.map_err(|error| error.to_string())?)
    else {
        return Err("it sent an unexpected answer".to_owned());
    };
    // It has read its clock at some time during the request.
    let ours = theirs.clamp(before, before.plus(began.elapsed()));
    Ok(theirs.millis().checked_signed_diff(ours.millis()).unwrap_or(i64::MAX))
}

/// Compares each clock with the median, because the clock of this host may be the wrong one.
fn clocks(mut offsets: Vec<(i64, String)>) -> Vec<Concern> {
    offsets.sort();
    let Some((median, reference)) = offsets.get(offsets.len() / 2).filter(|_| offsets.len() > 1)
    else {
        return vec![Area::Clocks.skipped("there is no other host to compare with")];
    };
    let wrong = offsets.iter().filter_map(|(offset, name)| {
        let (millis, side) =
            (offset.abs_diff(*median), if offset > median { "ahead of" } else { "behind" });
        let summary =
            format!("the clock of {name} is {} s {side} that of {reference}", millis / 1_000);
        let command = on_host(name, "timedatectl set-ntp true");
        match millis {
            0..CLOCK_WARNING_MILLIS => None,
            CLOCK_WARNING_MILLIS..CLOCK_PROBLEM_MILLIS => {
                Some(Area::Clocks.warning(summary, command))
            }
            CLOCK_PROBLEM_MILLIS.. => Some(Area::Clocks.problem(summary, command)),
        }
    });
    wrong
        .chain([Area::Clocks.ok(format!("{} hosts agree within a second", offsets.len()))])
        .collect()
}

fn versions<'a>(hosts: impl Iterator<Item = (&'a str, &'a str)>) -> Concern {
    let mut versions: BTreeMap<&str, (&str, usize)> = BTreeMap::new();
    for (name, version) in hosts {
        versions.entry(version).and_modify(|(_, more)| *more += 1).or_insert((name, 0));
    }
    let groups = versions.iter().map(|(version, (name, more))| match more {
        0 => format!("{version} on {name}"),
        _ => format!("{version} on {name} and {more} more"),
    });
    let groups = groups.collect::<Vec<_>>().join("; ");
    if versions.len() > 1 {
        Area::Versions
            .warning(format!("the hosts differ: {groups}"), "hearten upgrade NEWEST-BINARY")
    } else {
        Area::Versions.ok(groups)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_api::concern::Level;

    #[test]
    fn host_whose_clock_differs_from_most_others_is_named() {
        let first = |others: [i64; 2]| {
            clocks(
                [0].into_iter().chain(others).zip(["own", "b", "c"].map(str::to_owned)).collect(),
            )
            .remove(0)
        };
        assert_eq!(
            [first([-900, 900]).level, first([0, 2_000]).level],
            [Level::Ok, Level::Warning]
        );
        let own = first([60_000, 60_010]);
        assert_eq!(
            (own.level, &*own.summary),
            (Level::Problem, "the clock of own is 60 s behind that of b")
        );
    }

    #[test]
    fn mixed_versions_are_a_warning() {
        let hosts = [("a", "0.1.0"), ("b", "0.1.0"), ("c", "0.2.0")];
        assert_eq!(versions(hosts.into_iter().take(2)).level, Level::Ok);
        assert_eq!(
            versions(hosts.into_iter()).summary,
            "the hosts differ: 0.1.0 on a and 1 more; 0.2.0 on c"
        );
    }
}
