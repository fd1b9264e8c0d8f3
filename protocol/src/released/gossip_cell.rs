//! The released name of the gossip core.

use crate::{agent::context::AgentContext, types::id::PeerId};
use std::collections::BTreeSet;

impl AgentContext {
    /// The hosts that gossip. `None` in a small mesh, where all do.
    pub fn gossip_cell(&self) -> Option<&BTreeSet<PeerId>> {
        self.gossip_core()
    }
}
