//! These types were released as unwind safe. The locks of `parking_lot` don't imply that.

use crate::{
    evidence::archive::Archive, plugins::phase_results::Plugins, secrets::MeshSecrets,
    system::service_memory::ServiceMemory,
};
use std::panic::{RefUnwindSafe, UnwindSafe};

impl UnwindSafe for Archive {}
impl RefUnwindSafe for Archive {}
impl UnwindSafe for MeshSecrets {}
impl RefUnwindSafe for MeshSecrets {}
impl UnwindSafe for Plugins {}
impl RefUnwindSafe for Plugins {}
impl UnwindSafe for ServiceMemory {}
impl RefUnwindSafe for ServiceMemory {}
