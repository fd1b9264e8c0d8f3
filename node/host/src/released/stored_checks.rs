//! The released functions about a stored `Check`. Each calls the one for its spec.

use crate::{
    checks::{self, CheckRun, tools::Tools},
    environment::Environment,
    plugins::{PhaseRun, phase::Phase, run_masked},
    secrets::{Mask, Secrets},
    service_watch::ServiceWatch,
};
use protocol::{
    agent::Observation,
    document::{Check, PluginProbe, Probe, spec::ProbeSpec},
    types::verdict::Verdict,
};
use std::{collections::BTreeSet, time::Duration};
use tokio_util::sync::CancellationToken;

/// Runs a check once, within its timeout.
///
/// If a command does not end by itself, the call can take up to [`crate::process::RunOptions::longest`].
pub async fn run_check(check: &Check, environment: &Environment, tools: &Tools) -> CheckRun {
    observe(check, environment, tools, None).await.0
}

/// Like [`run_check`], and returns what else the run has found. It masks the `secrets` of the host.
pub async fn observe(
    check: &Check,
    environment: &Environment,
    tools: &Tools,
    secrets: Option<&Secrets>,
) -> (CheckRun, Option<Observation>) {
    checks::run_spec(&check.to_spec(), environment, tools, secrets).await
}

/// The secrets that a check needs, as variables with the names `secret:NAME`.
pub fn secrets_named_in(probe: &Probe) -> BTreeSet<String> {
    checks::secrets_of(&probe.to_spec())
}

pub const fn starts_process(probe: &Probe) -> bool {
    matches!(probe, Probe::Command(_) | Probe::CommandWith(..) | Probe::Plugin(_) | Probe::Smart(_))
}

/// Runs one phase of a check's plugin, within a time limit. Later phases get its answer.
pub async fn run_phase(
    phase: Phase,
    (check, probe): (&Check, &PluginProbe),
    environment: &Environment,
    tools: &Tools,
    timeout: Duration,
    cancel: &CancellationToken,
) -> PhaseRun {
    let ProbeSpec::Plugin(probe) = Probe::Plugin(probe.clone()).to_spec() else {
        unreachable!("a spec has the kind of its probe")
    };
    run_masked(
        phase,
        (&check.to_spec(), &probe),
        environment,
        tools,
        timeout,
        cancel,
        &Mask::default(),
    )
    .await
}

impl ServiceWatch {
    /// Adds to a failed run what the manager of its service knows.
    pub async fn explain(&self, check: &Check, run: &mut CheckRun) -> Option<Observation> {
        self.explain_run(&check.to_spec(), run).await
    }

    /// Watches the service of a check after a run with this verdict.
    pub fn watch(&self, check: &Check, verdict: Verdict) {
        self.follow(&check.to_spec(), verdict);
    }
}
