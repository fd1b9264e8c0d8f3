//! One compressed file for each check, in the folder `history`. Together they take at most 16 MiB.
//!
//! Rewriting them all is expensive. So the latest hours wait in a journal, which has one file for each save. The new
//! versions of the files are written beside the folder, and one rename then takes them in place of the journal.

use node_disk::durable_file::{self, PRIVATE};
use protocol::{
    history::{CheckHistory, Period},
    types::id::Name,
};
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

const BLOCK_BYTES: usize = 4 << 10;

/// For the checks that this host runs. They get equal shares.
const CURRENT_BYTES: usize = 12 << 20;

/// For checks that it no longer runs. The last MiB is for the folder and a file that is being written.
const FORMER_BYTES: usize = 3 << 20;

pub(super) const CHECKS_MAX: usize = CURRENT_BYTES / BLOCK_BYTES;

#[derive(Debug)]
pub(super) struct Files(PathBuf);

struct Entry {
    name: String,
    /// Rounded up to whole blocks.
    bytes: usize,
    written: SystemTime,
}

/// The name of an item can be long, and contain slashes.
fn file_name(check: &Name) -> String {
    format!(
        "{}.{}",
        check.base(),
        data_encoding::HEXLOWER.encode(&Sha256::digest(check.as_str())[..8])
    )
}

/// The endings of the folders beside `history`.
const JOURNAL: &str = "journal";
const UNFINISHED: &str = "new";
const READY: &str = "ready";

/// A rewrite of the files takes less time.
const STALE_AFTER: Duration = Duration::from_secs(300);

/// So many checks that have come and gone since the last rewrite get a file.
const SHORT_LIVED_MAX: usize = 100;

pub(super) type Histories = BTreeMap<Name, CheckHistory>;

/// Without the file of an interrupted write.
fn paths_in(folder: &Path) -> io::Result<Vec<PathBuf>> {
    if !folder.exists() {
        return Ok(Vec::new());
    }
    let mut all: Vec<_> =
        fs::read_dir(folder)?.map(|it| Ok(it?.path())).collect::<io::Result<_>>()?;
    all.retain(|it| it.extension().is_none_or(|ending| ending != "tmp"));
    Ok(all)
}

fn remove_folder(folder: &Path) -> io::Result<()> {
    if folder.exists() { fs::remove_dir_all(folder) } else { Ok(()) }
}

impl Files {
    pub(super) fn of(data: &Path) -> Self {
        Self(data.join("history"))
    }

    fn beside(&self, ending: &str) -> PathBuf {
        self.0.with_extension(ending)
    }

    /// Adds to the journal. The minutes must not be in the files yet.
    pub(super) fn append(&self, minutes: &Histories) -> io::Result<()> {
        self.finish()?;
        let journal = self.beside(JOURNAL);
        durable_file::create_private_dir(&journal)?;
        let path = journal.join(format!("{:08}", fs::read_dir(&journal)?.count()));
        let packed = zstd::bulk::compress(&durable_file::seal(minutes), 1)?;
        durable_file::write_durably(&path, &packed, PRIVATE)
    }

    /// The entries of an earlier agent in the journal, oldest first.
    pub(super) fn replay(&self, mut add: impl FnMut(Histories)) -> io::Result<()> {
        // After a rollback, a release without a journal has written later minutes, which these would push out.
        let written = self.list()?.into_iter().map(|it| it.written).max();
        for folder in [READY, JOURNAL].map(|it| self.beside(it)) {
            if folder
                .metadata()
                .and_then(|it| it.modified())
                .is_ok_and(|at| Some(at + STALE_AFTER) < written)
            {
                remove_folder(&folder)?;
            }
        }
        self.finish()?;
        for path in BTreeSet::from_iter(paths_in(&self.beside(JOURNAL))?) {
            let bytes = zstd::decode_all(fs::File::open(&path)?).ok();
            match bytes.and_then(|it| durable_file::unseal(&it)) {
                Some(minutes) => add(minutes),
                None => {
                    tracing::warn!(path = %path.display(), "some minutes of the history are damaged")
                }
            }
        }
        Ok(())
    }

    /// Moves complete new versions into the folder. They contain the journal, so that goes first.
    fn finish(&self) -> io::Result<()> {
        let ready = self.beside(READY);
        if !ready.exists() {
            return Ok(());
        }
        remove_folder(&self.beside(JOURNAL))?;
        for path in paths_in(&ready)? {
            fs::rename(&path, self.0.join(path.file_name().unwrap_or_default()))?;
        }
        fs::File::open(&self.0)?.sync_all()?;
        fs::remove_dir(ready)
    }

    fn list(&self) -> io::Result<Vec<Entry>> {
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let read = |entry: io::Result<fs::DirEntry>| {
            let entry = entry?;
            let (name, metadata) =
                (entry.file_name().to_string_lossy().into_owned(), entry.metadata()?);
            let bytes = usize::try_from(metadata.len())
                .unwrap_or(CURRENT_BYTES)
                .next_multiple_of(BLOCK_BYTES);
            Ok(Entry { name, bytes, written: metadata.modified()? })
        };
        entries.map(read).collect()
    }

