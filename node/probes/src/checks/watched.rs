//! Prepares the result of a regular run for the watcher.

use super::Judged;
use node_system::{HostResult, facts::Facts, services::listeners::UnitSockets};
use protocol::{
    document::{Check, Probe},
    types::verdict::Verdict,
};
use protocol_watch::{CheckKind, CheckResult, MeshFacts, ServiceId, Target};

pub async fn result_of(
    facts: &Facts,
    check: &Check,
    judged: &Judged,
    mesh: MeshFacts,
) -> CheckResult {
    let has_no_port = mesh.failure_opened_at.is_some() && has_no_port(facts, check, judged).await;
    let target = if let Probe::Container(_) = check.probe {
        Target::Engine
    } else if let Probe::Site(_) = check.probe {
        Target::Site
    } else {
        Target::Other
    };
    CheckResult { kind: kind_of(check), finding: judged.finding(), has_no_port, target, mesh }
}

/// Whether the check of a unit passes, although that unit had ports, and now has none.
pub async fn has_no_port(facts: &Facts, check: &Check, judged: &Judged) -> bool {
    let service = &judged.details.service;
    matches!(check.probe, Probe::Unit(_))
        && judged.run.verdict == Verdict::Pass
        && facts.services().ask(|it| it.had_ports(&ServiceId::unit(service)))
        && lacks_port(facts, service).await.unwrap_or_else(|why| {
            tracing::info!(service, %why, "its ports are unknown");
            false
        })
}

async fn lacks_port(facts: &Facts, unit: &str) -> HostResult<bool> {
    let Some(state) = facts.active_unit(unit).await? else { return Ok(false) };
    Ok(UnitSockets::read(facts, &state, false).await?.tcp.is_empty())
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
