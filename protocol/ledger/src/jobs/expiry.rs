//! Forgets jobs that have been silent for as long as a document allows.
//!
//! This works like a miss: the leader proposes a record, and the ledger refuses it if the job was
//! heard of in the meantime. A job whose next check-in is not due yet is not silent, however rarely
//! it runs. It has to be missed first.
//!
//! Time in which the mesh could not receive check-ins does not count. After a gap in the log, the
//! silence is counted from the end of the gap. In a new term, no job is forgotten before its
//! callers had time to try again.

use super::{Job, JobStore};
use crate::documents::DocumentStore;
use protocol_documents::{Check, Probe};
use protocol_records::Silence;
use protocol_types::{
    refusal::Refusal,
    time::{Timestamp, format_span},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// How many forgotten jobs are remembered. Only jobs that people were notified about are, and their
/// incidents end soon.
const FORGOTTEN_MAX: usize = 200;

/// While jobs can be forgotten, the log gets an entry at least every quarter of this time. So a
/// longer pause in the log is a gap.
pub(super) const LISTENS_WITHIN: Duration = Duration::from_secs(240);

/// A job that was forgotten after people had been notified about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forgotten {
    pub at: Timestamp,
    pub silent: Duration,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Gone(BTreeMap<String, Forgotten>);

impl Gone {
    pub(super) fn get(&self, name: &str) -> Option<&Forgotten> {
        self.0.get(name)
    }

    pub(super) fn is_back(&mut self, name: &str) {
        self.0.remove(name);
    }

    fn add(&mut self, name: String, forgotten: Forgotten) {
        if self.0.len() >= FORGOTTEN_MAX {
            let earliest = self.0.iter().min_by_key(|(_, gone)| gone.at);
            if let Some(earliest) = earliest.map(|(name, _)| name.clone()) {
                self.0.remove(&earliest);
            }
        }
        self.0.insert(name, forgotten);
    }
}

impl Job {
    /// When the silence of the job started. `None` for a job that is never forgotten, because a
    /// document declares it or a person paused it. A problem that waits for the service hours also
    /// keeps the job.
    pub fn silent_since(&self) -> Option<Timestamp> {
        let unreported = self.trouble.as_ref().is_some_and(|trouble| trouble.told.is_empty());
        let stays =
            self.declared || self.paused || (unreported && self.rules.service_hours.is_some());
        (!stays).then(|| self.reported_at.max(self.waits_from).max(self.snoozed_until))
    }
}

impl DocumentStore {
    /// How long this job may be silent before it is forgotten. The shortest limit of its checks
    /// applies.
    pub fn forgets_after(&self, job: &Job) -> Option<Duration> {
        let asking = self.checks().filter_map(|check| Some((forget_after(check)?, check)));
        asking.filter(|(_, check)| job.is_watched_by(check)).map(|(after, _)| after).min()
    }

    /// The shortest limit of all checks. `None` if no check forgets jobs.
    pub fn forgets_soonest(&self) -> Option<Duration> {
        self.checks().filter_map(forget_after).min()
    }
}

fn forget_after(check: &Check) -> Option<Duration> {
    let Probe::Job(probe) = &check.probe else { return None };
    probe.forget_after
}

impl JobStore {
    /// Returns a recently forgotten job by its name, if people had been notified about it.
    pub fn forgotten(&self, name: &str) -> Option<&Forgotten> {
        self.gone.get(name)
    }

    /// Forgets a silent job. Refuses if the job was heard of in the meantime, or if no document
    /// asks for it.
    pub(crate) fn fall_silent(
        &mut self,
        silence: &Silence,
        documents: &DocumentStore,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        let not = |why: String| Err(Refusal::NotForgotten { why });
        if at < self.not_before {
            return not(format!("no job is forgotten before {}", self.not_before));
        }
        let Some(job) = self.job(silence.job) else {
            return not("there is no such job any more".to_owned());
        };
        if job.silent_since() != Some(silence.since) {
            return not(format!("job \"{}\" was heard of in the meantime", job.name));
        }
        let Some(after) = documents.forgets_after(job) else {
            return not(format!("no document allows job \"{}\" to be forgotten", job.name));
        };
        if job.surely_has_time(at) {
            return not(format!("job \"{}\" is not due to check in yet", job.name));
        }
        let silent = at.since(silence.since);
        if silent < after {
            let (silent, after) = (format_span(silent), format_span(after));
            return not(format!(
                "job \"{}\" has been silent for {silent}, but is only forgotten after {after}",
                job.name
            ));
        }
        let told = job.trouble.as_ref().is_some_and(|trouble| !trouble.told.is_empty());
        let name = job.name.clone();
        self.forget(silence.job);
        if told {
            self.gone.add(name, Forgotten { at, silent });
        }
        Ok(())
    }
}
