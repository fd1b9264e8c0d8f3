//! Completes a notification, and sends it.
//!
//! - `causes` quotes the journal of a failed service.
//! - `web_addresses` finds an address for its links.
//! - `delivery` sends it from this host, and `couriers` through another one.

pub(crate) mod answers;
pub(crate) mod causes;
pub(crate) mod couriers;
pub(crate) mod delivery;
pub mod web_addresses;
