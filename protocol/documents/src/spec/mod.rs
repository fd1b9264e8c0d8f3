//! The keys of checks.
//!
//! The log has the signed text, and each host parses it again. So a new key is one row in a `table!`, and changes no
//! stored byte.
//!
//! - `check` has the keys of all checks, and `kinds` has a file for each kind.
//! - `service` and `each` tie a check to what a host runs.
//! - `field` lists the types that a row can have.

pub(crate) mod check;
pub(crate) mod connection;
mod each;
pub(crate) mod field;
pub mod items;
mod json;
pub(crate) mod kind;
pub(crate) mod kinds;
mod service;
mod text_match;
mod thresholds;

pub use check::FromSpec;
pub use connection::{ClientSpec, ConnectionSpec};
pub use each::EachSpec;
pub use field::{Octal, Size};
pub use items::ItemsSpec;
pub use json::{JsonSpec, Number};
pub use kind::Secrets;
pub use kinds::{tcp::StartTls, *};
pub use service::{ServiceName, ServiceSpec};

#[cfg(test)]
mod tests;
