//! Writes backups regularly, and deletes old ones. The names of the files contain their times, so a
//! restart of the agent neither delays nor repeats a backup.

use super::{backup::Backup, encryption::Passphrase};
use anyhow::Context;
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_disk::blocking::run_blocking;
use node_setup::backup_schedule::BackupSchedule;
use protocol::{
    agent::alarms::state::Alarm,
    types::{id::PeerId, time::Timestamp},
};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

const ENDING: &str = ".backup";

/// The wait after a failure.
const AGAIN: Duration = Duration::from_secs(60);

/// How often a host without a quorum looks whether it has one.
const QUORUM_EVERY: Duration = Duration::from_secs(1);

/// Writes the scheduled backups.
pub(crate) struct BackupTask {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) data: PathBuf,
    pub(crate) me: PeerId,
}

/// Never returns.
pub(crate) async fn run(task: Arc<BackupTask>, schedule: BackupSchedule) {
    loop {
        // Without a quorum, the ledger may be old. It must not push newer backups out.
        if task.agent.has_slice() || !task.agent.lock().context().has_quorum() {
            tokio::time::sleep(QUORUM_EVERY).await;
            continue;
        }
        let (shared, wanted) = (Arc::clone(&task), schedule.clone());
        let done = run_blocking(move || back_up_if_due(&shared, &wanted)).await;
        let (wait, problem) = match done.unwrap_or_else(|error| Err(error.into())) {
            Ok(wait) => (wait, None),
            Err(error) => {
                let problem = format!("the scheduled backup fails: {error:#}");
                tracing::error!("{problem}");
                (AGAIN.min(schedule.every.0), Some(problem))
            }
        };
        task.agent.lock().set_alarm(Alarm::BackupFails, problem);
        tokio::time::sleep(wait).await;
    }
}

/// Returns the time until the next backup is due.
fn back_up_if_due(task: &BackupTask, schedule: &BackupSchedule) -> anyhow::Result<Duration> {
    let BackupSchedule { directory, passphrase_file, every, keep } = schedule;
    // With the ID, hosts of several meshes can share a directory.
    let prefix = format!("{}-{}-", task.agent.lock().info().name, task.me);
    let now = task.clock.now().wall;
    let earlier = existing(directory, &prefix);
    let mut earlier = earlier.with_context(|| format!("cannot read {}", directory.display()))?;
    // A file from a time with a wrong clock must not stop the backups.
    earlier.retain(|at, _| *at <= now);
    let due = earlier.keys().next_back().map_or(now, |newest| newest.plus(every.0));
    if due > now {
        return Ok(due.since(now));
    }
    let time = now.to_string().replace([':', '-'], "");
    let file = directory.join(format!("{prefix}{time}{ENDING}"));
    let shared = Arc::clone(task.agent.lock().context().shared_ledger());
    let ledger = Arc::unwrap_or_clone(shared);
    Backup::take(&task.data, ledger, now)?.write(&file, &Passphrase::read(passphrase_file)?)?;
    tracing::info!(file = %file.display(), "wrote a backup");
    for old in earlier.values().rev().skip(keep.get() - 1) {
        fs::remove_file(old).with_context(|| format!("cannot delete {}", old.display()))?;
    }
    Ok(every.0)
}

fn existing(directory: &Path, prefix: &str) -> io::Result<BTreeMap<Timestamp, PathBuf>> {
    let time =
        |name: &str| Timestamp::from_rfc3339(name.strip_prefix(prefix)?.strip_suffix(ENDING)?).ok();
    let mut found = BTreeMap::new();
    for file in fs::read_dir(directory)? {
        let file = file?;
        found.extend(file.file_name().to_str().and_then(time).map(|at| (at, file.path())));
    }
    Ok(found)
}
