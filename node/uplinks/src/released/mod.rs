//! Released paths of modules that belong to another crate.

pub use node_agent::{clock, shared_agent};
