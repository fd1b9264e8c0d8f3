//! One container: its details, its log, and the orders for it.

use super::{
    ContainerError,
    answers::{Details, Event, Listed, State, label},
    client::{Engine, engines},
    error::SOCKETS,
    events,
};
use crate::{environment::Environment, facts::service_memory::uptime};
use jiff::Timestamp;
use protocol::agent::environment::{CONTAINER, CONTAINER_SOCKET};
use protocol_watch::{ServiceId, looks::LostNetwork};
use reqwest::Method;
use serde::Deserialize;
use std::{
    net::{IpAddr, Ipv4Addr},
    path::Path,
};

#[derive(Debug, Clone)]
pub struct Container {
    pub(super) engine: Engine,
    pub details: Details,
}

impl Container {
    pub async fn find(name: &str, socket: Option<&str>) -> Result<Self, ContainerError> {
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

    pub async fn order(&self, action: &str) -> Result<(), ContainerError> {
        let answer = self
            .engine
            .call(Method::POST, &format!("/containers/{}/{action}", self.details.id))
            .await?;
        answer.map(drop).ok_or_else(|| ContainerError::Missing(self.name().to_owned()))
    }

    pub fn name(&self) -> &str {
        self.details.name.trim_start_matches('/')
    }

    /// Names it in the history of the services. A new container with the same name continues that history.
    pub fn id(&self) -> ServiceId {
        self.engine.id_of(self.name())
    }

    /// Its latest start, from the boot.
    pub fn started(&self) -> std::time::Duration {
        let age = Timestamp::now().duration_since(self.details.state.times()[0]);
        uptime().saturating_sub(age.try_into().unwrap_or_default())
    }

    pub fn error(&self, reason: String) -> ContainerError {
        self.engine.error(reason)
    }

    /// The address at which this host reaches it. The engine of a user could name any address.
    pub fn ip(&self) -> Option<IpAddr> {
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

    /// As with `network_mode: service:vpn`. A start of the owner can make a new network, and this one stays in the old one.
    pub async fn lost_network(&self, proc: &Path) -> Result<Option<LostNetwork>, ContainerError> {
        let owner = self.details.host_config.network_mode.strip_prefix("container:");
        let Some(owner) = owner.filter(|_| self.details.runs()) else { return Ok(None) };
        let Some(owner) = self.engine.json::<Details>(&format!("/containers/{owner}/json")).await?
        else {
            return Ok(Some(LostNetwork::OwnerRemoved));
        };
        let network =
            |it: &Details| std::fs::read_link(proc.join(format!("{}/ns/net", it.state.pid))).ok();
        let is_lost = owner.state.times()[0] > self.details.state.times()[0]
            && network(&owner).zip(network(&self.details)).is_some_and(|(new, own)| new != own);
        Ok(is_lost
            .then(|| LostNetwork::OwnerRestarted(owner.name.trim_start_matches('/').to_owned())))
    }

    /// Whether another service of its Compose project waits for its completion.
    pub async fn is_awaited(&self) -> Result<bool, ContainerError> {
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

    pub async fn log(&self, lines: u32) -> Result<String, ContainerError> {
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
    pub async fn stopping_lasts(&self) -> Option<std::time::Duration> {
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

    pub fn has_ended(&self) -> bool {
        matches!(self.details.state.status.as_str(), "exited" | "stopped" | "dead")
    }

    /// 143 is the usual answer to SIGTERM.
    pub const fn has_ended_well(&self) -> bool {
        matches!(self.details.state.exit_code, 0 | 143)
    }

    pub fn is_restarted_by_engine(&self) -> bool {
        !matches!(self.details.restart_policy(), "" | "no")
    }

    /// The events of the container after this time, as far as they are known.
    pub async fn events(&self, after: Timestamp) -> Result<Vec<Event>, ContainerError> {
        events::after(&self.engine, after, &self.details.id).await
    }

    /// Listens to its engine from now on.
    pub(crate) fn follow_events(&self) {
        events::follow(&self.engine);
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
