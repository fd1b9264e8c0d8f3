//! Walks the roots, and adds what has changed to the history. A file is only read if its inode has changed.

use crate::{
    attributes,
    file_kinds::{
        COPY_BYTES_MAX, has_hashes_of_logins, has_key, is_key_file, is_left_out, is_packaged,
        is_text,
    },
    git::Git,
    identity,
    store::{Store, hash_of},
};
use data_encoding::HEXLOWER;
use node_disk::file_names::{path_of, text_of};
use node_system::{
    access::{self, Writer},
    services::configuration::changed_at,
};
use protocol::types::time::Timestamp;
use protocol_changes::{History, Kind, Root, Scope, Sighting, State, Subject};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fs::{self, Metadata},
    hash::{Hash, Hasher},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

const PATHS_MAX: usize = 10_000;
const TREE_PATHS_MAX: usize = 6_000;
const OTHER_PATHS_MAX: usize = 600;

/// A folder of an application comes last if it has more entries, or a file that a service writes. People's own code is elsewhere.
const CROWDED_FROM: usize = 60;
const CROWDED_BYTES_MAX: u64 = 256 << 10;

/// The limit for a file of an application that is no text.
const OTHER_BYTES_MAX: u64 = 64 << 10;

/// The files of applications leave this room for those that services name.
const RESERVED_BYTES: u64 = 24 << 20;

const HASH_BYTES_MAX: u64 = 512 << 20;

#[derive(Debug, Clone)]
pub(super) struct Found {
    /// `None` for a root that doesn't exist.
    pub(super) file: Option<Metadata>,
    pub(super) has_content: bool,
    /// Only the walk through an application has found it.
    pub(super) is_of_application: bool,
    /// The latest change of a checkout, or of a folder of dependencies.
    identity: Option<SystemTime>,
}

impl Found {
    fn new(path: &str, file: Option<Metadata>, has_content: bool, scope: Scope) -> Self {
        let is_folder =
            has_content && file.as_ref().is_some_and(|it| identity::is_folder(&path_of(path), it));
        let identity = is_folder.then(|| identity::last_change(&path_of(path))).flatten();
        Self { file, has_content, is_of_application: scope != Scope::Tree, identity }
    }

    fn stamp(&self) -> u64 {
        let mut hasher = std::hash::DefaultHasher::new();
        if let Some(file) = &self.file {
            (file.mode(), file.uid(), file.gid()).hash(&mut hasher);
            self.identity.iter().for_each(|at| at.hash(&mut hasher));
            if self.has_content && !file.is_dir() {
                (file.ino(), file.nlink(), file.len(), changed_at(file)).hash(&mut hasher);
            } else {
                file.ino().hash(&mut hasher);
            }
        }
        hasher.finish()
    }
}

#[derive(Debug, Default)]
pub(super) struct Walk {
    pub(super) paths: BTreeMap<String, Found>,
    pub(super) incomplete: BTreeSet<String>,
    pub(super) left_out: BTreeSet<String>,
    /// The busy folders, and the files that services write.
    data: BTreeSet<String>,
    /// The roots in which a small file of any name and owner may be code.
    of_code: BTreeSet<String>,
    pub(super) forms: Forms,
    earlier_forms: Forms,
}

/// By the path. With them, the next walk reads only what has changed.
pub(super) type Forms = BTreeMap<String, Form>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// It stays in the record, also when it is damaged.
    Text,
    /// With the time of its latest change.
    Other(SystemTime),
}

impl Walk {
    /// Nothing in or below the `private` paths is visited.
    pub(super) fn of(roots: &BTreeSet<Root>, private: &[PathBuf]) -> Self {
        Self::around(Default::default(), Forms::new(), roots, private)
    }

