//! Notices when a database that couldn't start on a full disk has space again.
//!
//! Deleting its data also makes space, and is how a restore begins. So the data must be untouched.

use super::configuration::changed_at;
use crate::{
    HostResult,
    facts::{Facts, filesystems},
};
use node_disk::blocking::run_blocking;
use protocol_watch::{
    ServiceId,
    life::{DataSpace, Life, ServiceHistory},
};
use std::{
    fs,
    path::Path,
    time::{Duration, SystemTime},
};

/// A failed start may remove its own temporary files. PostgreSQL needs 16 MiB for each file of its log.
const FREE_BYTES_MIN: u64 = 32 << 20;
const PATHS_MAX: usize = 200_000;

/// Updates the history of a unit that has been failed for this time.
pub(crate) async fn record(
    facts: &Facts,
    unit: &ServiceId,
    failed_for: Duration,
) -> HostResult<()> {
    let history = facts.services().get(unit);
    let has_failed_start = history.was_begun_by_step();
    let ServiceHistory { data_folder: Some(folder), space, .. } = history else { return Ok(()) };
    if !has_failed_start {
        return Ok(());
    }
    let since = SystemTime::now() - failed_for;
    let look = move || {
        let folder = Path::new(&folder);
        let found = filesystems::space(folder).ok();
        let is_full =
            found.map(|it| it.available_bytes < FREE_BYTES_MIN || it.inodes_percent == 100);
        match is_full {
            Some(true) => DataSpace::Full,
            Some(false) if space != DataSpace::NoCause && is_untouched(folder, since) => {
                DataSpace::Freed
            }
            Some(false) | None => DataSpace::NoCause,
        }
    };
    let space = run_blocking(look).await?;
    facts.services().live(unit, Life::Space(space));
    Ok(())
}

/// Any doubt counts as a change.
fn is_untouched(folder: &Path, since: SystemTime) -> bool {
    let mut open = vec![folder.to_owned()];
    for _ in 0..PATHS_MAX {
        let Some(path) = open.pop() else { return true };
        let Some(file) = path.metadata().ok().filter(|file| changed_at(file) <= since) else {
            return false;
        };
        if file.is_dir() {
            let Ok(entries) = fs::read_dir(&path) else { return false };
            open.extend(entries.flatten().map(|entry| entry.path()));
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn beginning_of_a_restore_is_a_change() {
        for (work, expected) in [
            ("rm debug.log; cat data/base/1 >copy", true),
            ("rm data/base/1", false),
            ("cp -p debug.log data/base/1", false),
            ("rm wal/1", false),
            ("mv data old; mkdir data", false),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let script = format!(
                "mkdir -p data/base wal; ln -s ../wal data; touch data/base/1 wal/1 debug.log
                touch failed later; until [ later -nt failed ]; do touch later; done; {work}"
            );
            let ran = Command::new("sh").args(["-ec", &script]).current_dir(&folder).status();
            assert!(ran.unwrap().success());
            let failed = changed_at(&folder.path().join("failed").metadata().unwrap());
            assert_eq!(is_untouched(&folder.path().join("data"), failed), expected, "{work}");
        }
    }
}
