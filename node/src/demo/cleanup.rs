//! Ends all processes of the demo.
//!
//! Steps also start agents and the service, and the agent that ran the step may be dead. So the
//! processes are found in `/proc`: their command line contains the demo's folder, and they run this
//! program or were started by a step or a check.

use anyhow::{Context, anyhow, ensure};
use node_system::facts::processes;
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use std::{
    fs,
    path::Path,
    process::{Child, Command},
    thread,
    time::{Duration, Instant},
};

/// How long to try. A process that still exists then is stuck in the kernel.
const CLEAR_WITHIN: Duration = Duration::from_secs(5);

/// How often to look for processes.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// How many times in a row no process must be found. A single look can miss a process that is just
/// starting.
const LOOKS: u32 = 3;

/// The environment variable that an agent sets for every command.
const OF_A_DAEMON: &[u8] = b"HEARTEN_RUN=";

/// Whether the demo is stopping. The lock is held while a process starts, so that the cleanup finds
/// it.
#[derive(Debug, Default)]
pub(super) struct ProcessCleanup(Mutex<bool>);

impl ProcessCleanup {
    /// Starts a process, unless the demo is stopping.
    pub(super) fn start(&self, command: &mut Command) -> anyhow::Result<Child> {
        let fallen = self.0.lock();
        ensure!(!*fallen, "the demo is being stopped");
        Ok(command.spawn()?)
    }

    pub(super) fn has_fallen(&self) -> bool {
        *self.0.lock()
    }

    /// Prevents new processes.
    pub(super) fn fall(&self) {
        *self.0.lock() = true;
    }
}

/// Ends all processes of the demo, and removes its folder unless `keep` is set.
pub(super) fn clear(folder: &Path, keep: bool) -> anyhow::Result<()> {
    let began = Instant::now();
    let mut quiet = 0;
    while quiet < LOOKS {
        let running = running(folder)?;
        quiet = if running.is_empty() { quiet + 1 } else { 0 };
        for pid in &running {
            kill(*pid);
        }
        let folder = folder.display();
        ensure!(
            began.elapsed() <= CLEAR_WITHIN,
            "cannot end the processes {running:?}: look at them with `ps`; their folder is {folder}",
        );
        thread::sleep(LOOK_EVERY);
    }
    if keep {
        return Ok(());
    }
    fs::remove_dir_all(folder).with_context(|| format!("removing {}", folder.display()))
}

pub(super) fn kill(pid: Pid) {
    if let Err(error) = kill_process(pid, Signal::KILL) {
        tracing::debug!(%error, "a process was not killed");
    }
}

fn running(folder: &Path) -> anyhow::Result<Vec<Pid>> {
    let program = fs::read_link("/proc/self/exe")?;
    let folder = folder.to_string_lossy();
    let ours = |process: &processes::Process| {
        let place = Path::new("/proc").join(process.pid.to_string());
        // The command line of a zombie process is empty.
        process.command.contains(&*folder)
            && (fs::read_link(place.join("exe")).is_ok_and(|its| its == program)
                || fs::read(place.join("environ")).is_ok_and(|bytes| {
                    bytes.windows(OF_A_DAEMON.len()).any(|part| part == OF_A_DAEMON)
                }))
    };
    let all = processes::list(Path::new("/proc")).map_err(|error| anyhow!(error))?;
    Ok(all.iter().filter(|one| ours(one)).filter_map(|one| Pid::from_raw(one.pid)).collect())
}
