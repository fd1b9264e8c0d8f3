//! Gives the result of a regular run to the watcher, which may hold back an all-clear.

use super::service::Judged;
use node_system::{
    facts::{
        Facts,
        service_memory::{tell_watch, wall_clock},
    },
    managers::engines,
    services::listeners::UnitSockets,
};
use protocol::{
    document::{Check, Probe},
    text::counted,
    types::{
        health_report::STARTING, recurrence::Recurrence, report::CheckDetails,
        service_status::ServiceStatus, time::Timestamp, verdict::Verdict,
    },
};
use protocol_watch::{CheckKind, CheckResult, Input};

/// `incident` says when the open incident about its failure was opened.
pub async fn record_result(
    facts: &Facts,
    check: &Check,
    judged: &mut Judged,
    incident: Option<Timestamp>,
) {
    let CheckDetails { ref service, status, is_starting, is_absent, lacks_container, .. } =
        judged.details;
    let awaits_port = incident.is_some()
        && matches!(check.probe, Probe::Unit(_))
        && judged.run.verdict == Verdict::Pass
        && facts.services().ask(|it| it.had_ports(service));
    let has_no_port = awaits_port
        && lacks_port(facts, service).await.unwrap_or_else(|why| {
            tracing::info!(service, why, "its ports are unknown");
            false
        });
    let keys = incident
        .into_iter()
        .flat_map(|_| engines::keys(service, None).into_iter().chain([service.clone()]));

    let runs = keys.filter_map(|key| Some(facts.services().get(&key).run()?.started));
    let result = CheckResult {
        started: runs.max(),
        kind: kind_of(check),
        service: service.clone(),
        verdict: judged.run.verdict,
        status,
        is_starting,
        is_absent,
        is_confirming: judged.details.is_confirming,
        has_no_port,
        lacks_container,
        incident,
    };
    if let Some(held) =
        tell_watch(facts.services(), &Input::Checked { check: check.name.clone(), result })
    {
        let prefix = if held.waits() { STARTING } else { "" };
        *judged = Judged::of_health(
            &held,
            &format!("{prefix}{}", check.name.item().unwrap_or(service)),
            service,
        );
    }
}

async fn lacks_port(facts: &Facts, unit: &str) -> Result<bool, String> {
    let Some(state) = facts.active_unit(unit).await? else { return Ok(false) };
    Ok(UnitSockets::read(facts, &state, false).await?.tcp.is_empty())
}

/// Adds the crashes after which the manager has restarted the service. Once they recur, it returns their story.
pub fn count_crashes(facts: &Facts, check: &Check, judged: &mut Judged) -> Option<String> {
    let (service, memory, now) = (&judged.details.service, facts.services(), wall_clock());
    if !matches!(kind_of(check), CheckKind::State | CheckKind::Program) {
        return None;
    }
    let mut keys = engines::keys(service, None).into_iter().chain([service.clone()]);
    let (count, key) = keys.find_map(|key| {
        Some(memory.get(&key).expected.crashes.count(now)).filter(|it| *it > 0).zip(Some(key))
    })?;
    let (times, days) = (counted(count, "time"), Recurrence::WITHIN.as_secs() / 86_400);
    judged.details.crashes = count.try_into().unwrap_or(u32::MAX);
    // A crash loop has its incident.
    let loops = judged.details.status == Some(ServiceStatus::Looping);
    if judged.run.verdict == Verdict::Pass {
        judged.run.summary += &format!("; it has crashed {times} in {days} days");
    } else if !loops {
        return None;
    }
    let crashes = memory.expect(&key, |it| {
        (!facts.is_paused() && it.crashes.take_report()).then(|| it.crashes.clone())
    });
    let crashes = crashes.filter(|_| !loops)?;
    Some(format!(
        "has crashed {times}, {}, and its manager has restarted it each time",
        crashes.pattern()
    ))
}

#[allow(clippy::wildcard_enum_match_arm, reason = "all other kinds ask the service")]
fn kind_of(check: &Check) -> CheckKind {
    match check.probe {
        _ if check.name.item().is_none() => CheckKind::Written,
        Probe::Disk(_) => CheckKind::Written,
        Probe::Unit(_) | Probe::Container(_) => CheckKind::State,
        Probe::Listener(_) => CheckKind::Listener,
        Probe::Program(_) => CheckKind::Program,
        Probe::Work(_) => CheckKind::Work,
        Probe::Site(_) => CheckKind::Site,
        _ => CheckKind::Probe,
    }
}
