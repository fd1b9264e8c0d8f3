//! Turns the samples of a service into its use of the processor and of memory.

use super::members::text;
use std::{path::Path, time::Duration};

/// It takes a further file for each process.
const MEMORY_EVERY: Duration = Duration::from_secs(55);
const PROCESSES_MAX: usize = 256;

#[derive(Debug, Clone, Copy, Default)]
pub struct Usage {
    /// Of one core, since the sample before.
    pub(crate) processor_percent: Option<f64>,
    pub memory_bytes: Option<u64>,
    /// The time of the latest sample, and the processor time that it has counted.
    latest: Option<(Duration, Duration)>,
    memory_due: Duration,
}

/// Without the cache, which the kernel takes back. This call blocks.
pub fn memory_of(proc: &Path, pids: impl Iterator<Item = i32>) -> u64 {
    let bytes_of = |pid: i32| {
        let status = text(proc, pid, "status");
        let value = |key: &str| {
            status
                .lines()
                .find_map(|it| it.strip_prefix(key)?.split_whitespace().next()?.parse::<u64>().ok())
        };
        1_024 * ["RssAnon:", "VmSwap:"].into_iter().filter_map(value).sum::<u64>()
    };
    pids.take(PROCESSES_MAX).map(bytes_of).sum()
}

impl Usage {
    /// After a restart, the processor time begins anew. That sample has no value.
    pub(super) fn add(&mut self, now: Duration, cpu_time: Duration, memory: impl FnOnce() -> u64) {
        self.processor_percent = self.latest.replace((now, cpu_time)).and_then(|(at, before)| {
            let passed = now.checked_sub(at).filter(|it| !it.is_zero())?;
            Some((1_000.0 * cpu_time.checked_sub(before)?.div_duration_f64(passed)).round() / 10.0)
        });
        if now >= self.memory_due || self.processor_percent.is_none() {
            (self.memory_bytes, self.memory_due) = (Some(memory()), now + MEMORY_EVERY);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_leaves_a_gap_and_memory_is_read_once_a_minute() {
        let mut usage = Usage::default();
        let seen = [(0, 5), (10, 10), (20, 1), (30, 21), (80, 21)].map(|(now, used)| {
            usage.add(Duration::from_secs(now), Duration::from_secs(used), || now);
            (usage.processor_percent, usage.memory_bytes.unwrap())
        });
        let expected = [(None, 0), (Some(50.0), 0), (None, 20), (Some(200.0), 20), (Some(0.0), 80)];
        assert_eq!(seen, expected);
    }
}
