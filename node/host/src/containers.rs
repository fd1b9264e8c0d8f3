//! A client for the API of Docker, which Podman also serves.

use crate::system::Facts;
use crate::{
    checks::certificates::Trust,
    environment::Environment,
    http_client::{HttpClient, root_cause},
};
use jiff::Timestamp;
use protocol::agent::environment::{CONTAINER, CONTAINER_SOCKET};
use protocol::document::Check;
use reqwest::{Method, Response, StatusCode};
use serde::{Deserialize, de::DeserializeOwned};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

const SOCKETS: [&str; 2] = ["/run/docker.sock", "/run/podman/podman.sock"];

/// The rest of a longer answer is not read.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// A signal that was sent this long before the end of a container may have caused it.
const STOP_TAKES_SECONDS: i64 = 120;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ContainerError {
    #[error("there is no {}: start Docker, run `systemctl enable --now podman.socket`, or set \"socket\"", SOCKETS.join(" or "))]
    NoEngine,
    #[error("{socket}: {reason}")]
    Engine { socket: PathBuf, reason: String },
    #[error("there is no container {0}")]
    Missing(String),
    #[error("the incident is about no container: write its name in the runbook")]
    Unnamed,
}

#[derive(Debug, Clone)]
struct Engine(PathBuf);

#[derive(Debug, Clone)]
pub struct Container {
    engine: Engine,
    pub(crate) details: Details,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Details {
    id: String,
    name: String,
    pub(crate) state: State,
    pub(crate) restart_count: u32,
    config: Config,
    host_config: HostConfig,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct State {
    pub(crate) status: String,
    pub(crate) pid: i32,
    pub(crate) exit_code: i32,
    #[serde(rename = "OOMKilled")]
    pub(crate) is_out_of_memory: bool,
    started_at: String,
    finished_at: String,
    pub(crate) health: Option<Health>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Health {
    pub(crate) status: String,
    pub(crate) log: Option<Vec<HealthRun>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct HealthRun {
    pub(crate) output: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Config {
    tty: bool,
    stop_timeout: Option<i64>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HostConfig {
    restart_policy: Option<RestartPolicy>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct RestartPolicy {
    name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    names: Vec<String>,
}

#[derive(Deserialize)]
struct Event {
    #[serde(rename = "Action")]
    action: String,
    #[serde(rename = "timeNano")]
    nanos: i64,
}

fn engines(socket: Option<&str>) -> Result<Vec<Engine>, ContainerError> {
    let usual = || SOCKETS.into_iter().filter(|path| Path::new(path).exists()).collect();
    let all: Vec<&str> = socket.map_or_else(usual, |socket| vec![socket]);
    if all.is_empty() {
        return Err(ContainerError::NoEngine);
    }
    Ok(all.into_iter().map(|path| Engine(path.into())).collect())
}

/// The names of the running containers. It is enough that one engine answers.
pub(crate) async fn running(socket: Option<&str>) -> Result<Vec<String>, ContainerError> {
    let mut names: Result<Vec<String>, _> = Err(ContainerError::NoEngine);
    for engine in engines(socket)? {
        match engine.json::<Vec<Listed>>("/containers/json").await {
            Ok(listed) => {
                let all = listed.into_iter().flatten().flat_map(|one| one.names);
                let own = all
                    .map(|name| name.trim_start_matches('/').to_owned())
                    .filter(|name| !name.contains('/'));
                names = Ok(names.unwrap_or_default().into_iter().chain(own).collect::<Vec<_>>());
            }
            Err(error) => names = names.or(Err(error)),
        }
    }
    names
}

impl Container {
    pub(crate) async fn find(name: &str, socket: Option<&str>) -> Result<Self, ContainerError> {
        let mut problem = ContainerError::Missing(name.to_owned());
        let is_name = name.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c));
        for engine in engines(socket)?.into_iter().filter(|_| is_name) {
            match engine.json::<Details>(&format!("/containers/{name}/json")).await {
                // The API also takes a name such as "db" for the beginning of an ID.
                Ok(Some(details)) if details.name.trim_start_matches('/') == name => {
                    return Ok(Self { engine, details });
                }
                Ok(_) => {}
                Err(error) => problem = error,
            }
        }
        Err(problem)
    }

    /// The container with this name, or else that of the incident's check.
    pub async fn of_incident(
        name: Option<&str>,
        environment: &Environment,
    ) -> Result<Self, ContainerError> {
        let name = name.or(environment.get(CONTAINER)).ok_or(ContainerError::Unnamed)?;
        Self::find(name, environment.get(CONTAINER_SOCKET)).await
    }

    pub async fn restart(&self) -> Result<String, ContainerError> {
        let (path, name) = (
            format!("/containers/{}/restart", self.details.id),
            self.details.name.trim_start_matches('/'),
        );
        self.engine
            .call(Method::POST, &path)
            .await?
            .ok_or_else(|| ContainerError::Missing(name.to_owned()))?;
        Ok(format!("restarted the container {name}"))
    }

    pub(crate) async fn log(&self, lines: u32) -> Result<String, ContainerError> {
        let path = format!(
            "/containers/{}/logs?stdout=1&stderr=1&timestamps=1&tail={lines}",
            self.details.id
        );
        let bytes = self.engine.call(Method::GET, &path).await?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&if self.details.config.tty {
            bytes
        } else {
            without_frames(&bytes)
        })
        .into_owned())
    }

    /// How long the state `stopping` lasts if the container ignores SIGTERM. Only Podman has this state.
    pub(crate) async fn stopping_lasts(&self) -> Option<std::time::Duration> {
        let seconds = u64::try_from(self.details.config.stop_timeout.unwrap_or(10)).ok()?;
        self.engine.is_podman().await.ok()?.then(|| std::time::Duration::from_secs(seconds.max(1)))
    }

    /// Remembers the state `stopping`, and returns whether this run of the container has had it.
    /// Podman 4.3 doesn't always log a stop.
    pub(crate) async fn was_seen_stopping(&self, facts: &Facts, check: &Check) -> bool {
        let (mut start, state) =
            (facts.run_memory().lock::<Option<String>>(check).await, &self.details.state);
        if state.status == "stopping" {
            *start = Some(state.started_at.clone());
        }
        start.as_ref() == Some(&state.started_at)
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.details.state.status.as_str(), "exited" | "stopped" | "dead")
    }

    /// 143 is the usual answer to SIGTERM.
    pub(crate) const fn has_ended_well(&self) -> bool {
        matches!(self.details.state.exit_code, 0 | 143)
    }

    pub(crate) fn is_restarted_by_engine(&self) -> bool {
        let policy = self.details.host_config.restart_policy.as_ref();
        policy.is_some_and(|policy| !matches!(policy.name.as_str(), "" | "no"))
    }

    /// Whether the engine has logged one of these actions around the end of the container. The exit
    /// code doesn't tell, because `stop` kills a container that ignores SIGTERM.
    pub(crate) async fn was_ended_by(&self, actions: &[&str]) -> Result<bool, ContainerError> {
        let state = &self.details.state;
        let [started, finished] = [&state.started_at, &state.finished_at]
            .map(|at| at.parse::<Timestamp>().unwrap_or_default());
        let since = started.as_second().max(finished.as_second() - STOP_TAKES_SECONDS).max(0);
        let is_podman = self.engine.is_podman().await?;
        // Both must not wait for new events. With `until` in the past, Podman returns none at all.
        let now = Timestamp::now();
        let end = match is_podman {
            true => "stream=false".to_owned(),
            false => format!("until={}.{:09}", now.as_second(), now.subsec_nanosecond()),
        };
        let path = format!(
            "/events?since={since}&{end}&filters={{\"container\":[\"{}\"]}}",
            self.details.id
        );
        let bytes = self.engine.call(Method::GET, &path).await?.unwrap_or_default();
        let events: Result<Vec<Event>, _> =
            serde_json::Deserializer::from_slice(&bytes).into_iter().collect();
        let events = events.map_err(|error| self.engine.error(error.to_string()))?;
        // Podman logs a restart before it stops the container, and Docker after it has started it.
        let is_meant =
            |action: &str| actions.contains(&action) || (is_podman && action == "restart");
        Ok(events.iter().any(|event| {
            is_meant(&event.action) && i128::from(event.nanos) > started.as_nanosecond()
        }))
    }
}

impl Engine {
    fn error(&self, reason: String) -> ContainerError {
        ContainerError::Engine { socket: self.0.clone(), reason }
    }

    async fn is_podman(&self) -> Result<bool, ContainerError> {
        Ok(self.call(Method::GET, "/libpod/_ping").await?.is_some())
    }

    async fn json<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, ContainerError> {
        let bytes = self.call(Method::GET, path).await?;
        let read = bytes.map(|bytes| serde_json::from_slice(&bytes)).transpose();
        read.map_err(|error| {
            self.error(format!("its answer is not that of a container engine: {error}"))
        })
    }

    /// `None` if the engine doesn't know the container.
    async fn call(&self, method: Method, path: &str) -> Result<Option<Vec<u8>>, ContainerError> {
        let failed = |error: reqwest::Error| self.error(root_cause(&error));
        let client = HttpClient::for_check(Arc::new(Trust::anyone()), None)
            .map_err(|error| self.error(error.to_string()))?;
        let client = client.unix_socket(self.0.clone()).build().map_err(failed)?;
        let mut response: Response = client
            .request(method, format!("http://localhost{path}"))
            .send()
            .await
            .map_err(failed)?;
        let mut bytes = Vec::new();
        while bytes.len() < ANSWER_BYTES_MAX
            && let Some(chunk) = response.chunk().await.map_err(failed)?
        {
            bytes.extend_from_slice(&chunk);
        }
        match response.status() {
            StatusCode::NOT_FOUND => Ok(None),
            status if status.is_success() => Ok(Some(bytes)),
            status => Err(self.error(format!(
                "answered {status}: {:.500}",
                String::from_utf8_lossy(&bytes).trim()
            ))),
        }
    }
}

/// Without a terminal, each piece of a log follows a header of 8 bytes, which ends with its length.
fn without_frames(mut bytes: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    while let Some(([_, _, _, _, length @ ..], rest)) = bytes.split_first_chunk::<8>() {
        let length = usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX);
        let (piece, rest) = rest.split_at(length.min(rest.len()));
        text.extend_from_slice(piece);
        bytes = rest;
    }
    text
}
