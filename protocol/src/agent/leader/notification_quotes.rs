//! The parts of a notification that only the network can supply: lines from the journal of the affected host, and an
//! address of the web interface that is up.

use super::message::Message;
use crate::{
    agent::{Agent, Notification},
    document::{Collect, Notifier, Probe, spec::ServiceName, template::CAUSE},
    ledger::incident::Incident,
    types::id::{IncidentId, PeerId},
};

impl Notification {
    /// Puts the cause right after the host and the problem.
    pub fn quote(&mut self, notifier: &Notifier, cause: &str) {
        let Some(message) = Message::of(self) else { return };
        Message { cause: cause.to_owned(), ..message }.render(self, notifier);
    }

    /// Adds what the affected host has found. Its `cause` replaces a quote of a step if that has no other content.
    pub fn add_diagnosis(
        &mut self,
        notifier: &Notifier,
        incident: &Incident,
        [cause, hint, change]: [&str; 3],
    ) {
        let Some(mut message) = Message::of(self) else { return };
        let last_step = incident.last_attempt().and_then(|last| incident.step(last.step));
        if !cause.is_empty() {
            let quote = std::mem::replace(&mut message.cause, cause.to_owned());
            // The steps of recipes quote the same log.
            if last_step.is_some_and(|step| step.is_undo() || !step.is_built_in_repair()) {
                message.last_words = quote;
            }
        }
        if incident.asks_for_undo() {
            change.clone_into(&mut message.change);
        }
        // Beside the question about another step, the offer of an undo would read like its effect.
        let is_past_undo = !incident.asks_for_undo()
            && (!message.asked_step.is_empty() || last_step.is_some_and(|step| step.is_undo()));
        let hint = if is_past_undo && !change.is_empty() { "" } else { hint };
        Message { hint: hint.to_owned(), ..message }.render(self, notifier);
    }

    /// Renders the message again, with a link to the same page at another address.
    pub fn render_with_link(&mut self, web_url: &str, notifier: &Notifier) {
        if let Some(message) = Message::of(self).filter(|message| !message.link.is_empty()) {
            let link = format!("{web_url}/incidents/{}", self.incident);
            Message { link, ..message }.render(self, notifier);
        }
    }

    /// Links to the same page at another address, for a caller that lacks the notifier.
    pub fn link_to(&mut self, web_url: &str) {
        let Some(old) = self.facts.get("link").cloned() else { return };
        let new = format!("{web_url}/incidents/{}", self.incident);
        for text in self.facts.values_mut().chain([&mut self.title, &mut self.text]) {
            *text = text.replace(&old, &new);
        }
    }
}

impl Agent {
    /// The host whose journal may have the cause that this message lacks.
    pub fn journal_host(&self, message: &Notification) -> Option<PeerId> {
        let incident = self.ledger().incidents().get(&message.incident)?;
        let is_wanted = message.news.is_call()
            && !message.facts.contains_key(CAUSE)
            && self.ledger().documents().quotes(&message.notifier)
            && self.view().is_alive(incident.peer) != Some(false);
        let check =
            incident.trigger.check().and_then(|name| self.ledger().check_for(incident.peer, name));
        let has_unit = unit_in_evidence(incident).is_some()
            || check.is_some_and(|check| matches!(check.probe, Probe::Unit(_)));
        (is_wanted && has_unit).then_some(incident.peer)
    }

    /// The unit that an open incident of this host is about. Only signed documents can name it, because its journal
    /// leaves the host.
    pub fn unit_of(&self, id: IncidentId) -> Option<(&Incident, String)> {
        let incident = self
            .ledger()
            .incidents()
            .get(&id)
            .filter(|one| one.peer == self.info().id && !one.state.is_over())?;
        let name = incident.trigger.check()?;
        if incident.plan.is_some() && !self.context.plan_is_authorised(incident) {
            return None;
        }
        let of_check = || {
            let (check, _) = self.signed_check(name).ok()?;
            if let Some(ServiceName::Unit(unit)) = check.watched_service() {
                return Some(unit);
            }
            if let Probe::Unit(unit) = check.probe { Some(unit.name) } else { None }
        };
        Some((incident, of_check().or_else(|| unit_in_evidence(incident).cloned())?))
    }
}

fn unit_in_evidence(incident: &Incident) -> Option<&String> {
    let mut items = incident.plan.iter().flat_map(|plan| &plan.evidence);
    items.find_map(|item| {
        if let Collect::Journal { unit, .. } = &item.collect { Some(unit) } else { None }
    })
}
