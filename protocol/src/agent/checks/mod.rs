//! Check scheduler: decides when each check of this host runs, and turns results into verdicts.
//!
//! A verdict becomes bad only after `fail_after` bad results in a row. After a repair, the check
//! runs again and again, until it passes or the service's time to recover is over. Only a failure
//! after that time means that the step did not help.

mod after_pause;
pub(crate) mod alert_checks;
mod dependencies;
mod flapping;
pub(crate) mod items;
pub mod manual_run;
pub(crate) mod planning;
mod quiet_time;
mod removed_sites;
mod service_events;
pub mod settling;
mod starting;
pub(crate) mod suspended;

use crate::{
    document::Check,
    types::{
        health_report::{CheckState, SUMMARY_BYTES_MAX, Verification},
        id::{IncidentId, Name},
        numbered::is_default,
        report::CheckDetails,
        time::{Timestamp, format_span},
        verdict::Verdict,
    },
};
use flapping::History;
use std::{collections::BTreeMap, time::Duration};

/// The first runs of all checks are spread over at most this time.
const FIRST_RUN_SPREAD: Duration = Duration::from_secs(1);

/// The agent wakes up this often anyway.
const LEEWAY: Duration = Duration::from_secs(1);

/// So many new items begin within that time. Further ones follow in groups of this size.
const ITEMS_AT_ONCE: u32 = 100;

/// The shortest pause between two runs after a repair.
const RECHECK_MIN: Duration = Duration::from_millis(250);

/// The pause is this part of the time since the repair. So a recovery is seen almost at once, and
/// 30 seconds cost about 30 runs.
const RECHECK_PARTS: u32 = 8;

#[derive(Debug, Clone)]
struct ScheduledCheck {
    check: Check,
    due: Duration,
    /// The part of `due` that is jitter.
    jitter: Duration,
    /// The number of runs so far; it seeds the jitter of the next run.
    runs: u64,
    running_since: Option<Duration>,
    /// When the latest completed run started.
    began: Option<Duration>,
    /// When the latest run ended. Before the first run: when the check was added.
    heard_at: Duration,
    /// Whether there has been no result for longer than `stale_after`.
    stale: bool,
    history: History,
    /// The start of the run that made the verdict bad; `None` while the verdict is not bad.
    bad_from: Option<Duration>,
    /// The start of the latest run with a conclusive result. A failure is not conclusive until
    /// `fail_after` is reached.
    settled: Option<Duration>,
    /// When the verdict last changed from `fail` to something else.
    recovered: Option<Duration>,
    bad_in_row: u32,
    good_in_row: u32,
    has_passed: bool,
    remedies: dependencies::Remedies,
    /// Whether it has had another verdict than `pass`. The leader then needs to see it pass.
    was_bad: bool,
    state: Option<CheckState>,
    details: CheckDetails,
    verifying: Option<Verifying>,
    events: service_events::ServiceEvents,
}

/// The check verifies whether this repair helped.
#[derive(Debug, Clone, Copy)]
struct Verifying {
    incident: IncidentId,
    attempt: u32,
    /// Runs that started earlier are ignored.
    from: Duration,
    /// When the settling time of the step ends.
    settled_at: Duration,
    /// The repair is not about this check, and must only leave it passing.
    is_bystander: bool,
    has_succeeded: bool,
}

/// The time of a run. `began` and `ended` are monotonic; `at` is the end in the log's time.
#[derive(Debug, Clone, Copy)]
struct Moment {
    began: Duration,
    ended: Duration,
    at: Timestamp,
}

#[derive(Debug, Clone, Default)]
pub struct CheckScheduler {
    tracked: BTreeMap<Name, ScheduledCheck>,
    removed: removed_sites::RemovedSites,
    seed: u64,
}

