//! Notices a queue of connections that never drains. That of a busy server goes up and down, or stays the same.

use super::activity::IDLE_PARTS;
use std::time::Duration;

/// Some programs use a port as a lock, and never accept. Their queue holds fewer connections.
pub(crate) const STUCK_MIN: u32 = 3;

const IDLE_FOR: Duration = Duration::from_secs(18);

/// While the server computes, the queue must grow by so many connections, and for this long.
const GROWTH_MIN: u32 = 8;
const GROWS_FOR: Duration = Duration::from_secs(45);

#[derive(Debug, Default)]
pub struct Backlog {
    waiting: u32,
    /// The queue, the processor time and the time, after the queue has last shrunk.
    first: (u32, Duration, Duration),
}

impl Backlog {
    /// Returns whether it is stuck. `cpu_time` is the sum of the processes so far.
    pub fn record(&mut self, waiting: u32, cpu_time: Duration, now: Duration) -> bool {
        let before = std::mem::replace(&mut self.waiting, waiting);
        if before == 0 || waiting < before {
            self.first = (waiting, cpu_time, now);
        }
        let (first, used, at) = self.first;
        let lasted = now.saturating_sub(at);
        if cpu_time.abs_diff(used) <= lasted / IDLE_PARTS {
            waiting >= STUCK_MIN && lasted >= IDLE_FOR
        } else {
            waiting >= first + GROWTH_MIN && lasted >= GROWS_FOR
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rush_of_visitors_is_no_stuck_queue() {
        let is_stuck = |queues: &[u32], works: bool| {
            let mut backlog = Backlog::default();
            queues.iter().zip(1..).any(|(waiting, look)| {
                let now = Duration::from_secs(10 * look);
                backlog.record(*waiting, now * works.into(), now)
            })
        };
        assert!(is_stuck(&[0, 3, 6, 6], false) && is_stuck(&[2, 4, 6, 8, 10, 12], true));
        assert!(
            !is_stuck(&[50; 9], true)
                && !is_stuck(&[9, 20, 8, 30, 7], false)
                && !is_stuck(&[2; 9], false)
        );
    }
}
