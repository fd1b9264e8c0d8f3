//! What this host knows about hosts of other epochs. See [`crate::recovery::epoch_watch`].

use crate::storage::saved_state;
use parking_lot::{Mutex, MutexGuard};
use protocol::{record::epoch::EpochId, types::id::PeerId};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

const FILE: &str = "epochs";

#[derive(Debug, Default)]
pub(crate) struct OtherEpochs {
    suspects: Mutex<BTreeSet<PeerId>>,
    conflicts: Mutex<BTreeMap<PeerId, EpochId>>,
    pub(crate) suspected: Notify,
    /// Held while the switch to a new epoch is written.
    pub(crate) switching: tokio::sync::Mutex<()>,
    /// Set when the agent has to restart in a new epoch.
    pub(crate) restart: CancellationToken,
}

impl OtherEpochs {
    /// Loads the conflicts of this epoch. A restart must not let repairs continue.
    pub(crate) fn load(data: &Path, own: EpochId) -> Self {
        let (epoch, conflicts): (EpochId, BTreeMap<PeerId, EpochId>) =
            saved_state::load(data, FILE);
        let conflicts = if epoch == own { conflicts } else { BTreeMap::new() };
        Self { conflicts: Mutex::new(conflicts), ..Self::default() }
    }

    /// Records the epoch in which a host stays, or that it has no conflict. Blocks for one write if
    /// that is news, which is rare.
    pub(crate) fn set_conflict(
        &self,
        data: &Path,
        own: EpochId,
        peer: PeerId,
        epoch: Option<EpochId>,
    ) {
        let mut conflicts = self.conflicts();
        let before = conflicts.remove(&peer);
        conflicts.extend(epoch.map(|epoch| (peer, epoch)));
        if before == epoch {
            return;
        }
        if let Some(epoch) = epoch {
            tracing::error!(%peer, %epoch, "a host works in another epoch; repairs stop");
        }
        if let Err(error) = saved_state::save(data, FILE, &(own, &*conflicts)) {
            tracing::error!(%error, "could not save which hosts are in another epoch");
        }
    }

    /// Records that a host has named another epoch.
    pub(crate) fn suspect(&self, peer: PeerId) {
        self.suspects().insert(peer);
        self.suspected.notify_one();
    }

    /// The hosts that are asked next.
    pub(crate) fn suspects(&self) -> MutexGuard<'_, BTreeSet<PeerId>> {
        self.suspects.lock()
    }

    /// The hosts that stay in another epoch.
    pub(crate) fn conflicts(&self) -> MutexGuard<'_, BTreeMap<PeerId, EpochId>> {
        self.conflicts.lock()
    }
}
