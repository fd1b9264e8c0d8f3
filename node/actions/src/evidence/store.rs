//! Stores evidence bundles on disk: those of this host and copies from other hosts.
//!
//! The file name of a bundle consists of its incident, the host that collected it, and the SHA-256 of
//! its compressed bytes. The replicated log contains this hash, so any change is detected. `zstdcat`
//! can read a bundle without Hearten.

use crate::evidence::error::EvidenceError;
use data_encoding::HEXLOWER;
use node_disk::durable_file::{PRIVATE, create_private_dir, read_if_present, write_durably};
use protocol::types::id::{IncidentId, PeerId};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeMap,
    fs,
    io::{self, Read},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

const SUFFIX: &str = ".zst";

const BLOCK_BYTES: u64 = 4 << 10;

pub const TEXT_MAX_BYTES: usize = 8 << 20;

/// Limit for a compressed bundle. Text that cannot be compressed grows a little.
pub const BUNDLE_MAX_BYTES: usize = TEXT_MAX_BYTES + (64 << 10);

/// The default level of Zstandard: about four times smaller, at about 300 MB/s.
const LEVEL: i32 = 3;

/// A compressed bundle, identified by its hash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bundle {
    /// SHA-256 of the bytes.
    pub hash: [u8; 32],
    pub bytes: Vec<u8>,
}

/// How much is kept, and for how long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// Limit for all bundles together, in bytes on disk.
    pub bytes: u64,
    /// Counted from the time when a bundle was stored.
    pub age: Duration,
    /// The incident whose files are arriving. It must not displace its own first parts.
    pub spared: Option<IncidentId>,
}

impl Bundle {
    /// Compresses a text, or a part of a file.
    pub fn pack(content: impl AsRef<[u8]>) -> Result<Self, EvidenceError> {
        let packed = zstd::stream::encode_all(content.as_ref(), LEVEL);
        let bytes = packed.map_err(EvidenceError::Compression)?;
        Ok(Self { hash: Sha256::digest(&bytes).into(), bytes })
    }

    /// Checks that the bytes match the hash.
    pub fn claimed(hash: [u8; 32], bytes: Vec<u8>) -> Result<Self, EvidenceError> {
        if bytes.len() > BUNDLE_MAX_BYTES {
            return Err(EvidenceError::TooLarge);
        }
        match <[u8; 32]>::from(Sha256::digest(&bytes)) == hash {
            true => Ok(Self { hash, bytes }),
            false => Err(EvidenceError::Changed { what: HEXLOWER.encode(&hash) }),
        }
    }

    pub fn text(&self) -> Result<String, EvidenceError> {
        Ok(String::from_utf8_lossy(&self.unpack(TEXT_MAX_BYTES)?).into_owned())
    }

    /// Decompresses the content. Stops at the size limit, to protect against decompression bombs.
    pub fn unpack(&self, max_bytes: usize) -> Result<Vec<u8>, EvidenceError> {
        let mut content = Vec::new();
        let most = u64::try_from(max_bytes).unwrap_or(u64::MAX).saturating_add(1);
        let decoder = zstd::stream::read::Decoder::new(self.bytes.as_slice());
        let read = decoder.and_then(|decoder| decoder.take(most).read_to_end(&mut content));
        read.map_err(EvidenceError::Compression)?;
        if content.len() > max_bytes {
            return Err(EvidenceError::TooLarge);
        }
        Ok(content)
    }

    pub(super) fn disk_bytes(&self) -> u64 {
        disk_bytes(u64::try_from(self.bytes.len()).unwrap_or(u64::MAX))
    }
}

pub fn store(
    dir: &Path,
    incident: IncidentId,
    taker: PeerId,
    bundle: &Bundle,
) -> Result<(), EvidenceError> {
    let path = path(dir, incident, taker, bundle.hash);
    let stored =
        create_private_dir(dir).and_then(|()| write_durably(&path, &bundle.bytes, PRIVATE));
    stored.map_err(at(&path))
}

/// Returns the bundle of this incident with this hash, or `None` if this host does not have it.
pub fn read(
    dir: &Path,
    incident: IncidentId,
    hash: [u8; 32],
) -> Result<Option<Bundle>, EvidenceError> {
    let is_wanted = |file: &PathBuf| {
        taker_of(file).is_some_and(|taker| *file == path(dir, incident, taker, hash))
    };
    let Some(path) = files(dir)?.into_iter().find(is_wanted) else { return Ok(None) };
    match read_if_present(&path) {
        Ok(None) => Ok(None),
        Ok(Some(bytes)) => Bundle::claimed(hash, bytes).map(Some),
        Err(source) => Err(EvidenceError::Io { path, source }),
    }
}

