//! The files in which releases up to 0.5.0 have kept their knowledge about the services of a host. All are JSON.
//!
//! Their values have the layouts of today's parts of a service, so the caller names the types.

use protocol_types::{id::Name, time::Timestamp};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The paths begin in the data directory.
pub const SERVICES: &str = "services.json";
/// Each of these is a [`Part`].
pub const FILES: &str = "changes/services.json";
pub const INCIDENTS: &str = "changes/incidents.json";
pub const USELESS: &str = "changes/useless.json";

#[derive(Debug, Deserialize)]
pub struct Services<Id: Ord, Life, Watch> {
    pub boot: String,
    pub services: BTreeMap<Id, Life>,
    /// Release 0.5.0 has added it.
    pub watch: Option<Watch>,
}

/// Before that, the roles, ports, errors and site of the good state were part of a life.
#[derive(Debug, Deserialize)]
#[serde(bound = "Good: Deserialize<'de> + Default")]
pub struct LifeWith<Good> {
    #[serde(default)]
    pub expected: Good,
}

#[derive(Debug, Deserialize)]
pub struct Part<T> {
    pub value: T,
}

/// [`INCIDENTS`] up to 0.4.0.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Failures {
    /// For each failing check, when it last passed, and when it failed.
    pub failures: BTreeMap<Name, (Timestamp, Timestamp)>,
}
