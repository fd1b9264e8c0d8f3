//! The file that the first host passes to the others. It contains no secret.

use crate::{
    MigrationError,
    old_directory::OldDirectory,
    old_ledger::{OldLedger, contacts},
};
use data_encoding::BASE64;
use node_disk::durable_file::{seal, unseal};
use node_net::Contacts;
use protocol::{record::trust_document::TrustChain, text, types::id::IncidentId};
use serde::{Deserialize, Serialize};
use std::path::Path;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Ticket {
    pub(crate) trust: TrustChain,
    /// The addresses of the voters.
    pub(crate) contacts: Contacts,
    /// Identifies the old mesh.
    fingerprint: [u8; 32],
    /// The newest revision and the newest incident that were migrated.
    newest: (u64, Option<IncidentId>),
}

impl Ticket {
    pub(crate) fn new(old: &OldLedger, trust: TrustChain) -> Self {
        let mut contacts = contacts(old);
        contacts.retain(|id, _| trust.may_vote(*id));
        Self { trust, contacts, fingerprint: old.mesh.fingerprint, newest: old.newest() }
    }

    pub(crate) fn text(&self) -> String {
        BASE64.encode(&seal(self)) + "\n"
    }

    pub(crate) fn read(path: &Path) -> Result<Self, MigrationError> {
        let bytes = std::fs::read(path).map_err(MigrationError::file(path))?;
        let letters: String = text::decode_lossy(&bytes).split_whitespace().collect();
        let ticket = BASE64.decode(letters.as_bytes()).ok().and_then(|bytes| unseal(&bytes));
        ticket.ok_or_else(|| MigrationError::NotATicket(path.to_owned()))
    }

    /// Accepts the new mesh only if the old operator has signed it.
    pub(crate) fn check(&self, old: &OldDirectory) -> Result<(), MigrationError> {
        let is_signed = self.trust.clone().verify(&self.trust.mesh_id()).is_ok();
        let is_ours = self.trust.newest_first().all(|document| {
            let mut keys = document.trust.operators.values().map(|operator| &operator.key);
            keys.all(|key| old.check_operator(key).is_ok()) && document.trust.recovery_key.is_none()
        });
        if !is_signed || !is_ours || self.fingerprint != old.ledger.mesh.fingerprint {
            return Err(MigrationError::OtherMesh);
        }
        let (revision, incident) = old.ledger.newest();
        if revision > self.newest.0 || incident > self.newest.1 {
            return Err(MigrationError::NewerData);
        }
        Ok(())
    }
}
