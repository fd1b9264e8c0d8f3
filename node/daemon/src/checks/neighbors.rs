//! Lets a neighbor connect to a port of this host, to see what a visitor sees.
//!
//! The neighbor only connects to the address that the log or the voters have for the caller, and sends nothing.

use crate::{cluster::peer_client, context::Daemon};
use node_api::{
    peer_fields::{ConnectRequest, ConnectResponse},
    peer_messages::{PeerRequest, PeerResponse},
};
use node_system::facts::shortage;
use protocol::types::{id::PeerId, rendezvous_hash};
use std::time::Duration;
use tokio::{net::TcpStream, time::timeout};

/// It leaves time for a lost packet.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);
/// For its address in the log, and again for its others.
const AGENT_WITHIN: Duration = Duration::from_secs(2);
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// Returns the name of the neighbor, and whether it could connect. `None` if none has answered.
pub(crate) async fn reach(
    daemon: &Daemon,
    port: u16,
    preferred: Option<&str>,
) -> Option<(String, bool)> {
    let (peer, name) = {
        let agent = daemon.agent();
        let up = agent.ledger().roster().running().filter(|(peer, _)| {
            *peer != daemon.me
                && agent.view().is_alive(*peer) == Some(true)
                && !agent.context().are_apart(daemon.me, *peer)
        });
        let (peer, member) = up.max_by_key(|(peer, member)| {
            let is_preferred = Some(member.info().name.as_str()) == preferred;
            (is_preferred, rendezvous_hash::weight(daemon.me.bits(), *peer))
        })?;
        (peer, member.info().name.to_string())
    };
    Some((name, ask(daemon, peer, ConnectRequest { port, tries_agent: false }).await?))
}

/// Whether this neighbor could connect. `None` if it has not answered.
pub(crate) async fn ask(daemon: &Daemon, peer: PeerId, request: ConnectRequest) -> Option<bool> {
    let within =
        ANSWER_WITHIN + if request.tries_agent { 2 * AGENT_WITHIN } else { Duration::ZERO };
    let answer = peer_client::ask(daemon, peer, &PeerRequest::Connect(request), within).await;
    let answer = answer.inspect_err(|why| tracing::debug!(%why, "a neighbor has not tried a port"));
    let PeerResponse::Connect(response) = answer.ok()? else { return None };
    Some(response.has_connected)
}

pub(crate) async fn connect(
    daemon: &Daemon,
    caller: PeerId,
    request: &ConnectRequest,
) -> Result<ConnectResponse, String> {
    if request.tries_agent
        && daemon
            .net()
            .find_entrance(caller, AGENT_WITHIN)
            .await
            .map_err(|it| it.to_string())?
            .is_some()
    {
        return Ok(ConnectResponse { has_connected: true });
    }
    let ip = daemon.agent().context().entrance_of(caller).map(|address| address.ip());
    let ip = ip.ok_or("this host doesn't know the address of the caller")?;
    let connected = timeout(CONNECT_WITHIN, TcpStream::connect((ip, request.port))).await;
    let has_connected = matches!(connected, Ok(Ok(_)));
    match shortage::of_descriptors().filter(|_| !has_connected) {
        Some(shortage) => Err(shortage.to_string()),
        None => Ok(ConnectResponse { has_connected }),
    }
}
