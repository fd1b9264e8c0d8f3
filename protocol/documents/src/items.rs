//! Checks that cover many items: all units, containers or file systems that match a pattern.

use crate::{Check, DiskProbe, Probe, host_probes::ItemRules};

/// The default of `max_items`. The verdicts of so many items take a third of a health report.
pub const ITEMS_USUAL: u32 = 100;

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
        let short =
            item.strip_suffix(".service").filter(|_| matches!(self.probe, Probe::UnitWith { .. }));
        let fits = |pattern: &str| {
            [item].into_iter().chain(short).any(|name| wildcard_fits(pattern, name))
        };
        // An item must not be a pattern itself.
        fits(self.pattern) && !self.except.iter().any(|one| fits(one)) && !item.contains('*')
    }
}

/// Only `*` is special, because names of units and paths can contain `?` and `[`.
pub fn wildcard_fits(pattern: &str, text: &str) -> bool {
    let parts: Vec<String> = pattern.split('*').map(glob::Pattern::escape).collect();
    let mut escaped = parts.join("*");
    while escaped.contains("**") {
        escaped = escaped.replace("**", "*");
    }
    glob::Pattern::new(&escaped).is_ok_and(|pattern| pattern.matches(text))
}

impl Check {
    /// The check of one item. `None` if this check doesn't cover it.
    pub fn for_item(&self, item: &str) -> Option<Self> {
        let items = self.probe.items().filter(|items| items.covers(item))?;
        let mut probe = items.probe.clone();
        if let Probe::UnitWith { name, .. } = &mut probe {
            item.clone_into(name);
        } else if let Probe::Container(container) = &mut probe {
            item.clone_into(&mut container.name);
        } else if let Probe::Disk(disk) | Probe::Mount(disk) | Probe::DiskWith(disk, _) = &mut probe
        {
            item.clone_into(&mut disk.path);
        }
        Some(Self {
            name: self.name.with_item(item)?,
            probe,
            overrides: Vec::new(),
            ..self.clone()
        })
    }
}
