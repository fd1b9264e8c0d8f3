//! The times of checks, for a caller of `Changes` that has no watcher.

use protocol::types::time::Timestamp;
use protocol_watch::internal::Times;
use std::collections::BTreeMap;

/// The last pass of each check, and its first failure since.
#[derive(Debug, Default)]
pub(crate) struct CheckTimes(BTreeMap<String, (Timestamp, Option<Timestamp>)>);

impl CheckTimes {
    pub(crate) fn record_pass(&mut self, check: &str, now: Timestamp) {
        self.0.insert(check.to_owned(), (now, None));
    }

    pub(crate) fn correct_last_pass(&mut self, check: &str, at: Timestamp) {
        if let Some((passed_at, None)) = self.0.get_mut(check) {
            *passed_at = at.min(*passed_at);
        }
    }

    pub(crate) fn record_failure(&mut self, check: &str, now: Timestamp) -> Times {
        let (passed_at, failed_at) = self.0.entry(check.to_owned()).or_insert((now, None));
        Times {
            passed_at: *passed_at,
            failed_at: *failed_at.get_or_insert(now),
            ..Times::default()
        }
    }
}
