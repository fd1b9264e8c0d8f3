//! The life of a service: a unit of systemd, or a container.
//!
//! One sample can't tell a restore from a crash, or a crash loop from health. So a host remembers what
//! it has seen, and these functions judge the facts together with that history.
//!
//! - `history` remembers the runs of a service, and finds crash loops.
//! - `activity` tells a frozen server from a busy one.
//! - `state` turns the facts into a state.
//! - `repair` decides whether a recipe may start or restart a service in that state.
//! - `step` is the command with which a recipe asks for that.

mod activity;
mod history;
mod repair;
mod state;
mod step;
#[cfg(test)]
mod tests;

pub use activity::{Activity, Listener};
pub use history::{CrashLoop, ServiceHistory, ServiceRun};
pub use repair::{CRASH_IS_NEW_FOR, Circumstances, Objection, may_restart, may_start};
pub use state::{End, Exit, Phase, Purpose, ServiceFacts, ServiceState};
pub use step::{ServiceAction, ServiceStep, StepTarget};
