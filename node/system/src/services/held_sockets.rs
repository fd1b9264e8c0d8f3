//! Remembers which sockets some processes have open. A busy server has thousands, and each takes a system call.

use crate::facts::sockets;
use std::{
    collections::BTreeSet,
    path::Path,
    time::{Duration, Instant},
};

/// A process can also get a socket from another one, or close its copy.
pub(super) const KEPT_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub(super) struct HeldSockets {
    pub(super) inodes: BTreeSet<u64>,
    /// When they were read, of which processes, and on which sockets the host has listened then.
    read: Option<(Instant, Vec<i32>, Vec<u64>)>,
}

impl HeldSockets {
    /// Reads them again after the time `kept`, or if the processes or the listening sockets have changed.
    /// Returns whether it has done so. This call blocks.
    pub(super) fn update(
        &mut self,
        proc: &Path,
        pids: &[i32],
        listening: Vec<u64>,
        kept: Duration,
    ) -> bool {
        if self.is_newer_than(kept)
            && self.read.as_ref().is_some_and(|it| it.1 == pids && it.2 == listening)
        {
            return false;
        }
        self.inodes = pids.iter().flat_map(|pid| sockets::held_by(proc, *pid)).collect();
        self.read = Some((Instant::now(), pids.to_vec(), listening));
        true
    }

    pub(super) fn is_newer_than(&self, age: Duration) -> bool {
        self.read.as_ref().is_some_and(|(at, ..)| at.elapsed() < age)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_files_are_only_read_again_for_a_reason() {
        let (proc, mut held) = (tempfile::tempdir().unwrap(), HeldSockets::default());
        let folder = proc.path().join("7/fd");
        std::fs::create_dir_all(&folder).unwrap();
        let looks: [(&[i32], _, _, _); 5] = [
            (&[7], 1, KEPT_MAX, true),
            (&[7], 1, KEPT_MAX, false),
            (&[7], 2, KEPT_MAX, true),
            (&[7, 8], 2, KEPT_MAX, true),
            (&[7, 8], 2, Duration::ZERO, true),
        ];
        for (new, (pids, listening, kept, is_found)) in (0..).zip(looks) {
            std::os::unix::fs::symlink(format!("socket:[{new}]"), folder.join(new.to_string()))
                .unwrap();
            held.update(proc.path(), pids, vec![listening], kept);
            assert_eq!(held.inodes.contains(&new), is_found, "look {new}");
        }
    }
}
