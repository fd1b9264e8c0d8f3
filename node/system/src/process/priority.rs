//! Keeps the agent alive and scheduled on a host that has run out of memory, processors or disk time.
//!
//! The settings of a unit would also reach each check and step. So the agent raises its own priority, and resets that
//! of each program that it starts.

use process_wrap::tokio::ChildWrapper;
use rustix::{
    mm::{MlockAllFlags, mlockall},
    process::{getpriority_process, setpriority_process},
};
use std::{fs, io, sync::OnceLock};

/// Ten busy processes then leave it half of a core. The priority of its disk requests follows from this too.
const NICE: i32 = -10;

/// As for dbus-daemon. The kernel still ends an agent that has taken nearly all memory.
const OOM_SCORE: i32 = -900;
const OOM_FILE: &str = "/proc/self/oom_score_adj";

#[derive(Clone, Copy, Default)]
struct Raised {
    nice: bool,
    oom_score: bool,
}

static RAISED: OnceLock<Raised> = OnceLock::new();

/// For an agent that is a service of root. Call it before any thread starts. A value that the unit sets stays.
pub fn raise_priority() {
    if !is_system_service() {
        return;
    }
    let score = fs::read_to_string(OOM_FILE).ok().and_then(|text| text.trim().parse().ok());
    // An agent that has replaced itself has the raised values already.
    RAISED.get_or_init(|| Raised {
        nice: matches!(getpriority_process(None), Ok(0 | NICE)) && raise_nice(),
        oom_score: matches!(score, Some(0 | OOM_SCORE))
            && fs::write(OOM_FILE, OOM_SCORE.to_string())
                .inspect_err(|error| tracing::info!(%error, "the agent has the usual OOM score"))
                .is_ok(),
    });
    // Without memory, the kernel would drop the code that the agent uses, and read it from the busy disk again.
    if let Err(error) = mlockall(MlockAllFlags::CURRENT | MlockAllFlags::ONFAULT) {
        tracing::info!(%error, "the code of the agent may be dropped from memory");
    }
}

fn raise_nice() -> bool {
    let raised = setpriority_process(None, NICE);
    raised.inspect_err(|error| tracing::info!(%error, "the agent has the usual nice value")).is_ok()
}

/// Starts a program with the priority of any other.
pub fn with_usual_priority(
    spawn: impl FnOnce() -> io::Result<Box<dyn ChildWrapper>>,
) -> io::Result<Box<dyn ChildWrapper>> {
    let raised = RAISED.get().copied().unwrap_or_default();
    if raised.nice {
        setpriority_process(None, 0)?;
    }
    let spawned = spawn();
    if raised.nice {
        raise_nice();
    }
    // The agent must keep its score meanwhile. A start needs memory, so that is when the kernel looks for a victim.
    if let Some(pid) =
        spawned.as_ref().ok().and_then(|child| child.id()).filter(|_| raised.oom_score)
    {
        reset_oom_score(&pid.to_string());
    }
    spawned
}

/// The process may have been quick enough to have children.
fn reset_oom_score(pid: &str) {
    if let Err(error) = fs::write(format!("/proc/{pid}/oom_score_adj"), "0") {
        tracing::debug!(%error, pid, "a program has ended before it got its OOM score");
    }
    let children =
        fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
    children.split_whitespace().for_each(reset_oom_score);
}

pub fn is_system_service() -> bool {
    std::env::var_os("INVOCATION_ID").is_some()
        && rustix::process::geteuid().is_root()
        && std::path::Path::new("/run/systemd/system").exists()
}
