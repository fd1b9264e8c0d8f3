//! Detects reboots by the boot id of the host.
//!
//! The worker of a reboot step cannot report whether it succeeded. If the host reboots itself, the
//! step dies with it. If another host cuts the power, that host does not see the operating system
//! start. But the kernel creates a new boot id at every boot, and the host's agent reports it.
//!
//! So a reboot step succeeds when its host is back with a new boot id, whatever the outcome of the
//! attempt was. It fails if that does not happen before the step has settled.

use super::after_attempt::after_attempt;
use crate::{
    Ledger,
    incident::{Attempt, Fact, Incident, Reboot},
    incident_store::IncidentStore,
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::runbook::Action;
use protocol_types::{
    feature::Feature,
    id::{IncidentId, PeerId},
    incident_state::IncidentState,
    outcome::Part,
    refusal::Refusal,
    time::Timestamp,
};

pub use crate::record_limits::BOOT_ID_BYTES_MAX;

/// Records the boot id that a host reports.
pub(crate) fn boot(ledger: &mut Ledger, context: &Context, peer: PeerId, boot_id: &str) -> Outcome {
    let fits = !boot_id.is_empty() && boot_id.bytes().all(|byte| byte.is_ascii_graphic());
    if boot_id.len() > BOOT_ID_BYTES_MAX || !fits {
        return Err(Refusal::too_large("the boot id", BOOT_ID_BYTES_MAX));
    }
    let before = ledger.roster.member(peer).and_then(|it| it.boot_id.as_deref());
    let is_new = before.is_some_and(|it| it != boot_id);
    ledger.roster.boot(context, peer, boot_id)?;
    if is_new && ledger.has(Feature::OneVerdict) {
        note_unplanned_boot(ledger, context, peer);
    }
    let waiting: Vec<IncidentId> = ledger
        .incidents
        .open_incidents()
        .filter(|incident| is_another_boot(incident, peer, boot_id))
        .map(|incident| incident.id)
        .collect();
    for id in waiting {
        let Some(incident) = ledger.incidents.all.get_mut(&id) else { continue };
        let awaited = incident.awaits_reboot();
        let Some(attempt) = incident.attempts.last_mut() else { continue };
        attempt.reboot = Reboot::Seen(boot_id.to_owned());
        let (number, step) = (attempt.number, attempt.step);
        incident.note(context.at, context.by, Fact::Rebooted(number));
        // An attempt that is still running is judged when it ends.
        if awaited {
            after_attempt(
                incident,
                (step, Part::Act),
                protocol_types::outcome::Outcome::Succeeded,
                context.at,
            );
        }
        ledger.incidents.index_incident(id);
    }
    Ok(Effect::Done)
}

/// The boot may cure what a step has not, so that step must not get the credit.
fn note_unplanned_boot(ledger: &mut Ledger, context: &Context, peer: PeerId) {
    // A step can also boot its host without saying `reboot = true`.
    let may_boot = |incident: &Incident, attempt: &Attempt| {
        incident.step(attempt.step).is_none_or(|step| match &step.action {
            Action::Run(command) => {
                ["reboot", "shutdown"].iter().any(|it| command.words().contains(it))
            }
            Action::Http(_) | Action::Fence(_) | Action::Wake(_) | Action::Ssh(_) => true,
            Action::Notify(_) | Action::Heal | Action::RestartContainer(_) => false,
        })
    };
    let is_overtaken = |it: &&Incident| {
        it.peer == peer
            && it.trigger.check().is_some()
            && it
                .repaired_by()
                .is_some_and(|last| last.reboot == Reboot::NotMeant && !may_boot(it, last))
            && !it.has_booted_since_step()
    };
    for id in Vec::from_iter(ledger.incidents.open_incidents().filter(is_overtaken).map(|it| it.id))
    {
        let Some(incident) = ledger.incidents.all.get_mut(&id) else { continue };
        incident.note(context.at, context.by, Fact::Booted);
    }
}

impl IncidentStore {
    /// Records that a host did not report a new boot id before its step settled.
    pub(crate) fn not_rebooted(
        &mut self,
        context: &Context,
        id: IncidentId,
        number: u32,
    ) -> Outcome {
        let incident = self.still_open(id)?;
        let wrong = |why: &str| Refusal::WrongState { incident: id, why: why.to_owned() };
        let due = incident.reboot_due().ok_or_else(|| wrong("no reboot is expected now"))?;
        if context.at < due {
            return Err(Refusal::Settling { until: due });
        }
        let Some(attempt) = incident.attempts.last_mut().filter(|last| last.number == number)
        else {
            return Err(wrong("it is not the last attempt"));
        };
        attempt.reboot = Reboot::Missed;
        let step = attempt.step;
        incident.note(context.at, context.by, Fact::NotRebooted(number));
        after_attempt(
            incident,
            (step, Part::Act),
            protocol_types::outcome::Outcome::Failed,
            context.at,
        );
        Ok(Effect::Done)
    }
}

/// Whether the last attempt waits for this peer to reboot, and this boot id is a new one.
fn is_another_boot(incident: &Incident, peer: PeerId, boot_id: &str) -> bool {
    incident.last_attempt().is_some_and(|attempt| {
        let target = incident.step(attempt.step).map(|step| incident.target_of(step));
        attempt.reboot == Reboot::Awaited
            && target == Some(peer)
            && attempt.outcome() != Some(protocol_types::outcome::Outcome::Refused)
            && attempt.boot_id.as_deref().is_some_and(|before| before != boot_id)
    })
}

impl Incident {
    /// Whether the last attempt has ended, and its result depends on a new boot id that was not
    /// reported yet.
    pub fn awaits_reboot(&self) -> bool {
        self.reboot_due().is_some()
    }

    /// The deadline for the host to report a new boot id. `None` if no reboot is expected.
    pub fn reboot_due(&self) -> Option<Timestamp> {
        let attempt = self.last_attempt().filter(|attempt| {
            attempt.reboot == Reboot::Awaited
                && attempt.outcome() != Some(protocol_types::outcome::Outcome::Refused)
        })?;
        Some(attempt.ended_at?.plus(self.step(attempt.step)?.settle.unwrap_or_default()))
    }

    /// Makes the incident wait for a reboot.
    pub(crate) fn await_reboot(&mut self, step: u32) {
        self.state = IncidentState::Verifying;
        self.held = None;
        self.not_before = None;
        self.next_step_index = step;
        self.next_part = Part::Act;
    }
}
