//! The types that releases have stored and published. They get no new field and no new variant.
//!
//! Settings that came later hide in twin variants and in marks. Only this module knows them.
//! `stored_checks` and `stored_documents` make these types from specs, and `to_specs` goes back.

pub(crate) mod channel;
pub mod check;
pub(crate) mod document;
pub mod items;
pub mod later_formats;
pub(crate) mod probe;
pub(crate) mod runbook;
pub(crate) mod stored_checks;
pub(crate) mod stored_documents;
mod to_specs;
