//! Sends one request to another host.

use crate::context::Daemon;
use futures::future::BoxFuture;
use node_api::{
    Failure,
    peer_messages::{PeerRequest, PeerResponse},
};
use node_net::{NetError, StreamKind};
use protocol::{codec, types::id::PeerId};
use std::time::Duration;

/// The answer of an agent that listens, but takes no requests.
pub(crate) const NOT_READY: &str = "the agent is starting or stopping";

pub(crate) fn ask<'a>(
    daemon: &'a Daemon,
    peer: PeerId,
    request: &'a PeerRequest,
    within: Duration,
) -> BoxFuture<'a, Result<PeerResponse, Failure>> {
    Box::pin(async move {
        let format = daemon.agent().ledger().format();
        request.check_format(format).map_err(|why| Failure::unavailable(why.to_string()))?;
        let answer =
            daemon.net().request(peer, StreamKind::Forward, &codec::encode(request), within).await;
        let answer = answer.map_err(|error| {
            let name = daemon.agent().ledger().roster().name(peer);
            Failure::unavailable(if let NetError::Failed { message, .. } = error {
                format!("{name} refuses, or has an older version: {message}")
            } else {
                format!("{name} does not answer")
            })
        })?;
        codec::decode(&answer).map_err(|_malformed| unexpected())
    })
}

pub(crate) fn unexpected() -> Failure {
    Failure::unavailable("the host has answered another question")
}

/// Time limit for sending a change directly to the leader. After that, it is left to gossip.
const TELL_WITHIN: Duration = Duration::from_secs(1);

/// Sends a message to the leader. If it is lost, a later message or gossip replaces it.
pub(crate) async fn tell_leader(daemon: &Daemon, ask: &PeerRequest) {
    let Some(leader) = daemon.raft_status().leader.filter(|leader| *leader != daemon.me) else {
        return;
    };
    let ask = codec::encode(ask);
    let reported = daemon.net().request(leader, StreamKind::Forward, &ask, TELL_WITHIN).await;
    if let Err(error) = reported {
        tracing::debug!(%leader, %error, "could not send a message directly to the leader");
    }
}
