//! Health reports: the verdicts of a host's checks and a few facts, signed with the agent's key.
//!
//! Reports are spread by gossip, and changes are also sent directly to the leader. A report alone
//! never causes an action. This always takes a record in the log.

use crate::{
    id::{IncidentId, Name, PeerId},
    report::ReportDetails,
    time::Timestamp,
    verdict::Verdict,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum size of a report, in bytes. Larger ones are rejected.
pub const REPORT_BYTES_MAX: u64 = 48 << 10;

/// Maximum length of a check's summary in a report, in bytes.
pub const SUMMARY_BYTES_MAX: usize = 200;

/// The summary of an `unknown` verdict begins with this while the service is starting.
pub const STARTING: &str = "starting: ";

/// A further result of the run of a check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Observation {
    /// The service has crashed, and nothing else starts it again.
    Crash,
    /// The connection was refused.
    Refusal,
    /// All that the pattern of the check covers now.
    Items(Vec<String>),
    /// The service is not ready yet. The driver passes this on with the result of the run.
    Starting,
}

/// The fact with the number of checks that did not fit into a report.
pub const CHECKS_OMITTED: &str = "checks_omitted";

/// The fact that a host reports while its disk is full.
pub const DISK_PROBLEM: &str = "disk_problem";

/// The fact that a host reports while its clock is wrong.
pub const CLOCK_PROBLEM: &str = "clock_problem";

/// The fact that a host reports while its agent cannot open files or start processes.
pub const RESOURCE_PROBLEM: &str = "resource_problem";

/// The fact that a host reports after another agent has used its key.
pub const CLONE_PROBLEM: &str = "clone_problem";

/// The fact that the leader reports while it makes no progress in an event stream.
pub const STREAM_PROBLEM: &str = "stream_problem";

/// The fact that the leader reports while the ledger is unusually large.
pub const LEDGER_PROBLEM: &str = "ledger_problem";

/// The fact with the name of the host's time zone.
pub const TIME_ZONE: &str = "time_zone";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckState {
    pub verdict: Verdict,
    /// When the verdict began, by the host's clock.
    pub since: Timestamp,
    /// The first lines of the latest output.
    pub summary: String,
    /// The repair that this run verified, if any.
    pub verified: Option<Verification>,
    /// Whether the verdict is flapping. No incident is opened until it is stable.
    pub flapping: bool,
    /// A failing check that explains this result. No incident is opened for this check meanwhile.
    pub muted_by: Option<Name>,
    /// Since when the check has been flapping. `None` if it flaps only between `pass` and `warn`.
    pub unstable_since: Option<Timestamp>,
}

impl CheckState {
    /// Whether the verdict is reported, but opens no incident.
    pub const fn is_left_alone(&self) -> bool {
        self.flapping || self.muted_by.is_some()
    }
}

/// A check run that verifies whether a step helped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verification {
    pub incident: IncidentId,
    pub attempt: u32,
    /// Whether the step's settling time had passed. Only then does a failed run mean that the step
    /// did not help.
    pub settled: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub peer: PeerId,
    pub generation: u64,
    /// Increases with every report until the agent restarts.
    pub sequence: u64,
    pub checks: BTreeMap<Name, CheckState>,
    /// A few facts of the host: `boot_id`, `kernel`, `load`.
    pub facts: BTreeMap<String, String>,
    pub details: ReportDetails,
}

impl Report {
    /// The problems of the agent itself, as sentences for operators.
    pub fn problems(&self) -> impl Iterator<Item = &String> {
        [
            DISK_PROBLEM,
            CLOCK_PROBLEM,
            RESOURCE_PROBLEM,
            CLONE_PROBLEM,
            STREAM_PROBLEM,
            LEDGER_PROBLEM,
        ]
        .into_iter()
        .filter_map(|fact| self.facts.get(fact))
    }

    /// The worst verdict of all checks. `None` if no check has a verdict.
    pub fn worst(&self) -> Option<Verdict> {
        let rank = |verdict: &Verdict| match verdict {
            Verdict::Pass => 0,
            Verdict::Unknown => 1,
            Verdict::Warn => 2,
            Verdict::Fail => 3,
        };
        let own = self.checks.iter().filter(|(name, _)| !name.is_remote());
        own.map(|(_, state)| state.verdict).max_by_key(rank)
    }

    pub const fn is_newer_than(&self, other: &Self) -> bool {
        self.generation > other.generation
            || (self.generation == other.generation && self.sequence > other.sequence)
    }
}
