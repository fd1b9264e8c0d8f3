//! Decides whether the failure of a recipe's check is worth a sound: only if visitors may feel it.
//!
//! A quiet incident is watched, and people get a loud message as soon as that changes.

use crate::{
    agent::context::AgentContext,
    document::{Probe, Severity},
    ledger::incident::Incident,
    record::{Record, Trigger},
    types::{
        id::{Name, PeerId},
        report::CheckDetails,
        verdict::Verdict,
    },
};

impl AgentContext {
    /// `None` while the incident has the right severity.
    pub(super) fn new_rating(&self, incident: &Incident) -> Option<Record> {
        let Trigger::Check { check, verdict: Verdict::Fail | Verdict::Warn, .. } =
            &incident.trigger
        else {
            return None;
        };
        // Most incidents are loud, and have had their message.
        let is_settled = incident.severity > Severity::Info && !incident.notices.is_empty();
        if is_settled
            || !self.fails(incident.peer, check)
            || !self.has_form_of_recipe(incident.peer, check)
        {
            return None;
        }
        let usual = incident.trigger.properties().severity;
        let severity = if self.can_wait(incident, check) { Severity::Info } else { usual };
        self.ledger
            .may_rate(incident, severity)
            .then_some(Record::Rated { incident: incident.id, severity })
    }

    fn fails(&self, peer: PeerId, check: &Name) -> bool {
        self.view
            .check(peer, check)
            .is_some_and(|it| matches!(it.verdict, Verdict::Fail | Verdict::Warn))
    }

    /// Whether all that fails in its outage is minor, and no other host suffers from it.
    fn can_wait(&self, incident: &Incident, own: &Name) -> bool {
        let (peer, outage) = (incident.peer, self.details_of(incident).outage.map(|it| it.number));
        let parts = self.view.all_details(peer).filter(|(check, it)| {
            outage.is_some() && it.outage.map(|it| it.number) == outage && self.fails(peer, check)
        });
        self.is_minor(peer, own)
            && parts.into_iter().all(|(check, _)| self.is_minor(peer, check))
            && self.dependents_of(incident).next().is_none()
    }

    fn is_minor(&self, peer: PeerId, check: &Name) -> bool {
        let details = self.view.details(peer, check);
        // One check of a service knows what the others don't.
        let shows = |fact: fn(&CheckDetails) -> bool| {
            self.view.all_details(peer).any(|(_, it)| it.service == details.service && fact(it))
        };
        let is_site =
            self.ledger.check_for(peer, check).is_some_and(|it| matches!(it.probe, Probe::Site(_)));
        if is_site {
            details.has_only_side_errors || shows(|it| it.is_busy_alone)
        } else if details.has_time {
            true
        } else {
            !details.fails_visitors
                && (shows(|it| it.is_busy_alone)
                    || (!details.hangs && details.serves_only_its_host))
        }
    }
}
