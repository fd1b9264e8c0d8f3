//! All tasks of a running agent share its [`clock`], and the [`shared_agent`] behind its lock.

pub mod clock;
pub mod shared_agent;
