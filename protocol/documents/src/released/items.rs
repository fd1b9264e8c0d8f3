//! Checks that cover many items: all units, containers or file systems that match a pattern.

use crate::{Check, DiskProbe, Probe, host_probes::ItemRules, spec::ItemsSpec};

pub use crate::spec::items::{ITEMS_USUAL, wildcard_fits};

/// The items that a check covers.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Items<'a> {
    /// The probe with the pattern in the place of a name.
    pub probe: &'a Probe,
    pub pattern: &'a str,
    pub except: &'a [String],
    pub max: u32,
}

impl Probe {
    /// `None` if the probe is about one thing.
    pub fn items(&self) -> Option<Items<'_>> {
        let pattern = if let Self::Each(probe, ItemRules { except, max }) = self {
            return Some(Items { except, max: *max, ..probe.items()? });
        } else if let Self::UnitWith { name, .. } = self {
            name
        } else if let Self::Container(container) = self {
            &container.name
        } else {
            &self.disk()?.path
        };
        pattern.contains('*').then_some(Items {
            probe: self,
            pattern,
            except: &[],
            max: ITEMS_USUAL,
        })
    }

    pub(crate) const fn disk(&self) -> Option<&DiskProbe> {
        if let Self::Disk(disk) | Self::Mount(disk) | Self::DiskWith(disk, _) = self {
            Some(disk)
        } else {
            None
        }
    }
}

impl Items<'_> {
    /// As for `systemctl`, the name of a service may lack its type.
    pub fn covers(&self, item: &str) -> bool {
        let Self { probe, pattern, except, max } = *self;
        ItemsSpec { probe: &probe.to_spec(), pattern, each: None, except, max }.covers(item)
    }
}

impl Check {
    /// The check of one item. `None` if this check doesn't cover it.
    pub fn for_item(&self, item: &str) -> Option<Self> {
        Some(self.to_spec().for_item(item)?.to_released())
    }
}
