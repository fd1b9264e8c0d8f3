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
#[doc(hidden)]
pub mod changes;
pub mod checks;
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
/// Items for Hearten's own crates. Only Hearten's own crates use it.
#[doc(hidden)]
pub mod internal {
    pub use crate::{
        changes::{
            contract::{check_undo, record_useless_undo},
            coverage::{expected_coverage, recorded_coverage},
            description::{ServiceDescription, describe_service, logs_of_service},
            folder::risks_of_folder,
            internal::{blamed_by_client, save_explanations, unloaded_edit},
            leftovers::move_aside,
            local_undo::{keep_versions_as, plan_local_undo, record_now},
            package_keeper::keep_packages,
            risks::{RiskSearch, TestPolicy},
        },
        checks::{
            site::expect_sites_of,
            watched::{count_crashes, record_result},
        },
        http_request::internal::call_patiently,
        managers::{engines::kept_images::keep_earlier_images, systemd::left_down::left_down},
        name_resolver::NameResolver,
        process::priority::{raise_priority, with_usual_priority},
        secrets::passwords::Redacted,
        services::{
            healing::{Running, has_served_since, reload_container, reload_unit},
            largest::memory_hog,
        },
        survey::internal::{crontabs, is_own_job},
        system::internal::refresh_facts,
        system::{
            ancestors::{own_ancestors, still_runs},
            machine::Machine,
            service_memory::{ask_watch, tell_watch, watch_time},
        },
    };
    pub use protocol_changes::internal::{
        Coverage, LocalUndo, Outlook, UndoItem, UndoPreview, UndoRequest, earlier,
    };
}
pub mod inventory;
#[doc(hidden)]
pub mod lockout;
mod managers;
mod name_resolver;
pub mod notifiers;
pub mod plugins;
pub mod process;
mod recording;
mod released;
pub mod secrets;
pub mod service_watch;
#[doc(hidden)]
pub mod services;
mod sites;
pub mod ssh;
pub mod steps;
#[doc(hidden)]
pub mod survey;
pub mod system;
pub mod wake_on_lan;
