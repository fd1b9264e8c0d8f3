//! Attachments: complete copies of files, such as core dumps.
//!
//! A file is split into parts that fit into one message between hosts. Each part is a [`Bundle`] of
//! its own. The bundle with the text lists their hashes, so the hash in the log covers them too.

use super::{source::within, store::Bundle};
use crate::evidence::error::EvidenceError;
use node_system::safe_open::{self, Private};
use protocol::{
    codec,
    document::{EvidenceItem, redaction::Redaction},
    types::hash_chain::Hex,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{
    io::{self, Read},
    path::Path,
    time::Instant,
};

const FILE_MAX_BYTES: usize = 64 << 20;

/// Limit for all files of an incident. They are in memory until they are stored.
const TOTAL_MAX_BYTES: usize = 128 << 20;

const FILES_MAX: usize = 64;

pub const PART_BYTES: usize = 2 << 20;

/// Starts the list of attachments. It is a skippable frame (RFC 8878), so `zstdcat` ignores it.
const LIST_MAGIC: [u8; 4] = 0x184D_2A50_u32.to_le_bytes();

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    pub path: String,
    pub bytes: usize,
    /// Whether secrets were overwritten, so that the copy differs from the file.
    pub redacted: bool,
    /// The hashes of its parts, in order.
    pub parts: Vec<Hex<[u8; 32]>>,
}

/// The attachments of one incident, while they are collected.
#[derive(Debug, Default)]
pub(super) struct Attachments {
    pub(super) list: Vec<Attachment>,
    pub(super) parts: Vec<Bundle>,
}

impl Attachments {
    /// Adds a file of an item that started at `began`. Its parts can use `budget_bytes` of disk space
    /// together with the earlier ones.
    pub(super) async fn add(
        &mut self,
        path: &str,
        (item, began): (&EvidenceItem, Instant),
        private: &Private,
        budget_bytes: u64,
    ) -> io::Result<()> {
        // A host with many incidents may be short of memory.
        static ONE_AT_A_TIME: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
        let _turn = tokio::time::timeout(
            item.timeout.saturating_sub(began.elapsed()),
            ONE_AT_A_TIME.lock(),
        )
        .await?;
        let left = item.timeout.checked_sub(began.elapsed()).ok_or(io::ErrorKind::TimedOut)?;
        if self.list.len() == FILES_MAX {
            return Err(io::Error::other(format!("an incident can have {FILES_MAX} files")));
        }
        let room = TOTAL_MAX_BYTES - self.list.iter().map(|file| file.bytes).sum::<usize>();
        let redaction = Redaction::new(&item.redact).map_err(io::Error::other)?;
        let (path, private) = (path.to_owned(), private.clone());
        let (file, parts) = within(left, move || copy(path, &private, &redaction, room)).await?;
        let bytes = self.parts.iter().chain(&parts).map(Bundle::disk_bytes).sum();
        if bytes > budget_bytes {
            return Err(io::Error::other(EvidenceError::OverBudget { bytes }));
        }
        self.list.push(file);
        self.parts.extend(parts);
        Ok(())
    }
}

fn copy(
    path: String,
    private: &Private,
    redaction: &Redaction,
    room: usize,
) -> io::Result<(Attachment, Vec<Bundle>)> {
    let check = |bytes: usize| {
        if bytes > FILE_MAX_BYTES {
            Err(format!("it is larger than {} MiB", FILE_MAX_BYTES >> 20))
        } else if bytes > room {
            Err(format!("the files of an incident can have {} MiB", TOTAL_MAX_BYTES >> 20))
        } else {
            Ok(bytes)
        }
    };
    let file = safe_open::open(Path::new(&path), &private.paths)?;
    let size = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
    let mut content = Vec::with_capacity(check(size).map_err(io::Error::other)?);
    // The file may grow meanwhile, and those in `/proc` have no size.
    file.take(u64::try_from(FILE_MAX_BYTES + 1).unwrap_or(u64::MAX)).read_to_end(&mut content)?;
    let bytes = check(content.len()).map_err(io::Error::other)?;
    let mask = private.secrets.clone().with_patterns(redaction.clone());
    let redacted = mask.redact_file(&mut content).map_err(io::Error::other)?;
    let parts: Result<Vec<_>, _> = content.chunks(PART_BYTES).map(Bundle::pack).collect();
    let parts = parts.map_err(io::Error::other)?;
    let hashes = parts.iter().map(|part| Hex(part.hash)).collect();
    let path = redaction.apply(&private.secrets.apply(path));
    Ok((Attachment { path, bytes, redacted, parts: hashes }, parts))
}

impl Bundle {
    pub(super) fn with_attachments(self, list: &[Attachment]) -> Result<Self, EvidenceError> {
        let list = codec::encode(list);
        let length = u32::try_from(list.len()).or(Err(EvidenceError::TooLarge))?;
        let bytes = [&LIST_MAGIC[..], &length.to_le_bytes(), &list, &self.bytes].concat();
        Ok(Self { hash: Sha256::digest(&bytes).into(), bytes })
    }

    /// Reads the list of attachments. It checks the limits, because the collector may be compromised.
    pub fn attachments(&self) -> Result<Vec<Attachment>, EvidenceError> {
        let Some(frame) = self.bytes.strip_prefix(&LIST_MAGIC) else { return Ok(Vec::new()) };
        let list = frame.split_first_chunk().and_then(|(length, rest)| {
            let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
            codec::decode::<Vec<Attachment>>(rest.get(..length)?).ok()
        });
        let fits = |file: &Attachment| {
            file.bytes <= FILE_MAX_BYTES && file.parts.len() == file.bytes.div_ceil(PART_BYTES)
        };
        list.filter(|list| list.len() <= FILES_MAX && list.iter().all(fits))
            .filter(|list| list.iter().map(|file| file.bytes).sum::<usize>() <= TOTAL_MAX_BYTES)
            .ok_or(EvidenceError::InvalidFileList)
    }
}