    /// Keeps out of the `data` of applications. Finds all small files in the roots `of_code`.
    pub(super) fn around(
        [data, of_code]: [BTreeSet<String>; 2],
        earlier_forms: Forms,
        roots: &BTreeSet<Root>,
        private: &[PathBuf],
    ) -> Self {
        let mut walk = Self { data, of_code, earlier_forms, ..Self::default() };
        let trees = roots.iter().filter(|it| it.scope == Scope::Tree);
        let trees = BTreeSet::from_iter(trees.map(|it| it.path.as_str()));
        let is_in_tree = |root: &Root| {
            root.path.match_indices('/').any(|(at, _)| trees.contains(&root.path[..at]))
        };
        // The files of the services come first, in case that the tree around them is too large.
        let (inner, mut outer): (Vec<_>, Vec<_>) = roots.iter().partition(|root| is_in_tree(root));
        outer.sort_by_key(|root| root.scope);
        let (mut visited, all) = (BTreeSet::new(), inner.into_iter().chain(outer));
        for root in
            all.filter(|root| !private.iter().any(|it| Path::new(&root.path).starts_with(it)))
        {
            if visited.insert((root.path.clone(), root.scope)) {
                walk.add(root, private, &visited);
            }
        }
        walk
    }

    fn add(&mut self, root: &Root, private: &[PathBuf], visited: &BTreeSet<(String, Scope)>) {
        let has_content = matches!(root.scope, Scope::Tree | Scope::Application);
        let top = fs::symlink_metadata(path_of(&root.path)).ok();
        let device =
            top.as_ref().filter(|it| it.is_dir() && root.scope != Scope::Access).map(Metadata::dev);
        let has_files = |path: &str| identity::kind_of(Path::new(path)).is_none();
        let mut open =
            VecDeque::from_iter(device.map(|_| root.path.clone()).filter(|it| has_files(it)));
        self.insert(root.path.clone(), Found::new(&root.path, top, has_content, root.scope));
        let is_tree = root.scope == Scope::Tree;
        let (mut left, mut crowded) =
            (if is_tree { TREE_PATHS_MAX } else { OTHER_PATHS_MAX }, VecDeque::new());
        let mut bytes_left = u64::MAX;
        while let Some((folder, may_wait)) = open
            .pop_front()
            .map(|it| (it, !is_tree))
            .or_else(|| Some((crowded.pop_front()?, false)))
        {
            let is_inner = !is_tree && folder != root.path;
            let limit = match (may_wait, is_inner) {
                (true, _) => CROWDED_FROM,
                (false, true) => OTHER_PATHS_MAX,
                (false, false) => TREE_PATHS_MAX,
            };
            let entries =
                fs::read_dir(path_of(&folder)).into_iter().flatten().flatten().take(limit);
            // The order must not depend on the file system, because the end may be left out.
            let entries = BTreeMap::from_iter(entries.map(|it| (text_of(it.file_name()), it)));
            let has_data =
                || entries.keys().any(|it| self.data.contains(&format!("{folder}/{it}")));
            if may_wait && (entries.len() == limit || (is_inner && has_data())) {
                crowded.push_back(folder);
                continue;
            } else if is_inner && entries.len() == limit {
                self.left_out.insert(folder);
                continue;
            } else if entries.contains_key("pyvenv.cfg") && folder != root.path {
                continue;
            }
            if is_inner && entries.len() >= CROWDED_FROM {
                bytes_left = bytes_left.min(CROWDED_BYTES_MAX);
            }
            for (name, entry) in entries {
                let path = format!("{folder}/{name}");
                if is_left_out(&path) || private.iter().any(|it| it.as_os_str() == path.as_str()) {
                    continue;
                }
                if left == 0 || self.paths.len() >= PATHS_MAX {
                    self.incomplete.insert(root.path.clone());
                    return;
                }
                left -= 1;
                let Ok(file) = entry.metadata() else { continue };
                let is_data = !is_tree && self.data.contains(&path);
                self.left_out.extend((is_data && file.is_dir()).then(|| path.clone()));
                let is_done = is_tree && visited.contains(&(path.clone(), Scope::Tree));
                if file.is_dir()
                    && has_files(&path)
                    && !is_data
                    && !is_done
                    && Some(file.dev()) == device
                {
                    open.push_back(path.clone());
                }
                // Root installs code of any kind.
                let may_be_code = self.of_code.contains(&root.path) && !is_data;
                let is_installed =
                    (file.uid() == 0 || may_be_code) && file.len() <= OTHER_BYTES_MAX;
                if root.scope != Scope::Application
                    || is_installed
                    || !file.is_file()
                    || self.is_text(&path, &file)
                {
                    let size =
                        if file.is_file() && has_content && !is_data { file.len() } else { 0 };
                    let is_folder = identity::is_folder(&path_of(&path), &file);
                    let has_content = has_content && (is_folder || !is_data) && size <= bytes_left;
                    self.incomplete.extend((size > bytes_left).then(|| root.path.clone()));
                    bytes_left = bytes_left.saturating_sub(size);
                    let found = Found::new(&path, Some(file), has_content, root.scope);
                    self.insert(path, found);
                }
            }
        }
    }

