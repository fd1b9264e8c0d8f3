//! The limits of a mesh without a `[limits]` document, when few hosts of a group are healthy.
//!
//! A repair can't make a dead service worse. So those go on, one host at a time, and more slowly
//! if they don't help. A host that only warns still serves. It waits until enough others do.
//! The start of a crashed service never waits.

use crate::{Ledger, incident::Incident, recent_repairs::HOUR, shared_check::spec_of_others};
use protocol_documents::Bounds;
use protocol_records::Trigger;
use protocol_types::feature::Feature;
use protocol_types::{
    fault_injection::{self, InjectedBug},
    id::PeerId,
    incident_state::IncidentState,
    refusal::Refusal,
    time::Timestamp,
    verdict::Verdict,
};
use std::{collections::BTreeSet, time::Duration};

/// After this many useless repairs in a row, the fault is probably not on the hosts.
const SLOW_AFTER: u32 = 2;

/// The first wait after them. It doubles with each further one, up to an hour.
const SLOW_WAIT: Duration = Duration::from_secs(300);

impl Ledger {
    /// Whether the rules of this module replace the minimum of healthy hosts.
    pub fn has_default_limits(&self) -> bool {
        self.has(Feature::OneAtATime)
            && !self.documents.has_limits()
            && !fault_injection::is_active(InjectedBug::DeadServiceWaits)
    }
}

const fn still_serves(incident: &Incident) -> bool {
    matches!(incident.trigger, Trigger::Check { verdict: Verdict::Warn, .. })
}

/// Whether another repair takes a place that this one needs. A sequence can wait for days, and a
/// start may never end. A dead service does not wait for that, unless it needs the same sequence.
pub(super) fn competes(incident: &Incident, other: &Incident) -> bool {
    let is_idle = other.state == IncidentState::Waiting || other.not_before.is_some();
    let runbook = |one: &Incident| one.plan.as_ref().map(|plan| plan.name.clone());
    let is_same_sequence = other.is_staged() && runbook(incident) == runbook(other);
    let rests = is_idle && (other.is_staged() || other.waits_for_start());
    still_serves(incident) || is_same_sequence || !rests
}

/// The hosts of a group that don't provide the service of this incident, including its own host.
/// Other checks say nothing about this service.
pub(crate) fn unhealthy(
    ledger: &Ledger,
    incident: &Incident,
    group: &BTreeSet<PeerId>,
) -> BTreeSet<PeerId> {
    let is_related = |other: &&Incident| {
        let fails = matches!(other.trigger, Trigger::Check { verdict: Verdict::Fail, .. })
            && other.trigger.check() == incident.trigger.check()
            && spec_of_others(ledger, other).is_none();
        fails || other.trigger.is_silence() || other.is_under_repair()
    };
    let mut ill: BTreeSet<PeerId> =
        ledger.open_incidents().filter(is_related).map(|other| other.peer).collect();
    ill.insert(incident.peer);
    ill.extend(&ledger.roster().topology().stopped);
    &ill & group
}

/// Checks whether the first step may start although hosts of its group are not healthy. `others`
/// are the repairs that [compete](competes) with it.
pub(super) fn permit(
    ledger: &Ledger,
    incident: &Incident,
    group: &BTreeSet<PeerId>,
    others: &[&Incident],
    at: Timestamp,
) -> Result<(), Refusal> {
    let (Some(plan), Some(min_percent)) = (&incident.plan, Bounds::DEFAULT.min_healthy_percent)
    else {
        return Ok(());
    };
    let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let of = number(group.len());
    let healthy = of.saturating_sub(number(unhealthy(ledger, incident, group).len()));
    if u64::from(healthy) * 100 >= u64::from(of) * u64::from(min_percent) {
        return Ok(());
    }
    if still_serves(incident) {
        let scope = "that this runbook is for".to_owned();
        return Err(Refusal::MinHealthy { scope, healthy, of, min_percent });
    }
    let mut targets = others.iter().map(|other| other.latest_target());
    if targets.any(|target| target != incident.peer && group.contains(&target)) {
        return Err(Refusal::OneAtATime { healthy, of });
    }
    let useless = ledger.repair_results.useless(&plan.name);
    let Some(useless) = useless.filter(|series| series.length >= SLOW_AFTER) else { return Ok(()) };
    let wait = SLOW_WAIT.saturating_mul(1 << (useless.length - SLOW_AFTER).min(8)).min(HOUR);
    let until = useless.latest.plus(wait);
    if at < until {
        return Err(Refusal::SlowedDown {
            runbook: plan.name.clone(),
            times: useless.length,
            until,
        });
    }
    Ok(())
}
