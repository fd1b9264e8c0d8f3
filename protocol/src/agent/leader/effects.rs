//! Says what an incident means for the users of a service, such as "shop.example is down".

use super::probe_wording::Wording;
use crate::{
    agent::context::AgentContext,
    document::Probe,
    explain::{cause, subject_of},
    ledger::{incident::Incident, jobs::TroubleKind, shared_check::spec_of_others},
    record::Trigger,
    types::{
        report::CheckDetails, service_health::ServiceHealth, service_status::ServiceStatus,
        verdict::Verdict,
    },
};

/// A lock screen shows little more, and the host follows.
const NAME_CHARACTERS_MAX: usize = 48;

fn fits(name: &str) -> bool {
    (1..=NAME_CHARACTERS_MAX).contains(&name.chars().count()) && !name.contains(char::is_control)
}

impl AgentContext {
    /// The name of the site or the service, and whether it is a site.
    pub(super) fn service_of(&self, incident: &Incident) -> Option<(String, bool)> {
        let Trigger::Check { check, .. } = &incident.trigger else { return None };
        let is_site = matches!(self.ledger.check_for(incident.peer, check)?.probe, Probe::Site(_));
        let service = self.details_of(incident).service;
        let name = if is_site { subject_of(check) } else { &service };
        let is_heard =
            incident.peer == self.info.id || self.view.is_alive(incident.peer) != Some(false);
        (fits(name) && is_heard && spec_of_others(&self.ledger, incident).is_none())
            .then(|| (name.to_owned(), is_site))
    }

    /// `None` unless the incident is open, and its host reports the state of a service.
    pub fn effect_of(&self, incident: &Incident) -> Option<String> {
        let (name, is_site) = self.service_of(incident).filter(|_| !incident.state.is_over())?;
        let details = self.details_of(incident);
        let state = match details.status? {
            ServiceStatus::Serving | ServiceStatus::Starting => return None,
            ServiceStatus::AnswersWrongly if !is_site || details.has_page => "has errors",
            ServiceStatus::AnswersWrongly | ServiceStatus::Crashed | ServiceStatus::CannotStart => {
                "is down"
            }
            ServiceStatus::Stopped if details.left_down.is_some() => "is down",
            ServiceStatus::Stopped if details.lacks_container => "was removed",
            ServiceStatus::Stopped => "was stopped",
            ServiceStatus::Looping => "keeps crashing",
            ServiceStatus::Frozen => "doesn't answer",
            ServiceStatus::Busy => "is too slow",
            ServiceStatus::NotOurs => "has failed",
        };
        Some(format!("{name} {state}"))
    }

    /// The effect on something that is no service, such as a job or a disk.
    pub(super) fn other_effect_of(&self, incident: &Incident, quotes: bool) -> Option<String> {
        if let Some(name) = incident.trigger.job() {
            let state = match self.ledger.whole()?.job_store().named(name)?.trouble.as_ref()?.kind {
                TroubleKind::Missed { .. } => "did not check in",
                TroubleKind::Overran { .. } => "began and did not end",
                TroubleKind::Failed(_) => "failed",
                TroubleKind::Irregular => "checks in irregularly",
            };
            return Some(format!("job \"{name}\" {state}"));
        }
        let Trigger::Check { check, verdict, .. } = &incident.trigger else { return None };
        let probe = &self.ledger.check_for(incident.peer, check)?.probe;
        if let Some(words) = Wording::of(probe).filter(|_| *verdict == Verdict::Fail) {
            return Some(words.problem);
        }
        self.result_as_title(incident).map(|(_, result)| result).filter(|_| quotes)
    }

    /// A result such as "/var is 99 % full" says it best. Returns its subject, and the result.
    fn result_as_title(&self, incident: &Incident) -> Option<(String, String)> {
        let Trigger::Check { check, summary, .. } = &incident.trigger else { return None };
        let result = cause::redacted(incident, summary);
        let probe = &self.ledger.check_for(incident.peer, check)?.probe;
        // "/bin/sh: not found" is an error, and no statement about that file.
        let path = result.split(' ').next().filter(|it| {
            matches!(probe, Probe::Command(_)) && it.starts_with('/') && !it.ends_with(':')
        });
        let subject = check.item().or(path)?;
        let statement = result.strip_prefix(subject)?.strip_prefix(' ')?;
        let is_short = fits(&result) || (path.is_some() && fits(subject) && fits(statement));
        is_short.then(|| (subject.to_owned(), result.clone()))
    }

