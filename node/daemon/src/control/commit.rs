//! Commits the records of commands, and waits until this host has applied them.

use crate::{cluster::leader_client, context::Daemon};
use node_agent::shared_agent::SharedAgent;
use node_api::{
    Failure,
    forward_error::{COMMAND_WITHIN, ForwardError},
    peer_messages::{Lookup, PeerRequest, PeerResponse},
    views::effect,
};
use protocol::{
    ledger::outcome::Effect,
    record::{Entry, Position, Record, operator_command::SignedOrder},
    types::refusal::Refusal,
};
use serde_json::Value;
use std::time::Duration;
use tokio::sync::watch;

/// How long a command waits until this host has applied the committed entry.
pub(crate) const SEEN_WITHIN: Duration = Duration::from_secs(3);

pub(crate) async fn commit(
    daemon: &Daemon,
    record: Record,
) -> Result<(Option<Position>, protocol::ledger::outcome::Outcome), Failure> {
    let term = daemon.raft_status().term;
    let entry = Entry { at: daemon.log_now(), by: daemon.me, term, record };
    let sent = leader_client::to_leader(daemon, entry, COMMAND_WITHIN).await;
    sent.map_err(|error| Failure::unavailable(error.to_string()))
}

pub(crate) async fn give_order(daemon: &Daemon, order: SignedOrder) -> Result<Value, Failure> {
    let nonce = order.order.nonce;
    let is_repeated: bool = crate::control::lookups::ask(daemon, Lookup::Order(nonce)).await?;
    let (position, outcome) = commit(daemon, Record::Ordered { order }).await?;
    wait_applied(daemon, position).await;
    match outcome {
        // The first answer was lost, and the order was sent to the leader again.
        Err(Refusal::OrderSpent) if !is_repeated => effect(&Ok(Effect::Done)),
        outcome => effect(&outcome),
    }
}

/// Waits until this host has applied every acknowledged write.
pub(crate) async fn catch_up(daemon: &Daemon, within: Duration) -> Result<(), ForwardError> {
    let answer = leader_client::ask_leader(daemon, &PeerRequest::ReadIndex, within).await?;
    let PeerResponse::Time(_, index) = answer else {
        return Err(ForwardError::Failed("it sent an unexpected answer".to_owned()));
    };
    wait_applied(daemon, Some(Position { index, term: 0 })).await;
    Ok(())
}

/// Waits until this host has applied a committed entry, so that the next query shows its effect.
pub(crate) async fn wait_applied(daemon: &Daemon, position: Option<Position>) {
    if let Some(position) = position {
        // A slice learns of most entries only with a heartbeat.
        let hurrying = async {
            while daemon.agent.has_slice() {
                daemon.cluster.health.uplink.hurry();
                tokio::time::sleep(SEEN_WITHIN / 30).await;
            }
            std::future::pending().await
        };
        tokio::select! {
        () = wait_until(&daemon.agent, daemon.log.applied.subscribe(), position) => {}
        () = hurrying => {}
        }
    }
}

pub(crate) async fn wait_until(
    agent: &SharedAgent,
    mut applied: watch::Receiver<u64>,
    position: Position,
) {
    // After a start, the channel is empty until the next entry.
    if agent.lock().ledger().position().index >= position.index {
        return;
    }
    let caught_up = applied.wait_for(|index| *index >= position.index);
    if tokio::time::timeout(SEEN_WITHIN, caught_up).await.is_err() {
        tracing::debug!("this host is behind the log: a command's effect may not be seen yet");
    }
}
