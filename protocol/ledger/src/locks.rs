//! Named locks: the runbooks that share a lock run one repair at a time.
//!
//! The holder follows from the incidents, so a lock can't be left behind. A runbook has at most one
//! lock, so two repairs can't wait for each other's locks.

use crate::{Ledger, incident::Incident};
use protocol_types::feature::Feature;
use protocol_types::{
    id::Name, incident_state::IncidentState, outcome::Part, refusal::Refusal, time::Timestamp,
};

impl Incident {
    pub(super) fn lock(&self) -> Option<&Name> {
        self.plan.as_ref()?.lock.as_ref()
    }
}

/// An incident holds its lock from its first attempt until it ends or is handed over to a person.
/// A closed incident holds it while its last attempt may still act.
pub(super) fn is_free(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    let Some(lock) = incident.lock() else { return Ok(()) };
    let begun = ledger
        .open_incidents()
        .filter(|other| !other.attempts.is_empty() && other.state != IncidentState::HandedOver);
    // A holder whose host fell silent between two steps can't continue until that host is back.
    let is_rescued = |other: &Incident| {
        incident.trigger.is_silence()
            && other.peer == incident.peer
            && other.in_flight().is_none()
            && other.next_part == Part::Act
    };
    let mut repairs = ledger.incidents.under_repair(at).chain(begun).filter(|one| !is_rescued(one));
    match repairs.find(|other| other.id != incident.id && other.lock() == Some(lock)) {
        Some(holder) => Err(Refusal::Locked {
            lock: lock.clone(),
            incident: holder.id,
            host: host_of(ledger, holder),
        }),
        None => Ok(()),
    }
}

/// A removed host may only be cut off, and still run its step.
fn host_of(ledger: &Ledger, holder: &Incident) -> String {
    let (name, is_removed) =
        (ledger.roster().name(holder.peer), ledger.roster().member(holder.peer).is_none());
    match holder.in_flight().filter(|_| is_removed && ledger.has(Feature::Releases)) {
        Some(attempt) => format!("{name} (removed, but its step may run until {})", attempt.until),
        None => name,
    }
}
