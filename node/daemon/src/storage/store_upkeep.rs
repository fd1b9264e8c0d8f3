//! Keeps the data directory in step with the ledger: records its format, and takes snapshots.

use crate::upgrade::launcher::Launch;
use consensus::Consensus;
use node_agent::shared_agent::SharedAgent;
use node_disk::blocking::run_blocking;
use node_setup::{data_dir, release::Release};
use protocol::types::format::Format;
use std::path::PathBuf;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// A start verifies and parses each revision after the last snapshot again. That costs as much as
/// hundreds of other entries, so revisions cause snapshots earlier.
const REVISIONS_PER_SNAPSHOT: u64 = 50;

/// Records the format, and takes snapshots.
pub(crate) struct StoreUpkeep {
    pub(crate) agent: SharedAgent,
    pub(crate) stop: CancellationToken,
    pub(crate) data: PathBuf,
    pub(crate) consensus: Consensus,
    pub(crate) launch: Launch,
    pub(crate) applied: watch::Sender<u64>,
}

pub(crate) async fn run(task: StoreUpkeep) {
    let mut applied = task.applied.subscribe();
    let snapshots_due = || task.consensus.ledger().documents().revision() / REVISIONS_PER_SNAPSHOT;
    let (mut recorded, mut snapshots) = (Format::OLDEST, snapshots_due());
    let release = Release::own();
    while let Some(Ok(())) = task.stop.run_until_cancelled(applied.changed()).await {
        let format = task.agent.lock().ledger().format();
        // After a failed trial, the old binary must still start.
        let format = format.min(task.launch.fallback_format.unwrap_or(format));
        if format > recorded {
            recorded = format;
            if !release.supports(format) {
                // Not recorded, or one forged snapshot would keep this agent from starting again.
                tracing::error!(%format, "this version does not support the format of the mesh, so it runs no steps: install the version of the other hosts");
            } else if let Err(error) = record(&task, format).await {
                tracing::warn!(%error, "could not record the format; the next start tries again");
            }
        }
        if snapshots_due() > snapshots {
            snapshots = snapshots_due();
            if let Err(error) = task.consensus.snapshot_now().await {
                tracing::warn!(%error, "could not take a snapshot");
            }
        }
    }
}

async fn record(task: &StoreUpkeep, format: Format) -> anyhow::Result<()> {
    let data = task.data.clone();
    Ok(run_blocking(move || data_dir::raise_format(&data, format)).await??)
}
