//! The secrets of the mesh that this host may use.

use crate::{
    agent::context::AgentContext,
    document::{Document, spec::SecretSpec},
    types::id::Name,
};

impl AgentContext {
    /// The values that are encrypted for this host. Anyone can encrypt one, so only those in signed
    /// documents count. Otherwise, a compromised voter could replace the address of a notifier.
    pub fn sealed_secrets(&self) -> Vec<(Name, Vec<u8>)> {
        let own = |secret: &SecretSpec| {
            let sealed = secret.sealed_for(&self.info.public_key)?;
            let is_signed = self.is_authorised(&Document::Secret(secret.secret.clone()));
            is_signed.then(|| (secret.name.clone(), sealed.bytes.clone()))
        };
        self.ledger.documents_for(self.info.id).secret_specs().filter_map(own).collect()
    }
}
