//! A client for the API of Docker, which Podman also serves.

use crate::{
    checks::certificates::Trust,
    environment::Environment,
    http_client::{HttpClient, root_cause},
    system::{
        Facts, Places,
        activation::{self, Target},
    },
};
use jiff::Timestamp;
use protocol::agent::environment::{CONTAINER, CONTAINER_SOCKET};
use reqwest::{Method, Response, StatusCode};
use serde::{Deserialize, de::DeserializeOwned};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    path::{Path, PathBuf},
    sync::Arc,
};

const SOCKETS: [&str; 2] = ["/run/docker.sock", "/run/podman/podman.sock"];

/// The rest of a longer answer is not read.
const ANSWER_BYTES_MAX: usize = 16 << 20;
const QUOTED_BYTES_MAX: usize = 4 << 10;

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
    pub(crate) config: Config,
    pub(crate) host_config: HostConfig,
    network_settings: Option<NetworkSettings>,
    /// The ID of its image.
    image: String,
    mounts: Option<Vec<Mount>>,
    /// Its program, and the arguments of that.
    path: String,
    args: Option<Vec<String>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Mount {
    r#type: String,
    source: String,
    destination: String,
    #[serde(rename = "RW")]
    is_writable: Option<bool>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct State {
    pub(crate) status: String,
    pub(crate) pid: i32,
    pub(crate) exit_code: i32,
    #[serde(rename = "OOMKilled")]
    pub(crate) is_out_of_memory: bool,
    /// Only in the answers of Podman's own API, and not in version 4.3.
    stopped_by_user: bool,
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
pub(crate) struct Config {
    pub(crate) attach_stdin: bool,
    labels: Labels,
    image: String,
    env: Option<Vec<String>>,
    tty: bool,
    stop_timeout: Option<i64>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct HostConfig {
    pub(crate) auto_remove: bool,
    pub(crate) port_bindings: Option<BTreeMap<String, serde_json::Value>>,
    network_mode: String,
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
    labels: Labels,
}

#[derive(Deserialize)]
pub(crate) struct Event {
    #[serde(rename = "Action")]
    pub(crate) action: String,
    #[serde(rename = "timeNano")]
    pub(crate) nanos: i64,
    #[serde(rename = "Actor")]
    actor: Option<Actor>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Actor {
    attributes: Labels,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NetworkSettings {
    networks: Option<BTreeMap<String, Network>>,
}

#[derive(Debug, Clone, Deserialize)]
struct Network {
    #[serde(default, rename = "IPAddress")]
    address: String,
}

type Labels = Option<BTreeMap<String, String>>;

fn label<'a>(labels: &'a Labels, key: &str) -> Option<&'a str> {
    labels.as_ref()?.get(key).map(String::as_str)
}

impl Event {
    pub(crate) fn attribute(&self, key: &str) -> Option<&str> {
        label(&self.actor.as_ref()?.attributes, key)
    }

    /// `None` unless this is the end of the container.
    pub(crate) fn exit_code(&self) -> Option<i32> {
        self.attribute("exitCode").filter(|_| self.action == "die")?.parse().ok()
    }
}

impl Details {
    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        label(&self.config.labels, key)
    }

    pub(crate) fn bind_mounts(&self) -> impl Iterator<Item = &str> {
        self.mounts.iter().flatten().filter(|it| it.r#type == "bind").map(|it| it.source.as_str())
    }

    /// The bind mounts that it can't write, or that it sees where settings belong.
    pub(crate) fn protected_mounts(&self) -> impl Iterator<Item = &str> {
        let is_protected =
            |it: &&Mount| it.is_writable == Some(false) || it.destination.starts_with("/etc/");
        self.mounts.iter().flatten().filter(is_protected).map(|it| it.source.as_str())
    }

    pub(crate) fn environment_and_command(&self) -> (&[String], Vec<String>) {
        let command = [&self.path].into_iter().chain(self.args.iter().flatten()).cloned();
        (self.config.env.as_deref().unwrap_or_default(), command.collect())
    }

    pub(crate) fn published_ports(&self) -> std::collections::BTreeSet<u16> {
        let bindings = self.host_config.port_bindings.iter().flat_map(BTreeMap::values);
        let bindings = bindings.filter_map(serde_json::Value::as_array).flatten();
        bindings.filter_map(|it| it["HostPort"].as_str()?.parse().ok()).collect()
    }

    /// Its image, the keys of its variables and its mounts, each in a line.
    pub(crate) fn description(&self) -> String {
        let id: String = self.image.trim_start_matches("sha256:").chars().take(8).collect();
        let keys = self
            .config
            .env
            .iter()
            .flatten()
            .filter_map(|it| Some(format!("{}=\n", it.split_once('=')?.0)));
        let mounts = self.bind_mounts().map(|path| format!("mount {path}\n"));
        let lines: std::collections::BTreeSet<String> = keys.chain(mounts).collect();
        format!("image {} {id}\n{}", self.config.image, String::from_iter(lines))
    }

    pub(crate) fn restart_policy(&self) -> &str {
        self.host_config.restart_policy.as_ref().map_or("", |policy| &policy.name)
    }
}

impl State {
    /// The latest start and the latest end.
    pub(crate) fn times(&self) -> [Timestamp; 2] {
        [&self.started_at, &self.finished_at].map(|at| at.parse().unwrap_or_default())
    }
}

fn engines(socket: Option<&str>) -> Result<Vec<Engine>, ContainerError> {
    let usual = || SOCKETS.into_iter().filter(|path| Path::new(path).exists()).collect();
    let all: Vec<&str> = socket.map_or_else(usual, |socket| vec![socket]);
    if all.is_empty() {
        return Err(ContainerError::NoEngine);
    }
    Ok(all.into_iter().map(|path| Engine(path.into())).collect())
}

/// The [`Container::key`] of a container of this name, on each engine.
pub(crate) fn keys(name: &str, socket: Option<&str>) -> Vec<String> {
    engines(socket).into_iter().flatten().map(|engine| engine.key(name)).collect()
}

/// Whether a pause forbids requests to an engine, because systemd listens for it.
pub(crate) async fn must_rest(facts: &Facts, socket: Option<&str>) -> bool {
    if !facts.is_paused() {
        return false;
    }
    let (found, engines) = (facts.activators().await, engines(socket).unwrap_or_default());
    let targets =
        Vec::from_iter(engines.iter().filter_map(|engine| Target::parse(engine.0.to_str()?)));
    let mut activated =
        found.as_ref().iter().flat_map(|found| &found.all).flat_map(|one| &one.targets);
    activated.any(|target| targets.contains(target))
}

/// The names of the running containers. It is enough that one engine answers.
pub(crate) async fn running(socket: Option<&str>) -> Result<Vec<String>, ContainerError> {
    let mut names: Result<Vec<String>, _> = Err(ContainerError::NoEngine);
    for engine in engines(socket)? {
        if engine.is_stopped().await {
            names = Ok(names.unwrap_or_default());
            continue;
        }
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
        self.order("restart").await?;
        Ok(format!("restarted the container {}", self.name()))
    }

    pub(crate) async fn order(&self, action: &str) -> Result<(), ContainerError> {
        let answer = self
            .engine
            .call(Method::POST, &format!("/containers/{}/{action}", self.details.id))
            .await?;
        answer.map(drop).ok_or_else(|| ContainerError::Missing(self.name().to_owned()))
    }

    pub(crate) fn name(&self) -> &str {
        self.details.name.trim_start_matches('/')
    }

    /// Names it in the history of the services. A new container with the same name continues that history.
    pub(crate) fn key(&self) -> String {
        self.engine.key(self.name())
    }

    pub(crate) fn error(&self, reason: String) -> ContainerError {
        self.engine.error(reason)
    }

    /// The address at which this host reaches it. The engine of a user could name any address.
    pub(crate) fn ip(&self) -> Option<IpAddr> {
        SOCKETS.iter().find(|path| self.engine.0 == Path::new(path))?;
        if self.details.host_config.network_mode == "host" {
            return Some(Ipv4Addr::LOCALHOST.into());
        }
        self.details
            .network_settings
            .as_ref()?
            .networks
            .as_ref()?
            .values()
            .find_map(|network| network.address.parse().ok())
    }

    /// Whether another service of its Compose project waits for its completion.
    pub(crate) async fn is_awaited(&self) -> Result<bool, ContainerError> {
        const PROJECT: &str = "com.docker.compose.project";
        let Some(service) = self.details.label("com.docker.compose.service") else {
            return Ok(false);
        };
        let wanted = format!("{service}:service_completed_successfully");
        let all =
            self.engine.json::<Vec<Listed>>("/containers/json?all=1").await?.unwrap_or_default();
        let others =
            all.iter().filter(|one| label(&one.labels, PROJECT) == self.details.label(PROJECT));
        let needs = others.filter_map(|one| label(&one.labels, "com.docker.compose.depends_on"));
        Ok(needs.flat_map(|list| list.split(',')).any(|need| need.starts_with(&wanted)))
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

    /// `None` unless the engine is Podman.
    pub(crate) async fn stopped_by_user(&self) -> Result<Option<bool>, ContainerError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Inspected {
            state: State,
        }
        if !self.engine.is_podman().await? {
            return Ok(None);
        }
        let path = format!("/v4.0.0/libpod/containers/{}/json", self.details.id);
        Ok(Some(
            self.engine
                .json::<Inspected>(&path)
                .await?
                .is_some_and(|one| one.state.stopped_by_user),
        ))
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.details.state.status.as_str(), "exited" | "stopped" | "dead")
    }

    /// 143 is the usual answer to SIGTERM.
    pub(crate) const fn has_ended_well(&self) -> bool {
        matches!(self.details.state.exit_code, 0 | 143)
    }

    pub(crate) fn is_restarted_by_engine(&self) -> bool {
        !matches!(self.details.restart_policy(), "" | "no")
    }

    /// The events of the container after this time, as far as the engine still has them.
    pub(crate) async fn events(&self, after: Timestamp) -> Result<Vec<Event>, ContainerError> {
        let since = after.as_second().max(0);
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
        let mut events = events.map_err(|error| self.engine.error(error.to_string()))?;
        events.retain(|event| i128::from(event.nanos) > after.as_nanosecond());
        Ok(events)
    }
}

impl Engine {
    fn key(&self, container: &str) -> String {
        format!("{}:{container}", self.0.display())
    }

    fn error(&self, reason: String) -> ContainerError {
        ContainerError::Engine { socket: self.0.clone(), reason }
    }

    /// Whether a request would start it. Podman has no daemon, and its socket starts nothing but the answer.
    async fn is_stopped(&self) -> bool {
        !self.0.ends_with("podman.sock")
            && activation::is_unattended(&Places::default(), &self.0).await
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
        if self.is_stopped().await {
            return Err(
                self.error("the engine is stopped, and a request would start it".to_owned())
            );
        }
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
            // Half of a secret could not be masked, so a long answer is left out.
            status if bytes.len() > QUOTED_BYTES_MAX => {
                Err(self.error(format!("answered {status}")))
            }
            status => Err(self
                .error(format!("answered {status}: {}", String::from_utf8_lossy(&bytes).trim()))),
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
