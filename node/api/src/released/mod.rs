//! Signatures that a release has published, and that Hearten itself no longer needs.

pub(crate) mod checks;
