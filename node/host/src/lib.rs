//! What the agent does on its host: commands, checks, evidence, notifications.
//!
//! The rules are in `protocol`. This crate carries out what was decided, enforces time limits and
//! output sizes, and reports how it ended. [`attempt_journal`] stores on disk what must survive a
//! crash, before the action starts.
//!
//! - [`process`]: runs commands, and ends them with all their children; [`environment`]: their variables.
//! - [`steps`]: runs the command of a step with its privileges and secrets, outside the agent.
//! - [`checks`], [`plugins`], [`evidence`]: built on commands.
//! - [`service_watch`]: notices at once when the service of a check ends.
//! - `managers`: the facts, events and actions of systemd, the container engines, supervisord and pm2.
//! - `services`: samples what the processes of a service do, for `protocol_watch`.
//! - `changes`: the last good state of each service, the cause of a failure, and the way back.
//! - `recording`: the inputs of those decisions, which the test `corpus` replays.
//! - `sites`: the sites in the configuration of web servers.
//! - `survey`: how busy the host is, and what no check sees. `coverage` finds that.
//! - `connection` and [`http_client`]: how checks, steps and notifiers reach a server.
//! - [`notifiers`]: sends notifications through all kinds of notifiers, and decides when to retry.
//! - [`system`]: information about this host from `/proc` and systemd. [`inventory`]: what it runs.
//! - [`http_request`], [`ssh`], [`fence`], [`wake_on_lan`]: actions on other hosts, with [`secrets`].

pub mod attempt_journal;
pub mod changes;
pub mod checks;
pub mod checksum;
mod connection;
/// The containers of Docker and Podman.
pub mod containers {
    pub use crate::managers::engines::{Container, ContainerError};
}
#[cfg(test)]
mod corpus;
mod coverage;
pub mod environment;
mod escaping;
pub mod evidence;
pub mod fence;
pub mod http_client;
pub mod http_request;
pub mod inventory;
pub mod lockout;
pub mod managers;
pub mod name_resolver;
pub mod notifiers;
pub mod plugins;
pub mod process;
mod recording;
pub mod secrets;
pub mod service_watch;
pub mod services;
mod sites;
pub mod ssh;
pub mod steps;
pub mod survey;
pub mod system;
pub mod wake_on_lan;
