//! Waits for the end of a process, and collects the facts that tell whether it was a crash.

use super::kill_events::{KillEvents, is_fatal};
use node_system::{
    descriptor::readable,
    facts::{
        Facts,
        processes::{self, Process},
    },
};
use protocol_watch::life::{Crash, Keepers, UnitAfterExit};
use rustix::{
    io::Errno,
    process::{Pid, PidfdFlags, pidfd_open},
};
use std::{io, os::fd::OwnedFd, time::Duration};
use tokio::io::unix::AsyncFd;

/// The pauses while systemd has not noticed the end of its main process, in milliseconds.
const PAUSES: [u64; 8] = [1, 2, 5, 10, 30, 100, 300, 1_000];

pub(super) struct Watched {
    pid: i32,
    handle: AsyncFd<OwnedFd>,
    pub(super) unit: Option<String>,
    keepers: Keepers,
}

/// `None` if the process has ended. Needs Linux 5.3.
pub(super) fn open(pid: i32) -> io::Result<Option<AsyncFd<OwnedFd>>> {
    let pid = Pid::from_raw(pid.max(0)).ok_or(io::ErrorKind::InvalidInput)?;
    match pidfd_open(pid, PidfdFlags::empty()) {
        Ok(handle) => readable(handle).map(Some),
        Err(Errno::SRCH) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

pub(super) async fn end_of(process: &AsyncFd<OwnedFd>) {
    if let Err(error) = process.readable().await {
        tracing::debug!(%error, "could not wait for a process");
    }
}

impl Watched {
    pub(super) async fn open(facts: &Facts, process: &Process) -> io::Result<Option<Self>> {
        let (places, pid) = (facts.places(), process.pid);
        let Some(handle) = open(pid)? else { return Ok(None) };
        let parent = processes::one(&places.proc, process.parent).map(|it| it.name);
        // A step can leave a process in the unit of the agent.
        let own = processes::unit_of(&places.proc, std::process::id().cast_signed());
        let unit = processes::unit_of(&places.proc, pid)
            .filter(|unit| places.systemd.exists() && Some(unit) != own.as_ref());
        let mut is_systemds = false;
        if let Some(unit) = &unit {
            let state = facts.systemd().unit(unit).await.ok();
            is_systemds = state.is_none_or(|state| {
                [0, pid, process.parent].contains(&state.main_pid) && !state.has_exited()
            });
        }
        Ok(Some(Self { pid, handle, unit, keepers: Keepers::of(parent.as_deref(), is_systemds) }))
    }

    pub(super) async fn end(&self) {
        end_of(&self.handle).await;
    }

    /// Call this right after [`Self::end`].
    pub(super) async fn has_crashed(&self, facts: &Facts, kills: &KillEvents) -> bool {
        let status = processes::exit_status(&facts.places().proc, self.pid);
        for pause in PAUSES {
            let mut after = None;
            if let Some(unit) = &self.unit {
                let Ok(state) = facts.systemd().unit(unit).await else { return false };
                after = Some(UnitAfterExit {
                    is_steady: state.is_active() && !state.has_job(),
                    has_it_as_main: state.main_pid == self.pid,
                    end: state.final_end(),
                });
            }
            match (self.keepers.crash(after), status) {
                (Crash::Yes, _) => return true,
                (Crash::No, _) => return false,
                (Crash::IfKilled, Some(status)) if status != 0 => return is_fatal(status),
                (Crash::IfKilled, _) => return kills.has_killed(self.pid).await,
                (Crash::AskAgain, _) => tokio::time::sleep(Duration::from_millis(pause)).await,
            }
        }
        false
    }
}
