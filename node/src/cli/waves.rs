//! Splits the hosts of an upgrade into waves, and works on several hosts at the same time.

use std::{
    ops::Range,
    sync::atomic::{AtomicUsize, Ordering},
};

pub(super) const AT_ONCE_MIN: usize = 16;

/// Each host takes a thread, and one of the agent's 128 connections.
const AT_ONCE_MAX: usize = 96;

/// How many of so many hosts may restart at the same time.
pub(super) fn at_once(hosts: usize) -> usize {
    (hosts / 100).clamp(AT_ONCE_MIN, AT_ONCE_MAX)
}

/// The places of the hosts in each wave. The waves double up to a tenth of the hosts. Each host that
/// `goes_alone` gets a separate wave.
pub(super) fn split(goes_alone: &[bool]) -> Vec<Range<usize>> {
    let (mut waves, mut start, mut size) = (Vec::new(), 0, 1);
    while start < goes_alone.len() {
        let count =
            goes_alone[start..].iter().take(size).take_while(|alone| !**alone).count().max(1);
        waves.push(start..start + count);
        (start, size) = (start + count, (size * 2).min(goes_alone.len() / 10).max(1));
    }
    waves
}

/// The results have the order of the hosts. A slow host delays no other one.
pub(super) fn each<T: Sync, R: Send>(
    hosts: &[T],
    at_once: usize,
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let take = || {
        let place = next.fetch_add(1, Ordering::Relaxed);
        Some((place, work(hosts.get(place)?)))
    };
    let mut results: Vec<(usize, R)> = std::thread::scope(|threads| {
        let start = |_| threads.spawn(|| Vec::from_iter(std::iter::from_fn(take)));
        let running = Vec::from_iter((0..at_once.min(hosts.len())).map(start));
        running
            .into_iter()
            .flat_map(|thread| {
                thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            })
            .collect()
    });
    results.sort_by_key(|(place, _)| *place);
    results.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;

    #[test]
    fn waves_double_up_to_a_tenth_and_voters_go_alone() {
        let sizes = |count| {
            let alone = Vec::from_iter((0..count).map(|host| host + 3 >= count));
            Vec::from_iter(split(&alone).iter().map(Range::len))
        };
        assert_eq!(sizes(19), [1; 19]);
        assert_eq!(sizes(100), [1, 2, 4, 8, 10, 10, 10, 10, 10, 10, 10, 10, 2, 1, 1, 1]);
    }

    #[test]
    fn slow_host_does_not_hold_back_the_next_ones() {
        let (hosts, meeting) = (Vec::from_iter(0..10), Barrier::new(2));
        let work = |host: &u8| {
            if [0, 9].contains(host) {
                meeting.wait();
            }
            *host
        };
        assert_eq!(each(&hosts, 2, work), hosts);
    }
}
