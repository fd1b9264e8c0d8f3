//! The types that openraft needs: log entries, members and ids.

use openraft::impls::OneshotResponder;
use protocol_ledger::outcome::Outcome;
use protocol_records::{Entry, Position};
use protocol_types::id::{PeerId, RaftId};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, io::Cursor};

openraft::declare_raft_types!(
    pub(crate) Group:
        D = Entry,
        R = Answer,
        NodeId = u64,
        Node = Member,
        Entry = openraft::Entry<Group>,
        SnapshotData = Cursor<Vec<u8>>,
        Responder = OneshotResponder<Group>,
        AsyncRuntime = crate::runtime::Runtime,
);

pub(crate) type Raft = openraft::Raft<Group>;
pub(crate) type LogEntry = openraft::Entry<Group>;
pub(crate) type LogId = openraft::LogId<u64>;
pub(crate) type Vote = openraft::Vote<u64>;
pub(crate) type StorageError = openraft::StorageError<u64>;
pub(crate) type StorageIoError = openraft::StorageIOError<u64>;
pub(crate) type Membership = openraft::Membership<u64, Member>;
pub(crate) type StoredMembership = openraft::StoredMembership<u64, Member>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<u64, Member>;

/// The peer that owns a store. The membership maps each store's id to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) peer: PeerId,
}

// openraft uses the default for a voter whose node it does not know. No peer has this id, so such a
// voter is unreachable.
impl Default for Member {
    fn default() -> Self {
        Self { peer: PeerId::from_random(0) }
    }
}

/// The state at one log position.
#[derive(Debug, Clone, Default)]
pub(crate) struct State {
    pub(crate) ledger: std::sync::Arc<protocol_ledger::Ledger>,
    pub(crate) applied: Option<LogId>,
    pub(crate) membership: StoredMembership,
}

/// The result of a log entry. `None` if the entry carried no record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Answer(pub(crate) Option<Outcome>);

pub(crate) const fn position(id: &LogId) -> Position {
    Position { index: id.index, term: id.leader_id.term }
}

/// Returns the peer that owns a store.
pub(crate) fn owner(membership: &StoredMembership, store: RaftId) -> Option<PeerId> {
    membership.membership().get_node(&store.0).map(|member| member.peer)
}

/// Returns the voters of all effective configurations, by peer.
pub(crate) fn voters(membership: &StoredMembership) -> BTreeMap<PeerId, RaftId> {
    by_peer(membership, membership.membership().voter_ids())
}

pub(crate) fn learners(membership: &StoredMembership) -> BTreeMap<PeerId, RaftId> {
    by_peer(membership, membership.membership().learner_ids())
}

fn by_peer(
    membership: &StoredMembership,
    ids: impl Iterator<Item = u64>,
) -> BTreeMap<PeerId, RaftId> {
    ids.filter_map(|id| Some((owner(membership, RaftId(id))?, RaftId(id)))).collect()
}
