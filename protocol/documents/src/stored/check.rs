//! Checks: a probe, how often it runs, and how many results change the verdict.

use crate::{Ahead, Probe, Selector, ServiceHours, Severity, Unusual};
use protocol_types::id::{Labels, Name};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    pub name: Name,
    pub probe: Probe,
    pub selector: Selector,
    pub service_hours: Option<Box<ServiceHours>>,
    /// Replaces the severity that its incidents would have.
    pub severity: Option<Severity>,
    pub owner: Option<String>,
    /// Use [`Self::for_host`] to read a value that an override can change.
    #[serde(deserialize_with = "protocol_types::codec::nested")]
    pub overrides: Vec<Override>,
    pub every: Duration,
    pub timeout: Duration,
    pub fail_after: u32,
    pub pass_after: u32,
    pub jitter: Duration,
    pub depends_on: BTreeSet<Name>,
    pub flapping: bool,
    pub stale_after: Duration,
    pub unusual: Option<Unusual>,
    pub ahead: Option<Box<Ahead>>,
}

/// A check with other values for a group of hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Override {
    pub selector: Selector,
    /// The complete check. It has the same name, kind, hosts and dependencies, and no overrides.
    pub check: Check,
}

impl Check {
    /// Default time between two runs.
    pub const EVERY: Duration = Duration::from_secs(30);

    /// How often alerts are evaluated if no new ones arrive. This is needed for alerts that expire.
    pub const ALERT_EVERY: Duration = Duration::from_secs(5);

    pub fn new(name: Name, probe: Probe) -> Self {
        let (every, timeout) = (Self::EVERY, Duration::from_secs(10));
        Self {
            name,
            probe,
            selector: Selector::default(),
            service_hours: None,
            severity: None,
            owner: None,
            overrides: Vec::new(),
            every,
            timeout,
            fail_after: 2,
            pass_after: 1,
            jitter: Duration::ZERO,
            depends_on: BTreeSet::new(),
            flapping: true,
            stale_after: Self::stale_after(every, timeout),
            unusual: None,
            ahead: None,
        }
    }

    /// Whether this host can have an incident about the check.
    pub fn is_about(&self, host: &Name, labels: &Labels) -> bool {
        self.probe.subject() == Some(host) || self.selector.fits(labels)
    }

    /// The first override that matches a host with these labels.
    pub fn override_for(&self, labels: &Labels) -> Option<&Override> {
        self.overrides.iter().find(|one| one.selector.fits(labels))
    }

    /// The check with the values for a host with these labels.
    pub fn for_host(&self, labels: &Labels) -> &Self {
        self.override_for(labels).map_or(self, |one| &one.check)
    }

    /// The check itself, and the result of each override.
    pub fn variants(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.overrides.iter().map(|one| &one.check))
    }

    /// The default for `stale_after`: three intervals with their timeouts, plus the time to kill a
    /// program that doesn't stop.
    pub fn stale_after(every: Duration, timeout: Duration) -> Duration {
        every.saturating_add(timeout).saturating_mul(3).saturating_add(Duration::from_secs(10))
    }
}
