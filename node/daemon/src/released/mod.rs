//! Names that releases have published.

pub(crate) mod log_targets;
