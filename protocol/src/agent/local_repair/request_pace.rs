//! Spreads the requests for new budgets in a large mesh.
//!
//! A slice doesn't show whether a budget is free. So a host asks soon, and less often after each refusal.

use crate::types::id::Name;
use std::{collections::BTreeMap, time::Duration};

/// Each host of the mesh delays the first request by up to this time. The leader gets about 100 per second at most.
const FIRST_MILLIS: u64 = 10;
const DOUBLINGS_MAX: u32 = 6;

/// For each check that lacks a budget: how often this host has asked, and when it may ask next.
#[derive(Debug, Clone, Default)]
pub(super) struct RequestPace(BTreeMap<Name, (u32, Duration)>);

impl RequestPace {
    /// Counts a request if one is due.
    pub(super) fn allows(&mut self, check: &Name, now: Duration, hosts: u64, random: u64) -> bool {
        let after =
            |asked: u32| now + Duration::from_millis(random % ((hosts * FIRST_MILLIS) << asked));
        let (asked, due) = self.0.entry(check.clone()).or_insert((0, after(0)));
        let is_due = *due <= now;
        if is_due {
            *asked = DOUBLINGS_MAX.min(*asked + 1);
            *due = after(*asked);
        }
        is_due
    }

    pub(super) fn retain(&mut self, lacks_budget: impl Fn(&Name) -> bool) {
        self.0.retain(|check, _| lacks_budget(check));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unluckiest_of_15000_hosts_asks_within_minutes_and_then_less_often() {
        let mut pace = RequestPace::default();
        for _budget in 0..2 {
            let asks = |second: &u64| {
                pace.allows(&Name::LEAST, Duration::from_secs(*second), 15_000, 9_599_999)
            };
            assert_eq!(
                (0..30_000).filter(asks).collect::<Vec<_>>(),
                [150, 450, 1_050, 2_250, 4_650, 9_450, 19_050, 28_650]
            );
            pace.retain(|_| false);
        }
    }
}
