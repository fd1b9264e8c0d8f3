//! What a step knows about its target, and whether that is enough.

use crate::{Ledger, incident::Incident};
use protocol_documents::{Action, By, HostFacts, Step, command::Command};
use protocol_records::Trigger;
use protocol_types::{id::PeerId, job::is_host, refusal::Refusal};

impl Ledger {
    /// What a step can use about a host. If another host runs it, only documents count, because a
    /// compromised host could report the address or the BMC of a healthy one.
    ///
    /// # Errors
    /// [`Refusal::UnknownPeer`]
    pub fn facts(&self, target: PeerId, runs_there: bool) -> Result<HostFacts<'_>, Refusal> {
        let known = self.roster().current_or_former(target);
        let member = known.ok_or_else(|| Refusal::UnknownPeer { peer: target.to_string() })?;
        let info = member.info();
        Ok(if runs_there {
            HostFacts::reported(&info.name, &member.labels, info.address.ip())
        } else {
            HostFacts::signed(self.documents().documents(), &info.name)
        })
    }
}

/// Every parameter of the runbook must have a valid value.
pub(super) fn check_parameters(ledger: &Ledger, incident: &Incident) -> Result<(), Refusal> {
    let Some(plan) = &incident.plan else { return Ok(()) };
    let runs_there =
        |step: &Step| step.by == By::Affected && incident.target_of(step) == incident.peer;
    let facts = ledger.facts(incident.peer, incident.next_step().is_none_or(runs_there))?;
    let (trigger, received) = (&incident.trigger, &incident.source_labels);
    protocol_records::trigger::parameters::resolve(&plan.params, &facts, trigger, received)
        .map(drop)
}

/// The next step must not hit the wrong host. So the facts that it uses must be known, and the host
/// of the incident must be the one that has the problem.
pub(super) fn check_next_step(ledger: &Ledger, incident: &Incident) -> Result<(), Refusal> {
    let acts = |step: &&Step| step.tells().is_none();
    let Some(step) = incident.next_step().filter(acts) else { return Ok(()) };
    if let Some(real) = stands_in_for(ledger, incident) {
        let other = ledger.roster().name(incident.peer);
        let why = format!("the job runs on {real}, and {other} only stands in for it");
        return Err(Refusal::Misassigned { why });
    }
    let facts = ledger.facts(incident.target_of(step), step.by == By::Affected)?;
    check_step(step, &facts)
}

/// The host of a job, if the incident had to be opened for another one.
fn stands_in_for<'a>(ledger: &Ledger, incident: &'a Incident) -> Option<&'a String> {
    let host = incident.source_labels.get("host")?;
    let member = ledger.roster().current_or_former(incident.peer)?;
    (matches!(incident.trigger, Trigger::Job { .. }) && !is_host(host, member)).then_some(host)
}

/// Checks that these facts contain everything that a step uses about its target.
///
/// # Errors
/// [`Refusal::Parameter`] with the fact that is missing.
pub fn check_step(step: &Step, facts: &HostFacts<'_>) -> Result<(), Refusal> {
    match &step.action {
        Action::Fence(fence) => drop(fence.resolve(facts)?),
        Action::Wake(wake) => drop(wake.resolve(facts)?),
        Action::Ssh(_) => facts.check_address()?,
        Action::Run(_)
        | Action::Http(_)
        | Action::Notify(_)
        | Action::RestartContainer(_)
        | Action::Heal => {}
    }
    if step.by == By::Affected {
        // The host knows all its labels. A script can find out whether one is missing.
        return Ok(());
    }
    let command = step.action.command();
    let request = if let Action::Http(call) = &step.action { Some(call) } else { None };
    let commands = command.into_iter().chain(&step.verify).chain(&step.undo);
    let mut texts =
        commands.flat_map(Command::texts).chain(request.into_iter().flat_map(|call| call.texts()));
    texts.try_for_each(|text| facts.check_text(text))
}
