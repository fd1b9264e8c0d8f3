//! Says what an incident means for the users of a service, such as "shop.example is down".

use crate::{
    agent::context::AgentContext,
    document::spec::ProbeSpec,
    internal::ServiceStatus,
    ledger::{incident::Incident, shared_check::spec_of_others},
    record::Trigger,
    types::verdict::Verdict,
};

/// A lock screen shows little more, and the host follows.
const NAME_CHARACTERS_MAX: usize = 48;

impl AgentContext {
    /// The name of the site or the service, and whether it is a site.
    fn service_of(&self, incident: &Incident) -> Option<(String, bool)> {
        let Trigger::Check { check, .. } = &incident.trigger else { return None };
        let is_site =
            matches!(self.ledger.check_spec_for(incident.peer, check)?.probe, ProbeSpec::Site(_));
        let service = self.details_of(incident).service;
        let name = if is_site {
            check.item()?.rsplit("://").next()?.trim_end_matches('/')
        } else {
            &service
        };
        let fits = (1..=NAME_CHARACTERS_MAX).contains(&name.chars().count())
            && !name.contains(char::is_control);
        let is_heard =
            incident.peer == self.info.id || self.view.is_alive(incident.peer) != Some(false);
        (fits && is_heard && spec_of_others(&self.ledger, incident).is_none())
            .then(|| (name.to_owned(), is_site))
    }

    /// `None` unless the incident is open, and its host reports the state of a service.
    #[doc(hidden)]
    pub fn effect_of(&self, incident: &Incident) -> Option<String> {
        let (name, is_site) = self.service_of(incident).filter(|_| !incident.state.is_over())?;
        let details = self.details_of(incident);
        let state = match details.status? {
            ServiceStatus::Serving | ServiceStatus::Starting => return None,
            ServiceStatus::AnswersWrongly if !is_site || details.has_page => "has errors",
            ServiceStatus::AnswersWrongly | ServiceStatus::Crashed | ServiceStatus::CannotStart => {
                "is down"
            }
            ServiceStatus::Stopped => "is stopped",
            ServiceStatus::Looping => "keeps crashing",
            ServiceStatus::Frozen => "doesn't answer",
            ServiceStatus::Busy => "is too slow",
            ServiceStatus::NotOurs => "has failed",
        };
        Some(format!("{name} {state}"))
    }

    /// `None` unless it serves now. For a service, that needs all its checks.
    pub(super) fn recovery_of(&self, incident: &Incident) -> Option<String> {
        let ((name, is_site), details) = (self.service_of(incident)?, self.details_of(incident));
        let mut own = self.view.all_details(incident.peer).filter(|(check, it)| {
            if is_site {
                Some(*check) == incident.trigger.check()
            } else {
                it.service == details.service
            }
        });
        let serves = details.status == Some(ServiceStatus::Serving)
            && !details.is_absent
            && own.all(|(check, _)| {
                self.view.check(incident.peer, check).is_none_or(|it| it.verdict == Verdict::Pass)
            });
        serves.then(|| format!("{name} works again"))
    }
}
