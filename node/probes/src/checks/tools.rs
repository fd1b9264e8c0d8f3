//! Shared resources for running checks: the HTTP client, host facts and plugin results.

use crate::plugins::phase_results::Plugins;
use async_trait::async_trait;
use node_system::{facts::Facts, http_client::HttpClient};
use protocol::{
    document::{AlertProbe, Measured, MeshProbe},
    types::{id::Labels, verdict::Verdict},
};
use protocol_watch::SocketState;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct Tools {
    pub http: HttpClient,
    pub facts: Facts,
    pub plugins: Plugins,
    pub host: HostInfo,
    /// The agent's own state. `None` outside of an agent.
    pub own: Option<Arc<dyn Own>>,
}

/// The agent's own state, for checks of the mesh and of alerts.
#[async_trait]
pub trait Own: std::fmt::Debug + Send + Sync {
    async fn measure(&self, probe: MeshProbe) -> Measured;

    /// Judges the alerts about this host.
    fn alerts(&self, probe: &AlertProbe) -> (Verdict, String);

    /// Lets another host connect to a port of this one, `preferred` if that is up. Returns its name and
    /// whether it could, or `None` if no host has answered.
    async fn reach_from_neighbor(
        &self,
        _port: u16,
        _preferred: Option<&str>,
    ) -> Option<(String, bool)> {
        None
    }

    /// Asks the host with this name or address what a request to this port would start. `None` without an answer.
    async fn socket_on_other_host(
        &self,
        _host: &str,
        _port: u16,
        _is_http: bool,
    ) -> Option<SocketState> {
        None
    }
}

/// Describes the host to a plugin.
#[derive(Debug, Clone, Default)]
pub struct HostInfo {
    pub name: String,
    pub address: String,
    pub labels: Labels,
}
