//! Who may make which call, on the control socket, over HTTP and between agents.
//!
//! Each server looks up a call in [`table`] before it handles it. Every host verifies the signatures
//! of operators again when it applies the log. The manual page `reference/http-api.md` is generated from
//! the table, and the test `access` tries each row as each kind of caller.

pub mod remote;
pub mod rule;
pub mod table;

#[cfg(test)]
mod manual_page;

pub use rule::{Call, Interface, Listed, Who};
