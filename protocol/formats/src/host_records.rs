//! What releases up to 0.4.0 have learned about the services of a host. Both files are JSON.

use protocol_types::{id::Name, time::Timestamp};
use serde::{Deserialize, de::IgnoredAny};
use std::collections::BTreeMap;

/// `services.json`. The roles, ports, errors and site of an entry have the layout of today's good state.
#[derive(Debug, Deserialize)]
#[serde(bound = "Good: Deserialize<'de> + Default")]
pub struct Services<Good> {
    services: BTreeMap<String, Service<Good>>,
    watch: Option<IgnoredAny>,
}

#[derive(Debug, Deserialize)]
struct Service<Good> {
    #[serde(default)]
    expected: Good,
}

impl<Good> Services<Good> {
    /// The good state of each service. `None` if a later release has written the file.
    pub fn good_states(self) -> Option<BTreeMap<String, Good>> {
        let states = self.services.into_iter().map(|(key, it)| (key, it.expected));
        self.watch.is_none().then(|| states.collect())
    }
}

/// The file at [`Incidents::PATH`].
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Incidents {
    value: Open,
}

#[derive(Debug, Default, Deserialize)]
struct Open {
    failures: Option<BTreeMap<Name, (Timestamp, Timestamp)>>,
}

impl Incidents {
    /// From the folder of `services.json`.
    pub const PATH: &str = "changes/incidents.json";

    /// For each failing check, when it last passed, and when it failed.
    pub fn failures(self) -> BTreeMap<Name, (Timestamp, Timestamp)> {
        self.value.failures.unwrap_or_default()
    }
}
