//! Runs blocking work (file I/O, long computations) on separate threads, so that it does not stall
//! the async runtime.
//!
//! A simulation with virtual time runs the work inline instead. Real threads would make a run
//! depend on more than its seed.

use std::sync::atomic::{AtomicBool, Ordering};
use tokio::task::{JoinError, spawn_blocking};

static HERE: AtomicBool = AtomicBool::new(false);

/// Makes [`run_blocking`] run all work inline from now on, in the whole process.
pub fn run_blocking_inline() {
    HERE.store(true, Ordering::Relaxed);
}

/// Runs work that does file I/O or computes for long, away from the runtime's threads.
///
/// # Errors
/// Returns an error if the work panics or the runtime shuts down.
pub async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    if HERE.load(Ordering::Relaxed) { Ok(work()) } else { spawn_blocking(work).await }
}
