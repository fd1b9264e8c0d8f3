//! Starts and stops the agent.
//!
//! - `assembly` reads the data directory, and `start_counter` counts the start.
//! - `startup` starts all parts, and shuts them down in order.
//! - `tasks` gives each background task the parts that it needs.
//! - `service_manager` reports to systemd through `service_socket`.

pub(crate) mod assembly;
pub(crate) mod service_manager;
pub(crate) mod service_socket;
pub(crate) mod start_counter;
pub(crate) mod startup;
pub(crate) mod tasks;
