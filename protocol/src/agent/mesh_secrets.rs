//! The secrets of the mesh that this host may use.

use crate::{
    agent::context::AgentContext,
    document::{Document, Secret},
    types::id::Name,
};

impl AgentContext {
    /// Anyone can encrypt a value, so only those in signed documents count. Otherwise, a compromised
    /// voter could replace the address of a notifier.
    pub fn own_secrets(&self) -> Vec<OwnSecret> {
        let own = |secret: &Secret| {
            let signed = secret.sealed_for_host(&self.info).map(|sealed| &sealed.bytes);
            // It has no signature, so it may only open a value that has one.
            let sent =
                || self.ledger.outline()?.key_to(&secret.name).filter(|_| secret.value.is_some());
            Some(OwnSecret {
                name: secret.name.clone(),
                sealed: signed.or_else(sent)?.clone(),
                shared: secret.value.clone().map(|value| value.0),
            })
        };
        let signed = self.authorised.get(&self.ledger.revision_for(self.info.id));
        let documents = signed.into_iter().flat_map(|signed| signed.0.values());
        documents.filter_map(Document::as_secret).filter_map(own).collect()
    }
}

/// A secret that this host can decrypt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnSecret {
    pub name: Name,
    /// Encrypted for this host: the key to `shared`, or else the value.
    pub sealed: Vec<u8>,
    pub shared: Option<Vec<u8>>,
}