    fn read(&self, name: &str) -> io::Result<Option<CheckHistory>> {
        let path = self.0.join(name);
        let history = match durable_file::read_if_present(&path) {
            Ok(None) => return Ok(None),
            Ok(Some(packed)) => {
                zstd::decode_all(&packed[..]).ok().and_then(|bytes| durable_file::unseal(&bytes))
            }
            // A bad block must not stop the histories of all other checks.
            Err(error) if error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error()) => {
                None
            }
            Err(error) => return Err(error),
        };
        if history.is_none() {
            tracing::warn!(path = %path.display(), "the history of a check is damaged, and begins anew");
            fs::remove_file(path)?;
        }
        Ok(history)
    }

    /// Passes on the history of a check and its items, or of all checks, with the minutes that are not saved yet.
    pub(super) fn visit(
        &self,
        check: Option<&Name>,
        mut recent: BTreeMap<Name, CheckHistory>,
        mut visit: impl FnMut(CheckHistory),
    ) -> io::Result<()> {
        self.finish()?;
        let own_file = check.map(file_name);
        for entry in self.list()? {
            let base = entry.name.rsplit_once('.').map_or("", |(base, _)| base);
            if !entry.name.starts_with('.')
                && (check.is_none_or(|check| check.as_str() == base)
                    || own_file.as_ref() == Some(&entry.name))
                && let Some(mut history) = self.read(&entry.name)?
            {
                recent.remove(history.name()).iter().for_each(|newer| history.merge(newer));
                visit(history);
            }
        }
        recent.into_values().for_each(visit);
        Ok(())
    }

    /// Takes the recent minutes, which include the journal. After an error, `recent` has those that are not saved.
    /// `current` are the checks that this host runs.
    pub(super) fn add(
        &self,
        recent: &mut BTreeMap<Name, CheckHistory>,
        current: &BTreeSet<Name>,
    ) -> io::Result<()> {
        self.finish()?;
        let mut short_lived = 0..SHORT_LIVED_MAX;
        recent.retain(|name, _| current.contains(name) || short_lived.next().is_some());
        // The rest of a failed try may take all the room that the disk had.
        self.rewrite(recent, current)
            .or_else(|error| remove_folder(&self.beside(UNFINISHED)).and(Err(error)))
    }

    fn rewrite(&self, recent: &mut Histories, current: &BTreeSet<Name>) -> io::Result<()> {
        let new = self.beside(UNFINISHED);
        remove_folder(&new)?;
        [&self.0, &new].into_iter().try_for_each(|it| durable_file::create_private_dir(it))?;
        let current: BTreeSet<String> = recent.keys().chain(current).map(file_name).collect();
        let (kept, mut former): (Vec<_>, Vec<_>) =
            self.list()?.into_iter().partition(|entry| current.contains(&entry.name));
        former.sort_by_key(|entry| std::cmp::Reverse(entry.written));
        let mut bytes = 0;
        for entry in former {
            bytes += entry.bytes;
            let is_old = entry.written.elapsed().is_ok_and(|age| age > Period::Month.span());
            if bytes > FORMER_BYTES || is_old || entry.name.starts_with('.') {
                fs::remove_file(self.0.join(entry.name))?;
            }
        }
        let share = CURRENT_BYTES / current.len().max(1) / BLOCK_BYTES * BLOCK_BYTES;
        for entry in kept.iter().filter(|entry| entry.bytes > share) {
            self.read(&entry.name)?.map_or(Ok(()), |history| self.write(history, share))?;
        }
        for (name, newer) in &*recent {
            let mut history =
                self.read(&file_name(name))?.unwrap_or_else(|| CheckHistory::new(name.clone()));
            history.merge(newer);
            self.write(history, share)?;
        }
        // A sync of each file would write more than the files have.
        rustix::fs::syncfs(fs::File::open(&new)?)?;
        fs::rename(new, self.beside(READY))?;
        recent.clear();
        fs::File::open(self.0.parent().unwrap_or(&self.0))?.sync_all()?;
        self.finish()
    }

    fn write(&self, mut history: CheckHistory, share: usize) -> io::Result<()> {
        let name = file_name(history.name());
        let path = self.0.join(&name);
        loop {
            let packed = zstd::bulk::compress(&durable_file::seal(&history), 1)?;
            if packed.len() <= share {
                let (mut options, new) = (fs::File::options(), self.beside(UNFINISHED).join(name));
                return options
                    .write(true)
                    .create(true)
                    .truncate(true)
                    .mode(PRIVATE)
                    .open(new)?
                    .write_all(&packed);
            }
            if !history.drop_last_metric() {
                tracing::warn!(check = %history.name(), "this host has too many checks to keep the history of this one");
                return if path.exists() { fs::remove_file(path) } else { Ok(()) };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::types::{perfdata::Datum, time::Timestamp, verdict::Verdict};
    use std::os::unix::fs::MetadataExt;

    const NOW: Timestamp = Timestamp::from_millis(1_795_219_200_000);

    /// 30 days with as many metrics as a check can have. Random values can't be compressed.
    fn full() -> CheckHistory {
        let mut history = CheckHistory::new(Name::parse("full").unwrap());
        history.add_verdict(Verdict::Pass, Period::Month.start(NOW), NOW);
        for period in Period::ALL.into_iter().rev() {
            for slot in 0..period.slots() {
                let at = period.start(NOW).plus(Duration::from_millis(slot * period.slot_ms()));
                for label in (0..32).map(|number| (number % 16).to_string()) {
                    let datum = Datum {
                        label,
                        value: Some(rand::random()),
                        unit: String::new(),
                        warn: None,
                        crit: None,
                        min: None,
                        max: None,
                    };
                    history.add_value(&datum, Some(rand::random()), at);
                }
            }
        }
        history
    }

    fn all(files: &Files, check: Option<&Name>) -> Vec<CheckHistory> {
        let mut all = Vec::new();
        files.visit(check, BTreeMap::new(), |history| all.push(history)).unwrap();
        all
    }

    #[test]
    #[ignore = "slow"]
    fn folder_stays_below_16_mib_and_metrics_go_before_verdicts() {
        let (folder, full) = (tempfile::tempdir().unwrap(), full());
        let files = Files::of(folder.path());
        let name = |number: usize| Name::parse_derived(&format!("disks:/mnt/{number}")).unwrap();
        let used = || {
            fs::read_dir(&files.0)
                .unwrap()
                .map(|it| it.unwrap().metadata().unwrap().blocks() * 512)
                .sum::<u64>()
        };
        // The second set of checks replaces the first.
        for numbers in [0..50, 50..100] {
            let mut recent =
                BTreeMap::from_iter(numbers.map(|number| (name(number), full.clone())));
            files.add(&mut recent, &BTreeSet::new()).unwrap();
            assert!(recent.is_empty() && (10 << 20..15 << 20).contains(&used()), "{}", used());
        }
        let kept = files.read(&file_name(&name(70))).unwrap().unwrap().excerpt(
            Period::Month,
            NOW,
            &[],
            false,
        );
        assert_eq!(kept.month, full.excerpt(Period::Month, NOW, &[], false).month);
        assert!((1..16).contains(&kept.metrics.len()), "{}", kept.metrics.len());
    }

    #[test]
    fn minute_counts_once_wherever_the_agent_is_killed() {
        let web = Name::parse("web").unwrap();
        let minute = |number: u64| {
            let (mut history, from) =
                (CheckHistory::new(web.clone()), NOW.plus(Duration::from_mins(number)));
            history.add_verdict(Verdict::Pass, from, from.plus(Duration::from_mins(1)));
            Histories::from([(web.clone(), history)])
        };
        // The place of the new files when it dies, and whether the journal is still there.
        for (place, has_journal) in [(UNFINISHED, true), (READY, true), (READY, false)] {
            let folder = tempfile::tempdir().unwrap();
            let files = Files::of(folder.path());
            files.add(&mut minute(0), &BTreeSet::new()).unwrap();
            let before = fs::read(files.0.join(file_name(&web))).unwrap();
            files.append(&minute(1)).unwrap();
            files.add(&mut minute(1), &BTreeSet::new()).unwrap();
            if has_journal {
                files.append(&minute(1)).unwrap();
            }
            fs::rename(&files.0, files.beside(place)).unwrap();
            fs::create_dir(&files.0).unwrap();
            fs::write(files.0.join(file_name(&web)), before).unwrap();

            let mut recent = Histories::new();
            files.replay(|it| recent.extend(it)).unwrap();
            files.add(&mut recent, &BTreeSet::new()).unwrap();
            let day = all(&files, None)[0]
                .excerpt(Period::Day, NOW.plus(Duration::from_hours(1)), &[], false)
                .day;
            assert_eq!(day.pass_ms, 120_000, "{place} {has_journal}");
        }
    }

    #[test]
    fn damaged_file_costs_only_its_own_history() {
        let folder = tempfile::tempdir().unwrap();
        let (files, [web, db]) =
            (Files::of(folder.path()), ["web", "web.db"].map(|name| Name::parse(name).unwrap()));
        let mut recent =
            BTreeMap::from([&web, &db].map(|name| (name.clone(), CheckHistory::new(name.clone()))));
        files.add(&mut recent, &BTreeSet::new()).unwrap();
        assert_eq!(all(&files, Some(&web)), [CheckHistory::new(web.clone())]);
        fs::write(files.0.join(file_name(&web)), "noise").unwrap();
        assert_eq!(all(&files, None), [CheckHistory::new(db)]);
    }
}
