//! Reads this host, for the checks, the record of changes and the steps. `protocol_watch` judges what it finds.
//!
//! - [`facts`]: processes, units, file systems and sockets, each read once and shared. [`inventory`]: what the host runs.
//! - [`managers`]: the facts, events and actions of systemd, the container engines, supervisord and pm2.
//! - [`services`]: samples what the processes of a service do.
//! - [`sites`], [`network`], [`crontabs`]: the sites of web servers, the firewall and the routing, and the jobs of cron.
//! - [`process`]: runs commands, and ends them with all their children; [`environment`]: their variables.
//! - [`access`], [`account`], [`safe_open`]: keep other users from directing what root does.
//! - [`connection`], [`http_client`], [`certificates`]: how checks, steps and notifiers reach a server.
//! - [`secrets`], [`templates`]: where secrets come from, how they are filled in, and how they are hidden.
//! - [`words`]: the words and paths in settings and command lines.
//! - [`recording`]: the inputs of decisions, which tests replay.

pub mod access;
pub mod account;
pub mod certificates;
pub mod checksum;
pub mod connection;
pub mod crontabs;
pub mod descriptor;
pub mod environment;
mod error;
pub mod escaping;
pub mod facts;
pub mod http_client;
pub mod inventory;
pub mod managers;
pub mod name_resolver;
pub mod network;
pub mod process;
pub mod recording;
pub mod safe_open;
pub mod secrets;
pub mod services;
pub mod sites;
pub mod templates;
pub mod words;

pub use error::{HostError, HostResult};
