//! The learners of release 0.4.0 that `protocol-watch` has replaced.

pub(crate) mod addresses;
pub(crate) mod errors;
mod repeats;
pub(crate) mod traffic;
