//! Lets the `hearten backup` of an older release save a ledger that it can't read.
//!
//! `hearten upgrade` leaves that command installed. It decodes the ledger, and encodes it again. So it gets a *cover*: a
//! ledger that every release since format 4 can read, with the real one as a text in it.

use crate::{
    Freeze, Ledger,
    documents::{DocumentStore, Revision},
};
use data_encoding::BASE64_NOPAD;
use protocol_types::{codec, format::Format, since};

/// No release has this format, so an older one refuses to restore a cover.
pub const FORMAT_OF_COVER: Format = Format(3);

impl Ledger {
    /// Encodes it for a command of any release. A `Ledger` of this release decodes as the real one.
    pub fn encode_for_any_release(&self) -> Vec<u8> {
        let bytes = codec::encode(self);
        if self.format < since::ESCAPES {
            return bytes;
        }
        // Those commands also read these parts, to copy the audit log and to describe the backup.
        let mut documents = DocumentStore::default();
        documents.revisions.extend(
            self.documents
                .revisions
                .last()
                .map(|last| Revision { changes: Vec::new(), ..last.clone() }),
        );
        codec::encode(&Self {
            format: FORMAT_OF_COVER,
            last_at: self.last_at,
            mesh: self.mesh.clone(),
            roster: self.roster.clone(),
            changes: self.changes.only_head(),
            documents,
            frozen: Some(Freeze { since: self.last_at, reason: BASE64_NOPAD.encode(&bytes) }),
            ..Self::default()
        })
    }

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
