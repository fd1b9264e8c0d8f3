//! Released paths of modules that belong to another crate.

pub use protocol_gossip::pace as gossip_pace;
