//! A firewall can let only the agent of a host answer. If that agent hangs, the healthy host looks like a dead one.

use super::facts::Path;
use crate::{
    agent::context::AgentContext,
    document::{Action, On, Step},
    ledger::incident::Incident,
    types::{outcome::Part, silence::Silence},
};

impl AgentContext {
    /// Whether the kernel of the host has answered the leader, and one of its other witnesses if it has any.
    fn would_hear_kernel(&self, incident: &Incident) -> bool {
        let counts = |witness| self.path(witness, incident.peer) == Path::Open;
        let all = incident.trigger.witnesses().iter();
        let mut others =
            all.filter(|it| it.seen.is_silence() && it.witness != self.info.id).peekable();
        counts(self.info.id)
            && !self.paths.is_untried(incident.peer)
            && (others.peek().is_none() || others.any(|it| counts(it.witness)))
    }

    /// Why people get the incident, if this step would treat a host as dead although its silence proves nothing.
    pub(in crate::agent) fn lacks_proof(&self, incident: &Incident, step: &Step) -> Option<String> {
        let is_unproven = incident.trigger.silence() == Some(Silence::Unreachable)
            && !self.would_hear_kernel(incident);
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
        let reason = if self.paths.is_untried(incident.peer) {
            "the host was not pinged"
        } else {
            "the host answered no ping"
        };
        runbook.is_none_or(|runbook| runbook.on != On::Peer(Silence::Silent)).then(|| {
            format!(
                "step \"{}\" was not run: {reason} while it was well, so only its agent may hang",
                step.name
            )
        })
    }
}
