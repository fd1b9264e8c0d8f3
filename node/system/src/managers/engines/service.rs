//! Translates what Docker or Podman reports about a container into facts about a service.

use super::{
    ContainerError,
    answers::{Details, Event},
    client::docker,
    container::Container,
    origin,
    quadlets::{self, LOGGED_WITHIN},
};
use crate::{
    environment::Environment,
    facts::{Facts, service_memory::uptime, sockets},
    services::{databases, members},
};
use jiff::Timestamp;
use node_disk::blocking::run_blocking;
use protocol_watch::{
    life::{
        ContainerRun, End, Exit, Life, OtherManager, Phase, Purpose, ServiceFacts, ServiceHistory,
        ServiceRun,
    },
    looks::{ContainerState, ContainerStatus},
};
use std::time::Duration;

/// A signal that was sent this long before the end of a container may have caused it.
const STOP_TAKES: Duration = Duration::from_secs(120);

/// SIGINT, SIGQUIT, SIGKILL and SIGTERM. Others, such as SIGHUP, usually ask for a reload.
const ENDING_SIGNALS: [&str; 4] = ["2", "3", "9", "15"];
const SIGNAL_ACTS_WITHIN_NANOS: i64 = 5_000_000_000;

const MANAGERS: [(&str, OtherManager); 5] = [
    ("com.docker.swarm.task.id", OtherManager::Swarm),
    ("io.kubernetes.pod.name", OtherManager::Kubernetes),
    ("com.hashicorp.nomad.alloc_id", OtherManager::Nomad),
    ("com.amazonaws.ecs.task-arn", OtherManager::Ecs),
    (quadlets::UNIT, OtherManager::Systemd),
];

pub fn age(at: Timestamp) -> Duration {
    Timestamp::now().duration_since(at).try_into().unwrap_or_default()
}

/// Adds the current state of a container to its history. After its end, that includes who has ended it.
pub async fn record(
    facts: &Facts,
    container: &Container,
) -> Result<ServiceHistory, ContainerError> {
    let (id, memory, details) = (container.id(), facts.services(), &container.details);
    let [started, finished] = details.state.times();
    let run = ServiceRun {
        id: started.to_string(),
        started: uptime().saturating_sub(age(started)),
        // Docker counts a restart before it happens.
        restarts: details
            .restart_count
            .saturating_sub((details.state.status == "restarting").into()),
    };
    let (known, mut clean_exits) = (memory.get(&id), 0);
    if let Some(last) = known.run().filter(|_| known.restarts_until(&run) > 0) {
        let events = events(container, last.id.parse().unwrap_or(started)).await;
        clean_exits = events.iter().filter(|event| event.exit_code() == Some(0)).count();
    }
    let (runs, pid) = (details.state.status == "running", details.state.pid);
    if details.state.status == "stopping" {
        quadlets::record_stopping(facts, details);
    }
    if runs {
        container.follow_events();
        let members = move |proc: &_| members::around(proc, pid);
        databases::record(facts, &id, container.ip(), members)
            .await
            .map_err(|why| container.error(why.to_string()))?;
    }
    let run_id = run.id.clone();
    let is_permanent = purpose_of(details, Exit::Error) == Purpose::Permanent;
    let is_of_project = details.project().is_some()
        && matches!(purpose_of(details, Exit::Signal), Purpose::Permanent | Purpose::Unclear);
    let matters = runs && is_of_project && !is_permanent && !known.expected.should_run;
    let seen = ContainerRun {
        run,
        clean_exits: clean_exits.try_into().unwrap_or(0),
        is_stopping: details.state.status == "stopping",
        origin: if runs {
            Some(origin::refreshed(known.expected.origin, details).await)
        } else {
            None
        },
        is_permanent,
        is_of_project,
        listens: matters && listens(facts, container).await?,
    };
    memory.live(&id, Life::Container(seen.into()));
    let history = memory.get(&id);
    if !container.has_ended() || history.was_stopped == Some(true) {
        return Ok(history);
    }
    let by_user = container.stopped_by_user().await?;
    let events = events(container, before_end(started, finished)).await;
    let (was_stopped, was_killed) = match was_ended_by_engine(facts, container).await {
        true => (Some(false), false),
        false => requests(&events, by_user.is_some()),
    };
    memory.live(&id, Life::ContainerEnded { run: run_id, was_stopped, was_killed, by_user });
    Ok(memory.get(&id))
}

