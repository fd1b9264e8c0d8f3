//! A firewall can let only the agent of a host answer. If that agent hangs, the healthy host looks like a dead one.

use super::{Agent, context::AgentContext};
use crate::{
    document::{Action, On, Step},
    ledger::incident::Incident,
    types::{id::PeerId, outcome::Part, silence::Silence},
};

impl AgentContext {
    /// Why people get the incident, if this step would treat a host as dead although its silence proves nothing.
    pub(super) fn lacks_proof(&self, incident: &Incident, step: &Step) -> Option<String> {
        let is_unproven = incident.trigger.silence() == Some(Silence::Unreachable)
            && self.mute_kernels.contains(&incident.peer);
        // A sequence that has begun must end.
        let begins = incident.next_part == Part::Act && incident.may_clear();
        if !is_unproven
            || !begins
            || step.approve.is_some()
            || matches!(step.action, Action::Wake(_))
        {
            return None;
        }
        // Such a runbook is also meant for a host that is up.
        let runbook =
            incident.runbook_of(step).and_then(|name| self.ledger.documents().runbook(name));
        runbook.is_none_or(|runbook| runbook.on != On::Peer(Silence::Silent)).then(|| {
            format!(
                "step \"{}\" was not run: the host answered no ping while it was well, so only its agent may hang",
                step.name
            )
        })
    }
}

#[doc(hidden)]
impl Agent {
    /// Records whether the kernel of a host has answered while its agent did.
    pub fn record_kernel_answer(&mut self, peer: PeerId, has_answered: bool) {
        if has_answered {
            self.context.mute_kernels.remove(&peer);
        } else {
            self.context.mute_kernels.insert(peer);
        }
    }

    pub fn mute_kernels(&self) -> impl Iterator<Item = PeerId> {
        self.context.mute_kernels.iter().copied()
    }
}
