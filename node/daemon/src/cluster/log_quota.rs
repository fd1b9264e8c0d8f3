//! Limits how much each member can write to the log, so that a faulty or compromised one cannot fill
//! the memory and the disks of all hosts.
//!
//! Each member has a token bucket for records and one for bytes. Its own reports have separate
//! buckets from the events of other systems. So a flood of alerts does not delay the result of a
//! repair.
//!
//! Nothing is lost if a bucket is empty: the leader postpones the record, and the sender tries again
//! after the given time. Meanwhile, the HTTP interface collects more events for the next record.
//!
//! Honest hosts hardly ever wait:
//!
//! - The HTTP interface writes at most two records per second with events of jobs, of 256 KiB each.
//!   This is exactly [`BYTES_PER_MINUTE`].
//! - During a flood of 10,000 alerts per second, it wrote 45 records per second.
//! - [`BYTES_AT_ONCE`] is enough for four sets of documents of the largest size, or for 10,000
//!   alerts of 1.6 kB, which is the largest number of active alerts.
//! - [`RECORDS_AT_ONCE`] is enough if a host reports the results of hundreds of repairs at once.

use parking_lot::Mutex;
use protocol::{record::Record, types::id::PeerId};
use std::{collections::BTreeMap, time::Duration};

const RECORDS_AT_ONCE: u32 = 1_000;

const RECORDS_PER_SECOND: u32 = 100;

const BYTES_AT_ONCE: u64 = 16 << 20;

const BYTES_PER_MINUTE: u64 = 30 << 20;

/// A member has written too much, and must wait.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "this host writes too much to the log; on average, {RECORDS_PER_SECOND} records per second and {} MiB per minute are allowed",
    BYTES_PER_MINUTE >> 20
)]
pub(crate) struct QuotaUsedUp {
    /// When there is room for the record.
    pub(crate) after: Duration,
}

/// Where the content of a record comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    Host,
    /// Alerts, and events of jobs.
    OtherSystems,
}

impl Origin {
    const fn of(record: &Record) -> Self {
        if matches!(record, Record::AlertEventsReceived { .. } | Record::JobEventsReceived { .. }) {
            Self::OtherSystems
        } else {
            Self::Host
        }
    }
}

/// The buckets of a member. Each is stored as the time at which it is full again.
#[derive(Debug, Clone, Copy, Default)]
struct Buckets {
    records: Duration,
    bytes: Duration,
    /// How many records were postponed.
    postponed: u64,
}

#[derive(Debug, Default)]
pub(crate) struct LogQuota(Mutex<BTreeMap<(PeerId, Origin), Buckets>>);

impl LogQuota {
    /// Takes a record of this size from the member's buckets. `now` is the monotonic time.
    ///
    /// # Errors
    /// [`QuotaUsedUp`] if the member must wait. Nothing is taken then.
    pub(crate) fn take(
        &self,
        member: PeerId,
        record: &Record,
        bytes: usize,
        now: Duration,
    ) -> Result<(), QuotaUsedUp> {
        let mut members = self.0.lock();
        let buckets = members.entry((member, Origin::of(record))).or_default();
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        let records = buckets.records.max(now) + time_for_records(1);
        let bytes = buckets.bytes.max(now) + time_for_bytes(bytes);
        let after = records
            .saturating_sub(now + time_for_records(RECORDS_AT_ONCE))
            .max(bytes.saturating_sub(now + time_for_bytes(BYTES_AT_ONCE)));
        if after.is_zero() {
            (buckets.records, buckets.bytes) = (records, bytes);
            return Ok(());
        }
        buckets.postponed += 1;
        // Logs the 1st, 2nd, 4th, 8th, … record, so that a faulty member cannot flood the log.
        if buckets.postponed.is_power_of_two() {
            let total = buckets.postponed;
            tracing::warn!(%member, total, "a host writes too much to the log; its records are postponed");
        }
        Err(QuotaUsedUp { after })
    }
}

/// How long it takes until a bucket has room for so many records again.
fn time_for_records(count: u32) -> Duration {
    Duration::from_secs(1) * count / RECORDS_PER_SECOND
}

fn time_for_bytes(bytes: u64) -> Duration {
    Duration::from_nanos(bytes.saturating_mul(60_000_000_000) / BYTES_PER_MINUTE)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBER: PeerId = PeerId::from_random(7);
    const OWN: Record = Record::PeerStopped { peer: MEMBER };
    const ALERTS: Record = Record::AlertEventsReceived { words: Vec::new() };
    const START: Duration = Duration::from_secs(5);

    /// How many records of this size the quota permits at this time.
    fn taken(quota: &LogQuota, bytes: usize, now: Duration) -> usize {
        (0..5_000).take_while(|_| quota.take(MEMBER, &OWN, bytes, now).is_ok()).count()
    }

    #[test]
    fn quota_allows_a_burst_and_then_a_steady_rate() {
        let quota = LogQuota::default();
        assert_eq!(taken(&quota, 100, START), 1_000);
        let refused = quota.take(MEMBER, &OWN, 100, START).unwrap_err();
        assert_eq!(refused.after, Duration::from_millis(10));
        let why = "100 records per second and 30 MiB per minute are allowed";
        assert!(refused.to_string().contains(why), "{refused}");
        // After the given time, there is room for this record.
        assert_eq!(taken(&quota, 100, START + refused.after), 1);
        assert_eq!(taken(&quota, 100, START + refused.after + Duration::from_secs(1)), 100);
        assert_eq!(taken(&quota, 100, START + Duration::from_secs(60)), 1_000);
    }

    #[test]
    fn large_records_are_limited_by_total_size() {
        let quota = LogQuota::default();
        assert_eq!(taken(&quota, 4 << 20, START), 4);
        let refused = quota.take(MEMBER, &OWN, 4 << 20, START).unwrap_err();
        assert_eq!(refused.after, Duration::from_secs(8));
        assert_eq!(taken(&quota, 4 << 20, START + refused.after), 1);
        // The events of all jobs that one HTTP interface can accept.
        let quota = LogQuota::default();
        let half_seconds = (0..1_000).map(|turn| START + Duration::from_millis(500) * turn);
        for now in half_seconds {
            assert_eq!(quota.take(MEMBER, &OWN, 256 << 10, now), Ok(()));
        }
    }

    #[test]
    fn flood_of_alerts_does_not_block_own_reports_or_other_members() {
        let quota = LogQuota::default();
        while quota.take(MEMBER, &ALERTS, 100_000, START).is_ok() {}
        assert_eq!(quota.take(MEMBER, &OWN, 100, START), Ok(()));
        assert_eq!(quota.take(PeerId::from_random(8), &ALERTS, 100, START), Ok(()));
    }
}
