//! The versions of all watched things on one host.

use crate::{
    change::{Change, Host},
    service::{Root, Scope, is_below},
    touch::{Author, Touch, TouchKind},
    version::{Kind, State, Subject, Version},
};
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The versions that services have loaded come on top.
const VERSIONS_MAX: usize = 10;
const KEPT_FOR: Duration = Duration::from_secs(30 * 86_400);

/// Each comparison reads two copies, and a failure must not wait for those of a whole deploy.
pub(crate) const FILES_COMPARED_MAX: usize = 60;

/// The time of an inode and that of its touch differ by less than this.
const SAME_WRITE: Duration = Duration::from_secs(5);

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// The time and the roots of the latest scan.
    pub scanned_at: Timestamp,
    pub roots: BTreeSet<Root>,
    /// The folders that have too many files.
    pub incomplete: BTreeSet<String>,
    /// The folders of applications that are busy, or seem to have data.
    pub left_out: BTreeSet<String>,
    /// The kernel reports no writes, so the service itself may have written any file.
    pub lacks_fanotify: bool,
    entries: BTreeMap<Subject, Entry>,
    /// By path.
    pub touches: BTreeMap<String, Touch>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    stamp: u64,
    lacks_space: bool,
    /// Oldest first, and never empty.
    versions: Vec<Version>,
}

/// The result of a scan.
#[derive(Debug, Clone, Default)]
pub struct Sighting {
    pub state: Option<State>,
    pub changed_at: Timestamp,
    /// While it stays the same, the content needn't be read again.
    pub stamp: u64,
    /// It would have been copied, but was too large.
    pub lacks_space: bool,
}

impl Entry {
    fn place_at(&self, at: Timestamp) -> usize {
        self.versions.iter().rposition(|version| version.since <= at).unwrap_or(0)
    }

    fn state(&self, place: usize) -> Option<&State> {
        self.versions.get(place)?.state.as_ref()
    }

    fn last(&self) -> usize {
        self.versions.len().saturating_sub(1)
    }
}

