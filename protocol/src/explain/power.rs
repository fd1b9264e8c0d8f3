//! Says first that a power cycle has ended half-way, because a person then has to switch the host on.

use crate::{
    document::{Action, Power},
    ledger::incident::Incident,
    story::HostCondition,
    types::outcome::{Outcome, Part},
};

/// The output of such a step begins with one of these.
pub const LEFT_OFF: &str = HostCondition::LeftOff.as_str();
pub const MAY_BE_OFF: &str = HostCondition::MayBeOff.as_str();

/// The state of a host that a power cycle has left off. `None` if a later step has switched the host on.
pub(crate) fn left_off(incident: &Incident) -> Option<HostCondition> {
    for attempt in incident.attempts.iter().rev().filter(|attempt| attempt.part == Part::Act) {
        let Action::Fence(fence) = &incident.step(attempt.step)?.action else { continue };
        let output = attempt.report.as_ref().map_or("", |report| &report.output);
        let said = [HostCondition::LeftOff, HostCondition::MayBeOff];
        let said = said.into_iter().find(|it| output.starts_with(it.as_str()));
        match attempt.outcome() {
            Some(Outcome::Succeeded) => return None,
            _ if said.is_some() => return said,
            Some(Outcome::Unknown) if fence.power == Power::Reboot => {
                return Some(HostCondition::MayBeOff);
            }
            _ => {}
        }
    }
    None
}