    /// The end of a problem that is no service's. `None` unless its check had failed, and passes now.
    pub(super) fn other_recovery_of(&self, incident: &Incident, quotes: bool) -> Option<String> {
        let Trigger::Check { check, verdict: Verdict::Fail, .. } = &incident.trigger else {
            return None;
        };
        let probe = &self.ledger.check_for(incident.peer, check)?.probe;
        let subject = if let Probe::Disk(_) = probe {
            check.item().filter(|it| fits(it)).map(str::to_owned)
        } else {
            let is_quoted = quotes && matches!(probe, Probe::Command(_));
            self.result_as_title(incident).filter(|_| is_quoted).map(|(subject, _)| subject)
        };
        let words = Wording::of(probe).map(|it| it.recovery);
        let words = words.or_else(|| Some(format!("{} is fine again", subject?)))?;
        (self.view.check(incident.peer, check)?.verdict == Verdict::Pass).then_some(words)
    }

    /// For a service that doesn't serve now, such as a job that has run. A check with items has a name that no user chose.
    pub(super) fn end_of_item(&self, incident: &Incident) -> Option<String> {
        let (name, _) = incident.trigger.check()?.item().and(self.service_of(incident))?;
        Some(format!("the incident of {name} has ended"))
    }

    /// For a service that has begun to serve again while its message waited.
    pub(super) fn failure_of_item(&self, incident: &Incident) -> Option<String> {
        let Trigger::Check { check, verdict: Verdict::Fail, .. } = &incident.trigger else {
            return None;
        };
        let (name, _) = check.item().and(self.service_of(incident))?;
        Some(format!("{name} has failed"))
    }

    /// An incident also ends if its job is paused, or its host is removed.
    pub(super) fn end_of_job_problem(&self, incident: &Incident) -> Option<String> {
        let (name, since) = (incident.trigger.job()?, incident.trigger.since());
        let Some(job) = self.ledger.whole()?.job_store().named(name) else {
            return Some(format!("job \"{name}\" is no longer watched"));
        };
        let state = match &job.trouble {
            Some(trouble) if trouble.lasts_since(since) => {
                "has not recovered, but its incident has ended"
            }
            None if !job.paused && job.last.is_some_and(|last| last > since) => "works again",
            Some(_) | None => return None,
        };
        Some(format!("job \"{name}\" {state}"))
    }

    /// The command that shows the state and the log of the service.
    pub(super) fn command_to_look(&self, incident: &Incident) -> Option<String> {
        // The name comes from the host, and people paste the command.
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.@:/".contains(c);
        let (name, _) = self.service_of(incident)?;
        (name.chars().all(is_plain) && !name.starts_with('-'))
            .then(|| format!("hearten status {name}"))
    }

    /// Whether the result of its check says no more than the effect.
    pub(super) fn is_simply_down(&self, incident: &Incident) -> bool {
        let status = self.details_of(incident).status;
        matches!(status, Some(ServiceStatus::Crashed | ServiceStatus::CannotStart))
    }

    /// `None` unless it serves now. A service only "works" if all its checks pass.
    pub(super) fn recovery_of(&self, incident: &Incident) -> Option<String> {
        let ((name, is_site), details) = (self.service_of(incident)?, self.details_of(incident));
        let own = Vec::from_iter(self.view.all_details(incident.peer).filter(|(check, it)| {
            if is_site {
                Some(*check) == incident.trigger.check()
            } else {
                it.service == details.service
            }
        }));
        let serves = |it: &CheckDetails| {
            it.status == Some(ServiceStatus::Serving)
                && ServiceHealth::is_proven_by(Verdict::Pass, it)
        };
        let all_pass = own.iter().all(|(check, _)| {
            self.view.check(incident.peer, check).is_none_or(|it| it.verdict == Verdict::Pass)
        });
        // A `work` check that passes leaves the status to the check of its unit or container.
        let works = all_pass && !details.is_absent && own.iter().any(|(_, it)| serves(it));
        if works && (serves(&details) || details.status.is_none()) {
            Some(format!("{name} works again"))
        } else {
            (serves(&details) && !is_site).then(|| format!("{name} runs again"))
        }
    }
}
