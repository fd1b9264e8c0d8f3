//! Says first that a power cycle has ended half-way, because a person then has to switch the host on.

use crate::{
    document::{Action, Power},
    ledger::incident::Incident,
    types::outcome::{Outcome, Part},
};

/// The output of such a step begins with one of these.
pub const LEFT_OFF: &str = "the host was switched off, and not on again";
pub const MAY_BE_OFF: &str = "the host may have been switched off, and not on again";

/// The words for a host that a power cycle has left off. `None` if a later step has switched the host on.
pub(crate) fn left_off(incident: &Incident) -> Option<&'static str> {
    for attempt in incident.attempts.iter().rev().filter(|attempt| attempt.part == Part::Act) {
        let Action::Fence(fence) = &incident.step(attempt.step)?.action else { continue };
        let output = attempt.report.as_ref().map_or("", |report| &report.output);
        let said = [LEFT_OFF, MAY_BE_OFF].into_iter().find(|words| output.starts_with(words));
        match attempt.outcome() {
            Some(Outcome::Succeeded) => return None,
            _ if said.is_some() => return said,
            Some(Outcome::Unknown) if fence.power == Power::Reboot => return Some(MAY_BE_OFF),
            _ => {}
        }
    }
    None
}
