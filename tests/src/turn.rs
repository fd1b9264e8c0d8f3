//! Limits how many meshes run at once.
//!
//! A mesh has several agents with timeouts of about a second. With too many agents on few cores,
//! leaders would lose their elections, and the tests would become slow.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// Maximum number of meshes in one test program. Cargo runs the programs one after the other.
const AT_ONCE: usize = 4;

static RUNNING: Mutex<usize> = Mutex::new(0);
static ENDED: Condvar = Condvar::new();

/// A permit to run a mesh, released when dropped. A test that holds one permit and waits for a
/// second one can deadlock.
#[derive(Debug)]
pub struct Turn(());

impl Turn {
    /// Waits for a permit.
    pub fn take() -> Self {
        let mut running = locked();
        while *running >= AT_ONCE {
            running = ENDED.wait(running).unwrap_or_else(PoisonError::into_inner);
        }
        *running += 1;
        Self(())
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        *locked() -= 1;
        ENDED.notify_one();
    }
}

fn locked() -> MutexGuard<'static, usize> {
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}
