//! The agent's clock. No other module reads the system time.

use protocol::types::time::{Now, Timestamp};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

/// The system time at the agent's start, continued by the monotonic clock. Adjustments of the
/// system time have no effect until the agent restarts.
#[derive(Debug, Clone)]
pub struct Clock {
    start_millis: Arc<AtomicU64>,
    start: Instant,
}

impl Clock {
    pub fn start() -> Self {
        Self { start_millis: Arc::new(AtomicU64::new(system_millis())), start: Instant::now() }
    }

    /// The current system time, including adjustments.
    pub fn wall(&self) -> Timestamp {
        Timestamp::from_millis(system_millis())
    }

    pub fn now(&self) -> Now {
        let mono = self.start.elapsed();
        let start = Timestamp::from_millis(self.start_millis.load(Ordering::Relaxed));
        Now { wall: start.plus(mono), mono }
    }

    pub const fn started(&self) -> Instant {
        self.start
    }

    /// The time until the next multiple of `period`. Regular tasks that sleep for this long wake up
    /// together. That matters, because waking up is most of the work of an idle agent.
    pub fn until_next(&self, period: Duration) -> Duration {
        period - Duration::from_nanos_u128(self.start.elapsed().as_nanos() % period.as_nanos())
    }

    /// Sleeps [until the next multiple](Self::until_next) of `period`.
    pub fn tick(&self, period: Duration) -> tokio::time::Sleep {
        tokio::time::sleep(self.until_next(period))
    }

    /// Corrects the time of the agent. The system time does not change.
    pub fn adjust(&self, millis: i64) {
        let start = self.start_millis.load(Ordering::Relaxed);
        self.start_millis.store(start.saturating_add_signed(millis), Ordering::Relaxed);
    }
}

fn system_millis() -> u64 {
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(wall.as_millis()).unwrap_or(u64::MAX)
}
