//! The released methods about a stored `Check`. Each calls the one for its spec.

use crate::{
    agent::{
        Agent,
        checks::{CheckScheduler, manual_run::ManualRunError},
        context::AgentContext,
        leader::Count,
        output::Variables,
    },
    anomaly::{
        check_models::CheckModels,
        metric_model::{Expected, Metric},
    },
    document::{Check, spec::CheckSpec},
    ledger::jobs::Job,
    types::{
        id::{Name, PeerId},
        perfdata::Datum,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::{collections::BTreeMap, time::Duration};

impl Agent {
    /// Returns a check and the variables for its program, to run it once on this host.
    ///
    /// # Errors
    /// If the check does not exist or must not run here.
    pub fn trial(&self, name: &Name) -> Result<(Check, Variables), ManualRunError> {
        self.signed_check(name).map(|(check, variables)| (check.to_released(), variables))
    }
}

impl AgentContext {
    /// Counts the hosts of an aggregate.
    pub fn count(&self, check: &Check) -> Option<Count> {
        self.count_hosts(&check.to_spec())
    }

    /// The host that stands for a job.
    pub fn stands_for(&self, job: &Job, check: &Check) -> Option<PeerId> {
        self.stand_in_for(job, &check.to_spec())
    }
}

impl CheckScheduler {
    /// Replaces the set of checks. Returns whether a check with a result was removed.
    pub fn set(&mut self, checks: impl Iterator<Item = Check>, mono: Duration, seed: u64) -> bool {
        self.set_specs(checks.map(|check| check.to_spec()), mono, seed)
    }

    /// Returns the checks to run now. Each counts as running until [`Self::record_result`].
    pub fn due(&mut self, mono: Duration) -> Vec<Check> {
        self.start_due(mono).iter().map(CheckSpec::to_released).collect()
    }

    /// Schedules the selected checks immediately.
    pub fn run_now(&mut self, mono: Duration, which: impl Fn(&Check) -> bool) {
        self.make_due(mono, |check| which(&check.to_released()));
    }
}

impl CheckModels {
    /// Learns from a run, and returns its verdict and summary with what is unusual.
    pub fn judge(
        &mut self,
        check: &Check,
        run: (Verdict, &str),
        data: &[Datum],
        at: Timestamp,
    ) -> (Verdict, String) {
        self.judge_run(&check.to_spec(), run, data, at)
    }

    /// The expected range of each metric.
    pub fn expected(
        &self,
        check: &Check,
        at: Timestamp,
    ) -> BTreeMap<&str, (&Metric, Option<Expected>)> {
        self.expectations(&check.to_spec(), at)
    }
}
