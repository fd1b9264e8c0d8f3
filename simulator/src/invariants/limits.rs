//! Limits are never exceeded. Counts both the executions on the hosts and the attempts that are
//! assigned in the log. A budget counts as assigned, because its host can use it at any time.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::{
    document::{On, Selector},
    ledger::incident::Incident,
    record::local_start::LocalStart,
    types::id::PeerId,
};
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct Limits {
    /// The log index and the executions at the latest count, which visits all hosts.
    counted: (u64, Vec<(super::AttemptKey, PeerId)>),
}

impl Invariant for Limits {
    fn name(&self) -> &'static str {
        "no limit is exceeded"
    }

    fn after(&mut self, world: &dyn Observed, _step: &AgentStep<'_>) -> Result<(), String> {
        let state = (world.truth().position().index, limited(world).collect());
        if std::mem::replace(&mut self.counted, state) == self.counted {
            return Ok(());
        }
        let ledger = world.truth();
        let limits = ledger.documents().limits();
        let assigned = ledger.open_incidents().filter(|incident| {
            incident
                .in_flight()
                .is_some_and(|attempt| is_limited(world, (incident.id, attempt.number)))
        });
        let given_out: Vec<&Incident> =
            assigned.chain(ledger.reserved().map(|budget| &budget.incident)).collect();
        let mut locks = BTreeSet::new();
        let mut held = given_out.iter().filter_map(|one| one.plan.as_ref()?.lock.as_ref());
        if let Some(lock) = held.find(|lock| !locks.insert(*lock)) {
            return Err(format!("two repairs hold lock \"{lock}\""));
        }
        let executed = limited(world).count();
        if let Some(limit) = limits.mesh.at_once.and_then(|limit| usize::try_from(limit).ok()) {
            if executed > limit {
                let which: Vec<String> =
                    limited(world).map(|((id, number), _)| format!("{id}/{number}")).collect();
                return Err(format!(
                    "{executed} executions at once, but the limit is {limit}: {}",
                    which.join(", ")
                ));
            }
            if given_out.len() > limit {
                return Err(format!(
                    "{} repairs are assigned, but the limit is {limit}",
                    given_out.len()
                ));
            }
        }
        let Some(percent) = limits.mesh.share_percent else { return Ok(()) };
        for incident in &given_out {
            let fits = in_scope(world, incident);
            let targets: BTreeSet<PeerId> = given_out
                .iter()
                .map(|other| other.latest_target())
                .chain(limited(world).map(|(_, target)| target))
                .filter(|peer| fits.contains(peer))
                .collect();
            let percent = usize::try_from(percent).unwrap_or(100);
            let limit = (fits.len() * percent / 100).max(1);
            if targets.len() > limit {
                return Err(format!(
                    "{} of {} hosts are under repair at once, but the limit is {limit}",
                    targets.len(),
                    fits.len()
                ));
            }
        }
        let mut busy: BTreeSet<_> = BTreeSet::new();
        for ((incident, number), _) in limited(world) {
            if !busy.insert(incident) {
                return Err(format!(
                    "{incident} executes attempt {number} at the same time as another attempt"
                ));
            }
        }
        Ok(())
    }
}

fn limited(world: &dyn Observed) -> impl Iterator<Item = (super::AttemptKey, PeerId)> {
    world.executions().filter(|(key, _)| is_limited(world, *key))
}

/// The default limits don't apply to starts. `local_starts` checks that a lone host keeps the written ones.
fn is_limited(world: &dyn Observed, (id, number): super::AttemptKey) -> bool {
    let is_start = world.truth().incidents().get(&id).is_some_and(|incident| {
        let is_free = incident.plan.as_ref().is_some_and(|plan| plan.lock.is_none());
        is_free
            && incident
                .attempts
                .iter()
                .any(|one| one.number == number && super::is_start(incident, one))
    });
    !LocalStart::is_local_id(id) && (!is_start || world.truth().documents().has_limits())
}

/// Returns the hosts that an incident's runbook applies to, including agentless hosts.
fn in_scope(world: &dyn Observed, incident: &Incident) -> BTreeSet<PeerId> {
    let ledger = world.truth();
    let Some(plan) = &incident.plan else { return BTreeSet::new() };
    let signal = match &plan.on {
        On::Check(check) => ledger.documents().check(check).map(|check| check.selector.clone()),
        On::Peer(_) | On::Ladder(_) | On::Operator => None,
    };
    let signal: Selector = signal.unwrap_or_default();
    ledger
        .roster()
        .hosts()
        .filter(|(_, member)| plan.selector.fits(&member.labels))
        .filter(|(_, member)| signal.fits(&member.labels))
        .map(|(peer, _)| peer)
        .collect()
}
