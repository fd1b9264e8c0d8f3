//! Replaces the log of this host. The old store is set aside, and the journal of started attempts
//! stays.
//!
//! Several files must change together. So the whole change is first written to one file, and carried
//! out while the store is closed. After a crash, the next start repeats it.

use crate::storage::{mesh_memory, replica_cache, saved_state};
use node_disk::durable_file;
use node_net::Contacts;
use node_setup::{SetupError, data_dir, init, known_hosts, pinned_trust};
use protocol::{ledger::Ledger, record::trust_document::TrustChain, types::id::PeerId};
use serde::{Deserialize, Serialize};
use std::{fs, path::Path};

const FILE: &str = "recovery";

/// The ledger from before this host joined its epoch. A host without a vote has no other copy.
pub(super) const OLD_LEDGER: &str = "replica.old";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Switch {
    pub(super) trust: TrustChain,
    /// The state with which this host starts a new Raft group. `None` if it follows another host.
    pub(super) ledger: Option<Ledger>,
    /// Addresses that this host may not know yet.
    pub(super) contacts: Contacts,
}

impl Switch {
    pub(super) fn prepare(&self, data: &Path) -> Result<(), SetupError> {
        saved_state::save(data, FILE, self).map_err(SetupError::file(data.join(FILE)))
    }
}

/// Carries out a prepared switch, if there is one. This call blocks.
pub(crate) fn finish(data: &Path, me: PeerId) -> anyhow::Result<()> {
    let path = data.join(FILE);
    let Some(bytes) = durable_file::read_if_present(&path).map_err(SetupError::file(&path))? else {
        return Ok(());
    };
    let Some(Switch { trust, ledger, contacts }) = durable_file::unseal(&bytes) else {
        let reason = "restore this host from a backup, or let it join again".to_owned();
        return Err(SetupError::Damaged { path, reason }.into());
    };
    let (store, epoch) = (data_dir::store_path(data), &trust.newest().epoch);
    let moved_to = consensus::quarantine(&store)?;
    if let Some(ledger) = &ledger {
        consensus::bootstrap(&store, me, ledger)?;
    } else {
        let old = replica_cache::load(data);
        if old.mesh().is_some() {
            saved_state::save(data, OLD_LEDGER, &old).map_err(SetupError::file(data))?;
        }
    }
    let revision = ledger.as_ref().map_or(epoch.revision, |ledger| ledger.documents().revision());
    mesh_memory::reset(data, revision)
        .and_then(|()| replica_cache::save(data, &ledger.unwrap_or_default()).map(drop))
        .map_err(SetupError::file(data))?;
    known_hosts::store(data, &known_hosts::load(data).into_iter().chain(contacts).collect())?;
    pinned_trust::store(data, &trust)?;
    init::founded(data)?;
    // If the file came back after a power failure, it would discard newer records.
    let removed = fs::remove_file(&path).and_then(|()| fs::File::open(data)?.sync_all());
    removed.map_err(SetupError::file(&path))?;
    tracing::warn!(epoch = %epoch.id, ?moved_to, "this host continues with a new Raft store");
    Ok(())
}
