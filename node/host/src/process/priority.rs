//! Keeps the agent alive and scheduled on a host that has run out of memory, processors or disk time.
//!
//! The settings of a unit would also reach each check and step. So the agent raises its own priority, and gives that
//! up for the moment in which it starts a program.

use parking_lot::Mutex;
use rustix::{
    mm::{MlockAllFlags, mlockall},
    process::{getpriority_process, setpriority_process},
};
use std::{fs, io};

/// Ten busy processes then leave it half of a core. The priority of its disk requests follows from this too.
const NICE: i32 = -10;

/// As for dbus-daemon. The kernel still ends an agent that has taken nearly all memory.
const OOM_SCORE: i32 = -900;
const OOM_FILE: &str = "/proc/self/oom_score_adj";

struct Setting {
    name: &'static str,
    raised: i32,
    get: fn() -> io::Result<i32>,
    set: fn(i32) -> io::Result<()>,
}

static SETTINGS: [Setting; 2] = [
    Setting {
        name: "nice",
        raised: NICE,
        get: || Ok(getpriority_process(None)?),
        set: |value| Ok(setpriority_process(None, value)?),
    },
    Setting {
        name: "oom_score_adj",
        raised: OOM_SCORE,
        get: || fs::read_to_string(OOM_FILE)?.trim().parse().map_err(io::Error::other),
        set: |value| fs::write(OOM_FILE, value.to_string()),
    },
];

static RAISED: Mutex<Vec<&Setting>> = Mutex::new(Vec::new());

/// For an agent that is a service of root. Call it before any thread starts. A value that the unit sets stays.
pub fn raise_priority() {
    if !is_system_service() {
        return;
    }
    for setting in &SETTINGS {
        // An agent that has replaced itself has the raised value already.
        let is_free = (setting.get)().is_ok_and(|value| value == 0 || value == setting.raised);
        match is_free.then(|| (setting.set)(setting.raised)) {
            Some(Ok(())) => RAISED.lock().push(setting),
            Some(Err(error)) => {
                tracing::info!(%error, setting.name, "the agent keeps its usual priority")
            }
            None => {}
        }
    }
    // Without memory, the kernel would drop the code that the agent uses, and read it from the busy disk again.
    if let Err(error) = mlockall(MlockAllFlags::CURRENT | MlockAllFlags::ONFAULT) {
        tracing::info!(%error, "the code of the agent may be dropped from memory");
    }
}

/// Starts a program with the priority of any other.
pub fn with_usual_priority<T>(spawn: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let raised = RAISED.lock();
    let spawned = raised.iter().try_for_each(|setting| (setting.set)(0)).and_then(|()| spawn());
    for setting in raised.iter() {
        if let Err(error) = (setting.set)(setting.raised) {
            tracing::warn!(%error, setting.name, "the agent has its usual priority until it starts the next program");
        }
    }
    spawned
}

pub(crate) fn is_system_service() -> bool {
    std::env::var_os("INVOCATION_ID").is_some()
        && rustix::process::geteuid().is_root()
        && std::path::Path::new("/run/systemd/system").exists()
}
