//! Finds the processes from which a command was started.

use super::processes::stat;
use protocol::agent::local_pause::holders::ProcessId;
use std::{iter::successors, path::Path};

const ANCESTORS_MAX: usize = 64;

fn of_pid(pid: i32) -> Option<(ProcessId, i32)> {
    let stat = stat(&Path::new("/proc").join(pid.to_string()))?;
    Some((ProcessId { pid, started: stat.starttime }, stat.ppid))
}

/// The parent of this process comes first.
pub fn own_ancestors() -> Vec<ProcessId> {
    let parent = rustix::process::getppid().and_then(|it| of_pid(it.as_raw_nonzero().get()));
    successors(parent, |(_, parent)| of_pid(*parent)).take(ANCESTORS_MAX).map(|it| it.0).collect()
}

pub fn process_id(pid: u32) -> Option<ProcessId> {
    Some(of_pid(pid.try_into().ok()?)?.0)
}

pub fn still_runs(process: ProcessId) -> bool {
    of_pid(process.pid).is_some_and(|(found, _)| found == process)
}
