//! Avoids copies of a large ledger. With a full history, one takes a second and hundreds of megabytes.

use protocol_ledger::Ledger;
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// A ledger with fewer incidents is copied within some milliseconds.
const LARGE_FROM: usize = 5_000;
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// Ten seconds, and more on a host whose timers are late. Its readers are slow, but a copy would be as well.
const LOOKS_MAX: u32 = 2_000;

/// Waits until a change of the ledger needs no long copy, or until that seems to be the shorter way.
pub async fn wait_for_readers(current: impl Fn() -> Arc<Ledger>) {
    // The owner has one reference, and this function another.
    let is_read = |ledger: Arc<Ledger>| {
        ledger.incidents().len() >= LARGE_FROM && Arc::strong_count(&ledger) > 2
    };
    for _ in 0..LOOKS_MAX {
        if !is_read(current()) {
            return;
        }
        sleep(LOOK_EVERY).await;
    }
}
