//! The items of checks with a pattern. The check itself only lists them, and each one is scheduled
//! as a separate check.
//!
//! An item leaves the list when it stops, which may be its failure. So it is only dropped after it
//! has passed once more, and when it has no open incident.

use super::CheckScheduler;
use crate::{
    document::Check,
    types::{id::Name, verdict::Verdict},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// With more items than this, a frequent check runs less often. That bounds its cost.
const ITEMS_PER_INTERVAL: usize = 100;

/// The items of each check, and since when they have not been listed.
#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct KnownItems(BTreeMap<Name, BTreeMap<Name, Option<Duration>>>);

impl KnownItems {
    /// Adds the checks of all items.
    pub(super) fn expand(&mut self, checks: &mut Vec<Check>) {
        self.0.retain(|name, _| checks.iter().any(|check| check.name == *name));
        let mut expanded = Vec::new();
        for check in checks.iter() {
            let Some(items) = self.0.get_mut(&check.name) else { continue };
            let mut check = check.clone();
            if check.probe.is_frequent() && check.max_items.is_none() {
                let factor =
                    u32::try_from(items.len().div_ceil(ITEMS_PER_INTERVAL).max(1)).unwrap_or(1);
                (check.every, check.stale_after) =
                    (check.every * factor, check.stale_after * factor);
            }
            items.retain(|name, _| {
                let of_item = name.item().and_then(|item| check.for_item(item));
                of_item.map(|of_item| expanded.push(of_item)).is_some()
            });
        }
        checks.extend(expanded);
    }

    /// Takes a new list. `open` are the checks with an incident on this host. Returns whether the items have changed.
    pub(super) fn update<'a>(
        &mut self,
        checks: &CheckScheduler,
        (check, items): (&Name, &[String]),
        open: impl Iterator<Item = &'a Name>,
        mono: Duration,
    ) -> bool {
        let Some(rules) = checks.tracked.get(check).and_then(|one| one.check.items()) else {
            return false;
        };
        let max = usize::try_from(rules.max).unwrap_or(usize::MAX);
        let covered = items.iter().filter(|item| rules.covers(item));
        let listed: BTreeSet<Name> =
            covered.filter_map(|item| check.with_item(item)).take(max).collect();
        let open: BTreeSet<&Name> =
            open.filter(|name| name.item().is_some() && name.base() == *check).collect();
        let known = self.0.entry(check.clone()).or_default();
        let before: Vec<Name> = known.keys().cloned().collect();
        known.retain(|name, unlisted| {
            *unlisted = (!listed.contains(name)).then(|| unlisted.unwrap_or(mono));
            let (Some(since), Some(tracked)) = (*unlisted, checks.tracked.get(name)) else {
                return true;
            };
            let passes = tracked.state.as_ref().is_some_and(|state| state.verdict == Verdict::Pass);
            let is_well = passes && tracked.bad_in_row == 0 && tracked.began >= Some(since);
            !is_well || open.contains(name)
        });
        // Items that keep failing must not pile up.
        let room = (2 * max).saturating_sub(known.len());
        let new: Vec<Name> =
            listed.into_iter().filter(|name| !known.contains_key(name)).take(room).collect();
        for name in new.into_iter().chain(open.into_iter().cloned()) {
            known.entry(name).or_default();
        }
        !known.keys().eq(&before)
    }
}
