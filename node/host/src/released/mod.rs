//! These items exist only because a release has offered them.

pub(crate) mod stored_checks;
mod unwind_safety;
