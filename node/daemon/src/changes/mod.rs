//! Connects the record of this host's changes with its checks, incidents and steps.
//!
//! - `failures` adds what is known about a failure to the result of its check.
//! - `diagnoses` answers the question for the cause of an incident, on any host.
//! - `undo` carries out `hearten repair undo`.

pub(crate) mod diagnoses;
pub(crate) mod failures;
pub(crate) mod state;
pub(crate) mod undo;

use crate::context::Daemon;
use protocol::document::redaction::without_passwords;
use std::{sync::Arc, time::Duration};

const SCAN_EVERY: Duration = Duration::from_secs(20);

/// Records the changes on this host, and warns of edits that a service couldn't load.
pub(crate) async fn keep_recording(daemon: Arc<Daemon>) {
    let recording = async {
        loop {
            daemon.clock.tick(SCAN_EVERY).await;
            if let Err(why) = scan(&daemon).await {
                tracing::info!(why, "could not look for changes on this host");
            }
        }
    };
    daemon.shutdown.stop.run_until_cancelled(Box::pin(recording)).await;
}

async fn scan(daemon: &Daemon) -> Result<(), String> {
    let (changes, facts) = (&daemon.host.changes, &daemon.host.facts);
    changes.record(facts).await?;
    let now = daemon.now();
    if daemon.agent().may_test_edits(now) {
        for warning in changes.invalid_edits(facts).await? {
            let (text, now) =
                (without_passwords(&daemon.host.secrets.mask().apply(warning)), daemon.now());
            daemon.agent().warn_of_invalid_edit(now, &text);
        }
    }
    Ok(())
}
