//! What exists only because a release has offered it.

pub(crate) mod stored_checks;
mod unwind_safety;
