//! The requests to Docker with which an undo compares images, and swaps containers.

use super::{
    ContainerError,
    answers::{Details, Listed},
    client::Engine,
    error::SOCKETS,
};
use reqwest::{Method, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Image {
    pub id: String,
    /// The defaults for its containers.
    #[serde(default)]
    pub config: Value,
}

/// A path in which a container differs from its image.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Difference {
    pub path: String,
    pub kind: DifferenceKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(from = "u8")]
pub enum DifferenceKind {
    Changed,
    Added,
    Removed,
}

impl From<u8> for DifferenceKind {
    fn from(number: u8) -> Self {
        match number {
            1 => Self::Added,
            2 => Self::Removed,
            _ => Self::Changed,
        }
    }
}

/// All files of a container outside its volumes, as a tar archive.
#[derive(Debug)]
pub struct Export(reqwest::Response);

impl Export {
    pub async fn of(container: &str) -> Result<Self, ContainerError> {
        let path = format!("/containers/{container}/export");
        let answer = docker().request(Method::GET, &path).await?.error_for_status();
        answer.map(Self).map_err(|why| docker().error(why.to_string()))
    }

    /// Empty at its end.
    pub async fn next(&mut self) -> Result<Vec<u8>, ContainerError> {
        let piece = self.0.chunk().await.map_err(|why| docker().error(why.to_string()))?;
        Ok(piece.unwrap_or_default().into())
    }
}

pub(super) fn docker() -> Engine {
    Engine(SOCKETS[0].into())
}

fn existing<T>(found: Option<T>, container: &str) -> Result<T, ContainerError> {
    found.ok_or_else(|| ContainerError::Missing(container.to_owned()))
}

/// Returns when the engine answers. Unlike all other requests, it lets systemd start the engine.
pub async fn wake() -> Result<(), ContainerError> {
    docker().send_even_if_stopped(Method::GET, "/_ping", None).await.map(drop)
}

pub async fn image(name: &str) -> Result<Option<Image>, ContainerError> {
    docker().json(&format!("/images/{name}/json")).await
}

/// By its name or its ID.
pub async fn container(name: &str) -> Result<Option<Details>, ContainerError> {
    let found = docker().json::<Details>(&format!("/containers/{name}/json")).await?;
    // The API also takes a name such as "db" for the beginning of an ID.
    Ok(found.filter(|it| it.name() == name || it.id == name))
}

pub async fn containers() -> Result<Vec<Details>, ContainerError> {
    let mut all = Vec::new();
    for one in docker().json::<Vec<Listed>>("/containers/json?all=1").await?.unwrap_or_default() {
        all.extend(container(&one.id).await?);
    }
    Ok(all)
}

pub async fn differences(container: &str) -> Result<Vec<Difference>, ContainerError> {
    let found = docker().json::<Option<_>>(&format!("/containers/{container}/changes")).await?;
    Ok(existing(found, container)?.unwrap_or_default())
}

/// The size of all that it has written outside its volumes.
pub async fn written_bytes(container: &str) -> Result<u64, ContainerError> {
    let found = docker().json::<Value>(&format!("/containers/{container}/json?size=1")).await?;
    Ok(existing(found, container)?["SizeRw"].as_u64().unwrap_or(0))
}

/// Creates a container that only shows the files of an image, and returns its ID.
pub async fn create_for_export(image: &str) -> Result<String, ContainerError> {
    let host = json!({ "AutoRemove": true, "NetworkMode": "none" });
    let request = json!({ "Image": image, "Cmd": ["none"], "HostConfig": host });
    let answer = docker().post("/containers/create", &request).await?;
    let created = serde_json::from_slice::<Image>(&answer);
    created.map(|it| it.id).map_err(|why| docker().error(why.to_string()))
}

#[derive(Debug, Clone, Copy)]
pub enum Order<'a> {
    Start,
    Stop,
    Rename(&'a str),
    Remove,
    RemoveWithVolumes,
}

/// It is no error if the container already runs, or has already stopped.
pub async fn order(container: &str, order: Order<'_>) -> Result<(), ContainerError> {
    let (method, rest) = match order {
        Order::Start => (Method::POST, "/start".to_owned()),
        Order::Stop => (Method::POST, "/stop".to_owned()),
        Order::Rename(name) => (Method::POST, format!("/rename?name={name}")),
        Order::Remove => (Method::DELETE, String::new()),
        Order::RemoveWithVolumes => (Method::DELETE, "?v=1".to_owned()),
    };
    let answer = docker().request(method, &format!("/containers/{container}{rest}")).await?;
    if answer.status() == StatusCode::NOT_MODIFIED {
        return Ok(());
    }
    existing(docker().read(answer).await?, container).map(drop)
}
