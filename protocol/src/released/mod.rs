//! Support for the hosts and the callers of older releases.

pub(crate) mod checks;
mod gossip_cell;
pub(crate) mod service;
pub(crate) mod signed_documents;
pub(crate) mod wording;
