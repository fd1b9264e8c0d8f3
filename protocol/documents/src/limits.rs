//! How much may be under repair at once.

use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// The blast radius: how much may be under repair at once. `None` means no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bounds {
    pub at_once: Option<u32>,
    pub per_hour: Option<u32>,
    /// Hosts under repair, in percent of all hosts that the runbook matches. One is always allowed.
    pub share_percent: Option<u32>,
    pub min_healthy_percent: Option<u32>,
    pub at_once_per_zone: Option<u32>,
}

impl Bounds {
    pub const NONE: Self = Self {
        at_once: None,
        per_hour: None,
        share_percent: None,
        min_healthy_percent: None,
        at_once_per_zone: None,
    };

    /// Applies to the whole mesh if there is no `[limits]` document. The minimum of healthy hosts
    /// does not apply to groups with fewer than [`GROUP_MIN`] hosts, where it would forbid every
    /// repair. It also does not apply to ladders and orders of an operator.
    pub const DEFAULT: Self =
        Self { share_percent: Some(10), min_healthy_percent: Some(51), ..Self::NONE };
}

/// The smallest group in which [`Bounds::DEFAULT`] demands healthy hosts.
pub const GROUP_MIN: u32 = 3;

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let limits = [
            (
                self.at_once,
                "",
                if self.at_once == Some(1) { " repair at once" } else { " repairs at once" },
            ),
            (
                self.per_hour,
                "",
                if self.per_hour == Some(1) { " repair per hour" } else { " repairs per hour" },
            ),
            (self.share_percent, "one host or ", " % at once"),
            (self.at_once_per_zone, "", " per zone at once"),
            (self.min_healthy_percent, "at least ", " % healthy"),
        ];
        let words = limits.into_iter().filter_map(|(limit, before, after)| {
            limit.map(|limit| format!("{before}{limit}{after}"))
        });
        let words = words.collect::<Vec<_>>().join(", ");
        f.write_str(if words.is_empty() { "none" } else { &words })
    }
}

/// The limits of the mesh. If several of them apply, the strictest wins. `default()` limits nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Limits {
    pub mesh: Bounds,
    pub per_label: BTreeMap<String, Bounds>,
    pub starts_without_quorum: bool,
}
