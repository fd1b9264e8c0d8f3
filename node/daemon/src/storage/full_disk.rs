//! Keeps the agent up while the disk with its data directory is full or read-only.
//!
//! The Raft store has some space set aside. After that, it accepts nothing once a write has failed, because the kernel may have dropped other
//! data too. The host then works like one without a vote: it follows a voter, and runs checks and
//! steps. When there is space again, the agent restarts itself to open the store.

use crate::{
    cluster::raft_status::RaftView, monitoring::problem_board::Problems, storage::replica_cache,
};
use async_trait::async_trait;
use consensus::Consensus;
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_api::{Failure, Request, Service, server::Listener};
use node_changes::{mount_of, shortages::Shortages};
use node_disk::durable_file;
use node_setup::data_dir::{self, DataDir};
use node_system::{HostResult, facts::Facts};
use protocol::types::{health_report::DISK_PROBLEM, text::printable};
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use serde_json::Value;
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio_util::sync::CancellationToken;

/// A disk with less free space counts as full. This is enough to open the store and fill the reserve.
const FREE_BYTES_MIN: u64 = 8 << 20;

/// Limits the sentence about the owner that has grown, because each health report contains it.
const FILLER_BYTES_MAX: usize = 200;

/// How often the free space is measured.
const EVERY: Duration = Duration::from_secs(2);

/// Reports a full disk, and notices when there is space again.
pub(crate) struct DiskWatcher {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) data: PathBuf,
    pub(crate) raft: RaftView,
    pub(crate) problems: Problems,
    pub(crate) consensus: Consensus,
    pub(crate) facts: Facts,
    pub(crate) shortages: Arc<Shortages>,
}

impl DiskWatcher {
    async fn grower(&self) -> HostResult<Option<String>> {
        self.shortages.grower_on(&self.facts, &mount_of(&self.facts, &self.data).await?).await
    }
}

/// The free space that the agent needs, including a new snapshot and a new replica of the ledger.
fn needed_bytes(data: &Path) -> u64 {
    let ledger = std::fs::metadata(data.join(replica_cache::LEDGER)).map_or(0, |file| file.len());
    FREE_BYTES_MIN + (2 * ledger).next_multiple_of(1 << 20)
}

/// Whether the file system reports enough space. This is cheap, but it ignores quotas, and the space
/// that only root can use.
fn reports_space(data: &Path) -> bool {
    statvfs(data).ok().is_none_or(|space| {
        let has_inodes = space.f_favail > 0 || space.f_files == 0;
        has_inodes && space.f_bavail.saturating_mul(space.f_frsize) >= needed_bytes(data)
    })
}

/// Tries to occupy the needed space. Says what to do if the disk is full or read-only.
fn shortage(data: &Path) -> Option<String> {
    let tried = tempfile::tempfile_in(data)
        .and_then(|file| Ok(fallocate(file, FallocateFlags::empty(), 0, needed_bytes(data))?));
    if tried.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::ReadOnlyFilesystem) {
        return Some(read_only(data));
    }
    let is_full = tried.is_err_and(|error| {
        durable_file::is_full(&error)
            || (error.kind() == io::ErrorKind::Unsupported && !reports_space(data))
    });
    is_full.then(|| advice(data))
}

fn read_only(data: &Path) -> String {
    format!(
        "the disk with {} is read-only: see `dmesg`, and repair its file system",
        data.display()
    )
}

fn advice(data: &Path) -> String {
    format!(
        "the disk with {} is full: free at least {} MiB, and the agent recovers by itself",
        data.display(),
        needed_bytes(data) >> 20
    )
}

/// Says what to do if a full disk has stopped the Raft store.
pub(crate) fn stopped_store(consensus: &Consensus, data: &Path) -> Option<String> {
    let has_stopped = consensus.status().borrow().fatal.is_some();
    // sled can fail in its own threads, and then reports another error.
    has_stopped
        .then(|| shortage(data).or_else(|| consensus.has_met_full_disk().then(|| advice(data))))?
}

/// Reports a full disk. Returns when the agent has to restart, because its store can work again.
pub(crate) async fn watch(task: DiskWatcher) {
    let (mut had_space, mut filler) = (false, None);
    loop {
        let has_failed = task.consensus.status().borrow().fatal.is_some();
        let used_reserve = durable_file::reserve_is_used(&task.data);
        let is_doubtful = has_failed || used_reserve || !reports_space(&task.data);
        let shortage = if is_doubtful { shortage(&task.data) } else { None };
        let (has_space, is_read_only) =
            (shortage.is_none(), shortage == Some(read_only(&task.data)));
        // It is searched once for each time that the disk is full.
        filler = match filler {
            None if !has_space && !is_read_only => {
                Some(Box::pin(task.grower()).await.unwrap_or_else(|why| {
                    tracing::info!(%why, "the owner that fills the disk is not known");
                    None
                }))
            }
            known => known.filter(|_| !has_space),
        };
        let named = filler.iter().flatten().map(|text: &String| {
            format!("; {}", printable(&text[..text.floor_char_boundary(FILLER_BYTES_MAX)]))
        });
        task.problems.set(DISK_PROBLEM, shortage.map(|advice| advice + &named.collect::<String>()));
        if has_space
            && (used_reserve || !had_space)
            && let Err(error) = durable_file::fill_reserve(&task.data)
            && !had_space
        {
            tracing::warn!(%error, "could not reserve disk space: no step can start on a full disk");
        }
        had_space = has_space;
        if has_space && has_failed && !task.stop.is_cancelled() {
            // The step that has made room may still run. Without a leader, it cannot be reported.
            let has_leader = task.raft.status().leader.is_some();
            if !has_leader || task.agent.lock().has_reported() {
                tracing::info!("the disk has space again; the agent restarts to open its store");
                return;
            }
        }
        task.clock.tick(EVERY).await;
    }
}

/// Waits until the agent has enough space to start. Meanwhile, commands fail with the reason.
pub(crate) async fn wait_for_space(data: &Path) -> anyhow::Result<()> {
    let Some(problem) = shortage(data) else { return Ok(()) };
    let _lock = DataDir::open(data)?;
    tracing::error!("{problem}");
    let answering = async {
        match Listener::bind(&data_dir::control_path(data)) {
            Ok(listener) => listener.serve(Arc::new(Rejection(problem))).await,
            Err(error) => tracing::warn!(%error, "could not open the control socket"),
        }
    };
    let waiting = async {
        while shortage(data).is_some() {
            tokio::time::sleep(EVERY).await;
        }
    };
    tokio::select! {
        _never = futures::future::join(answering, crate::lifecycle::service_socket::report_without_agent()) => Ok(()),
        () = waiting => Ok(()),
    }
}

struct Rejection(String);

#[async_trait]
impl Service for Rejection {
    async fn call(&self, _request: Request) -> Result<Value, Failure> {
        Err(Failure::unavailable(format!("the agent cannot start, because {}", self.0)))
    }
}