/// The facts for the `container` probe.
pub async fn status(
    facts: &Facts,
    container: &Container,
) -> Result<ContainerStatus, ContainerError> {
    let (details, state) = (&container.details, &container.details.state);
    let is_done =
        container.has_ended() && state.exit_code == 0 && details.restart_policy() == "on-failure";
    let health = state.health.as_ref();
    let output = || health.into_iter().flat_map(|it| it.log.iter().flatten()).last();
    Ok(ContainerStatus {
        state: match (state.status.as_str(), health.map_or("", |it| &it.status)) {
            ("running", "starting") => ContainerState::NotHealthyYet,
            ("running", "unhealthy") => ContainerState::Unhealthy(
                output().map(|it| it.output.trim().to_owned()).unwrap_or_default(),
            ),
            ("running", "healthy") => ContainerState::Healthy,
            ("running", _) => ContainerState::Running,
            ("restarting", _) => ContainerState::Restarting,
            (word @ ("stopping" | "removing" | "initialized"), _) => {
                ContainerState::Changing(word.to_owned())
            }
            _ if container.has_ended() => ContainerState::Ended,
            ("paused", _) => ContainerState::Paused,
            (word, _) => ContainerState::Other(word.to_owned()),
        },
        exit_code: state.exit_code,
        is_out_of_memory: state.is_out_of_memory,
        restart_count: details.restart_count,
        is_restarted: container.is_restarted_by_engine() && !is_done,
        start_error: details
            .has_failed_start()
            .then(|| state.start_error().unwrap_or_default().to_string()),
        was_ended_by_engine: was_ended_by_engine(facts, container).await,
        lost_network: container.lost_network(&facts.places().proc).await?,
    })
}

async fn listens(facts: &Facts, container: &Container) -> Result<bool, ContainerError> {
    let (pid, proc) = (container.details.state.pid, facts.places().proc.clone());
    let listens = run_blocking(move || {
        let ports = sockets::listeners(&proc.join(pid.to_string()));
        let inodes = Vec::from_iter(ports.iter().map(|(it, _)| it.inode));
        !inodes.is_empty()
            && members::around(&proc, pid).iter().any(|it| sockets::is_held_by(&proc, *it, &inodes))
    });
    listens.await.map_err(|error| container.error(error.to_string()))
}

/// After its own crash, Docker stops all containers while it starts, and may then take that for a person's stop.
/// No person can have asked, because it takes no orders until it is ready.
async fn was_ended_by_engine(facts: &Facts, container: &Container) -> bool {
    let ended = uptime().saturating_sub(age(container.details.down_since()));
    container.has_ended()
        && container.details.is_always_restarted()
        && docker().is_some_and(|it| it.0 == container.engine.0)
        && facts.places().systemd.exists()
        && facts.systemd().unit("docker.service").await.is_ok_and(|it| it.was_starting_at(ended))
}

/// A proxy of the socket may refuse them, and Podman can run without them.
async fn events(container: &Container, after: Timestamp) -> Vec<Event> {
    container.events(after).await.unwrap_or_else(|error| {
        tracing::info!(%error, "the events of a container can't be read");
        Vec::new()
    })
}

fn before_end(started: Timestamp, finished: Timestamp) -> Timestamp {
    finished.checked_sub(STOP_TAKES).map_or(started, |at| at.max(started))
}