impl CheckScheduler {
    /// Replaces the set of checks. New and changed checks start without history; unchanged ones
    /// keep it. Returns whether a check with a result was removed, which has to be reported.
    pub(crate) fn set(
        &mut self,
        checks: impl Iterator<Item = Check>,
        mono: Duration,
        seed: u64,
    ) -> bool {
        let mut before = std::mem::take(&mut self.tracked);
        self.seed = seed;
        let mut new_items = 0;
        for check in checks {
            let kept = before.remove(&check.name).filter(|tracked| tracked.check == check);
            let is_new_item = kept.is_none() && check.name.item().is_some();
            let group = if is_new_item { new_items / ITEMS_AT_ONCE } else { 0 };
            new_items += u32::from(is_new_item);
            let tracked = kept.unwrap_or_else(|| ScheduledCheck {
                due: mono
                    + first_run(&check, seed)
                    + (3 * group * FIRST_RUN_SPREAD).min(check.every),
                check: check.clone(),
                jitter: Duration::ZERO,
                runs: 0,
                running_since: None,
                began: None,
                heard_at: mono,
                stale: false,
                history: History::default(),
                bad_from: None,
                settled: None,
                recovered: None,
                bad_in_row: 0,
                good_in_row: 0,
                has_passed: false,
                remedies: dependencies::Remedies::default(),
                was_bad: false,
                state: None,
                details: CheckDetails::default(),
                verifying: None,
                events: Default::default(),
            });
            self.tracked.insert(check.name, tracked);
        }
        let removed = before.values().any(|tracked| tracked.state.is_some());
        if removed {
            // A removed check no longer mutes its children.
            self.mute();
        }
        removed
    }

    /// Returns the checks to run now. Each counts as running until [`Self::record_result`].
    pub(crate) fn start_due(&mut self, mono: Duration) -> Vec<Check> {
        let mut due = Vec::new();
        for tracked in self.tracked.values_mut() {
            if tracked.running_since.is_none() && tracked.due <= mono + tracked.leeway() {
                tracked.begin(mono, self.seed);
                due.push(tracked.check.clone());
            }
        }
        due
    }

    /// Schedules the selected checks immediately. A check that is already running runs again
    /// afterwards.
    pub(crate) fn make_due(&mut self, mono: Duration, which: impl Fn(&Check) -> bool) {
        for tracked in self.tracked.values_mut().filter(|tracked| which(&tracked.check)) {
            tracked.due = mono;
        }
    }

    /// When the next check is due or the next verdict becomes stale.
    pub fn next_due(&self) -> Option<Duration> {
        let waiting = self.tracked.values().filter(|tracked| tracked.running_since.is_none());
        let fresh = self.tracked.values().filter(|tracked| !tracked.stale);
        let due = waiting.map(|tracked| tracked.due).min();
        [due, fresh.map(ScheduledCheck::stale_at).min()].into_iter().flatten().min()
    }

    /// Sets verdicts without recent results to `unknown`. Returns whether any verdict expired and
    /// has to be reported.
    pub fn expire(&mut self, mono: Duration, at: Timestamp) -> bool {
        let mut expired = false;
        for tracked in self.tracked.values_mut() {
            if !tracked.stale && tracked.stale_at() <= mono {
                tracked.stale = true;
                // A check without results must not keep its children waiting.
                tracked.settled = Some(mono);
                let summary = format!("no result for {}", format_span(tracked.check.stale_after));
                let verified = tracked.state.as_ref().and_then(|state| state.verified);
                tracked.say(
                    Verdict::Unknown,
                    &summary,
                    CheckDetails::default(),
                    verified,
                    Moment { began: mono, ended: mono, at },
                );
                expired = true;
            }
        }
        if expired {
            self.ask_around(mono);
            self.mute();
        }
        expired
    }

    /// Runs a check immediately to verify whether an attempt helped.
    pub fn verify(
        &mut self,
        name: &Name,
        (incident, attempt): (IncidentId, u32),
        mono: Duration,
        settle: Duration,
    ) {
        self.verify_step(name, (incident, attempt), mono, settle, true);
    }

    /// Like [`Self::verify`], for a step that may have failed.
    pub(super) fn verify_step(
        &mut self,
        name: &Name,
        (incident, attempt): (IncidentId, u32),
        mono: Duration,
        settle: Duration,
        has_succeeded: bool,
    ) {
        let settled_at = mono + settle;
        self.start_verifying(
            name,
            Verifying {
                incident,
                attempt,
                from: mono,
                settled_at,
                is_bystander: false,
                has_succeeded,
            },
        );
    }

    fn start_verifying(&mut self, name: &Name, new: Verifying) {
        let Verifying { incident, attempt, from: mono, .. } = new;
        let Some(tracked) = self.tracked.get_mut(name) else { return };
        let known = tracked.verifying.is_some_and(|verifying| {
            verifying.incident == incident && verifying.attempt >= attempt
        });
        if !known {
            tracked.verifying = Some(new);
            tracked.events.end_grace();
            tracked.due = mono;
            // The step may have started a service that this check depends on.
            tracked.bad_from = tracked.bad_from.map(|_| mono);
        }
    }

