//! A simulated host: the data that survives a crash of its agent, and the data that does not.

use crate::scenario::{Disk as DiskHealth, Peer};
use ed25519_dalek::{Signer, SigningKey};
use protocol::{
    agent::{Agent, Input, RaftStatus, shared_replica::Verified},
    formats::report::SignedReport,
    ledger::{
        Ledger,
        slice::{Slice, Slicer},
    },
    record::ProbeResult,
    types::{
        format::Format,
        id::{IncidentId, PeerId},
        peer_info::{PeerInfo, Run},
        time::{Now, Timestamp},
    },
    uplink::HealthTable,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

pub(crate) use crate::scenario::EPOCH;

/// One run of an agent: the host and the number of the start. Events for an earlier run are
/// dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Daemon {
    pub(crate) peer: PeerId,
    pub(crate) boot: u64,
}

/// A part of the mesh within which hosts gossip and monitor each other.
#[derive(Debug)]
pub(crate) struct Shard {
    /// The indexes of its hosts in the scenario.
    pub(crate) places: Range<usize>,
    pub(super) rests_since: Option<Duration>,
}

impl Shard {
    /// Creates the shards. Consecutive hosts with the same shard number share a shard.
    pub(super) fn all(peers: &[Peer]) -> Vec<Self> {
        let mut start = 0;
        let shard = |same: &[Peer]| {
            let places = start..start + same.len();
            start = places.end;
            Self { places, rests_since: None }
        };
        peers.chunk_by(|one, other| one.cell == other.cell).map(shard).collect()
    }
}

#[derive(Debug)]
pub(crate) struct Host {
    /// The host's entry in the roster, with the generation of its latest start.
    pub(crate) info: PeerInfo,
    pub(crate) place: usize,
    /// The index of its shard.
    pub(crate) shard: usize,
    pub(crate) place_in_shard: usize,
    pub(crate) key: SigningKey,
    /// The wall clock at the start of the scenario.
    pub(crate) epoch: Timestamp,
    pub(crate) powered: bool,
    pub(crate) paused: bool,
    /// How far the host's wall clock is ahead of the simulated time, in milliseconds.
    pub(crate) clock_ahead_millis: i64,
    /// How much faster the host's clocks run than the simulated time, in parts per million.
    pub(crate) drift_ppm: i64,
    /// Whether the programs that execute steps die before they finish.
    pub(crate) executor_fails: bool,
    /// How often the agent was started.
    pub(crate) boot: u64,
    /// How often the machine was powered on.
    pub(crate) powered_on: u64,
    pub(crate) stopped: bool,
    pub(crate) disk: Disk,
    /// A copy of the disk from just before the last start.
    pub(crate) copy: Disk,
    pub(crate) process: Option<Process>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Disk {
    /// How often the agent was started with this data.
    pub(crate) starts: u64,
    /// Whether the data was restored from an old copy, and the log does not know it yet.
    pub(crate) is_restored: bool,
    pub(crate) started: BTreeSet<(IncidentId, u32)>,
    pub(crate) local_starts: Vec<protocol::record::local_start::LocalStart>,
    pub(crate) ledger: Arc<Ledger>,
    /// The previous snapshot. After a power failure, the host has only this one if the latest was
    /// not synced yet.
    pub(crate) ledger_before: Arc<Ledger>,
    pub(crate) health: DiskHealth,
    /// The last index of the local Raft log, on a voter or learner.
    pub(crate) logged: u64,
}

/// The state that is lost when the agent ends.
#[derive(Debug)]
pub(crate) struct Process {
    /// The real agent code.
    pub(crate) agent: Agent,
    pub(crate) since: Duration,
    pub(crate) wake: u64,
    pub(crate) wakes_at: Duration,
    /// The inputs that arrived while the agent is paused.
    pub(crate) inbox: Vec<Input>,
    /// Whether the next log entry is already on its way to the agent.
    pub(crate) feeding: bool,
    /// The last status of the Raft group that the agent got.
    pub(crate) raft_status: RaftStatus,
    /// How many membership changes the agent knows.
    pub(crate) members_known: u64,
    /// Since when the agent has not heard of a leader with a majority.
    pub(crate) degraded_since: Option<Duration>,
    pub(crate) rumours: GossipState,
    /// Whether its gossip and monitoring rounds are suspended because its shard is idle.
    pub(crate) dozes: bool,
    /// The number of monitoring rounds so far.
    pub(crate) rounds: u64,
    /// The hosts that the agent monitors, with the number of consecutive missed rounds and the last
    /// reported result.
    pub(crate) watched: BTreeMap<PeerId, (u32, ProbeResult)>,
    pub(crate) stopping: bool,
    pub(crate) uplink: Box<UplinkState>,
}

/// Both ends of an uplink. The last three fields are those of a voter.
#[derive(Debug, Default)]
pub(crate) struct UplinkState {
    /// On a member, the next heartbeat. On a voter, its latest look at them.
    pub(crate) heartbeat_at: Duration,
    pub(crate) voter: Option<PeerId>,
    pub(crate) slice: Slice,
    pub(crate) slicer: Slicer,
    pub(crate) heartbeats: HealthTable,
    pub(crate) suspects_from: Duration,
}

impl Process {
    /// A slice needs no entries.
    pub(crate) fn lacks_entry(&self, index: u64) -> bool {
        !self.agent.ledger().is_slice() && self.agent.ledger().position().index < index
    }
}

/// The gossip state of an agent. The vectors have one element for each host of its shard.
#[derive(Debug)]
pub(crate) struct GossipState {
    pub(crate) count: u64,
    /// The latest heartbeat of each host, its arrival time, and the resulting opinion.
    pub(crate) heard: Vec<Option<Heard>>,
    pub(crate) reports: Reports,
}

#[derive(Debug, Clone)]
pub(crate) struct Gossip {
    /// The start number and heartbeat of each host, by its index in the shard. Zeros mean unknown.
    pub(crate) beats: Vec<(u64, u64)>,
    pub(crate) reports: Reports,
    pub(crate) answer: bool,
}

/// A report in transit. Real agents verify each report that they get. Here, all agents run in one
/// process, so verifying it once is enough.
#[derive(Debug)]
pub(crate) struct Told {
    pub(crate) signed: SignedReport,
    /// The verified report. `None` if the signature is not that of the reporting host.
    pub(crate) verified: Option<Verified>,
}

/// The latest report of each host. Shared between sender and receivers.
pub(crate) type Reports = Rc<Vec<Option<Rc<Told>>>>;

impl GossipState {
    pub(crate) fn new(peers: usize) -> Self {
        Self {
            count: 0,
            heard: std::iter::repeat_with(|| None).take(peers).collect(),
            reports: Rc::new(vec![None; peers]),
        }
    }

