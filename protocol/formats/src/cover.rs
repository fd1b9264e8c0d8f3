//! Opens the backups in which a command of an older release has saved a ledger that it couldn't read.
//!
//! Agents up to release 0.5.0 gave such a command a *cover*: a ledger with the fields of format 4, and the real one as
//! the reason of its freeze.

use data_encoding::BASE64_NOPAD;
use protocol_types::{
    codec::{self, CodecError},
    format::Format,
};
use serde::de::DeserializeOwned;

/// No mesh has this format.
pub const FORMAT_OF_COVER: Format = Format(3);

/// Whether a snapshot or a backup that begins with this format is a cover.
pub fn is_cover(format: Format) -> bool {
    format == FORMAT_OF_COVER
}

/// The ledger in the reason of a cover's freeze.
pub fn uncover<T: DeserializeOwned>(reason: &str) -> Result<T, CodecError> {
    let malformed = |reason: String| CodecError::Malformed { reason };
    let bytes =
        BASE64_NOPAD.decode(reason.as_bytes()).map_err(|error| malformed(error.to_string()))?;
    if bytes.starts_with(&codec::encode(&FORMAT_OF_COVER)) {
        return Err(malformed("a cover has another one in it".to_owned()));
    }
    codec::decode(&bytes)
}