    /// Records the result of a run. Returns whether the change has to be reported.
    fn record_run(
        &mut self,
        name: &Name,
        result: Verdict,
        (summary, details): (&str, CheckDetails),
        mono: Duration,
        at: Timestamp,
    ) -> bool {
        let Some(tracked) = self.tracked.get_mut(name) else { return false };
        let Some(began) = tracked.running_since.take() else { return false };
        let before = tracked.essence();
        self.removed.record(name, [&tracked.details, &details], mono);
        tracked.hear(began, mono);
        tracked.has_passed |= result == Verdict::Pass;
        if tracked.history.take(result) {
            tracked.history.end_if_dead(tracked.check.runs_to_fail());
        }
        let flapping = tracked.history.flaps() && tracked.check.flapping;
        tracked.hasten(result, began, mono);
        if details.is_stopped() {
            // The manager of the service knows it, so no second run is needed.
            tracked.bad_in_row = tracked.bad_in_row.max(tracked.check.runs_to_fail());
        }
        let verdict = tracked.count(result);
        let verified = tracked.verified(result, began, mono);
        if let Some(verdict) = verdict {
            let known = tracked.state.as_ref().and_then(|state| state.verified);
            // The service is starting until enough runs agree on something else.
            let starts =
                tracked.state.as_ref().filter(|_| tracked.details.is_starting && verdict != result);
            let mut details = if starts.is_some() { tracked.details.clone() } else { details };
            if verdict != result {
                details.status = tracked.details.status;
            }
            let summary = &starts.map_or(summary, |state| &state.summary).to_owned();
            tracked.say(
                verdict,
                summary,
                details,
                verified.or(known),
                Moment { began, ended: mono, at },
            );
        }
        if let Some(state) = &mut tracked.state {
            state.flapping = flapping;
            let is_serious = flapping && tracked.history.has_failed();
            state.unstable_since = is_serious.then(|| state.unstable_since.unwrap_or(at));
        }
        if result != Verdict::Fail || tracked.fails() {
            tracked.settled = Some(began);
        }
        let reported = before != tracked.essence();
        self.ask_around(mono);
        self.mute() || reported
    }

    /// If the incident can end with the current verdict, moves its `since` after the time at which
    /// the incident was triggered. Returns whether that was necessary.
    pub fn bump_since_after(
        &mut self,
        name: &Name,
        opened_by: Verdict,
        opened_with: Timestamp,
    ) -> bool {
        let Some(ScheduledCheck { state: Some(state), was_bad, check, .. }) =
            self.tracked.get_mut(name)
        else {
            return false;
        };
        // After a restart of the agent, only the incident shows that the check was bad.
        if check.is_unbound() && !std::mem::replace(was_bad, true) {
            return true;
        }
        // `warn` is better than `fail`, but not an improvement if a warning opened the incident.
        // Any verdict ends an incident about a check that could not run.
        let better = match state.verdict {
            Verdict::Pass => true,
            Verdict::Warn => opened_by != Verdict::Warn,
            Verdict::Fail => opened_by == Verdict::Unknown,
            Verdict::Unknown => false,
        };
        if !better || state.since > opened_with {
            return false;
        }
        state.since = just_after(opened_with);
        true
    }

    /// The number of bad results in a row, up to now.
    pub fn bad_in_row(&self, name: &Name) -> u32 {
        self.tracked.get(name).map_or(0, |tracked| tracked.bad_in_row)
    }

    pub(super) fn state(&self, name: &Name) -> Option<&CheckState> {
        self.tracked.get(name)?.state.as_ref()
    }

    pub(super) fn is_starting(&self, name: &Name) -> bool {
        self.tracked.get(name).is_some_and(|tracked| tracked.details.is_starting)
    }

    pub(super) fn details(&self) -> BTreeMap<Name, CheckDetails> {
        let set = self.tracked.iter().filter(|(_, tracked)| !is_default(&tracked.details));
        set.map(|(name, tracked)| (name.clone(), tracked.details.clone())).collect()
    }

    /// Whether this host runs the check, but has no verdict yet.
    pub(super) fn is_pending(&self, name: &Name) -> bool {
        self.tracked.get(name).is_some_and(|tracked| tracked.state.is_none())
    }

