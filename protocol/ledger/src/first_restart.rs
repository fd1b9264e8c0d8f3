//! If the same check fails on several hosts, they may share a cause that no restart cures. So one host tries it first.

use crate::{Ledger, incident::Incident};
use protocol_documents::repair::heals_unasked;
use protocol_types::{
    incident_state::IncidentState, outcome::Outcome, refusal::Refusal, time::Timestamp,
};
use std::time::Duration;

/// The result of another host counts for this long.
const COUNTS_FOR: Duration = Duration::from_secs(900);

/// Whether this incident has restarted its service without a question.
pub fn has_restarted_unasked(incident: &Incident) -> bool {
    incident.attempts.iter().any(|it| {
        it.outcome() == Some(Outcome::Succeeded)
            && incident.step(it.step).is_some_and(heals_unasked)
    })
}

fn is_alike(own: &Incident, other: &Incident) -> bool {
    other.peer != own.peer
        && own.trigger.check().is_some_and(|it| other.trigger.check() == Some(it))
}

fn has_helped_elsewhere(ledger: &Ledger, own: &Incident, at: Timestamp) -> bool {
    let recent =
        ledger.incidents().values().rev().take_while(|it| at.since(it.opened_at) < COUNTS_FOR);
    recent
        .filter(|it| is_alike(own, it) && it.state == IncidentState::Resolved)
        .any(|it| has_restarted_unasked(it) && !it.went_to_a_person())
}

/// Another host on which the restart has not helped, unless it has on a third one.
pub fn restarted_in_vain<'a>(
    ledger: &'a Ledger,
    own: &Incident,
    at: Timestamp,
) -> Option<&'a Incident> {
    let mut others =
        ledger.open_incidents().filter(|it| is_alike(own, it) && has_restarted_unasked(it));
    let found = others.find(|it| it.needs_person() && at.since(it.opened_at) < COUNTS_FOR);
    found.filter(|_| !has_helped_elsewhere(ledger, own, at))
}

pub(crate) fn check_turn(ledger: &Ledger, own: &Incident, at: Timestamp) -> Result<(), Refusal> {
    if !own.next_step().is_some_and(heals_unasked) {
        return Ok(());
    }
    let tries = |other: &&Incident| {
        let step = other.in_flight().and_then(|it| other.step(it.step));
        let awaits_result = has_restarted_unasked(other) && at.since(other.opened_at) < COUNTS_FOR;
        is_alike(own, other) && (step.is_some_and(heals_unasked) || awaits_result)
    };
    match ledger.open_incidents().find(tries).filter(|_| !has_helped_elsewhere(ledger, own, at)) {
        Some(first) => {
            let why = format!("{} tries the restart first", ledger.roster().name(first.peer));
            Err(Refusal::LocalPolicy { why })
        }
        None => Ok(()),
    }
}