    fn is_text(&mut self, path: &str, file: &Metadata) -> bool {
        let form = match self.forms.get(path).or(self.earlier_forms.get(path)) {
            Some(Form::Text) => Form::Text,
            _ if file.len() == 0 => return true,
            Some(Form::Other(at)) if *at == changed_at(file) => Form::Other(*at),
            _ if is_text(&path_of(path), file) => Form::Text,
            Some(Form::Other(_)) | None => Form::Other(changed_at(file)),
        };
        self.forms.insert(path.to_owned(), form);
        form == Form::Text
    }

    fn insert(&mut self, path: String, found: Found) {
        let is_special =
            found.file.as_ref().is_some_and(|it| !(it.is_file() || it.is_dir() || it.is_symlink()));
        if !is_special {
            self.paths
                .entry(path)
                .and_modify(|known| {
                    known.has_content |= found.has_content;
                    known.is_of_application &= found.is_of_application;
                    known.identity = known.identity.or(found.identity);
                })
                .or_insert(found);
        }
    }

    /// The same for two walks that have found the same.
    pub(super) fn fingerprint(&self, hasher: &mut impl Hasher) {
        self.paths.iter().for_each(|(path, found)| (path, found.stamp()).hash(hasher));
    }

    /// A record of these paths without their content. No file is read.
    pub(super) fn outline(self) -> History {
        let mut history = History::default();
        for (path, Found { file, has_content, .. }) in self.paths {
            let Some(file) = file.filter(|it| it.is_file() && has_content) else { continue };
            let seen = Sighting {
                state: Some(State { content: "unread".to_owned(), ..State::default() }),
                lacks_space: file.len() > COPY_BYTES_MAX && !is_packaged(&path),
                ..Sighting::default()
            };
            history.record(&Subject::File(path), seen, Timestamp::default());
        }
        history.incomplete = self.incomplete;
        history
    }

    /// The files that fit `is_wanted` get their copies first.
    pub(super) fn record(
        &self,
        history: &mut History,
        copies: &mut Copies<'_>,
        is_wanted: impl Fn(&str) -> bool,
        now: Timestamp,
    ) {
        let is_gone = |path: &str| {
            fs::symlink_metadata(path_of(path))
                .is_err_and(|it| it.kind() != io::ErrorKind::PermissionDenied)
        };
        let unseen =
            history.subjects().filter_map(Subject::path).filter(|it| !self.paths.contains_key(*it));
        for path in Vec::from_iter(unseen.map(str::to_owned)) {
            let (is_gone, subject) = (is_gone(&path), Subject::File(path.clone()));
            let was_changed = history.changed_at(&subject).is_some();
            if is_gone && (was_changed || history.current(&subject).is_some()) {
                history.record(&subject, removal(&path), now);
            } else if !path.match_indices('/').any(|(end, _)| self.data.contains(&path[..end])) {
                // A busy folder is walked again when that has calmed down.
                history.forget(&subject);
            }
        }
        let (first, rest): (Vec<_>, Vec<_>) =
            self.paths.iter().partition(|(path, _)| is_wanted(path));
        for (path, found) in first.into_iter().chain(rest) {
            let (subject, stamp) = (Subject::File(path.clone()), found.stamp());
            if !history.has_stamp(&subject, stamp) {
                let seen = found
                    .file
                    .as_ref()
                    .map_or_else(|| removal(path), |file| copies.sighting(path, file, found));
                history.record(
                    &subject,
                    Sighting { stamp: if copies.error.is_some() { 0 } else { stamp }, ..seen },
                    now,
                );
            }
        }
    }
}

