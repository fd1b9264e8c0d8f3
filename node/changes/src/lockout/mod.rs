//! Writes the firewall and the routing of this host. `protocol_changes::lockout` has the rules.
//!
//! - `writing` uses `nft`, `iptables-restore` and `ip`.
//! - `news` hears from the kernel when they have to be read again.
//! - `files` finds the files that would repeat a change at the next boot.

mod files;
mod news;
mod writing;

pub use files::changed_since_boot;
pub use news::News;
pub use protocol_changes::lockout::{Contact, Contacts, Lockout, Look, Network, Watch};
pub use writing::{disable_ufw, is_owned_by_firewalld, write};
