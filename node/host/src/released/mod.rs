//! What exists only because a release has offered it.

mod unwind_safety;
