//! Runs the checks of this host, and passes the end of their services to the agent.

use crate::{changes::shortages::look_ahead, context::Daemon, steps::supervised_steps};
use node_agent::shared_agent::SharedAgent;
use node_probes::{
    checks::{self, CheckRun, Judged, runs_program},
    service_watch::{Ended, ServiceWatch},
};
use node_system::{environment::Environment, secrets::Secrets};
use protocol::{
    agent::{Input, Observation, output::Variables},
    document::{Check, Probe, Runbook},
    record::Trigger,
    types::{id::Name, service_health::ServiceHealth, verdict::Verdict},
};
use protocol_watch::life::Launch;
use std::time::Duration;
use tokio::sync::mpsc;

/// Starting a process blocks the agent's thread. If hundreds of checks did that at once, the agent
/// would not answer probes.
const BETWEEN_STARTS: Duration = Duration::from_millis(2);

/// How soon the services of removed checks are no longer watched.
const TIDY_EVERY: Duration = Duration::from_secs(60);

/// Returns `None` if the agent stops.
pub(crate) async fn run_scheduled(
    daemon: &std::sync::Arc<Daemon>,
    check: Check,
    variables: Variables,
) -> Option<Input> {
    if runs_program(&check.probe) {
        let _turn = daemon.checks.starts.lock().await;
        tokio::time::sleep(BETWEEN_STARTS).await;
    }
    let observed = async {
        let mut judged = judge(daemon, &check, variables).await;
        if check.watched_service().is_none() {
            judged = daemon.checks.service_watch.explain(&check, judged).await;
        }
        crate::changes::failures::annotate(daemon, &check, &mut judged).await;
        judged
    };
    let mut judged =
        daemon.shutdown.cancel_commands.run_until_cancelled(Box::pin(observed)).await?;
    // The start of a recipe needs no supervisor.
    if judged.run.verdict == Verdict::Fail
        && daemon.checks.service_watch.take_end(&check.name)
        && check.each.is_none()
    {
        supervised_steps::expect_step(daemon);
    }
    daemon.checks.service_watch.follow(&check, judged.run.verdict);
    let usual = daemon.checks.models.usual(&check, daemon.now().wall);
    daemon.checks.models.judge(&check, &mut judged.run, daemon.now().wall);
    let details = judged.finding().details_to_report(matches!(check.probe, Probe::Http(_)));
    let Judged { run, observation, .. } = judged;
    // The run that lists the items of a check says nothing about their health.
    if check.items().is_none() {
        let counted = ServiceHealth::in_history(run.verdict, &details);
        daemon.history.recorder.record(&check, (&run, counted), &usual, daemon.log_now());
    }
    if let Some(observation) = observation {
        daemon.tell(Input::CheckObserved { check: check.name.clone(), observation }).await;
    }
    Some(Input::CheckRan { check: check.name, verdict: run.verdict, summary: run.summary, details })
}

/// Runs a check with the secrets that it names.
pub(crate) async fn run(
    daemon: &Daemon,
    check: &Check,
    variables: Variables,
) -> (CheckRun, Option<Observation>) {
    let judged = judge(daemon, check, variables).await;
    (judged.run, judged.observation)
}

pub(crate) async fn judge(daemon: &Daemon, check: &Check, mut variables: Variables) -> Judged {
    crate::steps::local_pause::tell_checks(daemon);
    crate::changes::backends::follow_clients(daemon, &check.name);
    if matches!(check.probe, Probe::Site(_)) {
        let agent = daemon.agent();
        checks::site::expect_sites_of(&daemon.host.facts, agent.ledger().documents().checks());
    }
    if let Err(why) = add_secrets(&daemon.host.secrets, check, &mut variables) {
        return (CheckRun::new(Verdict::Unknown, why), None).into();
    }
    let mut judged = checks::run_with_details(
        check,
        &Environment::from(variables),
        &daemon.tools(),
        Some(&daemon.host.secrets),
    )
    .await;
    if let Err(why) = Box::pin(look_ahead(daemon, check, &mut judged)).await {
        tracing::debug!(check = %check.name, %why, "a check has no forecast");
    }
    if check.watched_service().is_none()
        && let Some(launch) = launch_for(daemon, &check.name)
    {
        Box::pin(checks::consider_stop(&daemon.host.facts, check, &launch, &mut judged)).await;
    }
    judged
}

/// `Some` if a failure of this check makes this host start a service with a program of the user.
pub(crate) fn launch_for(daemon: &Daemon, check: &Name) -> Option<Launch> {
    with_runbook(daemon, check, |runbook| Launch::of(check, runbook))?
}

/// Looks at the runbook for a failure of this check.
pub(crate) fn with_runbook<T>(
    daemon: &Daemon,
    check: &Name,
    look: impl FnOnce(&Runbook) -> T,
) -> Option<T> {
    let (agent, (since, summary)) = (daemon.agent(), Default::default());
    let failure = Trigger::Check { check: check.clone(), verdict: Verdict::Fail, since, summary };
    let (documents, labels) = (agent.ledger().documents_for(daemon.me), agent.context().labels());
    documents.runbook_for(&failure, &labels).map(look)
}

fn add_secrets(secrets: &Secrets, check: &Check, variables: &mut Variables) -> Result<(), String> {
    let host = variables.get("HEARTEN_HOST").cloned().unwrap_or_default();
    for named in checks::secrets_of(&check.probe) {
        let missing = |why: &dyn std::fmt::Display| format!("secret \"{named}\": {why}");
        let name = Name::parse(&named).map_err(|error| missing(&error))?;
        let value = secrets.load().and_then(|all| Ok(all.value(&host, &name)?.to_owned()));
        variables.insert(format!("secret:{named}"), value.map_err(|error| missing(&error))?);
    }
    Ok(())
}

pub(crate) async fn pass_on_ends(
    agent: SharedAgent,
    watch: ServiceWatch,
    mut ends: mpsc::UnboundedReceiver<Ended>,
) {
    let mut tidy = tokio::time::interval(TIDY_EVERY);
    loop {
        tokio::select! {
            Some(Ended { check, is_crash, .. }) = ends.recv() => agent.send(Input::ServiceEnded { check, is_crash }).await,
            _ = tidy.tick() => watch.retain(|check| agent.lock().runs_check(check)),
        }
    }
}
