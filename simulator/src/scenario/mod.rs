//! Scenarios: the hosts, the effects of runbook steps, the events and faults, and the expectations
//! of the final state.
//!
//! These types have resolved names and default values. [`parse`] creates them from TOML.

pub(crate) mod file;
pub(crate) mod parse;

use protocol::types::time::Timestamp;
use protocol::{
    document::{bundle::Source, test::JobCall},
    types::{
        id::{Labels, Name},
        outcome::Outcome,
        verdict::Verdict,
    },
};
use serde::Deserialize;
use std::{collections::BTreeSet, time::Duration};

#[derive(Debug, Clone)]
pub(crate) struct Scenario {
    pub(crate) name: String,
    /// The path of the scenario file, as given on the command line.
    pub(crate) path: String,
    /// The comment at the beginning of the file, which describes the scenario.
    pub(crate) prose: String,
    /// The time during which events and faults happen. After it, all faults end.
    pub(crate) lasts: Duration,
    /// The time that the mesh then has to finish all repairs.
    pub(crate) settle: Duration,
    /// The hosts. The first one founds the mesh.
    pub(crate) peers: Vec<Peer>,
    /// Whether the mesh is already running when the scenario begins. Its agents then need not
    /// register their start.
    pub(crate) runs_already: bool,
    pub(crate) documents: Vec<Source>,
    pub(crate) agentless_hosts: Vec<Name>,
    /// The effects of runbook steps.
    pub(crate) steps: Vec<StepEffect>,
    pub(crate) events: Vec<Event>,
    pub(crate) chaos: Option<Chaos>,
    /// The random faults to skip. See [`crate::shrink::reduction`].
    pub(crate) without: BTreeSet<u32>,
    /// The network conditions without faults.
    pub(crate) conditions: NetworkConditions,
    /// The longest time that a disk needs to make a write durable.
    pub(crate) disk_max: Duration,
    /// How long a service needs until it answers, after a step that repairs it and after a boot.
    pub(crate) start_time: Duration,
    /// The expectations of the final state.
    pub(crate) expectations: Vec<Expectation>,
    pub(crate) model: Model,
}

/// The start time of a scenario, unless it has another one: 2026-01-01.
pub(crate) const EPOCH: Timestamp = Timestamp::from_millis(1_767_225_600_000);

/// What makes a scenario resemble a given mesh.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Model {
    pub(crate) epoch: Timestamp,
    /// How many of the first hosts vote, and how many may. The first one leads. Default: the mesh chooses.
    pub(crate) voters: Option<(usize, usize)>,
    /// It checks no invariants, and takes the shortcuts of large meshes.
    pub(crate) is_fast: bool,
    /// Members have uplinks and slices, and only the voters gossip.
    pub(crate) has_uplinks: bool,
}

