//! Opens the backups in which a command of an older release has saved a ledger that it couldn't read.
//!
//! Agents up to release 0.5.0 gave such a command a *cover*: a ledger with the fields of format 4, and the real one as a
//! text in it.

use crate::{Freeze, Ledger};
use data_encoding::BASE64_NOPAD;
use protocol_types::{codec, format::Format};

/// No mesh has this format.
pub const FORMAT_OF_COVER: Format = Format(3);

impl Ledger {
    /// The real ledger, if this is a cover.
    pub(crate) fn uncovered(self) -> Result<Self, String> {
        let Some(Freeze { reason, .. }) =
            self.frozen.as_ref().filter(|_| self.format == FORMAT_OF_COVER)
        else {
            return Ok(self);
        };
        let bytes = BASE64_NOPAD.decode(reason.as_bytes()).map_err(|error| error.to_string())?;
        if bytes.starts_with(&codec::encode(&FORMAT_OF_COVER)) {
            return Err("a cover has another one in it".to_owned());
        }
        codec::decode(&bytes).map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_types::time::Timestamp;

    fn covered(bytes: &[u8]) -> Vec<u8> {
        let freeze = Freeze { since: Timestamp::default(), reason: BASE64_NOPAD.encode(bytes) };
        codec::encode(&Ledger {
            format: FORMAT_OF_COVER,
            frozen: Some(freeze),
            ..Ledger::default()
        })
    }

    #[test]
    fn cover_opens_as_the_ledger_in_it() {
        let week_began_at = Some(Timestamp::from_millis(7));
        let real = codec::encode(&Ledger { format: Format(9), week_began_at, ..Ledger::default() });
        assert_eq!(codec::encode(&codec::decode::<Ledger>(&covered(&real)).unwrap()), real);
        assert!(codec::decode::<Ledger>(&covered(&covered(&real))).is_err());
    }
}
