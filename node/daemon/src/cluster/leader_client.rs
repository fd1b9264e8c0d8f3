//! Sends requests to the leader, and finds the new one when it changes.

use crate::{context::Daemon, storage::full_disk};
use node_api::{
    forward_error::ForwardError,
    peer_messages::{PeerRequest, PeerResponse},
};
use node_net::StreamKind;
use protocol::{
    codec,
    ledger::outcome::Outcome,
    record::{Entry, Position},
    types::id::PeerId,
    uplink::RELAYED_WITHIN,
};
use std::time::Duration;
use tokio::time::Instant;

/// Time limit for the first attempt, and what each further one adds. After it, the leader is looked up again.
const TRY_WITHIN: Duration = Duration::from_secs(2);
/// How long a host with a full disk waits for another voter to become the leader.
const ELECTED_WITHIN: Duration = Duration::from_secs(3);
/// Wait between attempts, unless the leader asks for a longer one.
const AGAIN: Duration = Duration::from_millis(40);
/// A voter passes on so many entries at once. Raft needs the other streams of its connection.
pub(crate) const RELAYS_MAX: usize = 32;

/// Sends an entry to the leader and returns the outcome from the log.
///
/// If an answer is lost, the entry may be appended twice. This is safe: the log refuses the second
/// one, or it changes nothing. Records about jobs carry a nonce for this purpose.
pub(crate) async fn to_leader(
    daemon: &Daemon,
    entry: impl Into<Entry>,
    within: Duration,
) -> Result<(Option<Position>, Outcome), ForwardError> {
    let ask = PeerRequest::Propose(entry.into());
    match ask_leader(daemon, &ask, within).await? {
        PeerResponse::Proposed(position, outcome) => Ok((position, outcome)),
        PeerResponse::Refused(reason) => Err(ForwardError::Failed(reason)),
        PeerResponse::NotLeader(_)
        | PeerResponse::Heard
        | PeerResponse::Connect(_)
        | PeerResponse::Survey(_)
        | PeerResponse::Deliver(_)
        | PeerResponse::Diagnose(_)
        | PeerResponse::Compare(_)
        | PeerResponse::Turn(_)
        | PeerResponse::Describe(_)
        | PeerResponse::ReadLog(_)
        | PeerResponse::Socket(_)
        | PeerResponse::Use(_)
        | PeerResponse::Saw(_)
        | PeerResponse::Joined(_)
        | PeerResponse::Epoch(_)
        | PeerResponse::Kept
        | PeerResponse::AuditCheckpoint(_)
        | PeerResponse::AuditActions { .. }
        | PeerResponse::AuditRejections(_)
        | PeerResponse::Evidence(_)
        | PeerResponse::Time(..)
        | PeerResponse::Upgrade(_)
        | PeerResponse::BinaryPart(_)
        | PeerResponse::MissingSecrets(_)
        | PeerResponse::Inventory(_)
        | PeerResponse::CheckRan(_)
        | PeerResponse::Text(_)
        | PeerResponse::History(_)
        | PeerResponse::Invited(_)
        | PeerResponse::Uplinked { .. }
        | PeerResponse::Health(..)
        | PeerResponse::LookedUp(_)
        | PeerResponse::Clocks { .. }
        | PeerResponse::Troubles(_)
        | PeerResponse::Trust { .. }
        | PeerResponse::Later { .. }
        | PeerResponse::Confirmed(_)
        | PeerResponse::Started { .. } => {
            Err(ForwardError::Failed("it sent an unexpected answer".to_owned()))
        }
    }
}

/// Passes on the entry of a host with a slice. Thousands of them then wait in line here, and need no handshake with the leader.
pub(crate) async fn relay(daemon: &Daemon, from: PeerId, entry: Entry) -> PeerResponse {
    let later = |reason| PeerResponse::Later { after: RELAYED_WITHIN / 10, reason };
    let Ok(_turn) = tokio::time::timeout(RELAYED_WITHIN / 2, daemon.cluster.relays.acquire()).await
    else {
        return later("many hosts wait for the log".to_owned());
    };
    let answer =
        Box::pin(ask_leader(daemon, &PeerRequest::ProposeFor(from, entry), RELAYED_WITHIN / 3))
            .await;
    answer.unwrap_or_else(|error| later(error.to_string()))
}

