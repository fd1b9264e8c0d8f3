//! Executes one attempt of a runbook step: a command, an HTTP request or an action on another host.
//! Secrets are masked in the output before it leaves this host.

use crate::{
    context::Daemon,
    steps::{run_plugin, service_steps, supervised_steps},
};
use node_actions::{
    fence::{self, FenceOrder, likeness::KnownHost, verification::Target},
    http_request, ssh,
    steps::{files::AttemptFiles, supervisor::StepOrder},
    wake_on_lan,
};
use node_system::{environment::Environment, process::watchdog::since_boot};
use protocol::{
    agent::{Input, Work, WorkOrder, environment::JOIN_TOKEN},
    document::{
        Argument, HttpCall,
        careful_steps::{is_built_in, start_program},
        command::Command,
        privileges::StepSecrets,
        repair::{RepairAction, RepairCommand},
    },
    formats::attempts::Declined,
    record::attempt_report::AttemptReport,
    types::{id::Name, outcome::Outcome, refusal::Refusal},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::sync::{MutexGuard, RwLockReadGuard};

/// The outcome, exit code (if any) and output of an attempt.
type Ended = (Outcome, Option<i32>, String);

/// Executes an attempt within its time limit. Returns `None` if the agent stops and the attempt
/// continues.
pub(crate) async fn execute(daemon: &Daemon, mut order: WorkOrder) -> Option<Input> {
    let (incident, attempt) = (order.incident, order.attempt);
    tracing::info!(%incident, attempt, "executing a step");
    let refused = |why: String| supervised_steps::own_report(daemon, Outcome::Refused, why);
    let report = match wait_for_turn(daemon, &mut order).await {
        Some(_turn) => {
            carry_out(daemon, &order).await.unwrap_or_else(|why| Some(refused(why.to_string())))?
        }
        None => refused("an undo was running on this host".to_owned()),
    };
    // The check that verifies the step must not use facts from before it.
    if Declined::of(&report).is_some() {
        daemon.host.facts.refresh();
    } else {
        daemon.host.facts.forget();
    }
    tracing::info!(%incident, attempt, outcome = report.outcome.as_str(), "a step ended");
    Some(crate::outgoing::finished(daemon, incident, attempt, report))
}

/// The fields are released in this order, so the next undo finds no step.
struct Turn<'a> {
    _to_act: RwLockReadGuard<'a, ()>,
    _to_undo: Option<MutexGuard<'a, ()>>,
}

/// No step runs beside `hearten undo`, and no undo beside another. The wait takes at most half of the time limit.
async fn wait_for_turn<'a>(daemon: &'a Daemon, order: &mut WorkOrder) -> Option<Turn<'a>> {
    let is_undo = matches!(&order.work, Work::Command(command)
        if Environment::from(order.variables.clone())
            .expand(command)
            .is_ok_and(|words| RepairCommand::of_words(&words).checked().is_ok_and(|it| it.action == RepairAction::Undo)));
    if !is_undo && let Ok(turn) = daemon.host.turn_to_act.try_read() {
        return Some(Turn { _to_act: turn, _to_undo: None });
    }
    let began = tokio::time::Instant::now();
    let turn = tokio::time::timeout(order.timeout / 2, async {
        let to_undo = if is_undo { Some(daemon.host.turn_to_undo.lock().await) } else { None };
        Turn { _to_act: daemon.host.turn_to_act.read().await, _to_undo: to_undo }
    });
    let turn = daemon.shutdown.cancel_commands.run_until_cancelled(turn).await?.ok()?;
    order.timeout = order.timeout.saturating_sub(began.elapsed());
    Some(turn)
}

