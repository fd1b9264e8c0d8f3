//! Keeps the output about many hosts short. JSON always has everything.

use super::message;
use protocol::text::counted;
use std::{
    sync::{
        Mutex,
        mpsc::{self, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

/// The longest list for people.
pub(in crate::cli) const ROWS_MAX: usize = 40;
const LINE_EVERY: Duration = Duration::from_secs(1);
const WAIT_LINE_EVERY: Duration = Duration::from_secs(10);

/// The line that follows the first [`ROWS_MAX`] of so many rows. Empty if those are all.
pub(in crate::cli) fn rest(count: usize, noun: &str, hint: &str) -> String {
    match count.saturating_sub(ROWS_MAX) {
        0 => String::new(),
        more => format!("… and {}: {hint}\n", counted(more, &format!("other {noun}"))),
    }
}

/// The names for one cell of a table, or only their number.
pub(in crate::cli) fn names(hosts: &[impl ToString]) -> Vec<String> {
    if hosts.len() > ROWS_MAX {
        return vec![counted(hosts.len(), "host")];
    }
    hosts.iter().map(ToString::to_string).collect()
}

/// Shortens a long list to its first problems. Also returns the line that follows them.
pub(in crate::cli) fn notable<T>(
    mut rows: Vec<T>,
    is_well: impl Fn(&T) -> bool,
) -> (Vec<T>, String) {
    if rows.len() > ROWS_MAX {
        rows.retain(|row| !is_well(row));
    }
    let rest = rest(rows.len(), "host", "see --json");
    rows.truncate(ROWS_MAX);
    (rows, rest)
}

/// Reports the work on many hosts, from any thread.
pub(in crate::cli) struct Progress {
    hosts: usize,
    said_at: Mutex<Instant>,
}

impl Progress {
    pub(in crate::cli) fn of(hosts: usize) -> Self {
        Self { hosts, said_at: Mutex::new(Instant::now()) }
    }

    /// Prints each line for a few hosts, and otherwise one per second.
    pub(in crate::cli) fn step(&self, line: impl FnOnce() -> String) {
        if self.hosts > ROWS_MAX { self.if_long(line) } else { message(&line()) }
    }

    /// Prints nothing in the first second, and then one line per second.
    pub(in crate::cli) fn if_long(&self, line: impl FnOnce() -> String) {
        if let Ok(mut at) = self.said_at.try_lock()
            && at.elapsed() >= LINE_EVERY
        {
            *at = Instant::now();
            message(&line());
        }
    }
}

/// Shows that one long request goes on.
pub(in crate::cli) fn while_waiting<T>(whom: &str, work: impl FnOnce() -> T) -> T {
    let (running, ended) = mpsc::channel::<()>();
    std::thread::scope(|threads| {
        threads.spawn(move || {
            let began = Instant::now();
            while ended.recv_timeout(WAIT_LINE_EVERY) == Err(RecvTimeoutError::Timeout) {
                message(&format!("waiting for {whom}: {} s so far", began.elapsed().as_secs()));
            }
        });
        let _ends_with_the_work = running;
        work()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_list_shows_only_what_needs_attention_and_counts_the_rest() {
        let of =
            |count: usize, every: usize| notable(Vec::from_iter(1..=count), |it| it % every != 0);
        assert_eq!(of(3, 2), (vec![1, 2, 3], String::new()));
        assert_eq!(of(15_000, 7_000), (vec![7_000, 14_000], String::new()));
        let (rows, rest) = of(1_000, 10);
        assert_eq!((rows.len(), &*rest), (ROWS_MAX, "… and 60 other hosts: see --json\n"));
    }
}
