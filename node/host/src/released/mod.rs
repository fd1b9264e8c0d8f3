//! These items exist only because a release has offered them.

pub(crate) mod stored_checks;
pub(crate) mod stored_notifiers;
mod unwind_safety;
