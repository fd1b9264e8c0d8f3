//! All incidents, with indexes for fast lookups.

use crate::{
    incident::{CooldownKey, Incident, Notice, Subject},
    recent_repairs,
};
use protocol_types::{
    id::{IncidentId, Name, PeerId},
    outcome::Part,
    refusal::Refusal,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct IncidentStore {
    pub all: BTreeMap<IncidentId, Incident>,
    /// The open incidents, so that closed ones cost nothing at every tick.
    pub open: BTreeSet<IncidentId>,
    /// When a runbook last acted on a target. Used for the cooldown.
    pub(crate) last_repair_at: BTreeMap<CooldownKey, Timestamp>,
    pub notices_due: BTreeSet<(IncidentId, u32)>,
    pub latest: BTreeMap<(PeerId, Subject), IncidentId>,
    /// Nothing acts on a target until this time, because its last step settles.
    pub(crate) settling: BTreeMap<PeerId, Timestamp>,
    /// The latest attempts, which keep their full output.
    pub(crate) outputs: VecDeque<(IncidentId, u32)>,
    /// The incidents whose targets are under repair. This includes closed ones with an attempt that
    /// was still running.
    pub(crate) repairing: BTreeSet<IncidentId>,
    /// Recent repairs, for limits that look back.
    pub(crate) memory: recent_repairs::Memory,
    /// The latest batch of each runbook with a canary rollout and open incidents.
    pub(super) batches: BTreeMap<Name, Batch>,
    /// A slice lacks the incidents of other hosts.
    #[serde(skip)]
    pub(crate) silent_in_slice: BTreeSet<PeerId>,
}

impl IncidentStore {
    pub(super) fn known(&self, id: IncidentId) -> Result<&Incident, Refusal> {
        self.all.get(&id).ok_or(Refusal::UnknownIncident { incident: id })
    }

    pub(super) fn known_mut(&mut self, id: IncidentId) -> Result<&mut Incident, Refusal> {
        self.all.get_mut(&id).ok_or(Refusal::UnknownIncident { incident: id })
    }

    /// Oldest first.
    pub fn open_incidents(&self) -> impl Iterator<Item = &Incident> {
        // If thousands are open, most follow each other, and need no search.
        let mut rest = std::collections::btree_map::Range::default();
        self.open.iter().filter_map(move |id| {
            let next = rest.next().filter(|(other, _)| *other == id).or_else(|| {
                rest = self.all.range(id..);
                rest.next().filter(|(other, _)| *other == id)
            });
            Some(next?.1)
        })
    }

    /// The notifications that are due, oldest incident first.
    pub fn notices_due(&self) -> impl Iterator<Item = (IncidentId, &Notice)> {
        self.notices_due.iter().filter_map(|(id, number)| {
            let incident = self.all.get(id)?;
            Some((*id, incident.notices.iter().find(|notice| notice.number == *number)?))
        })
    }

    pub(super) fn index_incident(&mut self, id: IncidentId) {
        let Some(incident) = self.all.get(&id) else { return };
        if incident.is_under_repair() || incident.in_flight().is_some() {
            self.repairing.insert(id);
        } else {
            self.repairing.remove(&id);
        }
        for notice in &incident.notices {
            if notice.done.is_none() {
                self.notices_due.insert((id, notice.number));
            } else {
                self.notices_due.remove(&(id, notice.number));
            }
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Batch {
    /// How many incidents may join. 0 if the runbook has changed since the batch began.
    pub(crate) size: usize,
    pub(crate) incidents: Vec<IncidentId>,
}

/// The key under which the last step is remembered: runbook, step and peer.
pub(crate) fn step_on_peer(incident: &Incident) -> Option<(Name, String, PeerId)> {
    let last = incident.attempts.iter().rev().find(|attempt| attempt.part == Part::Act)?;
    Some((incident.runbook_and_item()?, incident.step(last.step)?.name.clone(), incident.peer))
}
