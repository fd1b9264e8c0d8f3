//! The items that only a few hosts get: incidents, alerts, pauses and the like.

use super::item::Item;
use protocol_types::id::PeerId;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Follows one collection of the ledger. An element with the key `K` can become an item for several hosts.
#[derive(Debug)]
pub(super) struct HostItems<K, V> {
    sources: BTreeMap<K, (V, Vec<PeerId>)>,
    by_host: BTreeMap<PeerId, BTreeMap<K, Arc<Item>>>,
}

pub(super) type Placed = BTreeMap<PeerId, Arc<Item>>;

pub(super) fn for_hosts(item: Item, hosts: impl IntoIterator<Item = PeerId>) -> Placed {
    let item = Arc::new(item);
    hosts.into_iter().map(|host| (host, Arc::clone(&item))).collect()
}

impl<K, V> Default for HostItems<K, V> {
    fn default() -> Self {
        Self { sources: BTreeMap::new(), by_host: BTreeMap::new() }
    }
}

impl<K: Ord + Clone, V: PartialEq + Clone> HostItems<K, V> {
    pub(super) fn of(&self, host: PeerId) -> impl Iterator<Item = &Arc<Item>> {
        self.by_host.get(&host).into_iter().flat_map(BTreeMap::values)
    }

    /// Places the elements that have changed, or all of them if `is_stale`. `current` must be in the order of its keys.
    /// Returns the hosts whose items differ now.
    pub(super) fn follow<'a>(
        &mut self,
        current: impl IntoIterator<Item = (&'a K, &'a V)>,
        is_stale: bool,
        place: impl Fn(&K, &V) -> Placed,
    ) -> BTreeSet<PeerId>
    where
        K: 'a,
        V: 'a,
    {
        let (mut known, mut changes) = (self.sources.iter().peekable(), Vec::new());
        for (key, value) in current {
            while let Some((gone, _)) = known.next_if(|(other, _)| *other < key) {
                changes.push((gone.clone(), None));
            }
            if known
                .next_if(|(other, _)| *other == key)
                .is_none_or(|(_, (old, _))| is_stale || old != value)
            {
                changes.push((key.clone(), Some(value)));
            }
        }
        changes.extend(known.map(|(gone, _)| (gone.clone(), None)));
        let mut affected = BTreeSet::new();
        for (key, value) in changes {
            let placed = value.map(|value| place(&key, value)).unwrap_or_default();
            let before = self.sources.remove(&key).map(|(_, hosts)| hosts).unwrap_or_default();
            for host in before.into_iter().filter(|host| !placed.contains_key(host)) {
                self.by_host.entry(host).or_default().remove(&key);
                affected.insert(host);
            }
            self.sources.extend(
                value.map(|value| (key.clone(), (value.clone(), placed.keys().copied().collect()))),
            );
            for (host, item) in placed {
                if self.by_host.entry(host).or_default().insert(key.clone(), Arc::clone(&item))
                    != Some(item)
                {
                    affected.insert(host);
                }
            }
        }
        affected
    }
}
