//! Counts rejected connections and requests between two writes to the audit log.
//!
//! Equal rejections become one entry with a count. If too many differ, they are counted without
//! their callers. So a flood needs little memory and disk space, and the sum stays correct.

use crate::types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How many different entries one kind can have. A flood of one kind doesn't hide the others.
const ENTRIES_PER_KIND: usize = 16;

/// The maximum length of a text, which an attacker may have chosen.
pub const TEXT_BYTES_MAX: usize = 160;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rejection {
    /// The time of the first one.
    pub at: Timestamp,
    pub count: u64,
    /// A fixed word, such as `not_in_roster` or `http`.
    pub kind: String,
    /// An address, a host or a local user.
    pub caller: String,
    pub reason: String,
}

#[derive(Debug, Clone, Default)]
pub struct Rejections(BTreeMap<&'static str, Vec<Rejection>>);

impl Rejections {
    pub fn add(&mut self, at: Timestamp, kind: &'static str, caller: &str, reason: &str) {
        let [caller, reason] =
            [caller, reason].map(|text| &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]);
        let entries = self.0.entry(kind).or_default();
        let same = entries.iter().position(|one| one.caller == caller && one.reason == reason);
        if let Some(entry) = entries.get_mut(same.unwrap_or(ENTRIES_PER_KIND)) {
            entry.count += 1;
            return;
        }
        let is_full = entries.len() == ENTRIES_PER_KIND;
        let (caller, reason) =
            if is_full { ("others", "too many to list") } else { (caller, reason) };
        let [kind, caller, reason] = [kind, caller, reason].map(str::to_owned);
        entries.push(Rejection { at, count: 1, kind, caller, reason });
    }

    pub fn oldest_first(&self) -> Vec<Rejection> {
        let mut entries: Vec<Rejection> = self.0.values().flatten().cloned().collect();
        entries.sort_by_key(|entry| entry.at);
        entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flood_is_counted_in_few_entries_and_hides_no_other_kind() {
        let (mut rejections, long) = (Rejections::default(), "é".repeat(500));
        for number in 0..100_000 {
            rejections.add(Timestamp::from_millis(1), "http", &(number / 2).to_string(), &long);
        }
        rejections.add(Timestamp::from_millis(2), "control", "user 1000", "no");
        let entries = rejections.oldest_first();
        assert_eq!(entries.len(), ENTRIES_PER_KIND + 2);
        assert_eq!(entries.iter().map(|entry| entry.count).sum::<u64>(), 100_001);
        assert_eq!((entries[0].count, entries[0].reason.len()), (2, TEXT_BYTES_MAX));
        assert_eq!(entries[ENTRIES_PER_KIND + 1].caller, "user 1000");
    }
}
