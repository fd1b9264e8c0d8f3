//! Completes the result of a regular run with its crashes, its cause and its outage. It may hold back an all-clear.

use super::Watch;
use crate::{
    Act, Ask, CheckKind, CheckResult, Explanation, Finding, Inquiry, Output, Searched, Target,
    life::{CrashLoop, ServiceHistory},
    repair::{ChangeEvidence, fit_relief, fit_repair, fit_restart},
    results::Cause,
};
use protocol_changes::{Basis, Failure};
use protocol_types::{
    health_report::{Observation, STARTING},
    id::Name,
    recurrence::Recurrence,
    report::SharedCause,
    service_status::ServiceStatus,
    text::counted,
    time::Now,
    verdict::Verdict,
};
use std::time::Duration;

/// The question of a backend on another host then stands for the message of its client.
const BACKEND_ASKS_WITHIN: Duration = Duration::from_secs(40);
/// Right after the setup, both hosts of a comparison need this long to record their services.
const RECORDED_WITHIN: Duration = Duration::from_secs(45);
/// The results of a check show its cure within this time.
const CURE_SHOWS_WITHIN: Duration = Duration::from_secs(120);
/// Crashes that follow each other so closely may still turn out to be a loop, which gets an alarm.
const LOOP_SHOWS_WITHIN: Duration = Duration::from_secs(120);
const PORTS_MAX: usize = 8;

impl Watch {
    pub fn inquiries(&self) -> impl Iterator<Item = (&Name, &Inquiry)> {
        self.checks.0.iter().filter_map(|(name, it)| Some((name, it.latest.inquiry.as_ref()?)))
    }

    pub fn inquiry(&self, check: &Name) -> Option<Inquiry> {
        self.checks.0.get(check)?.latest.inquiry.clone()
    }

    /// The checks that an undo has just cured. Their results may not show that yet.
    pub fn cured_checks(&self, now: Duration) -> Vec<Name> {
        let all = self.checks.0.iter();
        let cured =
            all.filter(|(_, it)| it.latest.cured_at.is_some_and(|at| now < at + CURE_SHOWS_WITHIN));
        cured.map(|(name, _)| name.clone()).collect()
    }

    /// Whether its manager has just restarted it again and again. It may have given up since.
    fn has_looped(&self, name: &str, now: Duration) -> bool {
        self.named(name)
            .any(|(_, it)| matches!(it.life.crash_loop(now), Some(CrashLoop::Continues { .. })))
    }

    /// Whether it is a daemon of the distribution that no client and no other service is known to need.
    fn serves_only_its_host(&self, name: &str) -> bool {
        let is_minor = |it: &ServiceHistory| {
            it.expected.is_system && !it.expected.had_users && !it.is_database
        };
        self.named(name).any(|(_, it)| is_minor(&it.life))
            && self.histories().all(|(_, it)| it.expected.manager_unit.as_deref() != Some(name))
    }

    pub(super) fn checked(
        &mut self,
        check: &Name,
        mut result: CheckResult,
        now: Now,
    ) -> Vec<Output> {
        result.finding.details.is_starting |=
            result.finding.observation == Some(Observation::Starting);
        let (name, loss) = (result.finding.details.service.clone(), self.loss.clone());
        result.has_no_port =
            result.has_no_port && self.named(&name).any(|(id, _)| self.had_ports(id));
        let started = self.named(&name).filter_map(|(_, it)| Some(it.life.run()?.started)).max();
        let held = self.change_check(check, |it| it.record(&result, started, loss.as_ref(), now));
        if let Some(held) = &held {
            let prefix = if held.waits() { STARTING } else { "" };
            let subject = format!("{prefix}{}", check.item().unwrap_or(&name));
            result.finding = Finding::of_health(held, &subject, &name);
        }
        let mut outputs = Vec::from_iter(self.count_crashes(&mut result, now).map(Output::Act));
        let (Finding { verdict, details, .. }, mesh) = (&mut result.finding, &result.mesh);
        let has_looped = self.has_looped(&name, now.mono);
        // The start after a crash must not wait.
        let is_new_crash = details.status == Some(ServiceStatus::Crashed)
            && !(details.has_failed_start && mesh.is_reported)
            && !mesh.has_attempts
            && !has_looped;
        let needs_cause = *verdict == Verdict::Fail && !is_new_crash;
        if let Some(files) = self.files_of(&name) {
            details.used_servers = files.servers();
            // With these, the leader can connect the failures of other hosts with this one.
            if needs_cause || (*verdict == Verdict::Warn && details.is_stopped()) {
                details.ports = files.ports.iter().copied().take(PORTS_MAX).collect();
            }
        }
        if *verdict == Verdict::Fail {
            self.add_examination(details, now.mono);
            details.serves_only_its_host = self.serves_only_its_host(&name);
        } else if result.kind == CheckKind::State && result.target == Target::Engine {
            self.forget_examination(&name);
        }
        let latest = self.latest_of(check, now);
        latest.inquiry.take_if(|_| *verdict == Verdict::Pass);
        if !needs_cause {
            outputs.extend(self.report(check, result.finding, now));
        } else if latest.inquiry.as_ref().is_some_and(|it| it.is_current(details.status, now.mono))
        {
            outputs.extend(self.report_with_cause(check, result, now));
        } else {
            latest.pending = Some(result);
            outputs.push(Output::Ask(Ask::Cause));
        }
        outputs
    }

