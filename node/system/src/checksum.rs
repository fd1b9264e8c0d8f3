//! The checksum of a file that may not fit into memory.

use digest_io::IoWrapper;
use sha2::{Digest, Sha256};
use std::io::{self, Read};

/// Reads to the end. Returns the SHA-256, and the number of bytes.
///
/// # Errors
/// Those of the reader.
pub fn sha256(mut reader: impl Read) -> io::Result<([u8; 32], u64)> {
    let mut hasher = IoWrapper(Sha256::new());
    let bytes = io::copy(&mut reader, &mut hasher)?;
    Ok((hasher.0.finalize().into(), bytes))
}
