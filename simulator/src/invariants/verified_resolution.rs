//! An incident is resolved only after its check could have passed.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::{
    agent::Output,
    ledger::incident::Incident,
    record::{Record, Trigger, local_start::LocalStart},
    types::{
        id::{IncidentId, Name, PeerId},
        incident_state::IncidentState,
        verdict::Verdict,
    },
};
use std::{collections::BTreeMap, time::Duration};

/// For so long after a start by a lone host, the leader may still get the report from before it.
const OLD_REPORT_LASTS: Duration = Duration::from_secs(30);

/// Since when each service has been broken without interruption, and when each incident was opened.
/// Uses the simulation's own time.
#[derive(Debug, Default)]
pub(super) struct Verified {
    wrong_since: BTreeMap<(PeerId, Name), Duration>,
    opened: BTreeMap<IncidentId, Duration>,
    /// When each host has last started a service without a quorum.
    started_alone: BTreeMap<PeerId, Duration>,
    read: usize,
}

impl Invariant for Verified {
    fn name(&self) -> &'static str {
        "an incident is resolved only after its check can pass"
    }

    fn after(&mut self, world: &dyn Observed, step: &AgentStep<'_>) -> Result<(), String> {
        if step.outputs.iter().any(
            |one| matches!(one, Output::Execute(order) if LocalStart::is_local_id(order.incident)),
        ) {
            self.started_alone.insert(step.peer, world.time());
        }
        let fails = |key: &(PeerId, Name)| world.broken().get(key) == Some(&Verdict::Fail);
        self.wrong_since.retain(|key, _| fails(key));
        for key in world.broken().keys().filter(|key| fails(key)) {
            self.wrong_since.entry(key.clone()).or_insert(world.time());
        }
        while let Some(logged) = world.log().get(self.read) {
            self.read += 1;
            match logged.entry.as_ref().map(|entry| &entry.record) {
                Some(Record::Opened { .. }) => {
                    self.opened.extend(logged.opened().map(|id| (id, world.time())));
                }
                Some(Record::Resolved { incident, .. }) => self.was_well(world, *incident)?,
                Some(_) | None => {}
            }
        }
        Ok(())
    }
}

impl Verified {
    fn was_well(&self, world: &dyn Observed, id: IncidentId) -> Result<(), String> {
        let incident = world.truth().incidents().get(&id);
        let resolved = incident.filter(|incident| incident.state == IncidentState::Resolved);
        let Some((incident, check)) = resolved.and_then(|incident| watched(world, incident)) else {
            return Ok(());
        };
        let wrong_since = self.wrong_since.get(&(incident.peer, check.clone()));
        let started = self.started_alone.get(&incident.peer);
        match (wrong_since, self.opened.get(&id)) {
            // It was about an earlier failure, which the host had ended by itself.
            (Some(since), Some(opened))
                if started.is_some_and(|at| at < since && *opened < *at + OLD_REPORT_LASTS) =>
            {
                Ok(())
            }
            (Some(since), Some(opened)) if since <= opened => Err(format!(
                "{id} is resolved, but {check} has been failing on {} since {since:?}",
                world.name(incident.peer)
            )),
            (_, _) => Ok(()),
        }
    }
}

/// Returns the incident and its check, if the check still applies to the host.
fn watched<'w>(world: &dyn Observed, incident: &'w Incident) -> Option<(&'w Incident, &'w Name)> {
    // An incident about an unclear result also ends if the check fails. A new one follows.
    let Trigger::Check { check, verdict: Verdict::Warn | Verdict::Fail, .. } = &incident.trigger
    else {
        return None;
    };
    let member = world.truth().roster().member(incident.peer)?;
    let known = world.truth().documents().check(check)?;
    let is_remote = known.from.is_some();
    (known.selector.fits(&member.labels) && !is_remote).then_some((incident, check))
}
