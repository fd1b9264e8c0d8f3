//! A job that must check in: its schedule, its latest signals and its current problem.

use super::{
    Failures, Feed, JobProblem, JobRules, Learned, Quiet, TroubleKind,
    learned_metric::LearnedMetric,
};
use protocol_documents::{Check, Jobs, Probe};
use protocol_learning::{Rhythm, RunTimes};
use protocol_types::{
    fault_injection::{self, InjectedBug},
    job::{Beat, Health, JobId, JobRegistration, JobSchedule, NAMESPACE, Ping, Schedule, Signal},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// How many of the latest signals are kept.
const RECENT_MAX: usize = 8;

/// A cron job, batch or backup that must check in by a deadline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub id: JobId,
    pub name: String,
    /// The secret that allows a caller to ping the job.
    pub uuid: Option<u128>,
    pub labels: BTreeMap<String, String>,
    pub pace: JobSchedule,
    /// The message for people when the job has a problem. Empty: a default text.
    pub text: String,
    pub declared: bool,
    /// When the log first recorded the job.
    pub made_at: Timestamp,
    /// The start of the current wait. The next check-in is due after it, according to the schedule.
    pub waits_from: Timestamp,
    /// Extra time, because the mesh could not receive check-ins for a while.
    pub given_back: Duration,
    /// When the job was last heard of, or when the last gap in the log ended.
    pub(super) reported_at: Timestamp,
    /// The run that has started but not ended.
    pub run: Option<Run>,
    /// The run that ended last. Its start signal may arrive late.
    ended: Option<u128>,
    /// The job is not missed before this time, because a person snoozed it.
    pub snoozed_until: Timestamp,
    /// A paused job has no deadline.
    pub paused: bool,
    /// Increases with every change that affects the deadline.
    pub version: u64,
    /// The number of successful check-ins.
    pub checkins: u64,
    pub misses: u32,
    pub failures: u32,
    /// Recent misses and failures, per day.
    pub lately: Failures,
    /// The time of the last successful check-in.
    pub last: Option<Timestamp>,
    /// The duration of the latest run that also sent a start signal.
    pub ran_for: Option<Duration>,
    pub trouble: Option<JobProblem>,
    /// The latest signals, oldest first.
    pub recent: VecDeque<RecentSignal>,
    /// The text of the latest signal that had one.
    pub body: String,
    /// The text of the latest failure. A successful run does not clear it.
    pub failed_with: String,
    /// The learned schedule, if the job uses one.
    pub learned: Option<Learned>,
    /// Whether to ignore the time until the next check-in when learning.
    skip_learning: bool,
    /// Data from `PaceHB` heartbeats, if there were any.
    pub feed: Option<Box<Feed>>,
    /// How long notifications about the job are muted. `None` before the first notification.
    pub quiet: Option<Quiet>,
    pub(super) metric: Option<Box<LearnedMetric>>,
    pub rules: JobRules,
    pub(super) run_times: RunTimes,
    /// Empty unless a check requires regular check-ins.
    pub rhythm: Rhythm,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub began: Timestamp,
    pub id: Option<u128>,
    /// Extra time, because the mesh could not receive check-ins for a while.
    pub(super) given_back: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentSignal {
    pub at: Timestamp,
    pub signal: Signal,
}

impl Job {
    /// A failure without a text must not show that of the success before it.
    pub fn last_message(&self) -> &str {
        let has_failed = self.trouble.as_ref().is_some_and(|it| it.kind.is_failure());
        if has_failed { &self.failed_with } else { &self.body }
    }

    pub const fn recent_failures(&self) -> &Failures {
        &self.lately
    }

    pub(crate) const fn recent_failures_mut(&mut self) -> &mut Failures {
        &mut self.lately
    }

    pub(super) fn new(
        id: JobId,
        reservation: &JobRegistration,
        uuid: Option<u128>,
        at: Timestamp,
        declared: bool,
    ) -> Self {
        Self {
            id,
            name: reservation.name.clone(),
            uuid,
            labels: reservation.labels.clone(),
            pace: reservation.pace.clone(),
            text: reservation.text.clone(),
            declared,
            made_at: at,
            waits_from: at.plus(reservation.bakes_for),
            given_back: Duration::ZERO,
            reported_at: at,
            run: None,
            ended: None,
            snoozed_until: Timestamp::default(),
            paused: false,
            version: 1,
            checkins: 0,
            misses: 0,
            failures: 0,
            lately: Failures::default(),
            last: None,
            ran_for: None,
            trouble: None,
            recent: VecDeque::new(),
            body: String::new(),
            failed_with: String::new(),
            learned: Learned::of(&reservation.pace.schedule),
            skip_learning: false,
            feed: None,
            quiet: None,
            metric: None,
            rules: JobRules::default(),
            run_times: RunTimes::default(),
            rhythm: Rhythm::default(),
        }
    }

    /// Whether notifications about the job's problem are muted by a vote. If one check has already
    /// reported the problem, the others report it too.
    pub fn is_quiet(&self, at: Timestamp) -> bool {
        let told = self.trouble.as_ref().is_some_and(|trouble| !trouble.told.is_empty());
        !told && self.quiet.is_some_and(|quiet| at < quiet.until)
    }

    /// The health of the job in `PaceHB`'s terms. `None` if no heartbeat reported it.
    pub fn health(&self, at: Timestamp) -> Option<Health> {
        let feed = self.feed.as_ref()?;
        let failed = matches!(
            self.trouble.as_ref().map(|trouble| trouble.kind),
            Some(TroubleKind::Failed(_))
        );
        let Schedule::Learned { by } = &self.pace.schedule else { return Some(self.plainly()) };
        let expired = self.expected(by).is_some_and(|expected| expected <= at);
        Some(match feed.then.filter(|_| expired) {
            Some(then) => then,
            None if expired && !failed => Health::Unknown,
            None => self.plainly(),
        })
    }

    fn plainly(&self) -> Health {
        match self.trouble.as_ref().map(|trouble| trouble.kind) {
            Some(TroubleKind::Failed(_) | TroubleKind::Irregular) => Health::Critical,
            Some(TroubleKind::Missed { .. } | TroubleKind::Overran { .. }) => Health::Unknown,
            None => Health::Ok,
        }
    }

    /// The namespace of a job that only some senders can see.
    pub fn namespace(&self) -> Option<&str> {
        self.labels.get(NAMESPACE).map(String::as_str)
    }

    pub fn is_watched_by(&self, check: &Check) -> bool {
        let Probe::Job(probe) = &check.probe else { return false };
        match &probe.jobs {
            Jobs::Job(reservation) => reservation.name == self.name,
            Jobs::Those(selector) => selector.fits(&self.labels),
        }
    }

    /// Excludes the time until the next check-in from learning, because the job may have tried to
    /// check in without success.
    pub(super) fn learn_nothing(&mut self) {
        self.rhythm.skip_interval();
        if !fault_injection::is_active(InjectedBug::DeafnessLearned) {
            self.skip_learning = self.learned.is_some();
        }
    }

    fn learn(&mut self, at: Timestamp, ttl: Option<i64>) {
        let has_break = !self.was_in_service_until(at);
        if has_break {
            self.rhythm.skip_interval();
        }
        if self.rules.regular {
            self.rhythm.observe(at);
        }
        let Schedule::Learned { by } = &self.pace.schedule else { return };
        // A check-in that is late because a person snoozed the job is not an outage.
        let allowed = self
            .expected(by)
            .is_some_and(|expected| at > expected && self.snoozed_until > expected);
        // Every interval of a daily job has a break, but the job still needs a deadline.
        let skips_break = has_break && self.expected(by).is_some();
        let teaches = !(self.skip_learning || skips_break || self.paused || allowed);
        self.skip_learning = false;
        if let Some(learned) = &mut self.learned {
            learned.hear(at, ttl, teaches);
        }
    }

    pub(super) fn change(&mut self, reservation: &JobRegistration, at: Timestamp) {
        self.labels.clone_from(&reservation.labels);
        self.text.clone_from(&reservation.text);
        if self.pace != reservation.pace {
            let learned = Learned::of(&reservation.pace.schedule);
            // Keeps the learned data if only the false alarm rate has changed.
            if !Learned::are_alike(self.learned.as_ref(), learned.as_ref()) {
                self.learned = learned;
            }
            self.pace = reservation.pace.clone();
            self.rhythm = Rhythm::default();
            // Otherwise, a daily job that becomes hourly would be late at once.
            self.waits_from = self.waits_from.max(at);
            self.given_back = Duration::ZERO;
        }
        self.reported_at = self.reported_at.max(at);
        self.version += 1;
    }

    /// Postpones the deadline, and clears the current problem.
    pub(super) fn snooze(&mut self, until: Timestamp) {
        self.snoozed_until = until;
        self.trouble = None;
        self.version += 1;
    }

    pub(super) fn pause(&mut self, pauses: bool, at: Timestamp) {
        if self.paused == pauses {
            return;
        }
        self.paused = pauses;
        self.rhythm = Rhythm::default();
        self.trouble = None;
        self.run = None;
        self.given_back = Duration::ZERO;
        self.waits_from = self.waits_from.max(at);
        self.learn_nothing();
        self.version += 1;
    }

    /// The later rules are those of Healthchecks. A start doesn't end a pause. A failure ends any
    /// run, but only a ping with the ID of a run says how long it took.
    pub(super) fn hear(&mut self, ping: &Ping, has_later_rules: bool) {
        if has_later_rules {
            let ends_any_run =
                matches!((ping.signal, ping.run), (Signal::Fail(_), _) | (Signal::Success, None));
            self.run.take_if(|run| ends_any_run && run.id != ping.run);
            if self.paused && ping.signal == Signal::Start {
                return self.note(ping);
            }
        }
        self.take(ping, None, false);
    }

    /// Handles a `PaceHB` heartbeat, which is a ping with more data. Repeated critical heartbeats
    /// belong to the same problem.
    pub(super) fn beat(&mut self, beat: &Beat, logged_at: Timestamp) {
        let (point, body) = self.judge(beat, logged_at);
        self.feed = Some(Feed::hear(self.feed.take(), beat, point));
        let signal = point.health.signal();
        let ping = Ping { job: beat.job.clone(), at: beat.at, signal, run: None, body };
        let kind = self.trouble.as_ref().map(|trouble| trouble.kind);
        self.take(&ping, beat.ttl, matches!(kind, Some(TroubleKind::Failed(_))));
    }

    fn note(&mut self, ping: &Ping) {
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(RecentSignal { at: ping.at, signal: ping.signal });
        if !ping.body.is_empty() {
            self.body.clone_from(&ping.body);
        }
    }

    fn take(&mut self, ping: &Ping, ttl: Option<i64>, same_trouble: bool) {
        let at = ping.at;
        self.note(ping);
        match ping.signal {
            Signal::Log => return,
            Signal::Start => {
                // The end of the run may have arrived before its start.
                if ping.run.is_some() && ping.run == self.ended {
                    return;
                }
                self.run = Some(Run { began: at, id: ping.run, given_back: Duration::ZERO });
            }
            Signal::Success => {
                self.checkins += 1;
                self.learn(at, ttl);
                self.end_run(ping);
                self.last = Some(self.last.map_or(at, |last| last.max(at)));
                self.record_success(at);
            }
            Signal::Fail(code) => {
                self.failures = self.failures.saturating_add(1);
                self.failed_with.clone_from(&ping.body);
                self.recent_failures_mut().add(at);
                self.learn(at, ttl);
                self.end_run(ping);
                self.wait_from(at);
                if !same_trouble {
                    self.fall_into(TroubleKind::Failed(code), at);
                }
            }
        }
        if self.paused {
            // The wait starts now, and not before the pause.
            self.paused = false;
            self.waits_from = self.waits_from.max(at);
        }
        self.version += 1;
    }

    fn record_success(&mut self, at: Timestamp) {
        if let Some(JobProblem { kind, since, .. }) = self.trouble
            && let TroubleKind::Missed { deadline } | TroubleKind::Overran { deadline } = kind
            && at <= deadline
        {
            // The check-in arrived in time, but had to wait for a leader until after the deadline.
            // So the miss is taken back.
            self.misses = self.misses.saturating_sub(1);
            self.recent_failures_mut().take_back(since);
        }
        if !self.rhythm.is_irregular() || at < self.snoozed_until {
            self.trouble = None;
        } else if self.trouble.as_ref().is_none_or(|known| known.kind != TroubleKind::Irregular) {
            self.fall_into(TroubleKind::Irregular, at);
        }
        self.wait_from(at);
    }

    fn wait_from(&mut self, at: Timestamp) {
        // The first deadline can be postponed, so the first check-in may move the start of the wait
        // back. Later, a delayed check-in never does.
        let first = self.checkins.saturating_add(u64::from(self.failures)) <= 1;
        self.waits_from = if first { at } else { self.waits_from.max(at) };
        self.given_back = Duration::ZERO;
    }

    /// Ends the current run if the ping names it, or names no run at all.
    fn end_run(&mut self, ping: &Ping) {
        if ping.run.is_some() {
            self.ended = ping.run;
        }
        let Some(run) = self.run.filter(|run| ping.run.is_none() || run.id == ping.run) else {
            return;
        };
        let took = ping.at.since(run.began);
        // A failed run may have ended early, and a gap in the log may have delayed the check-in.
        if ping.signal == Signal::Success && run.given_back.is_zero() {
            self.run_times.observe(took);
        }
        self.ran_for = Some(took);
        self.run = None;
    }
}
