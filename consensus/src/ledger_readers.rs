//! Avoids copies of a large ledger. With a full history, one takes a second and hundreds of megabytes.

use protocol_ledger::Ledger;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// A ledger with fewer incidents is copied within some milliseconds.
const LARGE_FROM: usize = 5_000;
/// Encoding a ledger takes less, also on a busy host.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// Waits until a change of the ledger needs no long copy, or until that seems to be the shorter way.
pub async fn wait_for_readers(current: impl Fn() -> Arc<Ledger>) {
    // The owner has one reference, and this function another.
    let is_read = |ledger: Arc<Ledger>| {
        ledger.incidents().len() >= LARGE_FROM && Arc::strong_count(&ledger) > 2
    };
    let began = Instant::now();
    while is_read(current()) && began.elapsed() < WAIT_MAX {
        sleep(Duration::from_millis(5)).await;
    }
}
