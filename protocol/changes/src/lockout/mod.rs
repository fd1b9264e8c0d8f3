//! Decides when a host has locked itself out, and what it takes back.
//!
//! - `watch` compares who reaches the host with who has reached it before.
//! - `network` is one version of the firewall and the routing, and finds the way back to an earlier one.
//! - `tables` reads and writes the rules of nftables and iptables. `rule` says what one of them can do, and `firewall`
//!   which ones go back.
//! - `admins` says whether someone can still log in, and follows a `packet` for that. `ipsets` has the lists of iptables.
//! - `routing` does the same for links, addresses and routes. `lifeline` has those that lead to the neighbors.

mod admins;
mod firewall;
pub mod ipsets;
mod lifeline;
mod network;
mod packet;
mod routing;
mod rule;
mod tables;
#[cfg(test)]
mod tests;
mod watch;

pub use network::Network;
pub use routing::{Address, Entry, EntryKind, Link, Routing};
pub use tables::{
    TABLE_OF_BLOCKS, Table, TableId, Tables, parse_iptables, parse_nftables, without_blocks,
};
pub use watch::{Contact, Contacts, Lockout, Look, Watch};

pub use admins::DeviceKind;
pub use packet::without_map;
