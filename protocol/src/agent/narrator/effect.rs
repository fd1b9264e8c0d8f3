//! What an incident means for people, and what its check has seen.

use super::Narrator;
use crate::{
    document::{MeshProbe, Probe, spec::guard::Guard},
    explain::{power::left_off, subject_of},
    ledger::{jobs::TroubleKind, shared_check::spec_of_others},
    record::Trigger,
    story::{Cause, Condition, HostCondition, JobCondition, Part, Problem},
    trigger::{description::shortened, ladder, storm},
    types::{
        id::Name, report::CheckDetails, service_status::ServiceStatus, silence::Silence,
        verdict::Verdict,
    },
};

/// A lock screen shows little more, and the host follows.
const NAME_CHARACTERS_MAX: usize = 48;

fn fits(name: &str) -> bool {
    (1..=NAME_CHARACTERS_MAX).contains(&name.chars().count()) && !name.contains(char::is_control)
}

/// A result is a line of text, because a user's command can print it. It may begin with its subject.
fn said_of<'a>(subject: &str, result: &'a str) -> Option<&'a str> {
    result.strip_prefix(subject)?.strip_prefix(' ')
}

impl<'a> Narrator<'a> {
    pub(super) fn details(self) -> CheckDetails {
        self.context.details_of(self.incident)
    }

