//! What this host knows about hosts of other epochs. See [`crate::recovery::epoch_watch`].

use protocol::{record::epoch::EpochId, types::id::PeerId};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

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
    /// Records that a host has named another epoch.
    pub(crate) fn suspect(&self, peer: PeerId) {
        self.suspects().insert(peer);
        self.suspected.notify_one();
    }

    /// The hosts that are asked next.
    pub(crate) fn suspects(&self) -> MutexGuard<'_, BTreeSet<PeerId>> {
        self.suspects.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The hosts that stay in another epoch.
    pub(crate) fn conflicts(&self) -> MutexGuard<'_, BTreeMap<PeerId, EpochId>> {
        self.conflicts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
