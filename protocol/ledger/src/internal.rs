//! What only Hearten's own crates share. It can change in any release.

pub use crate::apply::failed_starts::wait_after_failed_starts;
pub use crate::documents::specs::Draft;
pub use crate::ignored::{IGNORED_LABEL, ignored_in};
pub use crate::package_holds::{HOLD_LASTS, PackageHold};
pub use crate::shared_undos::rules::SharedUndo;
pub use crate::whole::WholeLedger;

pub mod gossip_core {
    pub use crate::gossip_core::{SMALL_MESH_MAX, of};
}
