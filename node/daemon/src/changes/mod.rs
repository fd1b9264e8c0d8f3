//! Connects the record of this host's changes with its checks, incidents and steps.
//!
//! - `failures` adds what is known about a failure to the result of its check.
//! - `diagnoses` answers the question for the cause of an incident, on any host.
//! - `backends` asks the servers on other hosts for their changes.
//! - `healthy_peer` compares a service that has never worked here with one that works elsewhere.
//! - `evidence` masks the passwords of services in evidence.
//! - `risks` reports the faults that do no harm yet.
//! - `shortages` looks ahead for full disks and leaks, and carries out a cleanup or a block.
//! - `undo` carries out `hearten repair undo`, `local_undo` does so for `hearten undo`, and `trial` for `hearten try`.
//!   All three use `restoration`.

pub(crate) mod backends;
pub(crate) mod diagnoses;
pub(crate) mod evidence;
pub(crate) mod failures;
pub(crate) mod healthy_peer;
mod host_names;
pub(crate) mod local_undo;
mod restoration;
pub(crate) mod risks;
pub(crate) mod shortages;
pub(crate) mod state;
pub(crate) mod trial;
pub(crate) mod undo;

use crate::context::Daemon;
use std::{sync::Arc, time::Duration};

const SCAN_EVERY: Duration = Duration::from_secs(20);
const FIRST_RUNS_WITHIN: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Records the changes on this host, keeps the images and packages for an undo, and looks for risks.
pub(crate) async fn keep_recording(daemon: Arc<Daemon>) {
    let recording = async {
        loop {
            daemon.clock.tick(SCAN_EVERY).await;
            if let Err(why) = scan(&daemon).await {
                tracing::info!(why, "could not look for changes on this host");
            }
        }
    };
    let risks = risks::keep_looking(&daemon);
    let images =
        node_system::managers::engines::kept_images::keep_earlier_images(&daemon.host.facts);
    let packages = node_changes::package_keeper::keep_packages(&daemon.host.changes);
    let shortages = futures::future::join(
        shortages::keep_logs_short(&daemon),
        shortages::keep_sampling_visitors(&daemon),
    );
    let all = futures::future::join5(
        Box::pin(shortages),
        Box::pin(recording),
        Box::pin(risks),
        Box::pin(images),
        Box::pin(packages),
    );
    daemon.shutdown.stop.run_until_cancelled(all).await;
}

/// Returns when each check of this revision has run, and the files of the services are recorded. A later edit then has a
/// way back.
pub(crate) async fn protect(daemon: &Daemon, revision: u64) -> Result<(), String> {
    let has_run = async {
        while !daemon.agent().has_run_checks_of(revision) {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    };
    let has_run = tokio::time::timeout(FIRST_RUNS_WITHIN, has_run).await;
    daemon.host.changes.record_all(&daemon.host.facts).await?;
    has_run.map_err(|_elapsed| "some of its checks have not run yet".to_owned())
}

async fn scan(daemon: &Daemon) -> Result<(), String> {
    let (changes, facts) = (&daemon.host.changes, &daemon.host.facts);
    let before = tracing::enabled!(tracing::Level::DEBUG).then(processor_ticks).flatten();
    crate::steps::local_pause::tell_checks(daemon);
    changes.record(facts).await?;
    if let Some(ticks) = before.and_then(|before| processor_ticks()?.checked_sub(before)) {
        tracing::debug!(ticks, "looked for changes");
    }
    Ok(())
}

/// The processor time of the whole agent, and of its children that have ended.
fn processor_ticks() -> Option<u64> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    stat.rsplit_once(") ")?.1.split(' ').skip(11).take(4).map(|it| it.parse::<u64>().ok()).sum()
}
