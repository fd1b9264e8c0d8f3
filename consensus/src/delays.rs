//! Measures how slow the disk and the other voters are. The time limits of the group grow with that.
//!
//! openraft neither sends nor answers while it waits for the disk. With fixed limits, a group of slow disks would never
//! keep a leader. Each voter goes by its own disk, so voters with fast disks still replace a slow leader.

use parking_lot::{Mutex, MutexGuard};
use protocol_types::id::PeerId;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// A heartbeat can wait for a checkpoint and an entry on both hosts.
const SYNCS_PER_HEARTBEAT: u32 = 6;

/// No time limit grows by more.
pub(crate) const MARGIN_MAX: Duration = Duration::from_secs(6);

/// More new entries between two timers show a busy leader. Each further one gives it [`MARGIN_PER_ENTRY`].
const CALM_ENTRIES_MAX: u64 = 8;
const MARGIN_PER_ENTRY: Duration = Duration::from_millis(500);

/// How long a slow answer counts.
const REMEMBERED_FOR: Duration = Duration::from_secs(20);

/// Clones share the measurements.
#[derive(Debug, Clone, Default)]
pub(crate) struct Delays(Arc<Mutex<Measured>>);

#[derive(Debug, Default)]
struct Measured {
    latest_writes: [Duration; 2],
    writing_since: Option<Instant>,
    /// The extra time for a busy leader. It halves after 69 calm timers, which take 17 seconds.
    load_margin: Duration,
    /// The slowest recent answer of each member, and when it came.
    answers: BTreeMap<PeerId, (Duration, Instant)>,
}

impl Delays {
    fn lock(&self) -> MutexGuard<'_, Measured> {
        self.0.lock()
    }

    /// One slow write is chance, unless it is a vote: the election can't wait for a second one.
    pub(crate) async fn time_write<T>(&self, is_vote: bool, write: impl Future<Output = T>) -> T {
        let began = Instant::now();
        self.lock().writing_since = Some(began);
        let result = write.await;
        let (took, mut measured) = (began.elapsed(), self.lock());
        measured.latest_writes = [if is_vote { took } else { measured.latest_writes[1] }, took];
        measured.writing_since = None;
        result
    }

    pub(crate) fn answered(&self, peer: PeerId, took: Duration) {
        let answers = &mut self.lock().answers;
        answers.retain(|other, (slowest, at)| {
            at.elapsed() < REMEMBERED_FOR && (*other != peer || *slowest > took)
        });
        answers.entry(peer).or_insert((took, Instant::now()));
    }

    /// If the timers of this voter are late, so are those of the leader, which has more to do.
    /// The leader alone can also be late, while it works on many `entries`.
    pub(crate) fn woke_up(&self, late: Duration, entries: u64) {
        let surplus = u32::try_from(entries.saturating_sub(CALM_ENTRIES_MAX)).unwrap_or(u32::MAX);
        let margin = &mut self.lock().load_margin;
        *margin =
            (*margin * 99 / 100).max(late * 20).max(MARGIN_PER_ENTRY * surplus).min(MARGIN_MAX);
    }

    pub(crate) fn load_margin(&self) -> Duration {
        self.lock().load_margin
    }

    pub(crate) fn write_time(&self) -> Duration {
        let measured = self.lock();
        let [earlier, later] = measured.latest_writes;
        earlier
            .min(later)
            .max(measured.writing_since.map_or(Duration::ZERO, |since| since.elapsed()))
    }

    /// A follower adds this to its wait for a heartbeat.
    pub(crate) fn own_margin(&self) -> Duration {
        (self.write_time() * SYNCS_PER_HEARTBEAT + self.load_margin()).min(MARGIN_MAX)
    }

    /// A leader or candidate adds this to its wait for answers.
    pub(crate) fn margin(&self) -> Duration {
        let slowest = self
            .lock()
            .answers
            .values()
            .filter(|(_, at)| at.elapsed() < REMEMBERED_FOR)
            .map(|(took, _)| *took)
            .max();
        (slowest.unwrap_or_default() * 2).clamp(self.own_margin(), MARGIN_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn burst_of_entries_gives_a_margin_that_outlasts_a_stall_and_then_fades() {
        let delays = Delays::default();
        let after = |timers, entries| {
            (0..timers).for_each(|_| delays.woke_up(Duration::ZERO, entries));
            delays.own_margin().as_millis()
        };
        assert_eq!(after(100, 3), 0, "ten writes per second");
        assert_eq!(after(1, 20), 6_000);
        assert!(after(16, 0) > 5_000);
        assert!(after(400, 3) < 100);
    }
}
