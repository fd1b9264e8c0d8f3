//! Runs the checks of this host. `node_system` has the facts.
//!
//! - [`checks`]: each kind of check. [`plugins`]: those with several phases.
//! - [`service_watch`]: notices at once when the service of a check ends.
//! - [`survey`]: how busy the host is, and what no check sees. `coverage` finds that.

pub mod checks;
mod coverage;
pub mod plugins;
pub mod service_watch;
pub mod survey;