/// Remembers the crash of a container that its engine has removed, as after `run --rm`.
pub async fn record_removal(facts: &Facts, container: &Container) -> Result<(), ContainerError> {
    let (details, [started, _]) = (&container.details, container.details.state.times());
    if !details.host_config.auto_remove
        || matches!(purpose_of(details, Exit::Signal), Purpose::Job | Purpose::ManagedBy(_))
    {
        return Ok(());
    }
    let events = container.events(before_end(started, Timestamp::now())).await?;
    let exit = events.iter().find_map(Event::exit_code).map(Exit::of_code);
    if exit == Some(Exit::Signal) && requests(&events, false) == (Some(false), false) {
        facts.services().live(&container.id(), Life::Vanished);
    }
    Ok(())
}

/// Whether the events of one run show a stop, and whether they show a kill. The exit code doesn't tell,
/// because `stop` kills a container that ignores SIGTERM.
fn requests(events: &[Event], is_podman: bool) -> (Option<bool>, bool) {
    let all = |action: &'static str| events.iter().filter(move |event| event.action == action);
    let died = all("die").chain(all("died")).next().map(|event| event.nanos);
    // Podman 4.3 may log no stop. But the command then cleans up, and the monitor of the container does too.
    // It logs a restart before it stops the container, and Docker after it has started it.
    let is_implied = all("cleanup").count() > 1
        || all("restart").any(|event| died.is_none_or(|died| event.nanos < died));
    let was_stopped = all("stop").count() > 0 || (is_podman && is_implied);
    let was_killed = all("kill").any(|event| {
        event.attribute("signal").is_none_or(|signal| ENDING_SIGNALS.contains(&signal))
            || died.is_some_and(|died| died - event.nanos < SIGNAL_ACTS_WITHIN_NANOS)
    });
    // Docker keeps only 256 events. If the end is not among them, a stop wouldn't be either.
    ((was_stopped || died.is_some()).then_some(was_stopped), was_killed)
}

pub fn has_manager(details: &Details) -> bool {
    matches!(purpose_of(details, Exit::Signal), Purpose::ManagedBy(_))
}

fn purpose_of(details: &Details, exit: Exit) -> Purpose {
    // podman-compose names a unit that usually doesn't exist.
    let has_label =
        |label| details.label(label).is_some_and(|value| !value.starts_with("podman-compose@"));
    if let Some((_, manager)) = MANAGERS.into_iter().find(|(label, _)| has_label(label)) {
        Purpose::ManagedBy(manager)
    } else if details.label("com.docker.compose.oneoff") == Some("True")
        || details.config.attach_stdin
    {
        Purpose::Job
    } else if details.is_always_restarted() {
        Purpose::Permanent
    } else if exit == Exit::Error {
        // Migrations often share the image of the application, and so its ports.
        Purpose::Job
    } else if details.host_config.port_bindings.as_ref().is_some_and(|ports| !ports.is_empty()) {
        Purpose::Permanent
    } else {
        Purpose::Unclear
    }
}

impl Container {
    /// As with `network_mode: service:vpn`. It loses its network when the other one restarts.
    pub(crate) fn uses_network_of(&self, other: &Self) -> bool {
        let owner = self.details.host_config.network_mode.strip_prefix("container:");
        owner.is_some_and(|it| it == other.name() || other.details.id.starts_with(it))
    }
}

/// A container right before a step.
#[derive(Debug)]
pub struct ContainerService {
    pub facts: ServiceFacts,
    pub history: ServiceHistory,
    pub container: Container,
}

impl ContainerService {
    pub async fn of_incident(
        host: &Facts,
        environment: &Environment,
    ) -> Result<Self, ContainerError> {
        Self::named(host, None, environment).await
    }

    /// Without a name, it is that of the incident.
    pub async fn named(
        host: &Facts,
        name: Option<&str>,
        environment: &Environment,
    ) -> Result<Self, ContainerError> {
        Self::read(host, || Container::of_incident(name, environment)).await
    }

    pub async fn again(&self, host: &Facts) -> Result<Self, ContainerError> {
        let socket = self.container.engine.0.to_string_lossy();
        Self::read(host, || Container::find(self.name(), Some(&socket))).await
    }

