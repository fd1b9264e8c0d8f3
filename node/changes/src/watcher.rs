//! Collects the kernel's events between two scans, within a fixed budget.
//!
//! A thread looks at each writing process at once, because most end within a millisecond. A changed file is then watched
//! for who opens it. A folder with too many events is left to the scans for a growing time.

use crate::{
    actor::Actor,
    fanotify::{FileEvent, FileEvents, FolderId},
};
use node_disk::file_names::path_of;
use node_system::facts::service_memory::wall_clock;
use parking_lot::Mutex;
use protocol::types::time::Timestamp;
use protocol_changes::{TouchKind, is_read_by_all};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

const FOLDERS_MAX: usize = 4_000;
const WRITES_MAX: usize = 2_000;

/// Between two scans: the events of one folder, and those after which any further folder is muted.
const FOLDER_EVENTS_MAX: u32 = 100;
const EVENTS_MAX: u32 = 2_000;

/// The first pause of a muted folder. Each further one is four times as long, up to 85 minutes.
const MUTED_FOR: Duration = Duration::from_secs(5);
const STRIKES_MAX: u32 = 6;
const BUSY_AFTER_STRIKES: u32 = 3;

/// So many changed files are watched for their readers, each for so many of them.
const OPENED_FILES_MAX: usize = 128;
const OPENINGS_MAX: u32 = 30;

/// The ID of a process is not used again within this time.
const ACTOR_KEPT_FOR: Duration = Duration::from_secs(1);
const NICENESS: i32 = -15;

#[derive(Debug, Clone)]
pub(super) struct Write {
    pub(super) at: Timestamp,
    pub(super) kind: TouchKind,
}

/// By path, and by actor.
#[derive(Debug, Default)]
pub(super) struct Heard {
    pub(super) writes: BTreeMap<String, BTreeMap<Option<Arc<Actor>>, Write>>,
    pub(super) reads: BTreeMap<String, BTreeMap<Arc<Actor>, Timestamp>>,
    /// Something may have changed without an event.
    pub(super) has_gap: bool,
}

#[derive(Debug, Default)]
struct Folder {
    inode: u64,
    events: u32,
    strikes: u32,
    muted_until: Option<Instant>,
}

#[derive(Debug, Default)]
struct State {
    folders: BTreeMap<Arc<str>, Folder>,
    paths: BTreeMap<FolderId, Arc<str>>,
    /// With the number of their openings.
    opened: VecDeque<(String, u32)>,
    /// The cgroups of the services. No one needs to know who reads what they write.
    cgroups: Vec<String>,
    events: u32,
    /// Events of folders that were moved away, and so can't be muted.
    strays: u32,
    /// A folder can't be watched, or the thread has ended.
    is_deaf: bool,
    /// The latest write whose actor is known.
    latest: Option<(String, Instant, Arc<Actor>)>,
    heard: Heard,
}

#[derive(Debug, Clone)]
pub(super) struct Watcher(Arc<(FileEvents, Mutex<State>)>);

/// The path may be gone, or no longer be a folder.
fn unless_gone(result: io::Result<()>) {
    if let Err(error) = result {
        tracing::trace!(%error, "a mark of fanotify was not changed");
    }
}

impl Watcher {
    /// Its thread ends with the agent.
    pub(super) fn start() -> io::Result<Self> {
        let watcher = Self(Arc::new((FileEvents::open()?, Mutex::default())));
        let own = watcher.clone();
        std::thread::Builder::new().name("changes".to_owned()).spawn(move || {
            let Err(error) = own.listen();
            tracing::warn!(%error, "the authors of changes are no longer recorded");
            own.0.1.lock().is_deaf = true;
        })?;
        Ok(watcher)
    }

    fn listen(&self) -> io::Result<std::convert::Infallible> {
        let ((kernel, state), mut last) = (&*self.0, None::<(i32, Instant, Option<Arc<Actor>>)>);
        if let Err(error) =
            rustix::process::setpriority_process(Some(rustix::thread::gettid()), NICENESS)
        {
            tracing::debug!(%error, "short commands may end before their author is known");
        }
        loop {
            for event in kernel.next()? {
                let Some(event) = event else {
                    state.lock().heard.has_gap = true;
                    continue;
                };
                last.take_if(|(pid, at, _)| *pid != event.pid || at.elapsed() > ACTOR_KEPT_FOR);
                let look = || {
                    (
                        event.pid,
                        Instant::now(),
                        Actor::of(Path::new("/proc"), event.pid).map(Arc::new),
                    )
                };
                let actor = last.get_or_insert_with(look).2.clone();
                state.lock().record(kernel, &event, actor);
            }
        }
    }

    /// Each folder has its inode. This call blocks.
    pub(super) fn watch(&self, wanted: Vec<(String, u64)>, cgroups: Vec<String>) {
        let (kernel, state) = &*self.0;
        let wanted = BTreeMap::from_iter(wanted.into_iter().take(FOLDERS_MAX));
        {
            let State { folders, paths, cgroups: known, .. } = &mut *state.lock();
            let old = folders.extract_if(.., |path, it| wanted.get(&**path) != Some(&it.inode));
            old.for_each(|(path, _)| unless_gone(kernel.ignore_folder(&path)));
            paths.retain(|_, path| folders.contains_key(path));
            *known = cgroups;
        }
        for (path, inode) in wanted {
            let mut state = state.lock();
            if !state.folders.contains_key(&*path) {
                let path = Arc::from(path);
                state.mark(kernel, &path);
                state.folders.insert(path, Folder { inode, ..Folder::default() });
            }
        }
    }

