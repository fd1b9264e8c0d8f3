//! Names and signatures that a release has published, and that Hearten itself no longer needs.

pub(crate) mod checks;
pub(crate) mod older_documents;
mod unchecked;

pub use unchecked::{maintenance, permit};

/// The hosts of a large mesh that gossip. They are called the gossip core.
pub mod gossip_cell {
    pub use crate::gossip_core::{SMALL_MESH_MAX, of};
}
