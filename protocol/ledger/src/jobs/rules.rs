//! The settings that a job gets from its checks. They also apply to jobs that requests register,
//! but requests cannot set them.

use super::{Job, TroubleKind};
use crate::documents::DocumentStore;
use protocol_documents::{Jobs, Probe, Selector, ServiceHours, probe::RunTime};
use protocol_learning::Rhythm;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRules {
    pub run_time: Option<RunTime>,
    pub regular: bool,
    /// Only set if all checks of the job have the same service hours.
    pub service_hours: Option<Box<ServiceHours>>,
}

impl JobRules {
    /// Combines the rules of two checks that watch the same job.
    fn and(self, other: Self) -> Self {
        Self {
            run_time: self.run_time.into_iter().chain(other.run_time).min(),
            regular: self.regular || other.regular,
            service_hours: self
                .service_hours
                .filter(|own| Some(own) == other.service_hours.as_ref()),
        }
    }
}

/// The rules of all checks about jobs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RuleIndex {
    by_name: BTreeMap<String, JobRules>,
    by_labels: Vec<(Selector, JobRules)>,
}

impl RuleIndex {
    pub(super) fn of(documents: &DocumentStore) -> Self {
        let mut index = Self::default();
        for check in documents.checks() {
            let Probe::Job(probe) = &check.probe else { continue };
            let rules = JobRules {
                run_time: probe.run_time,
                regular: probe.regular,
                service_hours: check.service_hours.clone(),
            };
            match &probe.jobs {
                Jobs::Job(job) => {
                    let earlier = index.by_name.remove(&job.name).into_iter();
                    index.by_name.insert(job.name.clone(), earlier.fold(rules, JobRules::and));
                }
                Jobs::Those(selector) => index.by_labels.push((selector.clone(), rules)),
            }
        }
        index
    }

    /// Updates a job after its labels or the documents have changed.
    pub(super) fn apply_to(&self, job: &mut Job) {
        let selected = self.by_labels.iter().filter(|(selector, _)| selector.fits(&job.labels));
        let all = selected.map(|(_, rules)| rules).chain(self.by_name.get(&job.name));
        let rules = all.cloned().reduce(JobRules::and).unwrap_or_default();
        if job.rules == rules {
            return;
        }
        if !rules.regular {
            job.rhythm = Rhythm::default();
            job.trouble.take_if(|trouble| trouble.kind == TroubleKind::Irregular);
        }
        job.rules = rules;
        job.version += 1;
    }
}

impl Job {
    /// When the service hours of the job begin, if `at` is outside of them.
    pub fn closed_until(&self, at: Timestamp) -> Option<Timestamp> {
        self.rules.service_hours.as_ref()?.closed_until(at)
    }

    /// Whether the time since the last check-in is completely within the service hours.
    pub(super) fn was_in_service_until(&self, at: Timestamp) -> bool {
        let hours = self.rules.service_hours.as_ref();
        hours.is_none_or(|hours| hours.cover(self.waits_from.min(at), at))
    }

    /// How long a run can take after it has reported its start.
    pub fn run_limit(&self) -> Duration {
        let default = self.pace.runs_for();
        match self.rules.run_time {
            Some(RunTime::AtMost(limit)) => limit,
            Some(RunTime::Learned) => self.run_times.limit().unwrap_or(default).min(default),
            None => default,
        }
    }

    /// How late the next check-in can be. A job that has started also gets its declared run time.
    /// It gets this only once, so a job that starts again and again is still missed.
    pub(super) fn grace(&self) -> Duration {
        match self.rules.run_time.filter(|_| self.run.is_some()) {
            Some(RunTime::AtMost(limit)) => self.pace.grace.saturating_add(limit),
            Some(RunTime::Learned) | None => self.pace.grace,
        }
    }
}
