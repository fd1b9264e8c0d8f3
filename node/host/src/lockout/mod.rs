//! Reads and writes the firewall and the routing of this host. `protocol_changes::lockout` has the rules.
//!
//! - `reading` and `writing` use `nft`, `iptables-save` and `ip`, through `tool`.
//! - `news` hears from the kernel when they have to be read again.
//! - `files` finds the files that would repeat a change at the next boot.

mod files;
mod news;
mod reading;
mod tool;
mod writing;

pub use files::changed_since_boot;
pub use news::News;
pub use protocol_changes::lockout::{Contact, Contacts, Lockout, Look, Network, Watch};
pub use reading::read;
pub use writing::{disable_ufw, is_owned_by_firewalld, write};

pub use reading::{device_kinds, has_ipsets};
