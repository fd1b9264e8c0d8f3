//! Jobs that must check in by a deadline (a dead man's switch), as replicated in the log.
//!
//! Peers collect the signals of jobs and commit them in batches: one log entry can hold hundreds of
//! pings. A ping keeps the log's time at which it arrived. So a ping that had to wait for a leader
//! still counts as on time.
//!
//! **A miss is a log record.** The leader sees that a deadline has passed and proposes a record.
//! The ledger accepts it only if the job was not heard of in the meantime. So all replicas agree on
//! what is missed, whatever their clocks show, and a new leader finds every miss that the old one
//! did not report.
//!
//! **No job is missed while the mesh cannot receive check-ins.** Without a leader, no job can check
//! in. So jobs get this time back:
//!
//! * In a new term, no job is missed for [`RETRIES_WITHIN`]. Rejected callers try again within this
//!   time.
//! * While jobs are expected, the log is never silent for longer than [`JobStore::listens_every`].
//!   If there is nothing else to commit, the leader commits
//!   [`protocol_records::Record::LogKeepalive`]. A gap of twice this time means that there was no
//!   leader, or that a clock jumped. A job that was due in the gap may have tried to check in
//!   without success. A job with a fixed period gets a whole new period after the gap. For a job
//!   with a calendar, the grace time is extended by the gap. Learned schedules do not learn from
//!   such a gap, or from an interval with a change of term.
//!
//! The leader adds a check that only it can make: how long it has been leading, by its own
//! monotonic clock.

pub(crate) mod apply;
mod deadline;
mod expiry;
mod failure_counts;
mod job;
mod learned_deadline;
mod learned_metric;
mod message_text;
mod metric_learning;
mod pacehb_state;
pub(crate) mod ping_dedup;
mod problem;
pub(crate) mod rules;

pub use deadline::Deadline;
pub use expiry::Forgotten;
pub use failure_counts::{FAILURE_DAYS, Failures};
pub use job::{Job, RecentSignal, Run};
pub use learned_deadline::Learned;
pub use pacehb_state::{Feed, HISTORY_MAX, Point, Quiet};
pub(super) use problem::Telling;
pub use problem::{JobProblem, TroubleKind};
pub use rules::JobRules;

