//! Asks another host whether a request would start one of its services through a socket unit.
//!
//! Gossip would come too late for a check that runs right after a stop.

use crate::{cluster::peer_client, context::Daemon};
use node_api::{
    peer_fields::SocketRequest,
    peer_messages::{PeerRequest, PeerResponse},
};
use protocol::types::{id::PeerId, report::Server};
use protocol_watch::SocketState;
use std::time::Duration;
use tokio::time::timeout;

const RESOLVE_WITHIN: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// `None` if the host has not answered. The check then runs, because that host may be down, or have an older release.
pub(crate) async fn ask(
    daemon: &Daemon,
    host: &str,
    port: u16,
    is_http: bool,
) -> Option<SocketState> {
    let has_peers = daemon.agent().ledger().roster().running().nth(1).is_some();
    let found = if has_peers { host_at(daemon, host, port).await } else { None };
    let Some((peer, name)) = found else { return Some(SocketState::NoSocketUnit) };
    let request = SocketRequest { host: host.to_owned(), port, is_http };
    let request = PeerRequest::Socket(request);
    let answer = peer_client::ask(daemon, peer, &request, ANSWER_WITHIN).await;
    let answer =
        answer.inspect_err(|why| tracing::debug!(%why, "the state of a socket is unknown"));
    let PeerResponse::Socket(state) = answer.ok()? else { return None };
    Some(match state {
        SocketState::Stopped(service) => SocketState::Stopped(format!("{service} on {name}")),
        SocketState::Changing(when) => SocketState::Changing(format!("{when} on {name}")),
        SocketState::NoSocketUnit | SocketState::Open => state,
    })
}

/// The other host that has this name or its address, or else serves a site of this name.
async fn host_at(daemon: &Daemon, host: &str, port: u16) -> Option<(PeerId, String)> {
    let addresses = timeout(RESOLVE_WITHIN, node_net::lookup(&format!("{host}:{port}")))
        .await
        .map_or_else(|_late| Vec::new(), Result::unwrap_or_default);
    if addresses.iter().any(|it| it.ip().is_loopback()) {
        return None;
    }
    let agent = daemon.agent();
    let names = addresses.iter().map(|it| it.ip().to_string()).chain([host.to_owned()]);
    let mut servers = names.map(|host| Server { host, port: Some(port) });
    servers.find_map(|it| agent.host_of_server(&it)).or_else(|| {
        let is_site = |url: &str| {
            url.split_once("://").and_then(|(_, rest)| rest.split([':', '/']).next()) == Some(host)
        };
        let mut all = agent.ledger().roster().running().filter(|(peer, _)| {
            let report = agent.view().report(*peer);
            report.is_some_and(|it| it.checks.keys().any(|name| name.item().is_some_and(is_site)))
        });
        // With several hosts, one stopped service must not hide the site.
        let (peer, member) = all.next().filter(|_| all.next().is_none())?;
        (peer != daemon.me && agent.view().is_alive(peer) != Some(false))
            .then(|| (peer, member.info().name.to_string()))
    })
}