    /// Updates the state as if all heartbeats had arrived during this time.
    pub(crate) fn sleep_through(&mut self, slept: Duration) {
        let beats = slept.as_secs();
        self.count += beats;
        for heard in self.heard.iter_mut().flatten() {
            heard.beat.1 += beats;
            heard.at += slept;
        }
    }
}

#[derive(Debug)]
pub(crate) struct Heard {
    pub(crate) beat: (u64, u64),
    pub(crate) at: Duration,
    pub(crate) alive: Option<bool>,
}

impl Host {
    pub(crate) const fn id(&self) -> PeerId {
        self.info.id
    }

    /// Announces a start with this random ID.
    pub(crate) fn sign_start(&mut self, id: u64) {
        self.info.run = Run {
            id,
            is_restored: self.disk.is_restored,
            format: Format::NEWEST,
            ..Run::default()
        };
        let signature = self.key.sign(&self.info.signed_start());
        self.info.run.signature = signature.to_bytes().to_vec();
    }

    /// A start of this host as the digest covers it. The format is fixed there, so that a new format
    /// only changes the digests of the runs that it affects.
    pub(crate) fn start_for_digest(&self, start: &mut PeerInfo) {
        start.run.format = Format(6);
        start.run.signature = self.key.sign(&start.signed_start()).to_bytes().to_vec();
    }

    /// Returns the agent's current run, or its last one.
    pub(crate) const fn daemon(&self) -> Daemon {
        Daemon { peer: self.info.id, boot: self.boot }
    }

    /// Returns the kernel's boot id since the last boot.
    pub(crate) fn boot_id(&self) -> String {
        format!("{}-boot-{}", self.info.name, self.powered_on)
    }

    pub(crate) fn now(&self, time: Duration) -> Now {
        let since = self.process.as_ref().map_or(time, |process| process.since);
        Now { wall: self.wall(time), mono: self.drifted(time.saturating_sub(since)) }
    }

    pub(crate) fn wall(&self, time: Duration) -> Timestamp {
        let true_time = self.epoch.plus(self.drifted(time)).millis();
        Timestamp::from_millis(true_time.saturating_add_signed(self.clock_ahead_millis))
    }

    /// Returns how much time passes on the host's own clocks.
    fn drifted(&self, span: Duration) -> Duration {
        let parts = u32::try_from(self.drift_ppm.unsigned_abs()).unwrap_or(0);
        let wrong = span * parts / 1_000_000;
        if self.drift_ppm < 0 { span.saturating_sub(wrong) } else { span + wrong }
    }

    pub(crate) fn can_write(&self) -> bool {
        self.disk.health != DiskHealth::Full
    }

    /// Returns the agent's estimate of the log's time.
    pub(crate) fn log_now(&self, time: Duration) -> Timestamp {
        let agent = self.process.as_ref().map(|process| &process.agent);
        agent.map_or_else(|| self.wall(time), |agent| agent.log_now(self.now(time)))
    }

    /// Whether the agent runs and is not paused.
    pub(crate) const fn is_active(&self) -> bool {
        self.process.is_some() && !self.paused
    }

    pub(crate) fn gossip(&self, answer: bool) -> Option<Gossip> {
        let rumours = &self.process.as_ref()?.rumours;
        let beat = |heard: &Option<Heard>| heard.as_ref().map_or((0, 0), |heard| heard.beat);
        let mut beats: Vec<(u64, u64)> = rumours.heard.iter().map(beat).collect();
        beats[self.place_in_shard] = (self.boot, rumours.count);
        Some(Gossip { beats, reports: Rc::clone(&rumours.reports), answer })
    }
}
