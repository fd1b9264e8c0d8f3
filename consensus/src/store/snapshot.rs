//! Snapshots. Each one is a file with a checksum, written under a temporary name, synced and then
//! renamed.
//!
//! Snapshots are not in sled because they are large and always replaced as a whole. The directory
//! keeps only one: an older snapshot is removed after the newer one is durable.

use crate::{
    raft_types::{LogId, SnapshotMeta},
    store::{
        error::{Fault, FullDisk},
        sled_log::sync_dir,
    },
};
use parking_lot::Mutex;
use protocol_types::codec;
use std::{
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
};

const MAGIC: &[u8; 4] = b"HSN1";
const HEADER_BYTES: usize = 12;
const ENDING: &str = "snapshot";

#[derive(Debug)]
pub(crate) struct Snapshots {
    dir: PathBuf,
    /// The last log entry in the stored snapshot. The lock is held while a snapshot is replaced,
    /// because a local and a received snapshot can finish at the same time.
    newest: Mutex<Option<LogId>>,
    pub(crate) full_disk: FullDisk,
}

#[derive(Debug, Clone)]
pub(crate) struct Stored {
    pub(crate) meta: SnapshotMeta,
    pub(crate) data: Vec<u8>,
}

impl Snapshots {
    /// Opens the directory and reads its snapshot, if there is one.
    pub(crate) fn open(dir: &Path) -> Result<(Self, Option<Stored>), Fault> {
        let snapshots =
            Self { dir: dir.to_owned(), newest: Mutex::new(None), full_disk: FullDisk::default() };
        let stored = snapshots.load()?;
        *snapshots.newest.lock() = stored.as_ref().and_then(|stored| stored.meta.last_log_id);
        Ok((snapshots, stored))
    }

    /// Reads the newest snapshot. An unreadable snapshot is an error, not a missing one.
    pub(crate) fn load(&self) -> Result<Option<Stored>, Fault> {
        let Some(path) = self.files()?.pop() else { return Ok(None) };
        let bytes =
            fs::read(&path).map_err(|error| Fault::io(format!("{}", path.display()), &error))?;
        parse(&bytes).map(Some).ok_or_else(|| {
            Fault::damage(format!("the snapshot {} does not match its checksum", path.display()))
        })
    }

    /// Stores a snapshot durably, unless a newer one exists.
    pub(crate) fn keep(&self, meta: &SnapshotMeta, data: &[u8]) -> Result<(), Fault> {
        self.replace(meta, data).inspect_err(|fault| self.full_disk.note(fault))
    }

    fn replace(&self, meta: &SnapshotMeta, data: &[u8]) -> Result<(), Fault> {
        let mut newest = self.newest.lock();
        if *newest > meta.last_log_id {
            return Ok(());
        }
        let (index, term) =
            meta.last_log_id.map_or((0, 0), |last| (last.index, last.leader_id.term));
        // Don't use the snapshot's own id in the file name: another peer may have chosen it.
        let path = self.dir.join(format!("{index:020}-{term:020}.{ENDING}"));
        let aside = path.with_extension("new");
        let doing = || format!("writing the snapshot {}", path.display());
        File::create(&aside)
            .and_then(|mut file| {
                file.write_all(&format(meta, data))?;
                file.sync_all()
            })
            .and_then(|()| fs::rename(&aside, &path))
            .map_err(|error| Fault::io(doing(), &error))?;
        sync_dir(&self.dir)?;
        *newest = meta.last_log_id;
        for older in self.files()?.into_iter().filter(|other| other < &path) {
            fs::remove_file(&older).map_err(|error| Fault::io(doing(), &error))?;
        }
        Ok(())
    }

    /// Returns the finished snapshots, newest last. Ignores unfinished files.
    fn files(&self) -> Result<Vec<PathBuf>, Fault> {
        let doing = || format!("reading {}", self.dir.display());
        let mut finished = Vec::new();
        for name in fs::read_dir(&self.dir).map_err(|error| Fault::io(doing(), &error))? {
            let path = name.map_err(|error| Fault::io(doing(), &error))?.path();
            if path.extension().is_some_and(|ending| ending == ENDING) {
                finished.push(path);
            }
        }
        finished.sort();
        Ok(finished)
    }
}

fn format(meta: &SnapshotMeta, data: &[u8]) -> Vec<u8> {
    let meta = codec::encode(meta);
    let length = u32::try_from(meta.len()).unwrap_or(u32::MAX);
    let mut bytes = MAGIC.to_vec();
    bytes.extend([0; 4]);
    bytes.extend(length.to_le_bytes());
    bytes.extend(meta);
    bytes.extend(data);
    let checksum = crc32fast::hash(&bytes[8..]);
    bytes[4..8].copy_from_slice(&checksum.to_le_bytes());
    bytes
}

fn parse(bytes: &[u8]) -> Option<Stored> {
    let (header, body) = bytes.split_at_checked(HEADER_BYTES)?;
    let checksum = u32::from_le_bytes(header[4..8].try_into().ok()?);
    if header[..4] != *MAGIC || checksum != crc32fast::hash(&bytes[8..]) {
        return None;
    }
    let length = u32::from_le_bytes(header[8..].try_into().ok()?);
    let (meta, data) = body.split_at_checked(usize::try_from(length).ok()?)?;
    Some(Stored { meta: codec::decode(meta).ok()?, data: data.to_vec() })
}

/// For fuzz tests: decodes a snapshot without verifying its checksum, and encodes it again.
pub(crate) fn again(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = bytes.to_vec();
    let checksum = crc32fast::hash(bytes.get(8..)?);
    bytes.get_mut(4..8)?.copy_from_slice(&checksum.to_le_bytes());
    parse(&bytes).map(|stored| format(&stored.meta, &stored.data))
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft::CommittedLeaderId;

    fn meta(index: u64) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: Some(LogId::new(CommittedLeaderId::new(1, 1), index)),
            ..SnapshotMeta::default()
        }
    }

    #[test]
    fn older_snapshot_does_not_replace_a_newer_one() -> anyhow::Result<()> {
        let dir = tempfile::tempdir()?;
        let (snapshots, none) = Snapshots::open(dir.path())?;
        assert!(none.is_none());
        snapshots.keep(&meta(5), b"five")?;
        snapshots.keep(&meta(9), b"nine")?;
        snapshots.keep(&meta(7), b"seven")?;
        assert_eq!(snapshots.files()?.len(), 1);
        let (_, stored) = Snapshots::open(dir.path())?;
        assert_eq!(stored.map(|stored| stored.data), Some(b"nine".to_vec()));
        Ok(())
    }

    #[test]
    fn flipped_byte_makes_a_snapshot_invalid() -> anyhow::Result<()> {
        let bytes = format(&meta(3), b"the ledger");
        assert!(parse(&bytes).is_some());
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 0x10;
            assert!(parse(&flipped).is_none(), "byte {at}");
        }
        assert!(parse(&bytes[..bytes.len() - 1]).is_none());
        Ok(())
    }
}