    /// Adds the crashes after which the manager has restarted the service. Once they recur, people get one warning.
    fn count_crashes(&mut self, result: &mut CheckResult, now: Now) -> Option<Act> {
        let Finding { verdict, summary, details, .. } = &mut result.finding;
        let all = self
            .named(&details.service)
            .map(|(id, it)| (id.clone(), it.life.expected.crashes.count(now.wall)));
        let is_of_manager = matches!(result.kind, CheckKind::State | CheckKind::Program);
        let (id, count) = all.take_while(|_| is_of_manager).find(|it| it.1 > 0)?;
        // The incident of an outage already reports its crashes.
        if let Some(at) = result.mesh.failure_opened_at {
            self.change_history(&id, now, |it| {
                it.expected.crashes.forget_since(Failure::began_at(at))
            });
            return None;
        }
        let (times, days) = (counted(count, "time"), Recurrence::WITHIN.as_secs() / 86_400);
        details.crashes = count.try_into().unwrap_or(u32::MAX);
        // A crash loop has its incident.
        let loops = details.status == Some(ServiceStatus::Looping);
        if *verdict == Verdict::Pass {
            *summary += &format!("; it has crashed {times} in {days} days");
        } else if !loops {
            return None;
        }
        let pattern = self.change_history(&id, now, |it| {
            let is_due = loops || it.expected.crashes.age(now.wall) >= LOOP_SHOWS_WITHIN;
            (!result.mesh.is_paused && is_due && it.expected.crashes.take_report())
                .then(|| it.expected.crashes.pattern())
        });
        let text = format!(
            "has crashed {times}, {}, and its manager has restarted it each time",
            pattern?
        );
        (!loops).then_some(Act::WarnOfCrashes { service: id.name, text })
    }

    pub(super) fn searched(&mut self, check: &Name, outcome: Searched, now: Now) -> Vec<Output> {
        let (latest, mut outputs) = (self.latest_of(check, now), Vec::new());
        let mut pending = latest.pending.take();
        match outcome {
            Searched::Failed => {}
            Searched::GoesOn => {
                pending.iter_mut().for_each(|it| it.finding.details.is_searching = true)
            }
            Searched::Found { found, was_slow } => {
                let earlier = latest.inquiry.take();
                let was_unknown =
                    earlier.as_ref().map_or(was_slow, |it| it.found.basis == Basis::Nothing);
                // An undo gets a separate question.
                let is_news = was_unknown && found.basis > Basis::Nothing && !found.has_offer();
                let incident = pending.as_ref().and_then(|it| it.mesh.incident).filter(|it| {
                    is_news
                        && self.told.explanation(*it).is_none_or(|it| it.basis == Basis::Nothing)
                });
                let tell = |incident| {
                    Output::Act(Act::TellCause { incident, text: found.diagnosis.text() })
                };
                outputs.extend(incident.map(tell));
                let inquiry = Inquiry {
                    found_at: now.mono,
                    began: earlier.map_or(now.mono, |it| it.began),
                    status: pending.as_ref().and_then(|it| it.finding.details.status),
                    found: *found,
                };
                self.change_check(check, |it| {
                    it.cause = cause_in(&inquiry.found);
                    it.past.blame(it.cause.service.as_deref());
                    it.latest.inquiry = Some(inquiry);
                });
            }
        }
        outputs.extend(pending.into_iter().flat_map(|it| self.report_with_cause(check, it, now)));
        outputs
    }

    fn report_with_cause(&self, check: &Name, result: CheckResult, now: Now) -> Vec<Output> {
        let CheckResult { mut finding, target, mesh, .. } = result;
        if let Some(Inquiry { found, began, .. }) = self.inquiry(check) {
            let (details, lasted) = (&mut finding.details, now.mono.saturating_sub(began));
            details.is_searching |=
                (mesh.has_peers && found.needs_comparison() && lasted < RECORDED_WITHIN)
                    || (found.awaits_backend && lasted < BACKEND_ASKS_WITHIN);
            (details.can_undo, details.is_plain_edit) =
                (!found.undo.is_empty(), found.is_plain_edit);
            (details.shared_cause, details.server) = (found.shared_cause, found.server);
            (details.edit, details.packages) = (found.edit, found.packages);
            details.leftover = found.leftover.unwrap_or_default();
            fit_restart(details, target, found.restart.as_ref(), lasted);
            details.is_flooded = found.is_flooded;
            fit_relief(details, target, found.relief.as_ref());
            let evidence = ChangeEvidence {
                basis: found.basis,
                has_differences: !found.diagnosis.differences.is_empty(),
                has_looped: self.has_looped(&details.service, now.mono),
                was_begun_in_vain: self
                    .named(&details.service)
                    .any(|(_, it)| it.life.was_begun_in_vain()),
            };
            if fit_repair(details, evidence) {
                finding.observation = Some(Observation::Crash);
            }
        }
        self.report(check, finding, now)
    }

    fn report(&self, check: &Name, mut finding: Finding, now: Now) -> Vec<Output> {
        let (part, due) = self.outage_of(check, now).unzip();
        (finding.details.outage, finding.details.earlier) =
            (part, self.earlier_outages(check, now.wall));
        let due = due.filter(|it| !it.is_empty()).map(|it| Output::Ask(Ask::Checks(it)));
        [Output::Finding(finding.into())].into_iter().chain(due).collect()
    }
}

fn cause_in(found: &Explanation) -> Cause {
    Cause {
        backends: found.involved.iter().skip(1).cloned().collect(),
        service: if let Some(SharedCause::Service(it)) = &found.shared_cause {
            Some(it.clone())
        } else {
            None
        },
        change: Some(found.diagnosis.change.clone()).filter(|it| !it.is_empty()),
        hidden_at: found.hidden_at,
    }
}
