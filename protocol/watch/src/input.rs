//! The inputs and the outputs of the watcher.
//!
//! The corpus has the inputs as JSON, so a new field needs a default.

use crate::{
    CheckResult, Client, Explanation, Finding, ReasonToAsk, Sample, ServiceId, Step,
    gate::{Question, Wish},
    life::Life,
    looks::Look,
};
use protocol_changes::{Service as Files, Undo};
use protocol_types::{id::Name, time::Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Input {
    /// The agent has started, with the stored state.
    Started {
        has_booted: bool,
    },
    Lived {
        id: ServiceId,
        life: Life,
    },
    /// A scan has found the files, ports and dependencies of a service. `None` if it has not run for long.
    Recorded {
        name: String,
        files: Option<Box<Files>>,
    },
    /// All sites of the host, and the names of the servers whose settings were read.
    SitesListed {
        urls: BTreeSet<String>,
        servers: BTreeSet<String>,
    },
    Sampled {
        check: Name,
        id: ServiceId,
        sample: Sample,
    },
    Looked {
        check: Name,
        id: ServiceId,
        look: Box<Look>,
    },
    /// A regular run of a check about a service or a disk has ended.
    Checked {
        check: Name,
        result: Box<CheckResult>,
    },
    /// The answer to [`Ask::Cause`].
    Searched {
        check: Name,
        outcome: Searched,
    },
    /// People get these findings. Their diagnosis is redacted.
    Told {
        incident: u64,
        found: Box<Explanation>,
    },
    /// A step is about to act. It comes again with each fact that the watcher asks for.
    Wished {
        id: ServiceId,
        step: Box<Step>,
    },
    /// The start program of this check begins or ends.
    Launching {
        check: Name,
        has_ended: bool,
    },
    /// An undo for this check has loaded its files, or a step has restarted a service for it.
    Repaired {
        check: Name,
    },
    /// An offer was carried out, or no longer fits the host. So the next question needs a new search.
    OfferEnded {
        check: Name,
        incident: u64,
    },
    /// An approved start has failed. The findings behind its question lack that error.
    StartFailed {
        check: Name,
    },
    /// An undo has helped this check. Root's own undo has no incident.
    Cured {
        check: Name,
        incident: Option<u64>,
    },
    UndoFailed {
        undo: Vec<Undo>,
    },
    /// This service has loaded a change since a check on another host last passed.
    Blamed {
        service: String,
        client: Client,
        host: String,
        passed_at: Timestamp,
    },
    /// The state of such a client, for the check of the service.
    Heard {
        check: Name,
        client: Client,
        fails: bool,
    },
    /// The latest incident about it that an operator has closed. The state at that time is intended.
    Closed {
        id: ServiceId,
        incident: u64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    Finding(Box<Finding>),
    Ask(Ask),
    Act(Act),
    /// The state must be on the disk soon.
    Store,
}

/// The watcher needs these facts next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// Whether the processes of the sampled service still work.
    Activity,
    /// Whether the sampled daemon has a socket in the network.
    Peers,
    /// The finding follows the answer.
    Cause,
    /// For the evidence of a step.
    Fact(Question),
    /// These checks should run now.
    Checks(Vec<Name>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Act {
    Repair(Wish),
    /// Its suspended processes may go on, which loses nothing.
    Continue,
    /// The step leaves its service alone, and a person decides.
    Decline(ReasonToAsk),
    /// Its manager restarts it each time, so no incident tells people. The text follows the name of the service.
    WarnOfCrashes {
        service: String,
        text: String,
    },
    /// The message of this incident had no cause.
    TellCause {
        incident: u64,
        text: String,
    },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Searched {
    /// `was_slow` says that the search has outlasted a run of the check.
    Found {
        found: Box<Explanation>,
        was_slow: bool,
    },
    GoesOn,
    Failed,
}
