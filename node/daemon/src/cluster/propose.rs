//! Appends records from other hosts to the log.

use super::log_quota::QuotaUsedUp;
use crate::context::Daemon;
use node_api::peer_messages::PeerResponse;
use protocol::{
    codec,
    ledger::record_limits::may_forward,
    record::{Author, Entry, Record, operator_command::Action},
    types::{id::PeerId, refusal::Refusal},
};
use std::time::Duration;

const ASK_AGAIN: Duration = Duration::from_millis(300);

/// Proposes an entry as the leader, if its sender is allowed to.
pub(crate) async fn propose_for(
    daemon: &Daemon,
    from: PeerId,
    entry: Entry,
) -> Result<PeerResponse, String> {
    // Refused entries count too, because it takes time to check them.
    if let Err(error) = take_quota(daemon, from, &entry) {
        return Ok(PeerResponse::Later { after: error.after, reason: error.to_string() });
    }
    let reject = |refusal: &Refusal| {
        let name = daemon.agent().ledger().roster().name(from);
        daemon.reject("record", &name, &refusal.to_string());
    };
    if let Err(refusal) = check(daemon, from, &entry) {
        if matches!(refusal, Refusal::QuorumLost { .. }) && starts_handover(daemon, &entry) {
            let reason = "the only voter gives its seat to another host".to_owned();
            return Ok(PeerResponse::Later { after: ASK_AGAIN, reason });
        }
        reject(&refusal);
        return Ok(PeerResponse::Proposed(None, Err(refusal)));
    }
    // Hosts with a slice can't tell whether a budget is free. Their vain requests stay out of the log.
    if let Record::BudgetRequested { request } = &entry.record
        && daemon.cluster.health.slices.has_slice_for(from)
    {
        let (at, agent) = (daemon.log_now(), daemon.agent());
        let id = agent.ledger().next_incident();
        if let Err(refusal) = agent.ledger().grantable(id, from, request, at) {
            return Ok(PeerResponse::Proposed(None, Err(refusal)));
        }
    }
    // The leader sets the time, so that no other host's clock affects the log.
    let entry = Entry { at: daemon.log_now(), ..entry };
    match daemon.log.consensus.propose(entry).await {
        Ok((position, outcome)) => {
            if let Err(refusal @ (Refusal::Forbidden { .. } | Refusal::NotSigned { .. })) = &outcome
            {
                reject(refusal);
            }
            Ok(PeerResponse::Proposed(Some(position), outcome))
        }
        Err(consensus::ProposeError::NotLeader { leader }) => Ok(PeerResponse::NotLeader(leader)),
        Err(error) => Err(error.to_string()),
    }
}

/// Whether this signed change demotes the only voter, and a spare is about to replace it.
fn starts_handover(daemon: &Daemon, entry: &Entry) -> bool {
    let Record::TrustChanged { trust } = &entry.record else { return false };
    let (now, mut agent) = (daemon.now(), daemon.agent());
    // An old version could be replayed.
    let is_valid =
        agent.ledger().mesh().is_some_and(|mesh| mesh.trust.clone().accept(trust.clone()).is_ok());
    is_valid && agent.hand_over_seat(now, |peer| !trust.document.voters.contains_key(&peer))
}

/// The leader itself has no quota. Another host only passes the sender on to the leader.
fn take_quota(daemon: &Daemon, from: PeerId, entry: &Entry) -> Result<(), QuotaUsedUp> {
    let leads = daemon.log.consensus.status().borrow().is_leader;
    if from == daemon.me || !leads {
        return Ok(());
    }
    let bytes = codec::encode(entry).len();
    daemon.log.quota.take(from, &entry.record, bytes, daemon.now().mono)
}

/// Refuses what must not even be stored. The ledger checks everything else.
fn check(daemon: &Daemon, from: PeerId, entry: &Entry) -> Result<(), Refusal> {
    may_forward(from, entry)?;
    let record = &entry.record;
    daemon.agent().ledger().check_writable(record)?;
    if record.author() == Author::Operators {
        // The agent is not locked while large documents are verified.
        let mesh = daemon.agent().ledger().mesh().cloned();
        if let Some(mesh) = mesh {
            mesh.check_signatures(record)?;
        }
        if let Record::TrustChanged { trust } | Record::OperatorsChanged { trust, .. } = record {
            let voters = &trust.document.voters;
            daemon.agent().keeps_quorum(|peer| !voters.contains_key(&peer))?;
        }
        if let Record::Ordered { order } = record
            && let Action::RemovePeer { peer: removed } = order.order.action
        {
            daemon.agent().keeps_quorum(|peer| peer == removed)?;
        }
    }
    Ok(())
}
