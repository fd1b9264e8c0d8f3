//! Adds up the files of a disk by folder, within a limit of time.

use node_system::facts::mounts::Views;
use protocol_watch::shortage::Amount;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fs,
    os::unix::fs::{DirEntryExt, MetadataExt},
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

/// A message waits for it.
const WITHIN: Duration = Duration::from_millis(1_500);
/// The further files of a folder are only counted, and get the mean size of these.
const MEASURED_MAX: u64 = 5_000;

/// Files that grow are usually here. The last one comes after all others, because only updates write there.
const FIRST: [&str; 4] = ["/var/log", "/var/cache/apt", "/tmp", "/var"];
const LAST: &str = "/usr";

/// All of something, and its recent part.
pub(super) type Tally = [Amount; 2];

pub(super) fn tally_of(file: &fs::Metadata, since: SystemTime) -> Tally {
    let amount = Amount { bytes: file.blocks() * 512 / file.nlink().max(1), files: 1 };
    [amount, if file.modified().is_ok_and(|at| at >= since) { amount } else { Amount::default() }]
}

pub(super) fn add(sum: &mut Tally, [all, recent]: Tally) {
    *sum = [sum[0] + all, sum[1] + recent];
}

pub(super) struct Walk<'a> {
    pub(super) views: &'a Views,
    /// The folders in which programs write now.
    pub(super) busy: Vec<PathBuf>,
    /// Their owner reports their size.
    pub(super) is_skipped: &'a dyn Fn(&Path) -> bool,
    pub(super) since: SystemTime,
}

impl Walk<'_> {
    /// Returns what lies directly in each folder, and the folders that it has not finished. A file that `claims` takes is left out.
    /// This call blocks.
    pub(super) fn run(
        self,
        mut claims: impl FnMut(&Path, &fs::Metadata) -> bool,
    ) -> (BTreeMap<PathBuf, Tally>, Vec<PathBuf>) {
        let (began, mut found) = (Instant::now(), BTreeMap::new());
        let is_own = |it: &PathBuf| self.views.has(it) && !it.ancestors().any(self.is_skipped);
        let inodes = |it: &PathBuf| it.metadata().ok().map(|it| (it.ino(), it.dev()));
        let tops = BTreeMap::from_iter(self.views.own.iter().filter_map(inodes));
        let first = self.busy.iter().cloned().chain(FIRST.map(PathBuf::from));
        let first = first
            .filter(|it| it.canonicalize().is_ok_and(|real| real == *it) && *it != Path::new("/"));
        let starts =
            first.chain(self.views.own.iter().cloned()).chain([LAST.into()]).filter(is_own);
        let mut known = BTreeSet::new();
        let starts = Vec::from_iter(starts.filter(|it| known.insert(it.clone())));
        for (place, start) in starts.iter().enumerate() {
            let mut open = VecDeque::from([start.clone()]);
            while let Some(folder) = open.pop_front() {
                let (mut sum, mut measured, mut count) = (Tally::default(), 0, 0);
                for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
                    if began.elapsed() > WITHIN {
                        break;
                    } else if entry.file_type().is_ok_and(|it| it.is_dir()) {
                        let path = entry.path();
                        // A bind mount shows this folder under the name that programs use.
                        let is_top = tops.get(&entry.ino()).is_some_and(|device| {
                            entry.metadata().is_ok_and(|it| it.dev() == *device)
                        });
                        let is_other =
                            is_top || known.contains(&path) || self.views.all.contains(&path);
                        sum[0].files += 1;
                        open.extend((!is_other && !(self.is_skipped)(&path)).then_some(path));
                    } else if measured >= MEASURED_MAX {
                        count += 1;
                    } else if let Ok(file) = entry.metadata()
                        && !claims(&entry.path(), &file)
                    {
                        add(&mut sum, tally_of(&file, self.since));
                        (measured, count) = (measured + 1, count + 1);
                    }
                }
                let scaled = |it: u64| {
                    if count > measured { it.saturating_mul(count) / measured } else { it }
                };
                found.insert(
                    folder.clone(),
                    sum.map(|it| Amount { bytes: scaled(it.bytes), files: scaled(it.files) }),
                );
                if began.elapsed() > WITHIN {
                    open.push_back(folder);
                    open.extend(starts[place + 1..].iter().cloned());
                    return (found, open.into());
                }
            }
        }
        (found, Vec::new())
    }
}