impl History {
    pub fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.entries.keys()
    }

    pub fn current(&self, subject: &Subject) -> Option<&State> {
        self.entries.get(subject).and_then(|entry| entry.state(entry.last()))
    }

    /// All its versions that are kept.
    pub(crate) fn states(&self, subject: &Subject) -> impl Iterator<Item = &State> {
        let versions = self.entries.get(subject).into_iter().flat_map(|entry| &entry.versions);
        versions.filter_map(|version| version.state.as_ref())
    }

    pub fn has_stamp(&self, subject: &Subject, stamp: u64) -> bool {
        self.entries.get(subject).is_some_and(|entry| entry.stamp == stamp)
    }

    /// The next scan reads each file whose current version has such a subject and hash.
    pub fn read_again(&mut self, is_meant: impl Fn(&Subject, &str) -> bool) {
        for (subject, entry) in &mut self.entries {
            let current = entry.versions.last().and_then(|it| it.state.as_ref());
            entry.stamp = if current.is_some_and(|it| is_meant(subject, &it.content)) {
                0
            } else {
                entry.stamp
            };
        }
    }

    /// The things of which the current version has no copy, for lack of space.
    pub fn without_space(&self) -> impl Iterator<Item = &Subject> {
        self.entries.iter().filter(|(_, entry)| entry.lacks_space).map(|(subject, _)| subject)
    }

    /// Call it before `scanned_at` and `roots` get the values of this scan.
    pub fn record(&mut self, subject: &Subject, seen: Sighting, now: Timestamp) {
        let Sighting { state, changed_at, stamp, lacks_space } = seen;
        let first = |state| Version { since: Timestamp::default(), state, author: None };
        // The time of a folder moves with each of its entries.
        let has_time = state.as_ref().is_some_and(|it| it.kind != Kind::Folder);
        let touch = self.touch_of(subject).filter(|touch| {
            let apart = touch.at.since(changed_at).max(changed_at.since(touch.at));
            if has_time { apart < SAME_WRITE } else { touch.at >= self.scanned_at }
        });
        let changed_at = touch.filter(|_| !has_time).map_or(changed_at, |touch| touch.at);
        let author = touch.and_then(|touch| touch.author.clone());
        let lists = |root: &Root| {
            matches!(root.scope, Scope::Tree | Scope::Application)
                && subject.path().is_some_and(|path| root.covers(path))
        };
        // A file is only new if the last scan would have found it.
        let is_new = changed_at > self.scanned_at && self.roots.iter().any(lists);
        let entry = self.entries.entry(subject.clone()).or_insert_with(|| Entry {
            stamp,
            lacks_space,
            versions: vec![first(state.clone().filter(|_| !is_new))],
        });
        (entry.stamp, entry.lacks_space) = (stamp, lacks_space);
        let Some(last) = entry.versions.last_mut() else { return };
        let kinds = [&last.state, &state].map(|it| it.as_ref().map(|it| it.kind));
        // Release 0.3.0 has recorded it as a plain folder.
        if matches!(kinds, [Some(Kind::Folder), Some(Kind::Dependencies | Kind::Commit)]) {
            last.state = state;
        } else if !State::is_same(last.state.as_ref(), state.as_ref()) {
            // `mv` keeps the times of the files in a folder, and clocks can be set back.
            let since = changed_at.max(self.scanned_at).min(now).max(last.since);
            entry.versions.push(Version { since, state, author });
        } else if state.as_ref().is_some_and(|state| !state.content.is_empty()) {
            last.state = state;
        } else if let Some((known, seen)) = last.state.as_mut().zip(state) {
            known.inode = seen.inode;
        }
    }

    /// A scan can find a change before its touch is known. Call it after all sightings of a scan.
    pub fn add_late_authors(&mut self) {
        for (path, touch) in self.touches.iter().filter(|(_, it)| it.kind != TouchKind::Access) {
            let entry = self.entries.get_mut(&Subject::from(path.clone()));
            if let Some([_, .., last]) = entry.map(|it| &mut it.versions[..])
                && last.author.is_none()
                && (last.since..last.since.plus(SAME_WRITE)).contains(&touch.at)
            {
                last.author.clone_from(&touch.author);
            }
        }
    }

    /// That of the path itself, or the removal of a folder above it.
    fn touch_of(&self, subject: &Subject) -> Option<&Touch> {
        let key = String::from(subject.clone());
        let above = key.rmatch_indices('/').filter_map(|(end, _)| self.touches.get(&key[..end]));
        let removals = above.filter(|touch| touch.kind == TouchKind::Removed);
        removals.chain(self.touches.get(&key)).max_by_key(|touch| touch.at)
    }

    /// When this service has first opened the path after this change.
    pub(crate) fn read_at(&self, change: &Change, service: &str) -> Option<Timestamp> {
        let touch = self.touches.get(change.subject.path()?)?;
        touch.read_by.get(service).copied().filter(|at| *at >= change.at)
    }

    /// The changes that no version shows.
    pub(crate) fn unrecorded_changes(&self, since: Timestamp, host: &dyn Host) -> Vec<Change> {
        let is_unrecorded = |(path, touch): &(&String, &Touch)| {
            let subject = Subject::File((*path).clone());
            let lacks_content = self.current(&subject).is_some_and(|state| {
                (state.kind, touch.kind) == (Kind::File, TouchKind::Written)
                    && state.content.is_empty()
            });
            let is_in_removed =
                || self.touch_of(&subject).is_some_and(|it| !std::ptr::eq(it, *touch));
            path.starts_with('/')
                && touch.at >= since
                && !touch.is_routine()
                && (lacks_content || !(self.entries.contains_key(&subject) || is_in_removed()))
        };
        let all = self.touches.iter().filter(is_unrecorded);
        all.map(|(path, touch)| Change::of_touch(path, touch, host)).collect()
    }

    /// The highest folder that has vanished together with this path, and then all that was in it.
    pub(crate) fn removed_with(&self, change: &Change, host: &dyn Host) -> Option<Vec<Change>> {
        let path = change.subject.path().filter(|_| change.after.is_none())?;
        let with_it = |subject: &Subject| {
            let other = self.latest_change(subject, host)?;
            (other.at.since(change.at).max(change.at.since(other.at)) < SAME_WRITE).then_some(other)
        };
        let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
        let top =
            ends.filter_map(|end| with_it(&Subject::File(path[..end].to_owned()))).find(|it| {
                it.kinds()[0] == Some(Kind::Folder) && it.kinds()[1] != Some(Kind::Folder)
            })?;
        let folder = top.subject.to_string();
        let inner = self.subjects().filter(|it| it.path().is_some_and(|it| is_below(it, &folder)));
        Some([top].into_iter().chain(inner.filter_map(with_it)).collect())
    }

    /// The time of the oldest one among so many of the latest changes.
    pub(crate) fn time_of_latest(&self, count: usize) -> Timestamp {
        let versions = self.entries.values().flat_map(|entry| entry.versions.iter().skip(1));
        let mut times = Vec::from_iter(versions.map(|version| version.since));
        times.sort_unstable();
        times.iter().rev().nth(count).copied().unwrap_or_default()
    }

    pub fn forget(&mut self, subject: &Subject) {
        self.entries.remove(subject);
    }

    /// Drops old versions, except those that were current at one of the `loads`.
    pub fn prune(&mut self, loads: &[Timestamp], now: Timestamp) {
        self.entries.retain(|_, entry| {
            let loaded: BTreeSet<usize> = loads.iter().map(|at| entry.place_at(*at)).collect();
            let ends: Vec<Timestamp> = entry.versions.iter().skip(1).map(|it| it.since).collect();
            let versions = std::mem::take(&mut entry.versions).into_iter().enumerate();
            let is_kept = |(place, _): &(usize, Version)| {
                let is_recent = |end: &Timestamp| now.since(*end) < KEPT_FOR;
                loaded.contains(place)
                    || (place + VERSIONS_MAX > ends.len() && ends.get(*place).is_none_or(is_recent))
            };
            entry.versions = versions.filter(is_kept).map(|(_, version)| version).collect();
            let is_gone = entry.last() == 0 && entry.state(0).is_none();
            !is_gone || entry.versions.iter().all(|it| it.since == Timestamp::default())
        });
    }

    /// The hashes of the current versions, and those of the earlier ones from new to old.
    pub fn hashes(&self) -> (BTreeSet<&str>, Vec<&str>) {
        fn hash(version: &Version) -> Option<&str> {
            let file = version
                .state
                .as_ref()
                .filter(|it| matches!(it.kind, Kind::File | Kind::Dependencies));
            file.map(|state| state.content.as_str())
        }
        let current = self.entries.values().filter_map(|entry| hash(entry.versions.last()?));
        let pairs = self.entries.values().flat_map(|entry| entry.versions.windows(2));
        let mut earlier: Vec<_> =
            pairs.filter_map(|pair| Some((pair[1].since, hash(&pair[0])?))).collect();
        earlier.sort_unstable();
        (current.collect(), earlier.into_iter().rev().map(|(_, hash)| hash).collect())
    }

    /// Each single change since this time, newest first.
    pub fn changes_since(&self, since: Timestamp, host: &dyn Host) -> Vec<Change> {
        let mut all = Vec::new();
        for (subject, entry) in &self.entries {
            let places = (1..=entry.last()).filter(|place| entry.versions[*place].since >= since);
            all.extend(places.map(|place| self.change(subject, entry, [place - 1, place], host)));
        }
        all.retain(|it| it.subject.path().is_some() || it.is_significant());
        all.sort_by_key(|change| std::cmp::Reverse(change.at));
        all
    }

    /// When it has last changed. `None` if it never has.
    pub fn changed_at(&self, subject: &Subject) -> Option<Timestamp> {
        Some(self.entries.get(subject)?.versions.get(1..)?.last()?.since)
    }

    /// Its versions, oldest first, and the place of the one that was current at this time.
    pub(crate) fn versions_at(&self, subject: &Subject, at: Timestamp) -> (&[Version], usize) {
        self.entries.get(subject).map_or((&[], 0), |entry| (&entry.versions, entry.place_at(at)))
    }

    /// When the version came that was replaced at this time.
    pub(crate) fn begin_of_version(&self, subject: &Subject, replaced_at: Timestamp) -> Timestamp {
        let versions = self.entries.get(subject).into_iter().flat_map(|entry| &entry.versions);
        versions.map(|it| it.since).filter(|at| *at < replaced_at).max().unwrap_or_default()
    }

    /// How many of its versions have come in this time.
    pub(crate) fn versions_within(&self, subject: &Subject, [from, to]: [Timestamp; 2]) -> usize {
        let versions = self.entries.get(subject).into_iter().flat_map(|entry| &entry.versions);
        versions.filter(|version| from < version.since && version.since <= to).count()
    }

    /// The times at which a job or an unknown writer has changed it.
    pub(crate) fn times_of_jobs(&self, subject: &Subject) -> impl Iterator<Item = Timestamp> {
        let versions = self.entries.get(subject).into_iter().flat_map(|entry| &entry.versions);
        let is_by_job = |it: &&Version| {
            it.author.as_ref().is_none_or(|it| matches!(it, Author::Unit(_)) && !it.is_hearten())
        };
        versions.skip(1).filter(is_by_job).map(|it| it.since)
    }

    /// The difference between that time and now.
    pub(crate) fn change_since(
        &self,
        subject: &Subject,
        at: Timestamp,
        host: &dyn Host,
    ) -> Option<Change> {
        let entry = self.entries.get(subject)?;
        let places = [entry.place_at(at), entry.last()];
        let differs = !State::is_same(entry.state(places[0]), entry.state(places[1]));
        differs.then(|| self.change(subject, entry, places, host))
    }

    /// The latest change, unless that has only brought back the version before.
    pub(crate) fn latest_change(&self, subject: &Subject, host: &dyn Host) -> Option<Change> {
        let entry = self.entries.get(subject).filter(|entry| entry.last() > 0)?;
        let last = entry.last();
        let is_undo = last > 1 && State::is_same(entry.state(last - 2), entry.state(last));
        (!is_undo).then(|| self.change(subject, entry, [last - 1, last], host))
    }

    /// The paths of the links to this file.
    pub(crate) fn links_to<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a str> {
        self.entries.iter().filter_map(move |(subject, entry)| {
            let (link, state) = (subject.path()?, entry.state(entry.last())?);
            (state.kind == Kind::Link && target_of(link, &state.content) == path).then_some(link)
        })
    }

    fn change(
        &self,
        subject: &Subject,
        entry: &Entry,
        places: [usize; 2],
        host: &dyn Host,
    ) -> Change {
        let at = entry.versions[places[1]].since;
        let [before, after] = places.map(|place| entry.state(place).cloned());
        let (mut targets, began_at) = (Vec::new(), entry.versions[places[0] + 1].since);
        // An editor can replace a link with a copy of its target.
        let mut file = |state: &Option<State>| match state.as_ref()? {
            State { kind: Kind::Link, content, uid, .. } => {
                let path = target_of(subject.path()?, content);
                let target = self.entries.get(&Subject::File(path.clone()))?;
                targets.push(path);
                // A user can link to a file that this user can't read.
                target
                    .state(target.place_at(at))
                    .filter(|file| [0, file.uid].contains(uid))
                    .cloned()
            }
            other => Some(other.clone()),
        };
        let files = [file(&before), file(&after)];
        let mut change =
            Change::new(subject.clone(), [began_at, at], [before, after], (files, &targets), host);
        let (all, last) = (&entry.versions[places[0] + 1..=places[1]], entry.state(places[1]));
        // An undo that has not helped only puts back the work of someone else.
        let original = all.iter().rposition(|it| {
            State::is_same(it.state.as_ref(), last)
                && !it.author.as_ref().is_some_and(Author::is_hearten)
        });
        let mut versions = all[..original.map_or(all.len(), |place| place + 1)].iter();
        change.author = versions.clone().next_back().and_then(|it| it.author.clone());
        change.is_by_hand = versions.all(|it| matches!(it.author, Some(Author::User(_))));
        change
    }
}

/// Resolves the target of a link without following further links.
pub(crate) fn target_of(link: &str, target: &str) -> String {
    let mut parts: Vec<&str> = link.split('/').filter(|_| !target.starts_with('/')).collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            ".." => drop(parts.pop()),
            "." => {}
            _ => parts.push(part),
        }
    }
    parts.join("/")
}