impl Default for Model {
    fn default() -> Self {
        Self { epoch: EPOCH, voters: None, is_fast: false, has_uplinks: false }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Peer {
    pub(crate) name: Name,
    pub(crate) labels: Labels,
    /// The part of the mesh within which this host gossips.
    pub(crate) cell: u32,
    /// Whether the host starts at the beginning.
    pub(crate) starts: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct StepEffect {
    /// The runbook of the step. Default: any.
    pub(crate) runbook: Option<String>,
    pub(crate) step: String,
    /// The affected host. Default: any.
    pub(crate) peer: Option<Who>,
    /// The number of the attempt in the incident. Default: any.
    pub(crate) attempt: Option<u32>,
    /// The outcome. A step that hangs ends at its timeout.
    pub(crate) ends: Outcome,
    /// Whether the step solves the problem: the service works or the silent host runs again.
    pub(crate) helps: bool,
    /// A check on the same host that fails after the step.
    pub(crate) breaks: Option<Name>,
    pub(crate) takes: Duration,
    /// The probability of this effect. Otherwise, the step exits with 1 and changes nothing.
    pub(crate) chance_percent: u64,
    /// It applies from this time on.
    pub(crate) from: Duration,
    /// It applies to one execution only.
    pub(crate) is_once: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Event {
    /// The time since the beginning. Together with `when`, the earliest time.
    pub(crate) at: Duration,
    pub(crate) when: Option<Moment>,
    /// The delay after the event's trigger.
    pub(crate) after: Duration,
    pub(crate) action: ScenarioAction,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Moment {
    /// The worker begins to write the start of the attempt to disk.
    Recording,
    Recorded,
    Executing,
    /// The execution has ended, but this is not in the log yet.
    Finished,
}

/// A host, either fixed or chosen when the event happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Who {
    Peer(usize),
    Leader,
    /// The host that executed the last step.
    Worker,
    /// An agentless host, by its index in the scenario.
    AgentlessHost(usize),
}

#[derive(Debug, Clone)]
pub(crate) enum ScenarioAction {
    Host(Who, HostAction),
    /// Splits the network into these groups. Hosts that are in no group are isolated.
    Partition(Vec<Vec<usize>>),
    /// Drops everything that the first host sends to the second. The other direction still works.
    Cut(Who, Who),
    Heal,
    /// Changes the network conditions.
    NetworkChange(NetworkConditions),
    /// A job starts to check in at this interval. `None` means that it stops.
    Job(String, Option<Duration>),
    /// A job calls once. The call is lost if there is no leader.
    JobCall(String, JobCall),
    /// Messages start to arrive in a stream's topic at this interval. `None` means that they stop.
    Messages(Name, Option<Duration>),
    Freeze,
    Unfreeze,
    /// An operator starts a maintenance of these hosts for a while.
    Maintenance(Vec<usize>, Duration),
    /// An operator applies these documents as the next revision.
    Apply(Source),
    /// Notifications can no longer be delivered.
    ChannelDown,
    ChannelUp,
    /// One notifier fails (`false`), or works again.
    Notifier(Name, bool),
}

/// An action that affects a single host.
#[derive(Debug, Clone)]
pub(crate) enum HostAction {
    /// Breaks the service of a check. From now on, the check returns this verdict.
    Break(Name, Verdict),
    /// A change makes this check fail, and its host offers an undo.
    BadChange(Name, BadChange),
    /// The service of a check gets this state, for example because an admin stops it.
    SetStatus(Name, protocol::types::service_status::ServiceStatus),
    Mend(Name),
    /// Breaks and mends the service of a check in turn, at this interval.
    Flap(Name, Duration),
    /// Ends the agent, or the surgeons of an agentless host.
    Kill,
    /// Starts the agent with a copy of its data directory from just before its last start.
    Restore,
    PowerOff,
    /// Starts the host and its agent, if they are not running, or the surgeons of an agentless host.
    /// After a restart, surgeons have forgotten everything.
    Start,
    Stop,
    /// Pauses the agent for a while. It then continues as if nothing had happened.
    Pause(Duration),
    /// Makes the host's wall clock jump. `true` means backward.
    Clock(Duration, bool),
    /// Makes the host's disk slow, full or normal.
    Disk(Disk),
    /// Damages the host's Raft store. Its agent restarts with a new one.
    LoseStore,
    /// If `true`, the programs that execute steps on this host die before they finish.
    Executor(bool),
    /// If `true`, cuts off the host from all others.
    Isolate(bool),
    /// An external system sends an alert about the host. `false` means that the alert has ended.
    Alert(Labels, bool),
    /// An operator closes all open incidents about the host.
    Close,
    /// An operator starts this runbook on the host.
    Run(Name),
    /// An operator approves (`true`) or denies (`false`) the waiting steps for the host.
    Answer(bool),
    /// A trusted person taps "Approve" in the latest message about the host.
    Tap,
    /// Replayed, forged, late and foreign answers arrive for all messages about the host.
    ForgeTaps,
    /// The host writes its own documents to the log, without an operator's signature.
    Forge,
}

#[derive(Debug, Clone)]
pub(crate) struct BadChange {
    pub(crate) name: Name,
    /// A host that obeys a hold of it stays well.
    pub(crate) is_package: bool,
}

impl ScenarioAction {
    /// Replaces `Who::Worker` by this host.
    pub(crate) const fn settle_on(&mut self, worker: Who) {
        if let Self::Host(who @ Who::Worker, _) | Self::Cut(who @ Who::Worker, _) = self {
            *who = worker;
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Disk {
    #[default]
    Well,
    /// Every write needs seconds until it is durable.
    Slow,
    /// Every write fails.
    Full,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct NetworkConditions {
    /// The share of datagrams that are lost.
    pub(crate) loss_percent: u64,
    /// The share of messages that arrive twice.
    pub(crate) duplicate_percent: u64,
    /// The minimum one-way latency.
    pub(crate) delay_min: Duration,
    /// The maximum one-way latency.
    pub(crate) delay_max: Duration,
}

/// `[chaos]`: random faults.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Chaos {
    /// The average time between two faults.
    #[serde(deserialize_with = "file::span")]
    pub(crate) every: Duration,
    /// The maximum duration of a fault.
    #[serde(deserialize_with = "file::span")]
    pub(crate) lasts: Duration,
    /// A kind that is listed twice occurs twice as often.
    pub(crate) faults: Vec<Fault>,
    /// Whether each seed uses only some of the kinds of faults, at its own pace (swarm testing).
    /// Many simultaneous faults can hide a bug that a few of them reveal.
    #[serde(default = "file::yes")]
    pub(crate) swarm: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Fault {
    Break,
    Kill,
    /// The leader's agent dies and restarts.
    KillLeader,
    /// A worker's agent dies at some moment of an attempt and restarts.
    KillWorker,
    /// An agent starts with an old copy of its data directory.
    Restore,
    PowerOff,
    Pause,
    Partition,
    /// Everything that one host sends to another is lost.
    Cut,
    /// Several hosts are cut off one after the other, and reconnected in another order.
    Swizzle,
    Loss,
    Clock,
    /// A host's writes need seconds.
    SlowDisk,
    /// A host's writes fail.
    FullDisk,
    /// The programs that execute steps on a host die before they finish.
    Executor,
    /// An operator freezes the mesh for a while.
    Freeze,
    /// Notifications cannot be delivered for a while.
    Channel,
}

/// An expectation of the final state.
#[derive(Debug, Clone)]
pub(crate) struct Expectation {
    /// Its line in the scenario file.
    pub(crate) line: usize,
    /// The affected host. Default: any.
    pub(crate) peer: Option<Who>,
    pub(crate) wanted: file::Expect,
}

/// Returns `APP` for a job named `APP/COMPONENT`.
pub(crate) fn app_of(job: &str) -> Option<&str> {
    job.split_once('/').map(|(app, _)| app)
}