fn path(dir: &Path, incident: IncidentId, taker: PeerId, hash: [u8; 32]) -> PathBuf {
    dir.join(format!("{incident}.{taker}.{}{SUFFIX}", HEXLOWER.encode(&hash)))
}

/// Even a tiny file uses a block. Counting it also limits the number of files.
const fn disk_bytes(length: u64) -> u64 {
    (length / BLOCK_BYTES + 1).saturating_mul(BLOCK_BYTES)
}

fn taker_of(path: &Path) -> Option<PeerId> {
    PeerId::parse(path.file_name()?.to_str()?.split('.').nth(1)?).ok()
}

fn incident_of(path: &Path) -> Option<IncidentId> {
    IncidentId::parse(path.file_name()?.to_str()?.split('.').next()?).ok()
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> EvidenceError {
    |source| EvidenceError::Io { path: path.to_owned(), source }
}

fn files(dir: &Path) -> Result<Vec<PathBuf>, EvidenceError> {
    match fs::read_dir(dir) {
        Ok(entries) => entries.map(|entry| Ok(entry.map_err(at(dir))?.path())).collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(at(dir)(error)),
    }
}

/// The disk space that the bundles of an incident use.
pub(super) fn used_by(dir: &Path, incident: IncidentId) -> Result<u64, EvidenceError> {
    let own = files(dir)?.into_iter().filter(|path| incident_of(path) == Some(incident));
    own.map(|path| Ok(disk_bytes(fs::metadata(&path).map_err(at(&path))?.len()))).sum()
}

/// Deletes the bundles that the matching hosts have collected.
pub fn remove(dir: &Path, matches: impl Fn(PeerId) -> bool) -> Result<(), EvidenceError> {
    for path in files(dir)? {
        if taker_of(&path).is_some_and(&matches) {
            fs::remove_file(&path).map_err(at(&path))?;
        }
    }
    Ok(())
}

/// Deletes expired bundles, and then more until the rest fits the size limit. Returns how many were
/// deleted. The host that uses the most space loses its oldest incident first, so it cannot displace the
/// evidence of the others.
pub fn prune(dir: &Path, keep: Retention, now: SystemTime) -> Result<usize, EvidenceError> {
    let mut bundles: Vec<(SystemTime, PathBuf, u64)> = Vec::new();
    let mut unfinished = Vec::new();
    for path in files(dir)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if name.ends_with(SUFFIX) {
            let metadata = fs::metadata(&path).map_err(at(&path))?;
            let modified = metadata.modified().map_err(at(&path))?;
            bundles.push((modified, path, disk_bytes(metadata.len())));
        } else if name.ends_with(".tmp") {
            unfinished.push(path);
        }
    }
    bundles.sort();
    // A temporary file was left by a crash if a newer bundle exists. Otherwise it may still be in
    // use.
    for path in unfinished {
        let begun = fs::metadata(&path).and_then(|metadata| metadata.modified());
        if let Ok(begun) = begun
            && bundles.last().is_some_and(|(newest, ..)| *newest > begun)
        {
            fs::remove_file(&path).map_err(at(&path))?;
        }
    }
    let mut doomed = Vec::new();
    // The bytes and the bundles of each host, newest first.
    let mut shares: BTreeMap<_, (u64, Vec<(PathBuf, u64)>)> = BTreeMap::new();
    for (came, path, bytes) in bundles.into_iter().rev() {
        // If the clock was set back, a bundle may be from the future. It has not expired.
        if now.duration_since(came).is_ok_and(|age| age > keep.age) {
            doomed.push(path);
        } else {
            let (used, own) = shares.entry(taker_of(&path)).or_default();
            *used += bytes;
            if keep.spared.is_none_or(|spared| incident_of(&path) != Some(spared)) {
                own.push((path, bytes));
            }
        }
    }
    while shares.values().map(|(used, _)| used).sum::<u64>() > keep.bytes
        && let Some((used, own)) =
            shares.values_mut().filter(|(_, own)| !own.is_empty()).max_by_key(|(used, _)| *used)
        && let Some((path, bytes)) = own.pop()
    {
        *used -= bytes;
        // A file is useless without one of its parts.
        for (other, bytes) in
            own.extract_if(.., |(other, _)| incident_of(other) == incident_of(&path))
        {
            *used -= bytes;
            doomed.push(other);
        }
        doomed.push(path);
    }
    doomed.iter().try_for_each(|path| fs::remove_file(path).map_err(at(path)))?;
    Ok(doomed.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    const INCIDENT: IncidentId = IncidentId(42);
    const TAKER: PeerId = PeerId::from_random(1);
    const DAY: Duration = Duration::from_secs(86_400);

    #[test]
    fn bundle_is_compressed_private_and_found_by_its_hash() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("evidence");
        let text = "the same line over and over\n".repeat(10_000);
        let bundle = Bundle::pack(&text).unwrap();
        assert!(bundle.bytes.len() * 100 < text.len(), "{} bytes", bundle.bytes.len());
        assert_eq!(bundle.hash, <[u8; 32]>::from(Sha256::digest(&bundle.bytes)));
        assert_eq!(read(&dir, INCIDENT, bundle.hash).unwrap(), None);
        store(&dir, INCIDENT, TAKER, &bundle).unwrap();
        assert_eq!(read(&dir, INCIDENT, bundle.hash).unwrap().unwrap().text().unwrap(), text);
        assert_eq!(read(&dir, IncidentId(2), bundle.hash).unwrap(), None);

        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&dir), 0o700);
        let files: Vec<_> = fs::read_dir(&dir).unwrap().map(|e| e.unwrap().path()).collect();
        assert_eq!(files.len(), 1, "nothing temporary: {files:?}");
        assert!(files.iter().all(|path| mode(path) == 0o600));
    }

    #[test]
    #[ignore = "slow"]
    fn modified_or_oversized_bundle_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        let bundle = Bundle::pack("the truth").unwrap();
        store(dir, INCIDENT, TAKER, &bundle).unwrap();
        let mut bytes = bundle.bytes.clone();
        for place in 0..bytes.len() {
            bytes[place] ^= 1;
            fs::write(path(dir, INCIDENT, TAKER, bundle.hash), &bytes).unwrap();
            assert!(
                matches!(read(dir, INCIDENT, bundle.hash), Err(EvidenceError::Changed { .. })),
                "{place}"
            );
            bytes[place] ^= 1;
        }
        fs::write(path(dir, INCIDENT, TAKER, bundle.hash), &bytes[..bytes.len() / 2]).unwrap();
        assert!(matches!(read(dir, INCIDENT, bundle.hash), Err(EvidenceError::Changed { .. })));

        let bomb = zstd::stream::encode_all(io::repeat(b'x').take(1 << 30), LEVEL).unwrap();
        let bomb = Bundle::claimed(Sha256::digest(&bomb).into(), bomb).unwrap();
        assert!(matches!(bomb.text(), Err(EvidenceError::TooLarge)));
        let garbage = b"no zstd at all".to_vec();
        let garbage = Bundle::claimed(Sha256::digest(&garbage).into(), garbage).unwrap();
        assert!(matches!(garbage.text(), Err(EvidenceError::Compression(_))));
        let huge = vec![0; BUNDLE_MAX_BYTES + 1];
        assert!(matches!(Bundle::claimed([0; 32], huge), Err(EvidenceError::TooLarge)));
    }

    #[test]
    fn oldest_bundles_are_deleted_first() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        let now = SystemTime::UNIX_EPOCH + 100 * DAY;
        let keep = |bytes, age| Retention { bytes, age, spared: None };
        assert_eq!(prune(&dir.join("none"), keep(0, DAY), now).unwrap(), 0);
        let mut bundles = Vec::new();
        for number in 1..=4_u32 {
            let bundle = Bundle::pack(format!("bundle {number}")).unwrap();
            let incident = IncidentId(number.into());
            store(dir, incident, TAKER, &bundle).unwrap();
            let file = fs::File::options()
                .write(true)
                .open(path(dir, incident, TAKER, bundle.hash))
                .unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + DAY * (90 + number)).unwrap();
            bundles.push((incident, bundle));
        }
        let crashed = dir.join(".x.tmp");
        fs::write(&crashed, "half").unwrap();
        let long_ago = fs::File::options().write(true).open(&crashed).unwrap();
        long_ago.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let left = || -> Vec<bool> {
            bundles
                .iter()
                .map(|(incident, bundle)| read(dir, *incident, bundle.hash).unwrap().is_some())
                .collect()
        };
        assert_eq!(prune(dir, keep(u64::MAX, DAY * 9), now).unwrap(), 0);
        assert!(!crashed.exists(), "files left by a crash are deleted");
        assert_eq!(prune(dir, keep(u64::MAX, DAY * 8), now).unwrap(), 1, "one is nine days old");
        assert_eq!(left(), [false, true, true, true]);
        let two = 2 * BLOCK_BYTES;
        assert_eq!(prune(dir, keep(two, DAY * 30), now).unwrap(), 1);
        assert_eq!(left(), [false, false, true, true]);
        remove(dir, |taker| taker != TAKER).unwrap();
        assert_eq!(left(), [false, false, true, true]);
        remove(dir, |taker| taker == TAKER).unwrap();
        assert_eq!(left(), [false; 4]);
    }
}
