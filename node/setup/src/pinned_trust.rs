//! The trust document as this host knows it: the operators whose documents it executes, and the
//! hosts that may vote.
//!
//! Before the host executes something, it checks this file and not the ledger. A compromised leader
//! could change the ledger, but not this file.

use crate::{SetupError, data_dir, spare_copy};
use node_disk::durable_file::{self, seal, unseal};
use parking_lot::Mutex;
use protocol::record::trust_document::TrustChain;
use std::{path::Path, sync::Arc};

/// The trust document of a running agent. It only changes to newer versions.
#[derive(Debug)]
pub struct PinnedTrust {
    chain: Mutex<Arc<TrustChain>>,
    /// Held while the file is written, so that no older version replaces a newer one.
    writing: Mutex<()>,
}

// Callers may rely on this, and a lock of `parking_lot` does not imply it.
impl std::panic::RefUnwindSafe for PinnedTrust {}

impl PinnedTrust {
    pub fn new(chain: TrustChain) -> Self {
        Self { chain: Mutex::new(Arc::new(chain)), writing: Mutex::default() }
    }

    pub fn chain(&self) -> Arc<TrustChain> {
        Arc::clone(&self.chain.lock())
    }

    /// Takes over what is newer in another copy. It is on the disk before it is used.
    ///
    /// # Errors
    /// If the file cannot be written. This host then keeps the older version.
    pub fn learn(&self, data: &Path, other: &TrustChain) -> Result<(), SetupError> {
        let _writing = self.writing.lock();
        let mut chain = (*self.chain()).clone();
        match chain.learn(other) {
            Ok(false) => return Ok(()),
            // A new epoch needs a new log too, and so a restart.
            Ok(true) if chain.newest().epoch != self.chain().newest().epoch => return Ok(()),
            Ok(true) => store(data, &chain)?,
            Err(error) => {
                tracing::warn!(%error, "ignored a trust document that operators have not signed");
                return Ok(());
            }
        }
        let version = chain.newest().trust.version;
        tracing::info!(version, voters = chain.voters().len(), "the trust document has changed");
        *self.chain.lock() = Arc::new(chain);
        Ok(())
    }
}

/// Reads the trust document that this host has pinned.
///
/// # Errors
/// [`SetupError::NotAPeer`] if there is none, [`SetupError::Damaged`] if the file cannot be read.
pub fn load(data: &Path) -> Result<TrustChain, SetupError> {
    let path = data_dir::trust_path(data);
    let Some(bytes) = durable_file::read_if_present(&path).map_err(SetupError::file(&path))? else {
        return Err(SetupError::NotAPeer { path: data.to_owned() });
    };
    let reason = "copy this file from another host of the mesh".to_owned();
    unseal(&bytes).ok_or(SetupError::Damaged { path, reason })
}

pub fn store(data: &Path, trust: &TrustChain) -> Result<(), SetupError> {
    spare_copy::write(&data_dir::trust_path(data), &seal(trust))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{init, operator_key};

    #[test]
    fn pinned_trust_only_changes_to_newer_signed_versions() {
        let (folder, founded) = init::tests::new_mesh();
        let data = folder.path();
        let first = load(data).unwrap();
        let key = operator_key::load(&founded.operator_key).unwrap();
        let mut second = first.clone();
        second.accept(first.next().sign(&key)).unwrap();
        let pinned = PinnedTrust::new(first.clone());
        pinned.learn(data, &second).unwrap();
        assert_eq!((&*pinned.chain(), load(data).unwrap()), (&second, second.clone()));
        pinned.learn(data, &first).unwrap();
        assert_eq!(*pinned.chain(), second, "an older version");
    }

    #[test]
    fn damaged_trust_document_is_reported() {
        let (folder, _) = init::tests::new_mesh();
        let path = data_dir::trust_path(folder.path());
        let mut bytes = std::fs::read(&path).unwrap();
        load(folder.path()).unwrap();
        bytes[20] ^= 1;
        std::fs::write(&path, bytes).unwrap();
        let error = load(folder.path()).unwrap_err().to_string();
        assert!(error.contains("is damaged: copy this file"), "{error}");
    }
}
