//! Caches the ledger on disk, so that a follower knows it before it reaches another host. A
//! host in the Raft group does not need this, because it has its own log.

use super::saved_state;
use crate::daemon::context::Daemon;
use std::{sync::Arc, time::Duration};

/// The file with the ledger.
pub(crate) const LEDGER: &str = "replica";

/// How often a changed ledger is saved.
const EVERY: Duration = Duration::from_secs(30);

pub(super) async fn keep_replica(daemon: Arc<Daemon>) {
    let current = |daemon: &Daemon| {
        let ledger = Arc::clone(daemon.agent().context().shared_ledger());
        (ledger.position().index, ledger)
    };
    saved_state::keep(daemon, LEDGER, EVERY, current).await;
}
