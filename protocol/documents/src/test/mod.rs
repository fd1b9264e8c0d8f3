//! `[[test]]`: tests that operators write for their documents. They run without a mesh.
//!
//! A test is not a document. It is in the same file and parsed with it, but it never reaches the
//! ledger. The simulator plays a test: it has hosts ([`Test::peers`]), events ([`Given`]) and
//! results of steps ([`Played`]). Then it compares what happened with the expectations
//! ([`Expected`], [`Ending`]). [`mod@reference`] checks that a test matches the documents.

pub mod reference;

use crate::By;
use protocol_types::{
    id::{Labels, Name},
    incident_state::IncidentState,
    job::Signal,
    outcome::Outcome,
    service_status::ServiceStatus,
    verdict::Verdict,
    word_enum,
};
use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Test {
    pub name: String,
    pub file: Arc<str>,
    pub place: Place,
    /// The hosts of the test's mesh, with their labels.
    pub peers: BTreeMap<Name, Labels>,
    pub given: Vec<Given>,
    pub steps: Vec<Played>,
    pub expect: Vec<Expected>,
    pub expect_no: Vec<Expected>,
    pub finally: Vec<Ending>,
    pub lasts: Option<Duration>,
}

/// Line and column in a file, both starting at 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub line: usize,
    pub column: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Given {
    pub place: Place,
    pub at: Duration,
    /// The affected hosts. Empty for a job, and if an operator freezes the whole mesh.
    pub peers: Vec<Name>,
    pub what: Happens,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Happens {
    /// From now on, each run of this check returns this verdict.
    Check {
        check: Name,
        says: Verdict,
    },
    Fate(HostEvent),
    Deed(OperatorAction),
    /// An operator puts the hosts under maintenance.
    Maintenance {
        lasts: Duration,
    },
    /// From now on, this notifier delivers nothing, or works again.
    Notifier {
        notifier: Name,
        is_up: bool,
    },
    /// It holds from before the beginning.
    Setup(Setup),
    /// An operator starts this runbook on the hosts.
    Run {
        runbook: Name,
    },
    /// A job calls the mesh `times` times, at this interval.
    Job {
        job: String,
        call: JobCall,
        times: u32,
        every: Duration,
    },
}

/// How the mesh of a test is built.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setup {
    /// The first one leads. If there are none, all hosts may vote.
    pub voters: Vec<Name>,
    /// They may vote, but don't at first.
    pub spares: Vec<Name>,
    pub starts: Option<protocol_types::time::Timestamp>,
    /// Whether each host without a `[[host]]` document gets one.
    pub signs_labels: bool,
    pub(crate) statuses: Vec<GivenStatus>,
}

/// The state that an event gives to a service. [`Happens::Check`] has only its verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GivenStatus {
    pub(crate) at: Duration,
    pub(crate) check: Name,
    pub(crate) peers: Vec<Name>,
    pub(crate) status: ServiceStatus,
}

impl Test {
    pub fn status_of(&self, given: &Given) -> Option<ServiceStatus> {
        let Happens::Check { check, .. } = &given.what else { return None };
        let mut all = self.setup()?.statuses.iter();
        let own =
            all.find(|one| (one.at, &one.check, &one.peers) == (given.at, check, &given.peers));
        Some(own?.status)
    }

    pub fn setup(&self) -> Option<&Setup> {
        self.given.iter().find_map(|given| {
            if let Happens::Setup(setup) = &given.what { Some(setup) } else { None }
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobCall {
    Signal(Signal),
    /// A heartbeat with this value.
    Metric(u32),
}

word_enum! {
    pub enum HostEvent {
        /// The agent is gone, but its host still answers.
        AgentDown = "agent-down",
        Unreachable = "unreachable",
        Stopped = "stopped",
        Back = "back",
    }
}

word_enum! {
    pub enum OperatorAction {
        Freeze = "freeze",
        Unfreeze = "unfreeze",
        /// Closes the open incidents of the hosts.
        Close = "close",
        /// Approves the steps that wait for approval for the hosts.
        Approve = "approve",
        Deny = "deny",
    }
}

impl OperatorAction {
    pub const fn is_about_peers(self) -> bool {
        match self {
            Self::Freeze | Self::Unfreeze => false,
            Self::Close | Self::Approve | Self::Deny => true,
        }
    }
}

/// The result of a step. A step without such an entry succeeds, but doesn't solve the problem.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Played {
    pub place: Place,
    pub runbook: Option<Name>,
    pub step: String,
    /// Default: any affected host.
    pub peer: Option<Name>,
    pub attempt: Option<u32>,
    pub ends: Outcome,
    pub helps: bool,
    pub takes: Option<Duration>,
}

/// Something that must happen, or must not happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expected {
    pub place: Place,
    pub what: What,
    /// Default: any affected host.
    pub peer: Option<Name>,
    pub within: Option<Duration>,
    pub after: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum What {
    Step {
        /// `None` (written `"*"`) means any step.
        step: Option<String>,
        runbook: Option<Name>,
        worker: Option<Worker>,
        attempt: Option<u32>,
        /// The final outcome in the log.
        ends: Option<Outcome>,
    },
    Incident {
        turn: Turn,
        about: Option<About>,
    },
    /// An incident is on hold. Contains the code of the refusal, such as `frozen`.
    Held(&'static str),
    /// A person is notified through this notifier. `None` (written `"*"`) means any notifier.
    Notice(Option<Name>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Worker {
    Peer(Name),
    /// The affected host, a neighbor or the leader.
    Any(By),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum About {
    Check(Name),
    Silence,
    /// Many hosts are silent at once.
    Storm,
    Ladder(Name),
    /// An operator started this runbook.
    Runbook(Name),
    /// This notifier failed to reach people.
    Notifier(Name),
    /// The Raft group has lost this host as a voter.
    Vote,
    /// A job or an alert that no check handles.
    Unhandled,
}

impl fmt::Display for About {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Check(check) => f.pad(&format!("check \"{check}\"")),
            Self::Silence => f.pad("silence"),
            Self::Storm => f.pad("storm"),
            Self::Unhandled => f.pad("a problem that no check handles"),
            Self::Ladder(ladder) => f.pad(&format!("ladder \"{ladder}\"")),
            Self::Runbook(runbook) => f.pad(&format!("runbook \"{runbook}\"")),
            Self::Notifier(notifier) => f.pad(&format!("notifier \"{notifier}\"")),
            Self::Vote => f.pad("vote"),
        }
    }
}

word_enum! {
    pub enum Turn {
        Opened = "opened",
        Resolved = "resolved",
        HandedOver = "handed-over",
        Closed = "closed",
    }
}

/// The expected state of the latest incident about something.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ending {
    pub place: Place,
    pub peer: Name,
    pub about: Option<About>,
    pub incident: Option<Stands>,
    /// The code of the refusal that puts the incident on hold.
    pub held: Option<&'static str>,
    pub attempts: Option<u32>,
    pub count: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stands {
    /// There is no incident.
    Nowhere,
    In(IncidentState),
}
