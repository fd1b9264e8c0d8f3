//! Specs: what the documents mean.
//!
//! A spec is never stored. The log has the signed text, and each host parses it again. So a new key
//! is one row in a `table!`, and changes no stored byte.
//!
//! - `check` has the keys of all checks, and `kinds` has a file for each kind.
//! - `service` and `each` tie a check to what a host runs.
//! - `field` lists the types that a row can have.
//! - The specs of the other documents are next to their readers in `parse`. Each contains its
//!   stored part, and a field for each later key.
//! - A table within a document, such as `breaker`, gets a spec of its own with its first new key.

pub(crate) mod check;
pub(crate) mod connection;
mod document;
mod each;
pub(crate) mod field;
pub mod items;
mod json;
pub(crate) mod kind;
pub(crate) mod kinds;
mod service;
mod text_match;
mod thresholds;

pub use crate::{
    parse::{
        agentless_host::AgentlessHostSpec,
        host::HostSpec,
        ladder::{LadderSpec, LevelSpec},
        limits::LimitsSpec,
        maintenance::MaintenanceSpec,
        mesh_settings::SettingsSpec,
        notifier::NotifierSpec,
        runbook::{RunbookSpec, TriggerSpec},
        secret::SecretSpec,
        step::StepSpec,
        stream::StreamSpec,
    },
    stored::{
        channel::ChannelSpec,
        runbook::{ActionSpec, OnSpec},
    },
};
pub use check::{CheckSpec, FromSpec, OverrideSpec};
pub use connection::{ClientSpec, ConnectionSpec};
pub use document::{Spec, Specs};
pub use each::EachSpec;
pub use field::{Octal, Size};
pub use items::ItemsSpec;
pub use json::{JsonSpec, Number};
pub use kind::Secrets;
pub use kinds::{tcp::StartTls, *};
pub use service::{ServiceName, ServiceSpec};

#[cfg(test)]
mod tests;
