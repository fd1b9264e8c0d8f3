//! These items exist only because a release has offered them.

pub(crate) mod check_times;
pub(crate) mod learned;
pub(crate) mod stored_checks;
pub(crate) mod stored_notifiers;
mod unwind_safety;