    /// Returns all since the last call. This call blocks.
    pub(super) fn take(&self) -> Heard {
        let (kernel, mut state, mut due) = (&self.0.0, self.0.1.lock(), Vec::new());
        for (path, folder) in &mut state.folders {
            if folder.muted_until.is_none() {
                folder.strikes = 0;
            }
            due.extend(
                folder.muted_until.take_if(|at| *at <= Instant::now()).map(|_| Arc::clone(path)),
            );
            folder.events = 0;
        }
        due.iter().for_each(|path| state.mark(kernel, path));
        (state.events, state.strays) = (0, 0);
        state.heard.has_gap |= state.is_deaf;
        std::mem::take(&mut state.heard)
    }

    /// The folders that have too many events each time.
    pub(super) fn busy(&self) -> BTreeSet<String> {
        let state = self.0.1.lock();
        let busy = state.folders.iter().filter(|(_, it)| it.strikes >= BUSY_AFTER_STRIKES);
        busy.map(|(path, _)| path.to_string()).collect()
    }
}

impl State {
    fn mark(&mut self, kernel: &FileEvents, path: &Arc<str>) {
        self.heard.has_gap = true;
        match kernel.watch_folder(path) {
            Ok(id) => drop(self.paths.insert(id, Arc::clone(path))),
            Err(error)
                if self.is_deaf
                    || matches!(
                        error.kind(),
                        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
                    ) =>
            {
                tracing::debug!(%path, %error, "only scans find the changes in a folder");
            }
            Err(error) => {
                tracing::warn!(%path, %error, "the authors of changes in this folder are not known; a subvolume of btrfs needs Linux 6.8");
                self.is_deaf = true;
            }
        }
    }

    fn record(&mut self, kernel: &FileEvents, event: &FileEvent, actor: Option<Arc<Actor>>) {
        let Some(folder) = self.paths.get(&event.folder).cloned() else {
            return self.count_stray(kernel);
        };
        let path =
            if event.name == "." { folder.to_string() } else { format!("{folder}/{}", event.name) };
        if event.touches().next().is_none() {
            return self.record_opening(
                kernel,
                path,
                actor.filter(|_| event.pid.cast_unsigned() != std::process::id()),
            );
        }
        self.count(kernel, &folder);
        let actor = self.with_neighbor(&path, actor);
        if self.heard.writes.len() >= WRITES_MAX {
            self.heard.has_gap = true;
            return;
        }
        let writes = self.heard.writes.entry(path.clone()).or_default();
        let sum = |known: Option<TouchKind>, next| known.map_or(Some(next), |it| it.then(next));
        let kind = event.touches().fold(writes.get(&actor).map(|it| it.kind), sum);
        // `install` removes a file and then creates it.
        let Some(kind) =
            kind.or_else(|| path_of(&path).symlink_metadata().ok().map(|_| TouchKind::Written))
        else {
            return drop(self.heard.writes.remove(&path));
        };
        let is_of_service =
            actor.as_ref().is_some_and(|it| self.cgroups.iter().any(|group| it.is_in(group)));
        writes.insert(actor, Write { at: wall_clock(), kind });
        if !is_of_service && kind != TouchKind::Removed && !is_read_by_all(&path) {
            unless_gone(kernel.watch_opening(&path, true));
            self.heard.reads.remove(&path);
            self.opened.retain(|(known, _)| *known != path);
            self.opened.push_back((path, 0));
            for (oldest, _) in
                self.opened.drain(..self.opened.len().saturating_sub(OPENED_FILES_MAX))
            {
                unless_gone(kernel.watch_opening(&oldest, false));
            }
        }
    }

    /// A script writes `a.conf~`, and another of its processes renames that to `a.conf`. It is enough to know one.
    fn with_neighbor(&mut self, path: &str, actor: Option<Arc<Actor>>) -> Option<Arc<Actor>> {
        if let Some(actor) = &actor {
            self.latest = Some((path.to_owned(), Instant::now(), Arc::clone(actor)));
        }
        let (other, at, known) = self.latest.as_ref()?;
        actor.or_else(|| {
            (other.starts_with(path) && at.elapsed() < ACTOR_KEPT_FOR).then(|| Arc::clone(known))
        })
    }

    fn record_opening(&mut self, kernel: &FileEvents, path: String, actor: Option<Arc<Actor>>) {
        match self.opened.iter_mut().find(|(known, count)| *known == path && *count < OPENINGS_MAX)
        {
            Some((_, count)) => *count += 1,
            None => {
                unless_gone(kernel.watch_opening(&path, false));
                return self.count_stray(kernel);
            }
        }
        if let Some(actor) = actor {
            self.heard.reads.entry(path).or_default().entry(actor).or_insert_with(wall_clock);
        }
    }

    fn count(&mut self, kernel: &FileEvents, path: &str) {
        let Some(folder) = self.folders.get_mut(path).filter(|it| it.muted_until.is_none()) else {
            return self.count_stray(kernel);
        };
        (folder.events, self.events) = (folder.events + 1, self.events + 1);
        if folder.events > FOLDER_EVENTS_MAX || self.events > EVENTS_MAX {
            unless_gone(kernel.ignore_folder(path));
            folder.strikes = STRIKES_MAX.min(folder.strikes + 1);
            folder.muted_until = Some(Instant::now() + MUTED_FOR * 4_u32.pow(folder.strikes - 1));
            self.heard.has_gap = true;
        }
    }

    /// After too many, the next scan sets all marks anew.
    fn count_stray(&mut self, kernel: &FileEvents) {
        self.strays = self.strays.saturating_add(1);
        if self.strays == EVENTS_MAX {
            unless_gone(kernel.ignore_all());
            self.folders.retain(|_, folder| folder.muted_until.is_some());
            self.heard.has_gap = true;
        }
    }
}
