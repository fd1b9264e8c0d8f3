//! Caches the ledger on disk, so that a host knows it before it reaches another one.
//!
//! A ledger with a full history has about 100 MB. So new entries are appended to a small journal,
//! and the ledger is only written again when the journal is full. Each part of the journal names the
//! checksum of its ledger, so it is never applied to another one.

use crate::storage::unsaved_entries::{Entries, Unsaved};
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_disk::{blocking::run_blocking, durable_file};
use node_uplinks::uplink::Uplink;
use protocol::ledger::{Ledger, slice::Slice};
use std::{
    fs::{self, File},
    io::{self, Read, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio_util::sync::CancellationToken;

/// The file with the ledger.
pub(crate) const LEDGER: &str = "replica";

const JOURNAL: &str = "replica-journal";

/// A member of a large mesh has this file instead of the other two.
pub(crate) const SLICE: &str = "slice";

/// How often new entries are saved.
const EVERY: Duration = Duration::from_secs(30);

/// A start applies the journal. So it stays below the size of its ledger, and below this or a quarter of that size.
const JOURNAL_BYTES_MAX: usize = 2 << 20;

/// The first bytes of a sealed file.
type Checksum = [u8; 4];

/// Saves the ledger of this host.
pub(crate) struct ReplicaSaver {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) data: PathBuf,
    pub(crate) unsaved: Arc<Unsaved>,
    pub(crate) uplink: Arc<Uplink>,
}

/// Loads the ledger. The end of the journal may be missing after a power failure.
pub(crate) fn load(data: &Path) -> Ledger {
    let mut ledger: Ledger = crate::storage::saved_state::load(data, LEDGER);
    let mut checksum = Checksum::default();
    let base = File::open(data.join(LEDGER)).and_then(|mut file| file.read_exact(&mut checksum));
    // Without a journal, the voters send these entries again.
    let journal = base.and_then(|()| fs::read(data.join(JOURNAL))).unwrap_or_default();
    let mut rest = journal.as_slice();
    while let Some((length, after)) = rest.split_first_chunk()
        && let Ok(length) = usize::try_from(u32::from_be_bytes(*length))
        && let Some((part, after)) = after.split_at_checked(length)
        && let Some((of, entries)) = durable_file::unseal::<(Checksum, Entries)>(part)
        && of == checksum
    {
        for (position, entry) in entries {
            if position.index != ledger.position().index + 1 {
                return ledger;
            }
            match entry {
                // A refusal is a result like any other.
                Some(entry) => drop(ledger.apply(position, &entry)),
                None => ledger.skip(position),
            }
        }
        rest = after;
    }
    ledger
}

pub(crate) fn load_slice(data: &Path) -> Slice {
    crate::storage::saved_state::load(data, SLICE)
}

fn save_slice(data: &Path, slice: &Slice) -> io::Result<Saved> {
    crate::storage::saved_state::save(data, SLICE, slice)?;
    remove(data, [JOURNAL, LEDGER])?;
    Ok(Saved { checksum: Checksum::default(), room_bytes: 0 })
}

pub(crate) fn remove(data: &Path, names: [&str; 2]) -> io::Result<()> {
    names
        .map(|name| data.join(name))
        .iter()
        .filter(|path| path.exists())
        .try_for_each(fs::remove_file)
}

/// Replaces the ledger and its journal.
pub(crate) fn save(
    data: &Path,
    ledger: impl std::ops::Deref<Target = Ledger>,
) -> io::Result<Saved> {
    let sealed = durable_file::seal(&*ledger);
    // The agent must not wait for the disk.
    drop(ledger);
    durable_file::write_durably(&data.join(LEDGER), &sealed, durable_file::PRIVATE)?;
    remove(data, [JOURNAL, SLICE])?;
    let checksum = sealed.first_chunk().copied().unwrap_or_default();
    Ok(Saved { checksum, room_bytes: sealed.len().min(JOURNAL_BYTES_MAX).max(sealed.len() / 4) })
}

/// A ledger on disk, and how much its journal may still grow.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Saved {
    checksum: Checksum,
    room_bytes: usize,
}

impl Saved {
    fn append(self, data: &Path, entries: &Entries) -> io::Result<Self> {
        let part = durable_file::seal(&(self.checksum, entries));
        let length = u32::try_from(part.len()).map_err(io::Error::other)?;
        let mut options = File::options();
        options.create(true).append(true).mode(durable_file::PRIVATE);
        let mut journal = options.open(data.join(JOURNAL))?;
        journal.write_all(&[&length.to_be_bytes()[..], &part].concat())?;
        journal.sync_data()?;
        Ok(Self { room_bytes: self.room_bytes.saturating_sub(part.len()), ..self })
    }
}

/// Saves regularly. The last time, it writes the whole ledger, which older releases read too.
pub(crate) async fn keep_replica(task: ReplicaSaver) {
    let mut saved: Option<Saved> = None;
    loop {
        let stopping = task.stop.run_until_cancelled(task.clock.tick(EVERY)).await.is_none();
        let (entries, ledger) = {
            let agent = task.agent.lock();
            let entries = task.unsaved.entries().replace(Vec::new());
            (entries, Arc::clone(agent.context().shared_ledger()))
        };
        let (data, base) = (task.data.clone(), saved.filter(|_| !stopping));
        let slice = task.uplink.slice();
        let written = run_blocking(move || match (base, entries) {
            (Some(base), Some(entries)) if entries.is_empty() => Ok(base),
            (Some(base), Some(entries)) if base.room_bytes > 0 => {
                // The agent would have to copy a shared ledger for its next entry.
                drop(ledger);
                base.append(&data, &entries)
            }
            _ if ledger.is_slice() => save_slice(&data, &slice),
            _ => save(&data, ledger),
        });
        let written = written.await.map_err(io::Error::other).flatten();
        let warn =
            |error: &io::Error| tracing::warn!(%error, "could not save the ledger; will try again");
        saved = written.inspect_err(warn).ok();
        if stopping {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::record::Position;

    fn blank(indexes: std::ops::RangeInclusive<u64>) -> Entries {
        indexes.map(|index| (Position { index, term: 1 }, None)).collect()
    }

    #[test]
    fn journal_continues_its_ledger_up_to_a_torn_write() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        let saved = save(data, &Ledger::default()).unwrap();
        saved.append(data, &blank(1..=3)).unwrap().append(data, &blank(4..=5)).unwrap();
        assert_eq!(load(data).position().index, 5);
        let journal = fs::read(data.join(JOURNAL)).unwrap();
        fs::write(data.join(JOURNAL), &journal[..journal.len() - 1]).unwrap();
        assert_eq!(load(data).position().index, 3);
    }

    #[test]
    fn journal_is_not_applied_to_another_ledger() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        save(data, &Ledger::default()).unwrap().append(data, &blank(3..=4)).unwrap();
        assert_eq!(load(data).position().index, 0, "entries are missing");
        let mut other = Ledger::default();
        other.skip(Position { index: 2, term: 1 });
        crate::storage::saved_state::save(data, LEDGER, &other).unwrap();
        assert_eq!(load(data), other);
    }
}
