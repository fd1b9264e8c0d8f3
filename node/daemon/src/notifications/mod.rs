//! Completes a notification before it is sent.
//!
//! - `causes` quotes the journal of a failed service.
//! - `web_addresses` finds an address for its links.

pub(crate) mod causes;
pub mod web_addresses;
