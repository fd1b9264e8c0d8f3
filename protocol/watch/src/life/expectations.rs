//! What a host has learned to expect of a service or a site. It lasts across reboots.

use protocol_types::{recurrence::Recurrence, time::Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The address of a service can change many times.
const PROBES_MAX: usize = 16;

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Expectations {
    /// Whether its stop is worth a warning.
    pub should_run: bool,
    /// It has run when the agent last saw it, or until the shutdown.
    pub was_up: bool,
    /// The latest run of this job has failed. A boot makes systemd forget that.
    pub has_failed_job: bool,
    /// It comes from a package, and has no port except for sessions or containers.
    pub is_system: bool,
    /// It has had a port or containers. A run that fails at once has neither.
    pub had_users: bool,
    /// The crashes after which its manager has restarted it.
    pub crashes: Recurrence,
    /// The file that its unit starts. If that is gone, the service was uninstalled.
    pub program: Option<String>,
    /// When it was found to be uninstalled.
    pub uninstalled_at: Option<Timestamp>,
    /// For a program, the unit that runs its manager.
    pub manager_unit: Option<String>,
    /// For a program of a user: its manager has served a site, or root runs that as a unit.
    pub serves_host: bool,
    /// For a container, what is needed to judge its removal.
    pub origin: ContainerOrigin,
    /// The probes that have passed, each with its address.
    probes: BTreeSet<String>,
    /// The latest incident about it that an operator has closed.
    accepted: u64,
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerOrigin {
    pub created: Timestamp,
    /// The name of its image, without the tag.
    pub repository: String,
    /// Its project in Compose, and its service there.
    pub compose: Option<(String, String)>,
    /// The files from which Compose has made it.
    pub files: Vec<String>,
    pub networks: Vec<String>,
    /// The command that creates it anew.
    pub command: Option<String>,
    /// It has published a port, or has stood behind a site.
    pub has_visitors: bool,
    /// It is gone, although nothing shows that this was planned.
    pub is_lost: bool,
}

impl Expectations {
    /// A probe that has never passed here may not fit this service.
    pub(crate) fn has_passed(&self, probe: &str) -> bool {
        self.probes.contains(probe)
    }

    pub(crate) fn record_pass(&mut self, probe: &str) {
        if !self.has_passed(probe) && self.probes.len() >= PROBES_MAX {
            self.probes.clear();
        }
        self.probes.insert(probe.to_owned());
    }

    /// Closing an incident says that its cause is intended, so all is learned anew. Returns whether
    /// this is news.
    pub(crate) fn accept(&mut self, closed: u64) -> bool {
        let is_new = closed > self.accepted;
        if is_new {
            *self = Self { accepted: closed, ..Self::default() };
        }
        is_new
    }

    /// After the service was uninstalled.
    pub(crate) fn forget(&mut self) {
        *self = Self { accepted: self.accepted, ..Self::default() };
    }
}
