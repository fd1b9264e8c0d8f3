//! Pauses between retries. They grow and differ, so that many hosts don't keep a busy one down together.

use std::time::Duration;

const LONGEST: Duration = Duration::from_secs(1);

/// It doubles with every third failure.
pub fn pause(first: Duration, failures: u64) -> Duration {
    let longest = (first * (1 << (failures / 3).min(8))).min(LONGEST);
    rand::random_range(longest / 2..=longest)
}
