//! How an incident has ended, and what gets the credit.

use super::{Narrator, steps::step_name};
use crate::{
    document::Step,
    explain::cause::why_declined,
    ledger::{
        incident::{Fact, Incident, NotificationKind},
        repair_results::{RECURRING_AT, rules::recurrence_of},
    },
    record::Trigger,
    story::{Cause, Credit, Problem, Recovery, Stage, StepName, Story},
    types::{
        health_report::CheckState,
        outcome::{Outcome, Part},
        recurrence::Recurrence,
        report::CheckDetails,
        service_health::ServiceHealth,
        service_status::ServiceStatus,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3_600);

/// Whether the last step has caused a recovery at this time.
pub(crate) fn credit_of(
    incident: &Incident,
    at: Timestamp,
    name: impl Fn(&Step) -> StepName,
) -> Credit {
    let mut attempts = incident.attempts.iter().rev();
    let last =
        attempts.find(|one| one.part == Part::Act && one.outcome() != Some(Outcome::Refused));
    let Some((last, step)) = last.and_then(|last| Some((last, name(incident.step(last.step)?))))
    else {
        return if incident.has_notified() { Credit::Unknown } else { Credit::Itself };
    };
    if !incident.succeeded(last) {
        match last.outcome() {
            _ if last.report.as_ref().and_then(why_declined).is_some() => Credit::Unknown,
            Some(Outcome::Unknown) => Credit::StepUnknown(step),
            Some(_) | None => Credit::StepFailed(step),
        }
    } else if incident.has_booted_since_step() {
        Credit::Boot
    } else if incident.went_to_a_person() {
        Credit::StepWasLate(step)
    } else {
        match incident.rival_step(at) {
            Some(rival) => Credit::Either(name(rival), step),
            None => Credit::Step(step),
        }
    }
}

impl<'a> Narrator<'a> {
    /// All that the title needs.
    pub(in crate::agent) fn outline(self) -> (Problem, Stage) {
        let problem = self.problem();
        let stage = self.stage(&problem);
        (problem, stage)
    }

    pub(in crate::agent) fn stage(self, problem: &Problem) -> Stage {
        match self.news {
            NotificationKind::Called | NotificationKind::Asked => Stage::Open,
            NotificationKind::Recurring => {
                let slow = recurrence_of(&self.context.ledger, self.incident);
                let slow = slow.filter(|it| it.longest_gap() >= HOUR);
                let pattern =
                    slow.map_or("each within an hour of the last".to_owned(), Recurrence::pattern);
                let repairs = format!("{RECURRING_AT} repairs, {pattern}");
                Stage::Recurring { credit: self.credit(), repairs }
            }
            NotificationKind::Closed => Stage::Closed {
                reason: self.reason(),
                persists: self.context.persists(self.incident),
            },
            NotificationKind::Resolved | NotificationKind::Repaired => {
                let recovery =
                    self.recovery(problem).unwrap_or_else(|| Recovery::Logged(self.reason()));
                Stage::Over { recovery, credit: self.credit(), lasted: self.lasted() }
            }
        }
    }

    fn check_state(self) -> Option<&'a CheckState> {
        self.context.view.check(self.incident.peer, self.incident.trigger.check()?)
    }

    fn credit(self) -> Credit {
        let end = self.incident.closed_at.unwrap_or(self.at);
        let passed = self.check_state().filter(|it| it.verdict == Verdict::Pass && it.since <= end);
        credit_of(self.incident, passed.map_or(end, |it| it.since), |it| {
            step_name(self.incident, it)
        })
    }

    fn reason(self) -> String {
        let mut facts = self.incident.timeline.iter().rev().map(|line| &line.fact);
        let reason = facts.find_map(|fact| {
            if let Fact::Resolved(reason) | Fact::Closed(reason) = fact {
                Some(reason)
            } else {
                None
            }
        });
        reason.cloned().unwrap_or_default()
    }

    /// `None` if only the reason in the log can say it.
    fn recovery(self, problem: &Problem) -> Option<Recovery> {
        let details = self.details();
        let passes = self.check_state().is_some_and(|it| it.verdict == Verdict::Pass)
            && !details.is_absent
            && !details.has_expired_alert;
        match problem {
            Problem::Service { .. } => self
                .recovery_of_service()
                .or_else(|| self.incident.trigger.check()?.item().map(|_| Recovery::Unproven)),
            Problem::Job { name, .. } => self.recovery_of_job(name),
            Problem::Statement { .. } | Problem::Part(_) => passes.then_some(Recovery::Works),
            Problem::Address(_) => {
                (self.opinion()?.verdict == Verdict::Pass).then_some(Recovery::Works)
            }
            Problem::Other(_) if self.incident.trigger.is_storm() => {
                let words = match self.next_storm() {
                    Some(_) => "further hosts are silent",
                    None => "the outage no longer spreads",
                };
                Some(Recovery::Logged(words.to_owned()))
            }
            Problem::Other(_) | Problem::Check { .. } | Problem::Host(_) => None,
        }
    }

    /// `None` unless it serves now. A service only works if all its checks pass.
    fn recovery_of_service(self) -> Option<Recovery> {
        let ((_, is_site), details) = (self.service()?, self.details());
        let (view, peer) = (&self.context.view, self.incident.peer);
        let own = Vec::from_iter(view.all_details(peer).filter(|(check, it)| match is_site {
            true => Some(*check) == self.incident.trigger.check(),
            false => it.service == details.service,
        }));
        let serves = |it: &CheckDetails| {
            it.status == Some(ServiceStatus::Serving)
                && ServiceHealth::is_proven_by(Verdict::Pass, it)
        };
        let all_pass = own
            .iter()
            .all(|(check, _)| view.check(peer, check).is_none_or(|it| it.verdict == Verdict::Pass));
        // A `work` check that passes leaves the status to the check of its unit or container.
        let works = all_pass && !details.is_absent && own.iter().any(|(_, it)| serves(it));
        if works && (serves(&details) || details.status.is_none()) {
            Some(Recovery::Works)
        } else {
            (serves(&details) && !is_site).then_some(Recovery::Runs)
        }
    }

    /// An incident also ends if its job is paused, or its host is removed.
    fn recovery_of_job(self, name: &str) -> Option<Recovery> {
        let since = self.incident.trigger.since();
        let Some(job) = self.context.ledger.whole()?.job_store().named(name) else {
            return Some(Recovery::Unwatched);
        };
        match &job.trouble {
            Some(trouble) if trouble.lasts_since(since) => Some(Recovery::NotRecovered),
            None if !job.paused && job.last.is_some_and(|last| last > since) => {
                Some(Recovery::Works)
            }
            Some(_) | None => None,
        }
    }

    /// What an all-clear can add to its title.
    pub(super) fn last_state(self, story: &Story) -> Option<Cause> {
        let Stage::Over { recovery, .. } = &story.stage else { return None };
        let result = || self.result(self.incident.trigger.check()?, &self.check_state()?.summary);
        let reason = || Cause::Text(format!("Reason: {}", self.reason()));
        match (recovery, &story.effect.problem) {
            (Recovery::Works, Problem::Statement { .. }) => result(),
            (Recovery::Unproven, _) => {
                result().or_else(|| self.check_state().is_none().then(reason))
            }
            (Recovery::NotRecovered, _) => Some(reason()),
            _ => (self.incident.trigger.is_storm() && self.next_storm().is_none()).then(reason),
        }
    }

    fn lasted(self) -> Option<Duration> {
        let incident = self.incident;
        // The log learns late of a repair without a quorum.
        let is_merged = incident.timeline.iter().any(|line| line.fact == Fact::Merged);
        let repaired_at =
            incident.attempts.last().and_then(|last| last.ended_at).filter(|_| is_merged);
        let is_over =
            !matches!(incident.trigger, Trigger::Operator { .. }) && self.next_storm().is_none();
        Some(
            repaired_at.or(incident.closed_at).filter(|_| is_over)?.since(incident.trigger.since()),
        )
    }
}