async fn carry_out(daemon: &Daemon, order: &WorkOrder) -> Result<Option<AttemptReport>, Refusal> {
    let (started_at, timeout) = (daemon.log_now(), order.timeout);
    let environment = &Environment::from(order.variables.clone());
    let secrets = order.secrets.try_map(|name| secret(daemon, name, environment))?;
    // The supervisor can only read the file.
    let of_mesh = daemon.host.secrets.of_mesh();
    let masked = secrets.all().chain(of_mesh.values().map(|value| &**value)).cloned().collect();
    let (outcome, exit_code, output) = match &order.work {
        Work::Command(command) if is_built_in(command) => {
            let step = StepOrder { masked, ..step_order(daemon, order, command.clone()) };
            return Ok(Box::pin(service_steps::run(daemon, order, step)).await);
        }
        Work::Command(command) => {
            let program = start_program(command).map(|words| Command::Argv(words.to_vec()));
            if program.is_some()
                && let Err(why) = Box::pin(service_steps::confirm_failure(daemon, order)).await
            {
                let (outcome, output) = why.into_report();
                return Ok(Some(supervised_steps::own_report(daemon, outcome, output)));
            }
            let command = program.as_ref().unwrap_or(command);
            // The time limit already runs while the token is stored.
            let mut step =
                StepOrder { secrets, masked, ..step_order(daemon, order, command.clone()) };
            if let Some(token) = step.variables.get_mut(JOIN_TOKEN) {
                *token = crate::steps::replacement_token::create(daemon, order).await?;
                step.masked.push(token.clone());
            }
            let Some(mut report) = supervised_steps::run(daemon, step).await else {
                return Ok(None);
            };
            crate::notifications::causes::add_to_report(daemon, order, command, &mut report).await;
            return Ok(Some(report));
        }
        Work::Ssh(ssh) => {
            let address = environment.get("HEARTEN_HOST_ADDRESS").unwrap_or_default();
            let (command, input) = ssh::command(ssh, address, timeout, &secrets);
            let step = StepOrder { input, masked, ..step_order(daemon, order, command) };
            return Ok(supervised_steps::run(daemon, step).await);
        }
        Work::Http(request) => {
            let environment = secrets_in(daemon, request, environment)?;
            Box::pin(request_within(daemon, order, request, &environment)).await
        }
        Work::Heal(check) => run_plugin::heal(daemon, check, environment, timeout).await,
        Work::Fence { agent, power, params } => {
            let params = reported(daemon, params, environment)?;
            let fencing = FenceOrder { agent: agent.clone(), power: *power, params, timeout };
            Box::pin(fence_within(daemon, order, fencing, environment)).await
        }
        Work::RestartContainer(name) => {
            restart_container(daemon, name.as_deref(), environment, timeout).await
        }
        Work::Wake { mac, broadcast } => match wake_on_lan::send(*mac, *broadcast).await {
            Ok(sent) => (Outcome::Succeeded, None, sent),
            Err(why) => (Outcome::Failed, None, why.to_string()),
        },
    };
    let finished_at = daemon.log_now();
    let started_at = (outcome != Outcome::Refused).then_some(started_at);
    Ok(Some(AttemptReport { outcome, exit_code, started_at, finished_at, output }))
}

/// The order for a supervisor, without input and secrets.
fn step_order(daemon: &Daemon, order: &WorkOrder, command: Command) -> StepOrder {
    StepOrder {
        files: AttemptFiles::new(&daemon.data, order.incident, order.attempt),
        command,
        variables: order.variables.clone(),
        input: String::new(),
        privileges: (*order.privileges).clone(),
        secrets: StepSecrets::NONE,
        secrets_file: daemon.host.secrets.clone(),
        masked: Vec::new(),
        timeout: order.timeout,
        started_at: daemon.log_now(),
        started_since_boot: since_boot(),
    }
}

/// The affected host, as of its last report.
fn known_host(daemon: &Daemon, order: &WorkOrder) -> KnownHost {
    let agent = daemon.agent();
    let peer = agent.ledger().incidents().get(&order.incident).map(|it| it.peer);
    let address = peer.and_then(|it| Some(agent.ledger().roster().member(it)?.info().address));
    let facts = peer.and_then(|it| Some(agent.view().report(it)?.facts.clone()));
    let name = order.variables.get("HEARTEN_HOST").cloned().unwrap_or_default();
    KnownHost::new(name, address, &facts.unwrap_or_default())
}

/// Returns what is left of the time limit, or how the step ends.
async fn verified(
    daemon: &Daemon,
    order: &WorkOrder,
    verifying: impl Future<Output = Result<(), String>>,
) -> Result<Duration, Ended> {
    let began = tokio::time::Instant::now();
    let result = daemon.shutdown.cancel_commands.run_until_cancelled(verifying).await;
    let result = result.unwrap_or(Err("nothing was switched: the agent stopped".to_owned()));
    result.map_err(|why| (Outcome::Refused, None, why))?;
    Ok(order.timeout.saturating_sub(began.elapsed()))
}

async fn fence_within(
    daemon: &Daemon,
    order: &WorkOrder,
    mut fencing: FenceOrder,
    environment: &Environment,
) -> Ended {
    if let Some(target) = Target::of(environment) {
        let host = known_host(daemon, order);
        match verified(daemon, order, target.verify_order(&fencing, &host)).await {
            Ok(left) => fencing.timeout = left,
            Err(ended) => return ended,
        }
    }
    let fenced = fence::fence(&fencing, environment, &daemon.shutdown.cancel_commands).await;
    (fenced.outcome, fenced.exit_code, fenced.output)
}

