//! The forms in which a ledger stores documents. They get no new field and no new variant.
//!
//! Settings that came later hide in twin variants and in marks. Only this module knows them.
//! `from_check_spec` and `from_spec` make these types from specs, and `to_specs` goes back.

pub(crate) mod channel;
pub mod check;
pub(crate) mod document;
pub(crate) mod from_check_spec;
pub(crate) mod from_spec;
pub mod marks;
pub(crate) mod probe;
pub(crate) mod runbook;
mod to_specs;
