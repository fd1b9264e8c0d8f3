//! Measures the history, and removes the oldest incidents.

use crate::{
    Ledger,
    history_size::{GROWTH_BYTES_MAX, HISTORY_BYTES_MAX},
};
use protocol_records::Entry;
use protocol_types::feature::Feature;
use protocol_types::{codec, time::Timestamp};

/// What a record adds to an incident beside its own content, such as entries of the timeline.
const OVERHEAD_BYTES: u64 = 64;

pub(crate) fn count_history_bytes(ledger: &mut Ledger, entry: &Entry, at: Timestamp) {
    if !ledger.has(Feature::HistoryBytes) {
        return;
    }
    let growth = &mut ledger.history_growth;
    if entry.record.incident().is_some() {
        growth.bytes += codec::size(&entry.record) + OVERHEAD_BYTES;
    }
    if let Some((id, newest)) = ledger.incidents.all.last_key_value()
        && growth.newest.replace(*id) != Some(*id)
    {
        growth.bytes += codec::size(newest);
    }
    if growth.bytes >= GROWTH_BYTES_MAX {
        growth.bytes = 0;
        let mut bytes = codec::size(&ledger.incidents.all);
        while bytes > HISTORY_BYTES_MAX
            && let Some(gone) = ledger.incidents.forget_oldest(at)
        {
            bytes = bytes.saturating_sub(codec::size(&gone));
        }
    }
}
