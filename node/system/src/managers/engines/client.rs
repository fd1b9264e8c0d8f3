//! A client for the API of Docker, which Podman also serves.

use super::{ContainerError, answers::Listed, error::SOCKETS, podman_socket};
use crate::{
    certificates::Trust,
    facts::{Facts, Places},
    http_client::{HttpClient, root_cause},
    managers::systemd::activation::{self, Target},
};
use protocol_watch::{ServiceId, life::ServiceHistory};
use reqwest::{Method, Response, StatusCode, header::CONTENT_TYPE};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

/// The rest of a longer answer is not read.
const ANSWER_BYTES_MAX: usize = 16 << 20;
const QUOTED_BYTES_MAX: usize = 4 << 10;

#[derive(Debug, Clone)]
pub(super) struct Engine(pub(super) PathBuf);

pub(super) fn engines(socket: Option<&str>) -> Result<Vec<Engine>, ContainerError> {
    let serves = |path: &Path| path.exists() || podman_socket::stands_in_for(path);
    let usual = || SOCKETS.into_iter().filter(|path| serves(Path::new(path))).collect();
    let all: Vec<&str> = socket.map_or_else(usual, |socket| vec![socket]);
    if all.is_empty() {
        return Err(ContainerError::NoEngine);
    }
    Ok(all.into_iter().map(|path| Engine(path.into())).collect())
}

/// The engine on the usual socket of Docker.
pub(super) fn docker() -> Option<Engine> {
    Some(Engine(SOCKETS[0].into())).filter(|it| it.0.exists())
}

/// A container of this name, on each engine.
pub fn ids(name: &str, socket: Option<&str>) -> Vec<ServiceId> {
    engines(socket).into_iter().flatten().map(|engine| engine.id_of(name)).collect()
}

/// The names of the containers on these engines whose history fits.
pub fn known(
    facts: &Facts,
    socket: Option<&str>,
    fits: impl Fn(&ServiceHistory) -> bool,
) -> Vec<String> {
    let engines = ids("", socket);
    facts
        .services()
        .ask(|it| it.names(|id, it| engines.iter().any(|it| it.kind == id.kind) && fits(it)))
}

/// Whether a pause forbids requests to an engine, because systemd listens for it.
pub async fn must_rest(facts: &Facts, socket: Option<&str>) -> bool {
    if !facts.is_paused() {
        return false;
    }
    let (found, engines) =
        (activation::activators(facts.systemd()).await, engines(socket).unwrap_or_default());
    let targets =
        Vec::from_iter(engines.iter().filter_map(|engine| Target::parse(engine.0.to_str()?)));
    let mut activated = found.iter().flat_map(|one| &one.targets);
    activated.any(|target| targets.contains(target))
}

/// The names of the running containers. It is enough that one engine answers.
pub async fn running(socket: Option<&str>) -> Result<Vec<String>, ContainerError> {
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

impl Engine {
    pub(super) fn id_of(&self, container: &str) -> ServiceId {
        ServiceId::container(&self.0.to_string_lossy(), container)
    }

    pub(super) fn error(&self, reason: String) -> ContainerError {
        ContainerError::Engine { socket: self.0.clone(), reason }
    }

    /// Whether a request would start it. Podman has no daemon, and its socket starts nothing but the answer.
    pub(super) async fn is_stopped(&self) -> bool {
        !self.0.ends_with("podman.sock")
            && activation::is_unattended(&Places::default(), &self.0).await
    }

    pub(super) async fn is_podman(&self) -> Result<bool, ContainerError> {
        Ok(self.call(Method::GET, "/libpod/_ping").await?.is_some())
    }

    pub(super) async fn json<T: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<Option<T>, ContainerError> {
        let bytes = self.call(Method::GET, path).await?;
        let read = bytes.map(|bytes| serde_json::from_slice(&bytes)).transpose();
        read.map_err(|error| {
            self.error(format!("its answer is not that of a container engine: {error}"))
        })
    }

    pub(super) async fn request(
        &self,
        method: Method,
        path: &str,
    ) -> Result<Response, ContainerError> {
        self.send(method, path, None).await
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<(&str, Vec<u8>)>,
    ) -> Result<Response, ContainerError> {
        if self.is_stopped().await {
            return Err(
                self.error("the engine is stopped, and a request would start it".to_owned())
            );
        }
        self.send_even_if_stopped(method, path, body).await
    }

    pub(super) async fn send_even_if_stopped(
        &self,
        method: Method,
        path: &str,
        body: Option<(&str, Vec<u8>)>,
    ) -> Result<Response, ContainerError> {
        let failed = |error: reqwest::Error| self.error(root_cause(&error));
        let client = HttpClient::for_check(Arc::new(Trust::anyone()), None)
            .map_err(|error| self.error(error.to_string()))?;
        let socket = podman_socket::open(&self.0).await.map_err(|why| self.error(why))?;
        let client = client.unix_socket(socket).build().map_err(failed)?;
        let mut request = client.request(method, format!("http://localhost{path}"));
        if let Some((kind, bytes)) = body {
            request = request.header(CONTENT_TYPE, kind).body(bytes);
        }
        request.send().await.map_err(failed)
    }

    /// `None` if the engine doesn't know the container.
    pub(super) async fn call(
        &self,
        method: Method,
        path: &str,
    ) -> Result<Option<Vec<u8>>, ContainerError> {
        self.read(self.request(method, path).await?).await
    }

    pub(super) async fn post(&self, path: &str, body: &Value) -> Result<Vec<u8>, ContainerError> {
        let body = ("application/json", body.to_string().into_bytes());
        let answer = self.read(self.send(Method::POST, path, Some(body)).await?).await?;
        answer.ok_or_else(|| self.error("its image or one of its networks is gone".to_owned()))
    }

    pub(super) async fn put_archive(&self, path: &str, tar: Vec<u8>) -> Result<(), ContainerError> {
        let body = Some(("application/x-tar", tar));
        let answer = self.read(self.send(Method::PUT, path, body).await?).await?;
        answer.map(drop).ok_or_else(|| self.error("the container is gone".to_owned()))
    }

    pub(super) async fn read(
        &self,
        mut response: Response,
    ) -> Result<Option<Vec<u8>>, ContainerError> {
        let failed = |error: reqwest::Error| self.error(root_cause(&error));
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
