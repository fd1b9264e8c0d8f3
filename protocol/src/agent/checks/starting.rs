//! Tells a service that is starting from one that is broken.
//!
//! A service is starting while systemd says so, and for a while after a boot. Its check is then
//! `unknown`. So nothing is repaired, and people are notified if the start never ends.

use super::{CheckScheduler, Moment, quiet_time};
use crate::{
    agent::{Agent, context::AgentContext},
    document::{Check, runbook::START_DELAY},
    ledger::incident::Incident,
    record::Trigger,
    types::{
        health_report::STARTING,
        id::{Labels, Name, PeerId},
        report::CheckDetails,
        time::{Now, Timestamp, format_span},
        verdict::Verdict,
    },
};
use std::time::Duration;

impl Agent {
    /// Records the result of a run. Returns whether the change has to be reported.
    pub(in crate::agent) fn check_ran(
        &mut self,
        now: Now,
        name: &Name,
        result: Verdict,
        summary: &str,
        mut details: CheckDetails,
    ) -> bool {
        let at = self.context.clock.now(now);
        let passed = self.checks.tracked.get(name).filter(|_| result == Verdict::Pass);
        if let Some(why) = passed.and_then(|tracked| quiet_time::objection(&self.context, tracked))
        {
            return self.checks.record_run(name, Verdict::Fail, (&why, details), now.mono, at);
        }
        details.has_expired_alert |= passed.is_some_and(|tracked| {
            self.context.has_expired_alert(self.context.info.id, &tracked.check, at)
        });
        let starting = self.summary_of_start(now, name, result, summary, &details);
        // After a boot, a service has time for its first pass.
        details.is_confirming &= starting.is_none() || result == Verdict::Unknown;
        if self.checks.excuses(
            name,
            starting.as_ref().map_or(result, |_| Verdict::Unknown),
            now.mono,
        ) {
            return false;
        }
        match starting {
            Some(summary) => self.checks.record_start(name, (&summary, details), now.mono, at),
            None => self.checks.record_run(name, result, (summary, details), now.mono, at),
        }
    }

    /// Returns `None` unless the service is starting.
    fn summary_of_start(
        &self,
        now: Now,
        name: &Name,
        result: Verdict,
        summary: &str,
        details: &CheckDetails,
    ) -> Option<String> {
        if result == Verdict::Pass {
            return None;
        }
        let tracked = self.checks.tracked.get(name)?;
        let kind = tracked.check.probe.kind();
        if result == Verdict::Unknown {
            return details.is_starting.then(|| summary.to_owned());
        }
        // A unit only warns while systemd starts, reloads or stops it.
        if result == Verdict::Warn && kind == "unit" && !details.is_stopped() {
            return Some(format!("{STARTING}{summary}"));
        }
        // A change has broken it before the boot, so its undo needn't wait for a start.
        let is_own =
            |it: &Incident| it.peer == self.context.info.id && it.trigger.check() == Some(name);
        let is_explained = details.can_undo && self.context.ledger.open_incidents().any(is_own);
        let usual = (self.has_booted && !is_explained).then_some(START_DELAY);
        let host = (self.context.info.id, &self.context.labels());
        let delay = self.context.start_delay(host, &tracked.check, result, usual);
        let delay = delay.filter(|_| !tracked.has_passed)?;
        (now.mono < delay).then(|| {
            format!("{STARTING}it has {} for its first pass; {summary}", format_span(delay))
        })
    }
}

impl AgentContext {
    /// How long this check may fail while its service starts. `usual` applies if no runbook says so.
    pub(super) fn start_delay(
        &self,
        (peer, labels): (PeerId, &Labels),
        check: &Check,
        verdict: Verdict,
        usual: Option<Duration>,
    ) -> Option<Duration> {
        let (since, summary) = (Timestamp::default(), String::new());
        let trigger = Trigger::Check { check: check.name.base(), verdict, since, summary };
        let documents = self.ledger.documents_for(peer);
        let runbook = documents.runbook_for(&trigger, labels);
        let written = runbook.and_then(|it| it.start_delay);
        written.or(usual.filter(|_| check.probe.has_boot_delay()))
    }
}

impl CheckScheduler {
    /// Records a run that found the service starting. It does not count for flapping.
    fn record_start(
        &mut self,
        name: &Name,
        (summary, details): (&str, CheckDetails),
        mono: Duration,
        at: Timestamp,
    ) -> bool {
        let Some(tracked) = self.tracked.get_mut(name) else { return false };
        let Some(began) = tracked.running_since.take() else { return false };
        let before = tracked.essence();
        tracked.hear(began, mono);
        tracked.bad_in_row = tracked.bad_in_row.saturating_add(1);
        tracked.good_in_row = 0;
        tracked.details.is_confirming = details.is_confirming;
        let verified = tracked.verified(Verdict::Unknown, began, mono);
        let state = tracked.state.as_ref();
        // A short reload does not change the verdict.
        let passes = state.is_some_and(|state| state.verdict == Verdict::Pass);
        if !passes || tracked.bad_in_row >= tracked.check.runs_to_fail() {
            let verified = verified.or(state.and_then(|state| state.verified));
            let moment = Moment { began, ended: mono, at };
            tracked.say(
                Verdict::Unknown,
                summary,
                CheckDetails { is_starting: true, ..details },
                verified,
                moment,
            );
            tracked.settled = Some(began);
        }
        let is_news = before != tracked.essence();
        self.ask_around(mono);
        self.mute() || is_news
    }
}
