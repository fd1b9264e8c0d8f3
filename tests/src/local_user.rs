//! Runs a part of a test as another local user. This needs root.

use anyhow::{Result, anyhow, ensure};
use rustix::thread::{Gid, Uid, set_thread_gid, set_thread_groups, set_thread_uid};

/// The user and the group without any rights.
pub const NOBODY: u32 = 65_534;

/// Fails for other users. A test that calls this needs `#[ignore = "needs root"]`.
pub fn require_root() -> Result<()> {
    ensure!(rustix::process::geteuid().is_root(), "this test needs root");
    Ok(())
}

/// Runs `work` in a new thread. On Linux, each thread has its own credentials.
pub fn run_as<T: Send>(
    user: u32,
    group: u32,
    work: impl FnOnce() -> Result<T> + Send,
) -> Result<T> {
    let switched = || {
        set_thread_groups(&[])?;
        set_thread_gid(Gid::from_raw(group))?;
        set_thread_uid(Uid::from_raw(user))?;
        work()
    };
    let ended = std::thread::scope(|scope| scope.spawn(switched).join());
    ended.map_err(|_panic| anyhow!("the thread of user {user} has panicked"))?
}
