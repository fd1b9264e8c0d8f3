//! The ways in which a request to an engine can fail.

use std::path::PathBuf;

pub(super) const SOCKETS: [&str; 2] = ["/run/docker.sock", "/run/podman/podman.sock"];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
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
