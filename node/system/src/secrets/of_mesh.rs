//! The decrypted secrets of the mesh. They are never written to a disk.

use parking_lot::RwLock;
use std::{collections::BTreeMap, fmt, sync::Arc};
use zeroize::Zeroizing;

/// Values by their names.
pub type Texts = BTreeMap<String, Zeroizing<String>>;

/// Clones share the values.
#[derive(Clone, Default)]
pub struct MeshSecrets(Arc<RwLock<Texts>>);

impl MeshSecrets {
    pub fn replace(&self, values: Texts) {
        *self.0.write() = values;
    }

    pub fn values(&self) -> Texts {
        self.0.read().clone()
    }
}

impl fmt::Debug for MeshSecrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values().keys()).finish()
    }
}
