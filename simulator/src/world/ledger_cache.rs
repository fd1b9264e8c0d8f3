//! A cache for large meshes: replicas with the same ledger share the result of applying a log
//! entry.
//!
//! In a small mesh, every replica applies every entry itself, as real agents do. In a mesh of
//! thousands, this would create thousands of equal ledgers. A replica whose ledger differs does not
//! use the cache. The shared ledgers are compared with that of the Raft group, like all others.

use crate::invariants::observation::fingerprint;
use protocol::{
    agent::simulation::Applied,
    ledger::Ledger,
    record::{Entry, Position},
};
use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    rc::Rc,
    sync::{Arc, Weak},
};

/// The maximum number of cached entries. A host that is down keeps using its old ledger, so its
/// entries would otherwise never be removed.
const KEPT_MAX: usize = 1_024;

const FINGERPRINTS: usize = 64;

/// The cached results of applying entries, by log index.
#[derive(Debug, Default)]
pub(crate) struct LedgerCache {
    kept: BTreeMap<u64, Rc<Applied>>,
    /// The hashes of recent ledgers, by address. The weak reference prevents a new ledger from
    /// getting the same address.
    fingerprints: RefCell<VecDeque<(Weak<Ledger>, [u8; 32])>>,
    /// How often a cached result was used.
    pub(crate) taken_over: u64,
}

impl LedgerCache {
    /// Returns the result of applying this entry to a ledger. Returns `None` if the cached result
    /// belongs to a different ledger.
    pub(crate) fn apply(
        &mut self,
        before: &Arc<Ledger>,
        position: Position,
        entry: impl FnOnce() -> Option<Entry>,
    ) -> Option<Rc<Applied>> {
        let index = position.index;
        if let Some(known) = self.kept.get(&index) {
            let same = Arc::ptr_eq(known.before(), before);
            self.taken_over += u64::from(same);
            return same.then(|| Rc::clone(known));
        }
        let applied = Rc::new(Applied::new(Arc::clone(before), position, entry()));
        self.kept.insert(index, Rc::clone(&applied));
        self.tidy();
        Some(applied)
    }

    /// Removes old entries whose ledgers are no longer used by any host.
    fn tidy(&mut self) {
        while let Some(oldest) = self.kept.first_entry()
            && (Arc::strong_count(oldest.get().before()) == 1 || self.kept.len() > KEPT_MAX)
        {
            self.kept.pop_first();
        }
    }

    /// Returns the hash of a ledger. It is computed once for all hosts that share the ledger.
    pub(crate) fn fingerprint(&self, ledger: &Arc<Ledger>) -> [u8; 32] {
        let mut known = self.fingerprints.borrow_mut();
        let address = Arc::as_ptr(ledger);
        if let Some((_, print)) = known.iter().find(|(of, _)| Weak::as_ptr(of) == address) {
            return *print;
        }
        let print = fingerprint(ledger);
        known.push_back((Arc::downgrade(ledger), print));
        if known.len() > FINGERPRINTS {
            known.pop_front();
        }
        print
    }
}

#[cfg(test)]
mod tests {
    use crate::{scenario::parse::read, world::state::World};
    use std::path::Path;

    /// These scenarios contain snapshots, crashes, lost writes and elections, which sharing could
    /// affect.
    #[test]
    #[ignore = "slow"]
    fn ledger_cache_does_not_change_the_history() {
        for scenario in ["chaos", "chaos-workflow", "rolling-restart"] {
            let path = format!("{}/../scenarios/{scenario}.toml", env!("CARGO_MANIFEST_DIR"));
            let mut scenario = read(Path::new(&path)).unwrap();
            scenario.lasts = scenario.lasts.min(std::time::Duration::from_secs(60));
            for seed in 0..4 {
                let digest = |shares: bool| {
                    let mut world = World::new(&scenario, seed, false);
                    world.raft.is_large = shares;
                    world.run();
                    assert_eq!(world.violation, None);
                    (world.trace.digest(), world.ledger_cache.taken_over)
                };
                let (alone, none) = digest(false);
                let (shared, some) = digest(true);
                assert_eq!(alone, shared, "{} with seed {seed}", scenario.name);
                assert!(none == 0 && some > 0, "{some} entries were shared");
            }
        }
    }
}