use crate::{
    documents::DocumentStore,
    outcome::{Context, Effect, Outcome},
};
use protocol_documents::{Check, Jobs, Probe};
use protocol_records::Missing;
use protocol_types::{
    fault_injection::{self, InjectedBug},
    job::{
        Beat, JobEvent, JobId, JobRef, JobRegistration, NAMESPACE, Ping, Schedule, hash_of_uuid,
    },
    refusal::Refusal,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub const JOBS_MAX: usize = 20_000;

/// The maximum number of job events, or of misses, in one log entry.
pub const WORDS_MAX: usize = 1_000;

/// How long a rejected caller keeps trying: `curl --retry 5` waits for 1, 2, 4, 8 and 16 seconds
/// between its attempts. The rest is for the attempts themselves.
pub const RETRIES_WITHIN: Duration = Duration::from_secs(40);

/// The maximum time from a ping's timestamp to its log entry. An older timestamp comes from a wrong
/// clock.
const ON_THE_WAY_MAX: Duration = Duration::from_secs(60);

/// A shorter pause in the log is never a gap, however short the periods of the jobs are.
const GAP_MIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobStore {
    jobs: BTreeMap<JobId, Job>,
    by_name: BTreeMap<String, JobId>,
    by_uuid: BTreeMap<u128, JobId>,
    /// Jobs whose documents contain only the hash of a UUID.
    by_hash: BTreeMap<[u8; 32], JobId>,
    /// Jobs that were missed or have failed.
    troubled: BTreeSet<JobId>,
    numbered: u64,
    /// The term of the latest entry with a timestamp.
    term: u64,
    not_before: Timestamp,
    forgets: bool,
    gone: expiry::Gone,
    rules: rules::RuleIndex,
    pub(crate) carried: ping_dedup::RecentBatches,
    /// Whether the format of the mesh has [`JobRules`](protocol_types::feature::Feature::JobRules).
    #[serde(skip)]
    pub(super) has_later_rules: bool,
}

impl JobStore {
    /// In the order in which they were created.
    pub fn jobs(&self) -> impl Iterator<Item = &Job> {
        self.jobs.values()
    }

    pub fn len(&self) -> usize {
        self.jobs.len()
    }

    pub fn is_empty(&self) -> bool {
        self.jobs.is_empty()
    }

    /// When this job is missed. Every job that is waited for has a deadline, unless its sender has
    /// asked for none.
    pub fn deadline(&self, job: &Job) -> Option<Deadline> {
        job.any_deadline(self.has_later_rules)
    }

    /// The jobs that were missed or have failed.
    pub fn troubled(&self) -> impl Iterator<Item = &Job> {
        self.troubled.iter().filter_map(|id| self.jobs.get(id))
    }

    pub fn job(&self, id: JobId) -> Option<&Job> {
        self.jobs.get(&id)
    }

    pub fn named(&self, name: &str) -> Option<&Job> {
        self.by_name.get(name).and_then(|id| self.jobs.get(id))
    }

    /// Finds a job by its secret, or by the hash of the secret in a document.
    pub fn with_uuid(&self, uuid: u128) -> Option<&Job> {
        let by_hash = || self.by_hash.get(&hash_of_uuid(uuid));
        self.by_uuid.get(&uuid).or_else(by_hash).and_then(|id| self.jobs.get(id))
    }

    pub fn find(&self, job: &JobRef) -> Option<&Job> {
        match job {
            JobRef::Id(id) => self.job(*id),
            JobRef::Name(name) => self.named(name),
        }
    }

    pub fn has_room(&self) -> bool {
        self.jobs.len() < JOBS_MAX
    }

    pub const fn not_before(&self) -> Timestamp {
        self.not_before
    }

    /// The time without a log entry after which the leader commits a keepalive. It is a quarter of
    /// the shortest wait for a job, between 5 s and 1 minute. `None` if no job is expected or can
    /// be forgotten.
    pub fn listens_every(&self) -> Option<Duration> {
        let waiting = self.jobs.values().filter(|job| job.is_waited_for());
        let shortest = waiting.filter_map(|job| match &job.pace.schedule {
            Schedule::Every { period } => Some(period.saturating_add(job.pace.grace)),
            Schedule::Cron { .. } | Schedule::Calendar { .. } => Some(job.pace.grace),
            // A job with a learned schedule is not expected until enough is known.
            Schedule::Learned { by } => Some(job.waits_for(by)?.saturating_add(job.pace.grace)),
        });
        let may_go = self.forgets && self.jobs.values().any(|job| !job.declared);
        let shortest = shortest.chain(may_go.then_some(expiry::LISTENS_WITHIN));
        let (least, most) = (Duration::from_secs(5), Duration::from_secs(60));
        shortest.min().map(|shortest| (shortest / 4).clamp(least, most))
    }

    /// Advances the log's time with an entry of this term, and detects gaps.
    pub(super) fn pass(&mut self, from: Timestamp, until: Timestamp, term: u64) {
        if fault_injection::is_active(InjectedBug::DeafnessForgotten) {
            return;
        }
        if self.term != term {
            self.term = term;
            self.not_before = until.plus(RETRIES_WITHIN);
            for job in self.jobs.values_mut() {
                job.learn_nothing();
            }
        }
        let silent = until.since(from);
        if silent < GAP_MIN {
            return;
        }
        let Some(listens_every) = self.listens_every() else { return };
        if silent < listens_every * 2 {
            return;
        }
        self.not_before = until.plus(RETRIES_WITHIN);
        for job in self.jobs.values_mut() {
            job.give_back(until, silent);
        }
    }

    /// How much longer a job's failure must last before this check reports it. `None` if it can be
    /// reported now. If a failure has to last at all, the check also waits until rejected callers
    /// had time to report a recovery.
    pub fn lacks_in(&self, job: &Job, check: &Check, at: Timestamp) -> Option<Duration> {
        let Probe::Job(probe) = &check.probe else { return None };
        let trouble = job.trouble.as_ref().filter(|trouble| trouble.kind.is_failure())?;
        if probe.failing_for.is_zero() {
            return None;
        }
        let told_from = trouble.unbroken_since.plus(probe.failing_for).max(self.not_before);
        Some(told_from.since(at)).filter(|lacks| !lacks.is_zero())
    }

    pub(crate) fn find_mut(&mut self, job: &JobRef) -> Option<&mut Job> {
        let id = self.find(job)?.id;
        self.jobs.get_mut(&id)
    }

    /// Updates `troubled` after a job has changed.
    fn index(&mut self, id: JobId) {
        if self.jobs.get(&id).is_some_and(|job| job.trouble.is_some()) {
            self.troubled.insert(id);
        } else {
            self.troubled.remove(&id);
        }
    }

    /// Applies one event, or returns the reason why it cannot be applied.
    fn take(&mut self, word: &JobEvent, at: Timestamp) -> Result<(), Refusal> {
        let unknown = |job: &JobRef| Refusal::NoSuchJob {
            job: match job {
                JobRef::Id(id) => id.to_string(),
                JobRef::Name(name) => name.chars().take(80).collect(),
            },
        };
        let reference = word.job();
        match word {
            JobEvent::Reserve(reservation) => return self.reserve(reservation, at),
            JobEvent::Checkout { .. } => {
                let job = self.find(&reference).ok_or_else(|| unknown(&reference))?;
                if job.declared {
                    return Err(Refusal::JobDeclared { job: job.name.clone() });
                }
                let id = job.id;
                self.forget(id);
                return Ok(());
            }
            JobEvent::Ping(_)
            | JobEvent::Snooze { .. }
            | JobEvent::Pause { .. }
            | JobEvent::Beat(_)
            | JobEvent::Vote { .. } => {}
        }
        let has_later_rules = self.has_later_rules;
        let job = self.find_mut(&reference).ok_or_else(|| unknown(&reference))?;
        let earliest = Timestamp::from_millis(
            at.millis().saturating_sub(Timestamp::default().plus(ON_THE_WAY_MAX).millis()),
        );
        match word {
            JobEvent::Ping(ping) => {
                job.hear(
                    &Ping { at: ping.at.clamp(earliest, at), ..ping.clone() },
                    has_later_rules,
                );
            }
            JobEvent::Beat(beat) => {
                job.beat(&Beat { at: beat.at.clamp(earliest, at), ..beat.clone() }, at);
            }
            // Without a notification, there is nothing to vote on.
            JobEvent::Vote { up, .. } => job.quiet = job.quiet.map(|quiet| quiet.vote(*up, at)),
            JobEvent::Snooze { lasts, .. } => job.snooze(at.plus(*lasts)),
            JobEvent::Pause { pauses, .. } => job.pause(*pauses, at),
            JobEvent::Reserve(_) | JobEvent::Checkout { .. } => {}
        }
        job.reported_at = at;
        let id = job.id;
        self.index(id);
        Ok(())
    }

    fn reserve(&mut self, reservation: &JobRegistration, at: Timestamp) -> Result<(), Refusal> {
        let known = self.by_name.get(&reservation.name).copied();
        if let Some(job) = known.and_then(|id| self.jobs.get_mut(&id)) {
            if job.namespace() != reservation.labels.get(NAMESPACE).map(String::as_str) {
                let namespace = job.namespace().map(str::to_owned);
                return Err(Refusal::JobOfAnother { job: job.name.clone(), namespace });
            }
            if reservation.only_new {
                return Ok(());
            }
            if job.declared {
                return Err(Refusal::JobDeclared { job: job.name.clone() });
            }
            job.change(reservation, at);
            self.rules.apply_to(job);
            let id = job.id;
            self.index(id);
            return Ok(());
        }
        if !self.has_room() {
            return Err(Refusal::TooManyJobs { most: JOBS_MAX });
        }
        self.add(reservation, at, false);
        Ok(())
    }

    fn add(&mut self, reservation: &JobRegistration, at: Timestamp, declared: bool) {
        self.numbered += 1;
        let id = JobId(self.numbered);
        // The secret of one job must not give access to another.
        let uuid = reservation.uuid.filter(|uuid| !self.by_uuid.contains_key(uuid));
        if let Some(uuid) = uuid {
            self.by_uuid.insert(uuid, id);
        }
        self.gone.is_back(&reservation.name);
        self.by_name.insert(reservation.name.clone(), id);
        let mut job = Job::new(id, reservation, uuid, at, declared);
        self.rules.apply_to(&mut job);
        self.jobs.insert(id, job);
    }

    fn forget(&mut self, id: JobId) {
        let Some(job) = self.jobs.remove(&id) else { return };
        self.by_name.remove(&job.name);
        if let Some(uuid) = job.uuid {
            self.by_uuid.remove(&uuid);
        }
        self.troubled.remove(&id);
    }

    /// Applies the jobs that documents declare. A job that a request had registered under the same
    /// name now belongs to the document. Jobs that are no longer declared are removed.
    pub(super) fn declare(&mut self, documents: &DocumentStore, at: Timestamp) {
        self.forgets = documents.forgets_soonest().is_some();
        let mut declared = BTreeSet::new();
        for check in documents.checks() {
            let Probe::Job(probe) = &check.probe else { continue };
            let Jobs::Job(reservation) = &probe.jobs else { continue };
            declared.insert(reservation.name.clone());
            match self.find_mut(&JobRef::Name(reservation.name.clone())) {
                Some(job) => {
                    let was = (job.declared, &job.pace, &job.labels, &job.text);
                    if was != (true, &reservation.pace, &reservation.labels, &reservation.text) {
                        job.declared = true;
                        job.change(reservation, at);
                    }
                }
                None => self.add(reservation, at, true),
            }
        }
        let gone = self.jobs.values().filter(|job| job.declared && !declared.contains(&job.name));
        let gone: Vec<JobId> = gone.map(|job| job.id).collect();
        for id in gone {
            self.forget(id);
        }
        self.rules = rules::RuleIndex::of(documents);
        self.jobs.values_mut().for_each(|job| self.rules.apply_to(job));
        self.troubled.retain(|id| self.jobs.get(id).is_some_and(|job| job.trouble.is_some()));
        self.by_hash = documents
            .checks()
            .filter_map(|check| {
                let Probe::Job(probe) = &check.probe else { return None };
                let Jobs::Job(reservation) = &probe.jobs else { return None };
                Some((probe.uuid_sha256?, *self.by_name.get(&reservation.name)?))
            })
            .collect();
        // If a removed check comes back, it reports the problem again.
        for id in &self.troubled {
            if let Some(trouble) = self.jobs.get_mut(id).and_then(|job| job.trouble.as_mut()) {
                trouble.told.retain(|check| documents.check(check).is_some());
            }
        }
    }

    /// Applies a miss. Refuses if the job was heard of in the meantime.
    fn miss(&mut self, missing: &Missing, at: Timestamp) -> Result<(), Refusal> {
        let not = |why: &str| Err(Refusal::NotMissed { why: why.to_owned() });
        let Some(job) = self.jobs.get_mut(&missing.job) else {
            return not("there is no such job any more");
        };
        if job.version != missing.version {
            return not("the job was heard of in the meantime");
        }
        if !job.is_waited_for() || missing.deadline > at {
            return not("it is not waited for");
        }
        if !job.may_be_missed(missing, self.has_later_rules) {
            return not("its deadline is a different one");
        }
        job.miss(missing, at);
        let id = job.id;
        self.index(id);
        Ok(())
    }
}

impl JobStore {
    /// Applies the leader's list of jobs that did not check in by their deadlines.
    pub(super) fn take_misses(&mut self, context: &Context, missed: &[Missing]) -> Outcome {
        if missed.len() > WORDS_MAX {
            return Err(Refusal::too_large("what was missed", WORDS_MAX));
        }
        if context.at < self.not_before {
            let why = format!("no job is missed before {}", self.not_before);
            return Err(Refusal::NotMissed { why });
        }
        let mut refused = None;
        let mut taken = false;
        for missing in missed {
            match self.miss(missing, context.at) {
                Ok(()) => taken = true,
                Err(refusal) => refused = Some(refusal),
            }
        }
        refused.filter(|_| !taken).map_or(Ok(Effect::Done), Err)
    }
}

#[cfg(test)]
mod tests;