    pub(super) fn probe(self) -> Option<&'a Probe> {
        let check = self.incident.trigger.check()?;
        Some(&self.context.ledger.check_for(self.incident.peer, check)?.probe)
    }

    /// Empty if the problem belongs to no host.
    pub(super) fn host(self) -> String {
        let (ledger, incident) = (&self.context.ledger, self.incident);
        // A group or a job that runs elsewhere is not the problem of this host.
        let stands_in = spec_of_others(ledger, incident).is_some()
            || matches!(&incident.trigger, Trigger::Job { check, .. } if ledger.documents().check(check).is_none());
        match &incident.trigger {
            Trigger::Storm { silent, .. } => {
                shortened(silent.iter().map(|peer| ledger.roster().name(*peer)))
            }
            Trigger::NotifierFailed { .. } => String::new(),
            Trigger::Unhandled { problem, .. } if problem.has_no_host() => String::new(),
            _ if stands_in => incident.source_labels.get("host").cloned().unwrap_or_default(),
            Trigger::Check { .. }
            | Trigger::Silent { .. }
            | Trigger::Ladder { .. }
            | Trigger::Operator { .. }
            | Trigger::Job { .. }
            | Trigger::VoterLost { .. }
            | Trigger::Unhandled { .. } => ledger.roster().name(incident.peer),
        }
    }

    pub(super) fn problem(self) -> Problem {
        let stored = self.context.ledger.story(self.incident.id).map(|it| &it.effect.problem);
        let is_past = self.incident.state.is_over() && self.quotes;
        let specific = || {
            let Trigger::Check { check, verdict, summary, .. } = &self.incident.trigger else {
                return Some(self.problem_of_job(self.incident.trigger.job()?));
            };
            self.problem_of_service(check, *verdict)
                .or_else(|| {
                    part_of(self.probe()?).filter(|_| *verdict == Verdict::Fail).map(Problem::Part)
                })
                .or_else(|| self.address(*verdict))
                .or_else(|| self.statement(check, summary))
        };
        left_off(self.incident)
            .map(Problem::Host)
            .or_else(|| stored.filter(|it| is_past && !it.subject().is_empty()).cloned())
            .or_else(specific)
            .unwrap_or_else(|| self.general_problem())
    }

    /// From the trigger alone. It is also true for each other incident of the same message.
    pub(in crate::agent) fn general_problem(self) -> Problem {
        let of_check = |name: &Name, verdict| Problem::Check { name: name.to_string(), verdict };
        match &self.incident.trigger {
            Trigger::Check { check, verdict, .. } => of_check(check, *verdict),
            Trigger::Job { check, .. } => of_check(check, Verdict::Fail),
            Trigger::Ladder { failing, ladder, .. } => {
                let own =
                    failing.iter().find(|it| it.peer == self.incident.peer).or(failing.first());
                of_check(own.map_or(ladder, |it| &it.check), Verdict::Fail)
            }
            trigger @ Trigger::Silent { kind, .. } => Problem::Host(match kind {
                _ if trigger.is_shutdown() => HostCondition::NotReturned,
                Silence::AgentDown => HostCondition::AgentDown,
                Silence::Unreachable | Silence::Silent => HostCondition::Unreachable,
            }),
            Trigger::VoterLost { store_failed: true, .. } => {
                Problem::Host(HostCondition::LostStore)
            }
            Trigger::VoterLost { .. } => Problem::Host(HostCondition::LostVoter),
            Trigger::Operator { runbook, .. } => {
                Problem::Other(format!("runbook \"{runbook}\" was ordered"))
            }
            Trigger::Storm { silent, .. } => {
                Problem::Other(format!("{} hosts are silent at once", silent.len()))
            }
            Trigger::NotifierFailed { notifier, .. } => {
                Problem::Other(format!("notifier \"{notifier}\" does not work"))
            }
            Trigger::Unhandled { problem, summary, .. } => Problem::Other(problem.parts(summary).0),
        }
    }

    /// The name of the site or the service, and whether it is a site.
    pub(super) fn service(self) -> Option<(String, bool)> {
        let Self { context, incident, .. } = self;
        let Trigger::Check { check, .. } = &incident.trigger else { return None };
        let (is_site, service) = (matches!(self.probe()?, Probe::Site(_)), self.details().service);
        // A new agent has not reported its details yet.
        let is_item = service.is_empty()
            && matches!(self.probe()?, Probe::Unit(_) | Probe::Container(_) | Probe::Program(_))
            && part_of(self.probe()?).is_none();
        let name = match check.item().filter(|_| is_item) {
            _ if is_site => subject_of(check),
            Some(item) => item,
            None => &service,
        };
        let is_heard =
            incident.peer == context.info.id || context.view.is_alive(incident.peer) != Some(false);
        (fits(name) && is_heard && spec_of_others(&context.ledger, incident).is_none())
            .then(|| (name.to_owned(), is_site))
    }

    fn problem_of_service(self, check: &Name, verdict: Verdict) -> Option<Problem> {
        let ((name, is_site), details) = (self.service()?, self.details());
        let is_over = self.incident.state.is_over();
        let condition = match details.status.filter(|_| !is_over) {
            // It has begun to serve again. A check with items has a name that no user chose.
            None | Some(ServiceStatus::Serving | ServiceStatus::Starting) => match verdict {
                Verdict::Fail if check.item().is_some() => Condition::Failed,
                Verdict::Fail | Verdict::Warn if is_over => Condition::Failed,
                Verdict::Fail | Verdict::Warn | Verdict::Unknown | Verdict::Pass => return None,
            },
            Some(ServiceStatus::AnswersWrongly) if details.is_busy_alone => Condition::Frozen,
            Some(ServiceStatus::AnswersWrongly) if !is_site || details.has_page => {
                Condition::HasErrors
            }
            Some(ServiceStatus::Stopped) if details.left_down.is_some() => Condition::Down,
            Some(ServiceStatus::Stopped) if details.lacks_container => Condition::Removed,
            Some(ServiceStatus::Stopped) => Condition::Stopped,
            Some(
                ServiceStatus::AnswersWrongly | ServiceStatus::Crashed | ServiceStatus::CannotStart,
            ) => Condition::Down,
            Some(ServiceStatus::Looping) => Condition::Crashing,
            Some(ServiceStatus::Frozen) => Condition::Frozen,
            Some(ServiceStatus::Busy) => Condition::Slow,
            Some(ServiceStatus::NotOurs) => Condition::Failed,
        };
        Some(Problem::Service { name, condition })
    }

    fn problem_of_job(self, name: &str) -> Problem {
        let job = self.context.ledger.whole().and_then(|it| it.job_store().named(name));
        let trouble =
            job.and_then(|it| it.trouble.as_ref()).filter(|_| !self.incident.state.is_over());
        let condition = trouble.map_or(JobCondition::Unknown, |it| match it.kind {
            TroubleKind::Missed { .. } => JobCondition::Missed,
            TroubleKind::Overran { .. } => JobCondition::Overran,
            TroubleKind::Failed(_) => JobCondition::Failed,
            TroubleKind::Irregular => JobCondition::Irregular,
        });
        Problem::Job { name: name.to_owned(), condition }
    }

    /// A URL that several hosts ask. Its login and its query can have secrets.
    fn address(self, verdict: Verdict) -> Option<Problem> {
        let check = spec_of_others(&self.context.ledger, self.incident)?;
        let Probe::Http(http) = &check.probe else { return None };
        let url = http.url.split(['?', '#']).next()?;
        let is_public = url.starts_with("http") && !url.contains(['@', '$']);
        (verdict == Verdict::Fail && is_public && self.quotes)
            .then(|| Problem::Address(url.to_owned()))
    }

    /// A result such as "/var is 99 % full" says it best.
    fn statement(self, check: &Name, summary: &str) -> Option<Problem> {
        let (result, probe) = (self.quoted(summary), self.probe().filter(|_| self.quotes)?);
        // "/bin/sh: not found" is an error, and no statement about that file.
        let path = result.split(' ').next().filter(|it| {
            matches!(probe, Probe::Command(_)) && it.starts_with('/') && !it.ends_with(':')
        });
        let subject = check.item().or(path)?;
        let predicate = said_of(subject, &result)?;
        (fits(subject) && fits(predicate) && !predicate.contains(": ")).then(|| {
            Problem::Statement { subject: subject.to_owned(), predicate: predicate.to_owned() }
        })
    }

    /// What the trigger says beyond the problem.
    pub(super) fn symptom(self) -> Option<Cause> {
        let roster = self.context.ledger.roster();
        let text = match &self.incident.trigger {
            Trigger::Check { check, summary, .. } => {
                let opinion = self.opinion().and_then(|it| it.first_failure);
                let is_title = matches!(self.problem(), Problem::Statement { .. })
                    && !self.incident.state.is_over();
                let result = opinion.as_deref().unwrap_or(summary);
                return self.result(check, result).filter(|_| !is_title);
            }
            Trigger::Job { check, summary, .. } => return self.result(check, summary),
            Trigger::Ladder { .. } if !self.quotes => return None,
            Trigger::Ladder { ladder, level, failing, .. } => {
                let failing = ladder::named(failing, |peer| roster.name(peer));
                format!("Ladder \"{ladder}\" has to repair level {level} for {failing}")
            }
            trigger @ Trigger::Silent { since, .. } if trigger.is_shutdown() => {
                format!("It was shut down at {}", self.on_clock(since))
            }
            Trigger::Silent { kind: Silence::AgentDown, .. } => {
                "The host itself answers".to_owned()
            }
            Trigger::Silent { since, .. } => {
                let since = self.on_clock(since);
                format!("Nothing has answered there since {since}, and the cause is not known")
            }
            Trigger::VoterLost { store_failed: true, .. } => "It gets no vote".to_owned(),
            Trigger::VoterLost { .. } => "One more failure can stop all repairs".to_owned(),
            Trigger::Operator { reason, .. } => self.quoted(reason),
            Trigger::Storm { zone, cause, .. } => {
                format!("The cause is probably {}", storm::likely(*cause, zone.as_deref()))
            }
            Trigger::NotifierFailed { incident, detail, .. } => {
                format!("It could not report {incident}: {}", self.quoted(detail))
            }
            Trigger::Unhandled { problem, summary, .. } => problem.parts(summary).1.to_owned(),
        };
        Some(Cause::Text(text))
    }

    pub(super) fn result(self, check: &Name, summary: &str) -> Option<Cause> {
        let text = Some(self.quoted(summary)).filter(|it| self.quotes && !it.is_empty())?;
        let job = self.incident.trigger.job().map(|it| format!("job \"{it}\""));
        let own = check.item().map(str::to_owned).or_else(|| Some(self.service()?.0));
        let continued = job.or(own).and_then(|subject| {
            let text = said_of(&subject, &text)?.to_owned();
            Some(Cause::Symptom { subject: Some(subject), text })
        });
        continued.or(Some(Cause::Symptom { subject: None, text }))
    }
}

/// `None` if only the name or the result of the check can say it.
fn part_of(probe: &Probe) -> Option<Part> {
    if let Probe::Memory(_) = probe {
        Some(Part::Memory)
    } else if let Probe::Smart(drive) = probe {
        Some(Part::Drive(drive.device.clone()))
    } else if let Probe::Unit(unit) = probe {
        unit.name.ends_with(".timer").then(|| Part::Timer(unit.name.clone()))
    } else if let Probe::Mesh(spec) = probe {
        match spec.part {
            MeshProbe::Clock(_) => Some(Part::Clock),
            MeshProbe::Follower(_) => Some(Part::Replica),
            // No recipe has these, so users have named them.
            MeshProbe::Disk(_) | MeshProbe::Voters(_) | MeshProbe::Leader(_) => None,
        }
    } else {
        Some(match probe.guard()? {
            Guard::Updates => Part::UpdateGuard,
            Guard::Lockout => Part::LockoutGuard,
        })
    }
}
