//! Executes the steps of runbooks.
//!
//! - `run_step` executes one attempt. `run_plugin` and `service_steps` do so for plugins and recipes.
//! - `healing` has the parts of `hearten repair` around its gate, and `step_error` the ways in which it fails.
//! - `supervised_steps` outlive the agent, and `step_output` finds what they have printed.
//! - `replacement_token` lets a new machine join in place of a host.
//! - `local_pause` keeps the pauses of this host, and `pause_holders` who has asked for them.
//! - `local_starts` keeps its starts without a quorum.

mod healing;
pub mod local_pause;
pub(crate) mod local_starts;
pub mod pause_holders;
pub(crate) mod replacement_token;
pub(crate) mod run_plugin;
pub(crate) mod run_step;
pub(crate) mod service_steps;
pub(crate) mod step_error;
pub(crate) mod step_output;
pub(crate) mod supervised_steps;
