//! Says which journal may explain an incident whose host has no findings.

use crate::{
    agent::{Agent, Notification},
    document::{Collect, Probe, spec::ServiceName, template::CAUSE},
    ledger::incident::Incident,
    types::id::{IncidentId, PeerId},
};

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
