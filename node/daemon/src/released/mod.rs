//! Names that releases have published, and their commands.

pub(crate) mod log_targets;
pub(crate) mod old_command;
