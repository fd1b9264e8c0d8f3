//! Support for the hosts and the callers of older releases.

mod gossip_cell;
pub(crate) mod wording;