async fn request_within(
    daemon: &Daemon,
    order: &WorkOrder,
    request: &HttpCall,
    environment: &Environment,
) -> Ended {
    let (spec, mut timeout) = (daemon.agent().client_of(order), order.timeout);
    let secret = |name: &str| {
        daemon.host.secrets.of_proxy(environment.get("HEARTEN_HOST").unwrap_or_default(), name)
    };
    let http = match daemon.host.http.with(&spec, secret, timeout).await {
        Ok(http) => http,
        Err(why) => return (Outcome::Failed, None, format!("the request cannot be made: {why}")),
    };
    if let Some(target) = Target::of(environment) {
        let host = known_host(daemon, order);
        match verified(daemon, order, target.verify_request((&http, request), &host, timeout)).await
        {
            Ok(left) => timeout = left,
            Err(ended) => return ended,
        }
    }
    let stopped = "it is unknown whether the request was executed: the agent stopped";
    let calling = async {
        if is_repeatable_reboot(daemon, order) {
            http_request::call_patiently(&http, request, environment, timeout).await
        } else {
            http_request::call(&http, request, environment, timeout).await
        }
    };
    let called = tokio::select! {
        called = calling => called,
        () = daemon.shutdown.cancel_commands.cancelled() => Err((Outcome::Unknown, stopped.to_owned())),
    };
    match called {
        Ok(answer) => (Outcome::Succeeded, None, answer),
        Err((outcome, why)) => (outcome, None, why),
    }
}

/// With `retries`, such a step would wait for a whole boot after each refusal.
fn is_repeatable_reboot(daemon: &Daemon, order: &WorkOrder) -> bool {
    let agent = daemon.agent();
    let incident = agent.ledger().incidents().get(&order.incident);
    let step = incident
        .and_then(|it| it.step(it.attempts.iter().find(|one| one.number == order.attempt)?.step));
    step.is_some_and(|it| it.reboot && it.effect == protocol::document::Effect::Idempotent)
}

async fn restart_container(
    daemon: &Daemon,
    name: Option<&str>,
    environment: &Environment,
    timeout: Duration,
) -> Ended {
    let restart = async {
        node_system::managers::engines::Container::of_incident(name, environment)
            .await?
            .restart()
            .await
    };
    let (outcome, output) = match daemon
        .shutdown
        .cancel_commands
        .run_until_cancelled(tokio::time::timeout(timeout, restart))
        .await
    {
        Some(Ok(Ok(text))) => (Outcome::Succeeded, text),
        Some(Ok(Err(error))) => (Outcome::Failed, error.to_string()),
        Some(Err(_elapsed)) => {
            (Outcome::TimedOut, format!("the container engine did not answer within {timeout:?}"))
        }
        None => (
            Outcome::Unknown,
            "it is unknown whether the container was restarted: the agent stopped".to_owned(),
        ),
    };
    (outcome, None, output)
}

/// The parameters for a fence agent, with the secrets filled in.
fn reported(
    daemon: &Daemon,
    params: &BTreeMap<String, Argument>,
    environment: &Environment,
) -> Result<BTreeMap<String, String>, Refusal> {
    params
        .iter()
        .map(|(key, argument)| {
            let value = match argument {
                Argument::Text(text) => text.clone(),
                Argument::Secret(name) => secret(daemon, name, environment)?,
            };
            if value.contains(['\n', '\r', '\0']) {
                // A line break would start another parameter.
                let why = "has a value that contains a line break or a null byte".to_owned();
                return Err(Refusal::Parameter { name: key.clone(), why });
            }
            Ok((key.clone(), value))
        })
        .collect()
}

/// The variables of a request, and the secrets that it refers to.
fn secrets_in(
    daemon: &Daemon,
    request: &HttpCall,
    environment: &Environment,
) -> Result<Environment, Refusal> {
    let mut variables: BTreeMap<String, String> =
        environment.variables().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    for named in http_request::secrets_named_in(request) {
        let name = Name::parse(&named).map_err(|error| Refusal::Parameter {
            name: format!("secret:{named}"),
            why: error.to_string(),
        })?;
        variables.insert(format!("secret:{named}"), secret(daemon, &name, environment)?);
    }
    Ok(Environment::from(variables))
}

/// Looks up one of this host's secrets for the affected host.
fn secret(daemon: &Daemon, name: &Name, environment: &Environment) -> Result<String, Refusal> {
    let peer = environment.get("HEARTEN_HOST").unwrap_or_default();
    let found =
        daemon.host.secrets.load().and_then(|opened| Ok(opened.value(peer, name)?.to_owned()));
    found.map_err(|why| Refusal::NoSecret { name: name.clone(), why: why.to_string() })
}
