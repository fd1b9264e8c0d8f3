//! Remembers which hosts vote, and the newest revision of the documents.
//!
//! Both must survive a restart. Otherwise, a restarted host could follow a member that sends a
//! forged log, or run documents that an operator has replaced.

use crate::{
    cluster::raft_status::RaftView,
    storage::{saved_state, state_saver::StateSaver},
};
use node_agent::shared_agent::SharedAgent;
use protocol::types::id::{PeerId, RaftId};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, path::Path, time::Duration};

const FILE: &str = "memory";

/// How soon a change is saved.
const EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MeshMemory {
    /// The term in which these hosts voted.
    pub(crate) term: u64,
    pub(crate) voters: BTreeMap<PeerId, RaftId>,
    /// The newest revision whose signatures this host has verified.
    pub(crate) revision: u64,
}

/// Loads what was saved. If it cannot be read, the host has to find the voters again.
pub(crate) fn load(data: &Path) -> MeshMemory {
    saved_state::load(data, FILE)
}

/// Forgets the voters and all later revisions, because the mesh continues with older data.
pub(crate) fn reset(data: &Path, revision: u64) -> std::io::Result<()> {
    saved_state::save(data, FILE, &MeshMemory { revision, ..MeshMemory::default() })
}

pub(crate) async fn keep(saver: StateSaver, agent: SharedAgent, raft: RaftView) {
    let current = || {
        let known = raft.followed.borrow().clone();
        let revision = agent.lock().context().newest_revision();
        let memory = MeshMemory { term: known.term, voters: known.voters, revision };
        (memory.clone(), memory)
    };
    crate::storage::state_saver::keep(saver, FILE, EVERY, current).await;
}
