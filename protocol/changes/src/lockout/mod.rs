//! Decides when a host has locked itself out, and what it takes back.
//!
//! - `watch` compares who reaches the host with who has reached it before.
//! - `network` is one version of the firewall and the routing, and finds the way back to an earlier one.
//! - `tables` reads and writes the rules of nftables and iptables. `rule` says what one of them can do, and `firewall`
//!   which ones go back.
//! - `routing` does the same for links, addresses and routes. `lifeline` has those that lead to the neighbors.

mod firewall;
mod lifeline;
mod network;
mod routing;
mod rule;
mod tables;
#[cfg(test)]
mod tests;
mod watch;

pub use network::Network;
pub use routing::{Address, Entry, EntryKind, Link, Routing};
pub use tables::{Table, TableId, Tables, parse_iptables, parse_nftables};
pub use watch::{Contact, Contacts, Lockout, Look, Watch};
