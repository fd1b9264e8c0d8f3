//! Keeps the history up to date. While nothing changes, it only holds a fingerprint of the last scan in memory.

use super::{
    logs::LogSizes,
    scan::{Copies, Walk},
    store::{HISTORY, SERVICES, Store, hash_of},
};
use protocol::types::time::Timestamp;
use protocol_changes::{History, Role, Root, Scope, Services, Sighting, State, Subject};
use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{Hash, Hasher},
    io,
    path::PathBuf,
};

#[derive(Debug, Default)]
pub(super) struct Recorder {
    pub(super) services: Services,
    pub(super) sizes: LogSizes,
    /// The roots that are scanned even if no service has them.
    pub(super) roots: BTreeSet<Root>,
    /// When each service has last got a change that it has not loaded.
    pub(super) pending: BTreeMap<String, (Timestamp, Subject)>,
    /// The hash of each text of the host, and the texts that are not stored yet.
    hashes: BTreeMap<Subject, String>,
    unsaved: BTreeMap<Subject, String>,
    fingerprint: Option<u64>,
    scanned_at: Timestamp,
    has_warned: bool,
}

impl Recorder {
    pub(super) fn open(store: &Store, tree: &str) -> Self {
        let roots =
            [Root { path: tree.to_owned(), scope: Scope::Tree, role: Role::Configuration }].into();
        let mut services: Services = store.load(SERVICES);
        // Each is examined again, because its environment was only in memory.
        services.values_mut().for_each(|service| service.run.clear());
        Self { services, roots, ..Self::default() }
    }

    /// The next scan then returns the history.
    pub(super) fn forget_fingerprint(&mut self) {
        self.fingerprint = self.fingerprint.map(|known| !known);
    }

    /// Returns the history if it had to be read. This call blocks.
    pub(super) fn scan(
        &mut self,
        store: &Store,
        texts: BTreeMap<Subject, String>,
        private: &[PathBuf],
        now: Timestamp,
    ) -> Option<History> {
        for (subject, text) in texts {
            let hash = hash_of(text.as_bytes());
            if self.hashes.insert(subject.clone(), hash.clone()) != Some(hash) {
                self.unsaved.insert(subject, text);
            }
        }
        self.sizes.record(&self.services, now);
        let own = self.services.values().flat_map(|service| &service.roots);
        let roots: BTreeSet<Root> = own.chain(&self.roots).cloned().collect();
        let (walk, mut hasher) = (Walk::of(&roots, private), std::hash::DefaultHasher::new());
        walk.fingerprint(&mut hasher);
        self.services.iter().for_each(|(name, service)| (name, &service.run).hash(&mut hasher));
        let last_scan = std::mem::replace(&mut self.scanned_at, now);
        if self.fingerprint == Some(hasher.finish()) && self.unsaved.is_empty() {
            return None;
        }
        let mut history: History = store.load(HISTORY);
        // After a failed write, the stored history lacks the changes of several scans.
        if self.fingerprint.is_some() {
            history.scanned_at = history.scanned_at.max(last_scan);
        }
        let error = self.record(store, &mut history, &walk, now);
        (history.scanned_at, history.roots, history.incomplete) = (now, roots, walk.incomplete);
        let saved = error.map_or_else(|| self.save(store, &history), Err);
        self.fingerprint = saved.is_ok().then(|| hasher.finish());
        match saved {
            Ok(()) => (self.has_warned, self.unsaved) = Default::default(),
            Err(_) if self.has_warned => {}
            Err(error) => {
                self.has_warned = true;
                tracing::warn!(%error, "could not record the changes on this host; will try again");
            }
        }
        self.find_pending(&history);
        Some(history)
    }

    fn record(
        &self,
        store: &Store,
        history: &mut History,
        walk: &Walk,
        now: Timestamp,
    ) -> Option<io::Error> {
        let mut copies = Copies::new(store);
        let is_of_service =
            |path: &str| self.services.values().any(|it| it.role_of(path).is_some());
        walk.record(history, &mut copies, is_of_service, now);
        for (subject, text) in &self.unsaved {
            let state =
                Some(State { mode: 0o644, content: hash_of(text.as_bytes()), ..State::default() });
            let lacks_space = !copies.add(text.as_bytes());
            history.record(
                subject,
                Sighting { state, changed_at: now, stamp: 0, lacks_space },
                now,
            );
        }
        let is_gone = |it: &&Subject| matches!(it, Subject::Container(name) if !self.hashes.contains_key(it) && !self.services.contains_key(name));
        for subject in Vec::from_iter(history.subjects().filter(is_gone).cloned()) {
            history.forget(&subject);
        }
        let loads = self.services.values().flat_map(|it| it.loads().iter().rev().take(2));
        history.prune(&Vec::from_iter(loads.copied()), now);
        copies.error
    }

    fn save(&self, store: &Store, history: &History) -> io::Result<()> {
        store.save(SERVICES, &self.services)?;
        store.save(HISTORY, history)?;
        store.tidy(history)
    }

    fn find_pending(&mut self, history: &History) {
        let changed: Vec<(Timestamp, &Subject)> =
            history.subjects().filter_map(|it| Some((history.changed_at(it)?, it))).collect();
        let pending = self.services.iter().filter_map(|(name, service)| {
            let is_loaded =
                |path: &str| service.role_of(path).is_some() && !service.only_accesses(path);
            let own = changed.iter().filter(|(_, subject)| subject.path().is_some_and(is_loaded));
            let (at, subject) =
                own.max().filter(|(at, _)| service.loads().last().is_some_and(|load| at > load))?;
            Some((name.clone(), (*at, (*subject).clone())))
        });
        self.pending = pending.collect();
    }
}