/// The voter that takes this request in place of the leader.
fn relay_for(daemon: &Daemon, ask: &PeerRequest) -> Option<PeerId> {
    let is_entry = matches!(ask, PeerRequest::Propose(_));
    (is_entry && daemon.agent.has_slice()).then(|| daemon.cluster.health.uplink.voter())?
}

fn addressee(daemon: &Daemon, ask: &PeerRequest) -> Option<PeerId> {
    daemon.raft_status().leader.map(|leader| relay_for(daemon, ask).unwrap_or(leader))
}

/// Sends a request to the leader. Tries again when the leader changes, does not answer or postpones
/// the request.
pub(crate) async fn ask_leader(
    daemon: &Daemon,
    ask: &PeerRequest,
    within: Duration,
) -> Result<PeerResponse, ForwardError> {
    let format = daemon.agent().ledger().format();
    ask.check_format(format).map_err(|why| ForwardError::Failed(why.to_string()))?;
    let is_relayed = matches!(ask, PeerRequest::ProposeFor(..));
    let began = Instant::now();
    let deadline = began + within;
    let mut last = ForwardError::NoLeader;
    let (mut hint, mut failures) = (None, 0_u32);
    let bytes = codec::encode(ask);
    loop {
        let mut again = AGAIN;
        let leader = hint.take().or_else(|| addressee(daemon, ask));
        if let Some(leader) = leader {
            let left = deadline.saturating_duration_since(Instant::now()).min(
                relay_for(daemon, ask).map_or(TRY_WITHIN * (failures + 1), |_| RELAYED_WITHIN),
            );
            match try_while_it_leads(daemon, leader, ask, &bytes, left).await {
                Ok(PeerResponse::NotLeader(other)) => hint = other.filter(|other| *other != leader),
                // A host that has used up its quota must wait itself.
                Ok(PeerResponse::Later { after, reason }) if !is_relayed => {
                    // The limit keeps the addition below from overflowing.
                    again = after.min(within).max(AGAIN);
                    last = ForwardError::Postponed(reason);
                }
                Ok(reply) => return Ok(reply),
                Err(reason) => {
                    (last, failures) = (ForwardError::Failed(reason), failures + 1);
                    // A longer pause would delay the first write to a new leader.
                    again = super::backoff::pause(AGAIN, failures.min(9).into());
                }
            }
        }
        let is_over = Instant::now() + again >= deadline;
        if leader.is_none()
            && (is_over || began.elapsed() > ELECTED_WITHIN)
            && let Some(problem) = full_disk::stopped_store(&daemon.log.consensus, &daemon.data)
        {
            return Err(ForwardError::DiskFull(problem));
        }
        if is_over {
            return Err(last);
        }
        if hint.is_none() {
            tokio::time::sleep(again).await;
        }
    }
}

/// One attempt. It ends as soon as another leader is known: a dead leader does not answer, and its
/// successor is elected long before the time limit.
async fn try_while_it_leads(
    daemon: &Daemon,
    leader: PeerId,
    ask: &PeerRequest,
    bytes: &[u8],
    within: Duration,
) -> Result<PeerResponse, String> {
    let mut trying = std::pin::pin!(one_try(daemon, leader, ask, bytes, within));
    loop {
        tokio::select! {
            answer = &mut trying => return answer,
            () = tokio::time::sleep(AGAIN) => {
                if addressee(daemon, ask).is_some_and(|now| now != leader) {
                    return Err("another host is the leader now".to_owned());
                }
            }
        }
    }
}

async fn one_try(
    daemon: &Daemon,
    leader: PeerId,
    ask: &PeerRequest,
    bytes: &[u8],
    within: Duration,
) -> Result<PeerResponse, String> {
    if leader == daemon.me {
        return Box::pin(super::rpc_server::answer_ask(daemon, daemon.me, ask.clone())).await;
    }
    let answer = daemon.net().request(leader, StreamKind::Forward, bytes, within).await;
    let answer = answer.map_err(|error| {
        // Operators know hosts by name, not by id.
        let name = daemon.agent().ledger().roster().name(leader);
        error.to_string().replace(&leader.to_string(), &name)
    })?;
    codec::decode(&answer).map_err(|error| error.to_string())
}