    pub async fn read<F: Future<Output = Result<Container, ContainerError>>>(
        host: &Facts,
        find: impl Fn() -> F,
    ) -> Result<Self, ContainerError> {
        let [_, finished] = find().await?.details.state.times();
        tokio::time::sleep(LOGGED_WITHIN.saturating_sub(age(finished))).await;
        let container = find().await?;
        let (history, details) = (record(host, &container).await?, &container.details);
        let [started, finished] = details.state.times();
        let exit = match was_ended_by_engine(host, &container).await {
            true => Exit::Signal,
            false => Exit::of_code(details.state.exit_code),
        };
        let phase = match details.state.status.as_str() {
            "running" => Phase::Running(None),
            "paused" => Phase::Paused,
            _ if details.has_failed_start() && history.expected.should_run => Phase::Ended(End {
                was_requested: Some(false),
                exit: Exit::Error,
                ran_for: Duration::ZERO,
                was_retried: false,
                age: age(details.down_since()),
            }),
            _ if container.has_ended() => Phase::Ended(End {
                was_requested: if history.was_killed { Some(true) } else { history.was_stopped },
                exit,
                ran_for: age(started).saturating_sub(age(finished)),
                was_retried: details.restart_count > 0,
                age: age(finished),
            }),
            _ => Phase::Changing,
        };
        let mut purpose = purpose_of(details, exit);
        if purpose == Purpose::Unclear && container.is_awaited().await? {
            purpose = Purpose::Job;
        } else if purpose == Purpose::Unclear && history.expected.should_run {
            purpose = Purpose::Permanent;
        }
        let facts =
            ServiceFacts { phase, purpose, is_masked: false, is_disabled: false, is_named: false };
        Ok(Self { facts, history, container })
    }

    pub fn name(&self) -> &str {
        self.container.name()
    }

    /// Restarts it if it runs.
    pub async fn start(&self) -> Result<(), ContainerError> {
        self.container.order(if self.container.has_ended() { "start" } else { "restart" }).await
    }

    pub async fn last_lines(&self) -> Result<String, ContainerError> {
        let log = self.container.log(10).await?;
        Ok(log
            .lines()
            .filter_map(|line| Some(line.split_once(' ')?.1))
            .collect::<Vec<_>>()
            .join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn events_show_who_has_ended_a_container() {
        for (actions, is_podman, expected) in [
            ("die", false, (Some(false), false)),
            ("restart kill:1 die", false, (Some(false), false)),
            ("kill:9 die", false, (Some(false), true)),
            ("kill:15 kill:9 die stop", false, (Some(true), true)),
            ("", false, (None, false)),
            ("die cleanup", true, (Some(false), false)),
            ("die restart", true, (Some(false), false)),
            ("restart die", true, (Some(true), false)),
            ("die cleanup cleanup", true, (Some(true), false)),
        ] {
            let events = actions.split_whitespace().zip(0_i64..).map(|(word, number)| {
                let (action, signal) = word.split_once(':').unwrap_or((word, ""));
                from_value(json!({ "Action": action, "timeNano": number * 10_000_000_000, "Actor": { "Attributes": { "signal": signal } } })).unwrap()
            });
            assert_eq!(requests(&events.collect::<Vec<_>>(), is_podman), expected, "{actions}");
        }
    }

    #[test]
    fn labels_show_jobs_and_other_managers() {
        for (label, value, exit, expected) in [
            ("com.docker.compose.oneoff", "True", Exit::Signal, Purpose::Job),
            ("com.docker.compose.oneoff", "False", Exit::Signal, Purpose::Unclear),
            ("com.docker.compose.oneoff", "False", Exit::Error, Purpose::Job),
            (
                "com.docker.swarm.task.id",
                "1",
                Exit::Signal,
                Purpose::ManagedBy(OtherManager::Swarm),
            ),
            ("PODMAN_SYSTEMD_UNIT", "podman-compose@shop.service", Exit::Signal, Purpose::Unclear),
        ] {
            let details = from_value(json!({ "Config": { "Labels": { label: value } } })).unwrap();
            assert_eq!(purpose_of(&details, exit), expected, "{label}");
        }
    }
}