    /// The state of each check, for the health report.
    pub fn states(&self) -> BTreeMap<Name, CheckState> {
        let states = self.tracked.iter().filter_map(|(name, tracked)| {
            let state = tracked.state.as_ref()?;
            let is_silent = tracked.check.is_unbound() && state.verdict == Verdict::Pass;
            (!is_silent || tracked.was_bad).then(|| (name.clone(), state.clone()))
        });
        states.collect()
    }
}

impl ScheduledCheck {
    /// How much earlier it may run. The many healthy checks of recipes then need no wakeups of their own.
    fn leeway(&self) -> Duration {
        let is_of_recipe = self.check.each.is_some() || self.check.probe.is_frequent();
        let is_routine =
            self.good_in_row > 0 && self.began.is_some_and(|at| self.due > at + 4 * LEEWAY);
        if is_of_recipe && is_routine && self.verifying.is_none_or(|it| it.settled_at < self.due) {
            LEEWAY
        } else {
            Duration::ZERO
        }
    }

    fn begin(&mut self, mono: Duration, seed: u64) {
        self.running_since = Some(mono);
        self.runs = self.runs.wrapping_add(1);
        // Subtract the jitter of this run, so that the average interval stays the same.
        let next = jitter(&self.check, seed, self.runs);
        let late = std::mem::replace(&mut self.jitter, next);
        self.due = (mono.max(self.due) + self.check.every).saturating_sub(late) + next;
    }

    fn hear(&mut self, began: Duration, mono: Duration) {
        self.began = Some(began);
        self.heard_at = mono;
        self.stale = false;
    }

    /// The part of the state whose change is reported. A new summary alone is not worth a message to
    /// every host.
    fn essence(&self) -> Option<impl PartialEq + use<>> {
        let state = self.state.as_ref()?;
        let CheckState { verdict, since, verified, flapping, unstable_since, .. } = *state;
        let CheckDetails { is_starting, status, has_failed_start, can_undo, .. } = self.details;
        let service =
            (is_starting, status, has_failed_start, can_undo, self.details.shared_cause.clone());
        Some((
            verdict,
            since,
            verified,
            flapping,
            unstable_since,
            service,
            self.details.used_servers.clone(),
            (self.details.edit, self.details.packages.clone(), self.details.outage),
            (
                self.details.is_absent,
                self.details.is_blocked,
                self.details.is_searching,
                self.details.fails_visitors,
                self.details.has_only_side_errors,
                self.details.is_busy_alone,
                self.details.is_given_up,
                self.details.is_broken_by_change,
                self.details.serves_only_its_host,
            ),
            (
                self.details.restart_of.clone(),
                self.details.is_plain_edit,
                self.details.left_down,
                self.details.earlier.clone(),
                self.details.crashes,
                self.details.leftover.clone(),
                self.details.lacks_container,
                self.details.lacks_manager,
                self.details.is_confirming,
            ),
            (self.details.relief, self.details.has_time, self.details.is_flooded),
        ))
    }

    fn stale_at(&self) -> Duration {
        self.heard_at.saturating_add(self.check.stale_after)
    }

    /// Updates the state with a verdict.
    fn say(
        &mut self,
        verdict: Verdict,
        summary: &str,
        mut details: CheckDetails,
        verified: Option<Verification>,
        moment: Moment,
    ) {
        let at = moment.at;
        let before = self.state.take();
        // `since` must increase with every change, even within one millisecond or after the clock
        // was set back. The leader uses it to tell a new failure from an old one.
        let since = match &before {
            Some(state) if state.verdict == verdict => state.since,
            Some(state) => at.max(just_after(state.since)),
            None => at,
        };
        let was_down = before.as_ref().is_some_and(|state| {
            state.verdict == Verdict::Fail || self.details.is_starting || self.details.is_stopped()
        });
        // The verdict can differ from the result of the run.
        details.is_starting &= verdict == Verdict::Unknown;
        details.has_expired_alert &= verdict == Verdict::Pass;
        details.is_absent &= verdict == Verdict::Pass;
        details.is_confirming &= verdict != Verdict::Fail;
        self.details = details;
        if was_down
            && verdict != Verdict::Fail
            && !self.details.is_starting
            && !self.details.is_stopped()
        {
            self.recovered = Some(moment.ended);
        }
        self.was_bad |= verdict != Verdict::Pass;
        let bad = matches!(verdict, Verdict::Warn | Verdict::Fail);
        self.bad_from = if bad { self.bad_from.or(Some(moment.began)) } else { None };
        let (flapping, muted_by, unstable_since) = before.map_or((false, None, None), |state| {
            (state.flapping, state.muted_by, state.unstable_since)
        });
        let summary = shortened(summary);
        self.state = Some(CheckState {
            verdict,
            since,
            summary,
            verified,
            flapping,
            muted_by,
            unstable_since,
        });
    }

