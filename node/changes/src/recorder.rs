//! Keeps the history up to date. While nothing changes, it only holds a fingerprint of the last scan in memory.

use crate::{
    file_kinds::is_key_file,
    host_texts::Texts,
    logs::LogSizes,
    lookup::Lookup,
    owner_search::OwnerSearch,
    scan::{Copies, Forms, Walk},
    store::{HISTORY, Store, hash_of},
    touches::{LOGS_MAX, Touches},
    watcher::Watcher,
};
use node_disk::file_names::path_of;
use node_system::facts::installed::PACKAGES;
use protocol::types::time::Timestamp;
use protocol_changes::{
    History, Role, Root, Scope, ServiceNow, Services, Sighting, State, Subject,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{Hash, Hasher},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

/// While the kernel reports no change, the files are only walked this often. It doesn't know those of other hosts on NFS.
const WALK_EVERY: Duration = Duration::from_secs(300);
const TRIES_MAX: usize = 6;

#[derive(Debug, Default)]
pub(super) struct Recorder {
    /// The working copy of the scans, which alone change the files of a service.
    pub(super) services: Services,
    pub(super) sizes: LogSizes,
    /// The roots that are scanned even if no service has them.
    pub(super) roots: BTreeSet<Root>,
    /// When each service has last got a change that it has not loaded.
    pub(super) pending: BTreeMap<String, (Timestamp, Subject)>,
    /// The hash of each text of the host, and the texts that are not stored yet.
    hashes: BTreeMap<Subject, String>,
    unsaved: Texts,
    fingerprint: Option<u64>,
    scanned_at: Timestamp,
    /// The latest write has failed.
    pub(super) has_warned: bool,
    /// The inner one is `None` without fanotify.
    watcher: std::sync::OnceLock<Option<Watcher>>,
    touches: Touches,
    forms: Forms,
    owners: OwnerSearch,
    /// The next scan walks the files, whatever the kernel has reported.
    must_walk: bool,
    /// When the history has last changed.
    saved_at: Timestamp,
}

impl Recorder {
    pub(super) fn open(store: &Store, tree: &str) -> Self {
        let roots =
            [Root { path: tree.to_owned(), scope: Scope::Tree, role: Role::Configuration }].into();
        let mut services = store.services();
        // Each is examined again, because its environment was only in memory.
        services.values_mut().for_each(|service| service.run.clear());
        Self { services, roots, owners: OwnerSearch::open(store), ..Self::default() }
    }

    /// The next scan then returns the history.
    pub(super) fn forget_fingerprint(&mut self) {
        (self.fingerprint, self.must_walk) = (self.fingerprint.map(|known| !known), true);
    }

    /// From now on, it learns the authors of changes if the kernel allows that.
    pub(super) fn listen(&self) {
        let start = || {
            Watcher::start().inspect_err(|error| tracing::info!(%error, "without fanotify, the authors of changes are not known"))
        };
        self.watcher.get_or_init(|| start().ok());
    }

    /// The next scan puts all that is known into the history.
    pub(super) fn hurry(&mut self) {
        self.must_walk = true;
    }

    /// Keeps what was seen of their writes. The settings that a service has written only count until its next load.
    pub(super) fn replace_services(&mut self, mut services: Services) {
        for (name, new) in &mut services {
            let old = self.services.remove(name).unwrap_or_default();
            new.tries.clone_from(&old.tries);
            new.latest_edit = old.latest_edit;
            if old.run == new.run {
                (new.written, new.logs, new.read) = (old.written, old.logs, old.read);
                new.roots.extend(old.roots);
                continue;
            }
            self.must_walk = true;
            let is_same_load = old
                .loads()
                .last()
                .zip(new.loads().last())
                .is_some_and(|(a, b)| b.since(*a).as_secs() < 2);
            let exists = |path: &String| path_of(path).exists();
            // It has loaded these, although no search can find them now.
            let is_removed = |it: &Root| {
                !exists(&it.path) && old.releases.is_empty() && old.served_root(&it.path).is_none()
            };
            new.roots.extend(old.roots.iter().filter(|it| is_same_load && is_removed(it)).cloned());
            new.written.extend(
                old.written
                    .into_iter()
                    .filter(|it| is_same_load || !it.starts_with("/etc/"))
                    .filter(exists),
            );
            let room = LOGS_MAX.saturating_sub(new.logs.len());
            new.logs.extend(old.logs.into_iter().filter(exists).take(room));
            new.read.clear();
            old.read.iter().for_each(|path| new.adopt(path));
        }
        self.services = services;
    }

    pub(super) fn record_tries(&mut self, involved: &[ServiceNow]) {
        for now in involved {
            let (Some(service), Some(at)) = (self.services.get_mut(&now.name), now.orders.last())
            else {
                continue;
            };
            if service.tries.insert(*at) {
                service.tries = service.tries.iter().rev().take(TRIES_MAX).copied().collect();
                self.forget_fingerprint();
            }
        }
    }

    /// The folders of the walk, and those around the roots and the services.
    fn watch(&self, watcher: &Watcher, walk: &Walk, private: &[PathBuf]) {
        let walked = walk.paths.iter().filter_map(|(path, found)| {
            Some((path.clone(), found.file.as_ref().filter(|it| it.is_dir())?.ino()))
        });
        let roots = self.services.values().flat_map(|it| &it.roots).map(|root| root.path.as_str());
        let above = roots.chain([PACKAGES]).filter_map(|path| Some(path.rsplit_once('/')?.0));
        let around = self.services.values().flat_map(|it| &it.surroundings).map(String::as_str);
        let others = BTreeSet::from_iter(above.chain(around)).into_iter().filter_map(|path| {
            let folder = path_of(path).symlink_metadata().ok().filter(|it| it.is_dir())?;
            private
                .iter()
                .all(|it| !Path::new(path).starts_with(it))
                .then(|| (path.to_owned(), folder.ino()))
        });
        let all = walked.chain(others).filter(|(path, _)| !path.starts_with("/var/log/"));
        watcher.watch(all.collect(), self.services.values().map(|it| it.cgroup.clone()).collect());
    }

    /// A database runs in the folder of its data.
    fn roots_of_code(&self) -> BTreeSet<String> {
        let paths = |keeps_data: bool| {
            let all = self.services.values().filter(|it| it.keeps_data == keeps_data);
            let roots = all.flat_map(|it| &it.roots).filter(|it| it.scope == Scope::Application);
            BTreeSet::from_iter(roots.map(|it| it.path.clone()))
        };
        &paths(false) - &paths(true)
    }

    pub(super) fn add_texts(&mut self, texts: Texts) {
        for (subject, text) in texts {
            let hash = hash_of(text.0.as_bytes());
            if self.hashes.insert(subject.clone(), hash.clone()) != Some(hash) {
                self.unsaved.insert(subject, text);
            }
        }
    }

    /// Returns the history if it had to be read. This call blocks.
    pub(super) fn scan(
        &mut self,
        store: &Store,
        texts: Texts,
        private: &[PathBuf],
        now: Timestamp,
    ) -> Option<History> {
        self.add_texts(texts);
        let watcher = self.watcher.get().cloned().flatten();
        let is_news =
            watcher.as_ref().is_none_or(|it| self.touches.add(it.take(), &mut self.services));
        self.sizes.record(&self.services, now);
        let is_late = |at: Timestamp| at > now || now.since(at) >= WALK_EVERY;
        let must_walk = std::mem::take(&mut self.must_walk) || self.fingerprint.is_none();
        let must_save = !self.unsaved.is_empty()
            || (self.touches.are_unsaved && (must_walk || is_late(self.saved_at)));
        if !(is_news || must_walk || must_save || is_late(self.scanned_at)) {
            self.search_owners(store, private);
            return None;
        }
        let mut data = watcher.as_ref().map(Watcher::busy).unwrap_or_default();
        data.extend(self.services.values().flat_map(|it| it.written.iter().cloned()));
        let own = self.services.values().flat_map(|service| &service.roots);
        let sources = self.services.values().flat_map(|service| &service.sources);
        let sources = sources.map(|it| Root {
            path: it.clone(),
            scope: Scope::Tree,
            role: Role::Configuration,
        });
        let roots: BTreeSet<Root> = own.chain(&self.roots).cloned().chain(sources).collect();
        let (walk, mut hasher) = (
            Walk::around(
                [data, self.roots_of_code()],
                std::mem::take(&mut self.forms),
                &roots,
                private,
            ),
            std::hash::DefaultHasher::new(),
        );
        walk.fingerprint(&mut hasher);
        self.forms.clone_from(&walk.forms);
        self.owners.follow(&walk, &roots);
        self.search_owners(store, private);
        if let Some(watcher) = &watcher {
            self.watch(watcher, &walk, private);
        }
        self.touches.assign(&walk, &mut self.services);
        self.services.iter().for_each(|(name, service)| (name, &service.run).hash(&mut hasher));
        let last_scan = std::mem::replace(&mut self.scanned_at, now);
        if self.fingerprint == Some(hasher.finish()) && !must_save {
            return None;
        }
        let mut history: History = store.load(HISTORY);
        // After a failed write, the stored history lacks the changes of several scans.
        if self.fingerprint.is_some() {
            history.scanned_at = history.scanned_at.max(last_scan);
        }
        if self.saved_at == Timestamp::default() {
            // Release 0.5.0 has kept no keys.
            let may_be_key = |path: &str| path.starts_with("/etc/") || is_key_file(path);
            history.read_again(|subject, hash| {
                store.has_damaged_copy(hash)
                    || (subject.path().is_some_and(may_be_key) && !store.has_copy(hash))
            });
            history.touches.append(&mut self.touches.all);
            self.touches.all = std::mem::take(&mut history.touches);
        }
        (history.touches, self.touches.are_unsaved, self.saved_at) =
            (self.touches.all.clone(), false, now);
        let error = self.record(store, &mut history, &walk, now);
        history.add_late_authors();
        self.find_edits(store, &history);
        (history.scanned_at, history.roots) = (now, roots);
        history.lacks_fanotify = watcher.is_none();
        (history.incomplete, history.left_out) = (walk.incomplete, walk.left_out);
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

    fn search_owners(&mut self, store: &Store, private: &[PathBuf]) {
        if let Err(error) = self.owners.update(store, private) {
            tracing::info!(%error, "could not save the owners of files; will try again");
        }
    }

    fn record(
        &self,
        store: &Store,
        history: &mut History,
        walk: &Walk,
        now: Timestamp,
    ) -> Option<io::Error> {
        let mut copies = Copies::new(store);
        let is_of_service = |path: &str| {
            self.services.values().any(|it| it.role_of(path).is_some() || it.sources.contains(path))
        };
        walk.record(history, &mut copies, is_of_service, now);
        for (subject, (text, at)) in &self.unsaved {
            let state =
                Some(State { mode: 0o644, content: hash_of(text.as_bytes()), ..State::default() });
            let lacks_space = !copies.add(text.as_bytes(), false);
            history.record(
                subject,
                Sighting { state, changed_at: at.unwrap_or(now), stamp: 0, lacks_space },
                now,
            );
        }
        let is_gone = |it: &&Subject| matches!(it, Subject::Container(name) if !self.hashes.contains_key(it) && !self.services.contains_key(name));
        for subject in Vec::from_iter(history.subjects().filter(is_gone).cloned()) {
            history.forget(&subject);
        }
        let loads = self.services.values().flat_map(|it| it.loads().iter().rev().take(2));
        history.prune(&Vec::from_iter(loads.copied()), now);
        copies.finish()
    }

    fn save(&self, store: &Store, history: &History) -> io::Result<()> {
        store.tell_services(&self.services);
        store.memory().save_blocking()?;
        store.save(HISTORY, history)?;
        store.tidy(history)
    }

    fn find_edits(&mut self, store: &Store, history: &History) {
        let host = Lookup(store, &self.services);
        let edits = Vec::from_iter(self.services.values().map(|it| history.latest_edit(it, &host)));
        self.services.values_mut().zip(edits).for_each(|(it, edit)| it.latest_edit = edit);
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

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_changes::Service;

    #[test]
    fn removed_settings_belong_to_a_service_until_its_next_load() {
        let service = |run: &str, second: u64, path: Option<&str>| {
            let root = |it: &str| Root {
                path: it.to_owned(),
                scope: Scope::Tree,
                role: Role::Configuration,
            };
            let mut service = Service::default();
            (service.run, service.roots) = (run.to_owned(), path.map(root).into_iter().collect());
            service.record_load(Timestamp::from_millis(second * 1_000));
            Services::from([("shop".to_owned(), service)])
        };
        let mut recorder = Recorder {
            services: service("a", 10, Some("/etc/removed-shop")),
            ..Recorder::default()
        };
        for (run, second, count) in [("a day later", 10, 1), ("restarted", 99, 0)] {
            recorder.replace_services(service(run, second, None));
            assert_eq!(recorder.services["shop"].roots.len(), count, "{run}");
        }
    }
}
