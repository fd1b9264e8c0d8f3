//! Signs checkpoints as a voter, and compares the checkpoints of all voters with this host's log.

use crate::audit::recorder::Recorder;
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_api::{
    Failure,
    peer_messages::{PeerRequest, PeerResponse},
    views::audit::VoterView,
};
use node_net::{Book, Net, StreamKind, identity::PeerKey};
use node_setup::pinned_trust::PinnedTrust;
use protocol::{
    audit::checkpoint::Checkpoint,
    codec,
    types::{
        hash_chain::{Head, Hex},
        id::PeerId,
    },
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// How long a voter waits for entries that the caller already has.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(2);

/// Asks for the whole chain of a voter.
const NEWEST: u64 = u64::MAX;

const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// Writes, compares and reads the audit log of this host.
pub(crate) struct AuditLog {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) me: PeerId,
    pub(crate) net: Net,
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) book: Arc<Book>,
    pub(crate) applied: watch::Sender<u64>,
    pub(crate) key: PeerKey,
    pub(crate) audit: Arc<Recorder>,
}

/// Signs the chain as it was when the Raft log had this index.
pub(crate) async fn sign(log: &AuditLog, index: u64) -> Checkpoint {
    if index != NEWEST {
        catch_up(log, index).await;
    }
    let head = log.agent.lock().ledger().changes().head_at(index);
    let bytes = Checkpoint::signed_bytes(&log.trust.chain().mesh_id(), head);
    Checkpoint { head, signature: Hex(log.key.sign(&bytes)) }
}

/// Waits a moment until the log is applied up to this index. The caller then uses what is there.
async fn catch_up(log: &AuditLog, index: u64) {
    let mut applied = log.applied.subscribe();
    if log.agent.lock().ledger().position().index < index {
        drop(tokio::time::timeout(CATCH_UP_WITHIN, applied.wait_for(|at| *at >= index)).await);
    }
}

/// How many entries each voter has, by its key. Gives this host a moment to receive them. The voter
/// that this host follows could withhold the end of the log.
pub(super) async fn lengths(log: &AuditLog) -> BTreeMap<[u8; 32], u64> {
    let asking = log.trust.chain().voters().into_iter().map(|(voter, key)| async move {
        let head = fetch(log, voter, NEWEST).await?.head;
        catch_up(log, head.index).await;
        Some((key, head.number))
    });
    futures::future::join_all(asking).await.into_iter().flatten().collect()
}

pub(super) async fn ask(
    log: &AuditLog,
    peer: PeerId,
    request: &PeerRequest,
) -> Result<PeerResponse, String> {
    let request = codec::encode(request);
    let answer = log.net.request(peer, StreamKind::Forward, &request, ANSWER_WITHIN).await;
    codec::decode(&answer.map_err(|error| error.to_string())?).map_err(|error| error.to_string())
}

async fn fetch(log: &AuditLog, voter: PeerId, index: u64) -> Option<Checkpoint> {
    if voter == log.me {
        return Some(sign(log, index).await);
    }
    let answer = ask(log, voter, &PeerRequest::AuditCheckpoint { index }).await;
    if let Ok(PeerResponse::AuditCheckpoint(checkpoint)) = answer { Some(checkpoint) } else { None }
}

/// Asks all voters, and saves their checkpoints. A voter that doesn't answer keeps its last one.
pub(super) async fn collect(log: &AuditLog) -> Result<Vec<VoterView>, Failure> {
    // A forged ledger could name other voters, so the pinned trust document counts.
    let trust = log.trust.chain();
    let (changes, index) = {
        let agent = log.agent.lock();
        (agent.ledger().changes().clone(), agent.ledger().position().index)
    };
    let asking = trust.voters().into_iter().map(|(voter, key)| async move {
        let name = log.agent.lock().ledger().roster().name(voter);
        (voter, name, key, fetch(log, voter, index).await)
    });
    let answers = futures::future::join_all(asking).await;
    let comparing = log.audit.with_archive(move |archive| {
        let (before, mut views) = (std::mem::take(&mut archive.state.checkpoints), Vec::new());
        for (voter, name, key, answer) in answers {
            let known = before.get(&voter).copied().into_iter().chain(answer);
            let valid = known.filter(|one| one.is_signed_by(&trust.mesh_id(), key));
            // Entries that this host doesn't have yet cannot be compared.
            let comparable = valid.filter(|one| one.head.index <= index);
            // A checkpoint that differs is evidence, so no later one replaces it.
            let differs = |one: &Checkpoint| changes.contradicts(one.head, index);
            let checkpoint = comparable.max_by_key(|one| (differs(one), one.head.number));
            let other = checkpoint.filter(differs).map(|one| one.head.number);
            if let Some(number) = other {
                archive.note_conflict(format!(
                    "{name} has signed another history up to entry {number}"
                ));
            }
            archive.state.checkpoints.extend(checkpoint.map(|one| (voter, one)));
            views.push(VoterView { name, key: Hex(key), checkpoint, disagrees: other.is_some() });
        }
        views.sort_by(|left, right| left.name.cmp(&right.name));
        archive.save().map(|()| views)
    });
    comparing.await
}

/// Whether most voters now sign exactly this chain, regardless of what they signed earlier.
pub(super) async fn is_confirmed(log: &AuditLog, head: Head, index: u64) -> bool {
    let trust = log.trust.chain();
    let mesh = trust.mesh_id();
    let asking = trust.voters().into_iter().map(|(voter, key)| async move {
        let answer = fetch(log, voter, index).await;
        answer.is_some_and(|one| one.head == head && one.is_signed_by(&mesh, key))
    });
    let answers = futures::future::join_all(asking).await;
    answers.iter().filter(|agrees| **agrees).count() * 2 > answers.len()
}