    fn count(&mut self, result: Verdict) -> Option<Verdict> {
        let current = self.state.as_ref().map(|state| state.verdict);
        match result {
            Verdict::Pass => {
                self.good_in_row = self.good_in_row.saturating_add(1);
                self.bad_in_row = 0;
                let was_bad = current.is_some_and(|verdict| verdict != Verdict::Pass);
                if was_bad && self.good_in_row < self.check.pass_after {
                    current
                } else {
                    Some(result)
                }
            }
            Verdict::Warn | Verdict::Fail | Verdict::Unknown => {
                self.bad_in_row = self.bad_in_row.saturating_add(1);
                self.good_in_row = 0;
                // A run without a result does not clear a bad verdict.
                let keeps = matches!(current, Some(Verdict::Fail | Verdict::Warn))
                    && result == Verdict::Unknown;
                if keeps || self.bad_in_row < self.check.runs_to_fail() {
                    current
                } else {
                    Some(result)
                }
            }
        }
    }

    /// What this run says about the repair that is being verified.
    fn verified(
        &mut self,
        result: Verdict,
        began: Duration,
        mono: Duration,
    ) -> Option<Verification> {
        let verifying = self.verifying?;
        if began < verifying.from {
            // The run started before the step ended, so it says nothing about the step. Run the
            // check again.
            self.due = mono;
            return None;
        }
        let good = result == Verdict::Pass;
        let settled = !good && began >= verifying.settled_at;
        if !settled && mono < verifying.settled_at {
            self.due = self.due.min(verifying.settled_at);
            // After a pass, `pass_after` counts runs at their usual interval.
            if !good {
                let pause = mono.saturating_sub(verifying.from) / RECHECK_PARTS;
                self.due = self.due.min(mono + pause.max(RECHECK_MIN));
            }
        } else if !settled && !good {
            self.due = mono;
        }
        let (incident, attempt) = (verifying.incident, verifying.attempt);
        // The verdict still is `pass` after one bad run, so the leader would take that run for a good one.
        (good || settled || !verifying.is_bystander).then_some(Verification {
            incident,
            attempt,
            settled,
        })
    }
}

fn just_after(moment: Timestamp) -> Timestamp {
    moment.plus(Duration::from_millis(1))
}

/// The delay of the first run, within the first second. It differs between hosts.
fn first_run(check: &Check, seed: u64) -> Duration {
    spread(check, seed, check.every.min(FIRST_RUN_SPREAD))
}

/// The delay of this run. It differs between runs and between hosts.
fn jitter(check: &Check, seed: u64, run: u64) -> Duration {
    if check.jitter.is_zero() {
        return Duration::ZERO;
    }
    spread(check, seed ^ run.wrapping_mul(0x9e37_79b9_7f4a_7c15), check.jitter)
}

/// A hash of the check's name, scaled to the span.
fn spread(check: &Check, seed: u64, span: Duration) -> Duration {
    let millis = u64::try_from(span.as_millis()).unwrap_or(1).max(1);
    let name: u64 = check
        .name
        .as_str()
        .bytes()
        .fold(seed, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3));
    Duration::from_millis(name % millis)
}

fn shortened(summary: &str) -> String {
    let mut end = summary.len().min(SUMMARY_BYTES_MAX);
    while !summary.is_char_boundary(end) {
        end -= 1;
    }
    summary[..end].trim_end().to_owned()
}

impl CheckScheduler {
    pub(super) fn run_failed_now(&mut self, mono: Duration) {
        for tracked in self.tracked.values_mut().filter(|tracked| tracked.bad_in_row > 0) {
            tracked.due = tracked.due.min(mono);
        }
    }

    pub(super) fn move_times(&mut self, moved: impl Fn(Timestamp) -> Timestamp) {
        for state in self.tracked.values_mut().filter_map(|tracked| tracked.state.as_mut()) {
            state.since = moved(state.since);
            state.unstable_since = state.unstable_since.map(&moved);
        }
    }
}

#[cfg(test)]
mod tests;