pub(super) fn time_of(at: SystemTime) -> Timestamp {
    Timestamp::default().plus(at.duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// The folder above it knows when that was.
fn removal(path: &str) -> Sighting {
    let folder = path_of(path).ancestors().find_map(|it| it.symlink_metadata().ok());
    Sighting {
        changed_at: folder.as_ref().map(changed_at).map(time_of).unwrap_or_default(),
        ..Sighting::default()
    }
}

/// Adds the copies of one scan to the store.
pub(super) struct Copies<'a> {
    store: &'a Store,
    room: u64,
    written: Vec<PathBuf>,
    /// After it, nothing else is written, and the next scan tries again.
    pub(super) error: Option<io::Error>,
}

impl<'a> Copies<'a> {
    pub(super) fn new(store: &'a Store) -> Self {
        Self { store, room: store.room(), written: Vec::new(), error: None }
    }

    /// Call it before the history is saved, which names the copies.
    pub(super) fn finish(self) -> Option<io::Error> {
        self.error.or_else(|| self.store.sync_copies(&self.written).err())
    }

    /// Returns whether it fits.
    pub(super) fn add(&mut self, bytes: &[u8], is_key: bool) -> bool {
        if self.error.is_some() {
            return true;
        }
        self.store.add_copy((bytes, is_key), &mut self.room, &mut self.written).unwrap_or_else(
            |error| {
                self.error = Some(error);
                true
            },
        )
    }

    fn sighting(&mut self, path: &str, file: &Metadata, found: &Found) -> Sighting {
        let (mut state, bytes) = read(&path_of(path), file, found.has_content);
        if state.kind == Kind::Commit && !state.content.is_empty() {
            state.title = Git::of(&path_of(path)).title();
        }
        let is_copied =
            state.kind == Kind::Dependencies || (state.kind == Kind::File && !is_packaged(path));
        let has_room = !found.is_of_application || self.room > RESERVED_BYTES;
        let is_program = file.mode() & 0o111 != 0;
        let lacks_space = found.has_content
            && is_copied
            && !has_hashes_of_logins(path)
            && bytes.map_or(file.len() > COPY_BYTES_MAX, |bytes| {
                let is_key = is_key_file(path) || has_key(&bytes);
                let is_wanted = is_program || is_key || !bytes.contains(&0);
                is_wanted && !(has_room && self.add(&bytes, is_key))
            });
        let changed_at = time_of(found.identity.unwrap_or(changed_at(file)));
        Sighting { state: Some(state), changed_at, stamp: 0, lacks_space }
    }
}

/// The state of a path, and the content of a small file.
pub(super) fn read(path: &Path, file: &Metadata, has_content: bool) -> (State, Option<Vec<u8>>) {
    let (uid, gid, inode) = (file.uid(), file.gid(), file.ino());
    let mut state = State { uid, gid, inode, mode: file.mode() & 0o7777, ..State::default() };
    if identity::is_folder(path, file) {
        state.kind = identity::kind_of(path).unwrap_or(Kind::Folder);
        let list =
            (has_content && state.kind == Kind::Dependencies).then(|| identity::dependencies(path));
        let list = list.and_then(Result::ok).map(String::into_bytes);
        let commit = (has_content && state.kind == Kind::Commit).then(|| Git::of(path).head());
        let content = commit.flatten().or(list.as_deref().map(hash_of)).unwrap_or_default();
        return (State { content, ..state }, list);
    } else if file.is_symlink() {
        let content = text_of(path.read_link().unwrap_or_default());
        return (State { kind: Kind::Link, content, ..state }, None);
    } else if !has_content || file.len() > HASH_BYTES_MAX {
        return (state, None);
    }
    let content = Writer::above(path).run(|| {
        let opened = access::open(path)?;
        let (attributes, mut bytes) = (Some(attributes::of_file(&opened)?), Vec::new());
        if file.len() <= COPY_BYTES_MAX {
            opened.take(COPY_BYTES_MAX).read_to_end(&mut bytes)?;
            return Ok((hash_of(&bytes), attributes, Some(bytes)));
        }
        let (digest, _) = node_system::checksum::sha256(opened.take(HASH_BYTES_MAX))?;
        Ok((HEXLOWER.encode(&digest), attributes, None))
    });
    let content = content.inspect_err(|error| tracing::debug!(path = %path.display(), %error, "only the mode of a file is watched"));
    let (hash, attributes, bytes) = content.unwrap_or_default();
    (state.attributes, state.content) = (attributes, hash);
    (state, bytes)
}
