//! The state of the simulated world, and what all of its parts need: the time, the event queue, the
//! names of hosts, and the history of the run.

use super::{
    agentless_hosts::surgeons::Surgeons,
    event_queue::{Event, Queue},
    execution::{Execution, Happened},
    host::{Daemon, Host, Shard},
    ledger_cache::LedgerCache,
    network::Network,
    raft::Raft,
};
use crate::{
    coverage::CoverageGoal,
    invariants::{AttemptKey, Broken, CallingJob, Flow, invariant::Invariant},
    rng::Random,
    scenario::{Chaos, Moment, Scenario, ScenarioAction, Who},
    trace::Trace,
};
use protocol::types::{
    alert::AlertId,
    id::{Labels, Name, PeerId},
    time::Timestamp,
    verdict::Verdict,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

/// The simulated world of one scenario and seed.
pub(crate) struct World<'s> {
    pub(crate) scenario: &'s Scenario,
    pub(crate) time: Duration,
    /// How many inputs the agents got in total.
    pub(crate) steps: u64,
    pub(crate) trace: Trace,
    /// What happened, as sentences.
    pub(crate) summary_lines: Vec<String>,
    pub(crate) hosts: BTreeMap<PeerId, Host>,
    /// The hosts, sorted by number.
    pub(crate) order: Vec<PeerId>,
    /// The parts of the mesh within which hosts gossip.
    pub(super) shards: Vec<Shard>,
    /// Whether idle shards are suspended. See [`super::idle_shards`].
    pub(super) shards_may_rest: bool,
    pub(crate) raft: Raft,
    /// The broken services, with the verdicts of their checks.
    pub(crate) broken: BTreeMap<(PeerId, Name), Verdict>,
    pub(super) services: super::services::Services,
    pub(super) icmp: super::kernel::IcmpBudgets,
    pub(crate) executions: BTreeMap<AttemptKey, Execution>,
    /// The attempts that voters have confirmed, with the worker and the voter.
    pub(super) confirmed: BTreeSet<(PeerId, AttemptKey, PeerId)>,
    /// How often each notification was delivered.
    pub(crate) received: BTreeMap<AttemptKey, u32>,
    /// All executions and notifications, in order.
    pub(crate) history: Vec<(Duration, Happened)>,
    /// Hosts that keep their state when the faults end, because the scenario wants it so.
    pub(super) left_alone: BTreeSet<PeerId>,
    pub(super) healed: bool,
    pub(crate) faults: u32,
    pub(super) clocks_jumped: bool,
    /// Whether every agent has the whole log and knows the leader. Until something changes, the
    /// Raft group then has nothing to send.
    pub(super) settled: bool,
    /// The rare situations that occurred.
    pub(crate) coverage: BTreeSet<CoverageGoal>,
    /// The starts of attempts that are being written to disk, with their agents.
    pub(super) writing: BTreeSet<(Daemon, AttemptKey)>,
    pub(super) ledger_cache: LedgerCache,
    pub(super) queue: Queue,
    pub(super) random: Random,
    /// The random numbers for faults. They are separate, so that other changes do not affect the
    /// faults.
    pub(super) fault_random: Random,
    /// The random faults of this seed.
    pub(super) chaos: Option<Chaos>,
    pub(super) network: Network,
    pub(super) channel_up: bool,
    pub(super) notifiers_down: Vec<Name>,
    /// The indexes of the effects that applied to one execution, and have done so.
    pub(super) spent_effects: BTreeSet<usize>,
    /// When notifications that failed before are certainly repeated.
    pub(super) channel_works_at: Duration,
    /// The active alerts of external systems, with host, labels and start time.
    pub(super) firing: BTreeMap<AlertId, (PeerId, Labels, Timestamp)>,
    /// All jobs, including those that have stopped.
    pub(super) jobs: BTreeMap<String, CallingJob>,
    /// The interval between two messages of each stream, and how often its messages were started.
    pub(super) topics: BTreeMap<Name, (Option<Duration>, u32)>,
    /// The messages of each partition, and which of them the log has accepted.
    pub(super) flows: Vec<Flow>,
    pub(super) surgeons: Surgeons,
    /// Faults that wait for a moment in the life of an attempt.
    pub(super) planned_interrupts: Vec<TriggeredFault>,
    pub(super) last_worker: Option<PeerId>,
    pub(super) nonce: u64,
    pub(super) taps: super::sent_buttons::Taps,
    pub(super) invariants: Vec<Box<dyn Invariant>>,
    /// The first violation of an invariant.
    pub(crate) violation: Option<Broken>,
}

/// A fault that happens at a moment in the life of an attempt.
#[derive(Debug, Clone)]
pub(super) struct TriggeredFault {
    pub(super) not_before: Duration,
    pub(super) moment: Moment,
    pub(super) after: Duration,
    pub(super) action: ScenarioAction,
    pub(super) undo: Option<(Duration, ScenarioAction)>,
}

impl fmt::Debug for World<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "World(\"{}\" at {:?})", self.scenario.name, self.time)
    }
}

impl World<'_> {
    pub(super) fn after(&mut self, span: Duration, event: Event) {
        self.queue.push(self.time + span, event);
    }

    /// Whether this run of the agent is still active.
    pub(super) fn is_up(&self, daemon: Daemon) -> bool {
        let host = &self.hosts[&daemon.peer];
        host.process.is_some() && host.boot == daemon.boot
    }

    /// Records an event about a host in the trace and in the tale.
    pub(super) fn note(&mut self, peer: PeerId, what: &str) {
        let name = self.name(peer);
        self.trace.note(self.time, &name, format_args!("{what}"));
        self.tell(&name, what);
    }

    /// Records an event about the whole mesh.
    pub(super) fn note_world(&mut self, what: &str) {
        self.trace.note(self.time, "--", format_args!("{what}"));
        self.tell("", what);
    }

    /// Adds a sentence to the tale only.
    pub(super) fn tell(&mut self, who: &str, what: &str) {
        self.summary_lines.push(format!("{:>9.3} s  {who:<5} {what}", self.time.as_secs_f64()));
    }

    pub(super) fn saw(&mut self, goal: CoverageGoal) {
        self.coverage.insert(goal);
    }

    pub(super) fn saw_if(&mut self, goal: CoverageGoal, came_about: bool) {
        if came_about {
            self.saw(goal);
        }
    }

    /// Returns the name of a host or an agentless host.
    pub(crate) fn name(&self, peer: PeerId) -> String {
        let host = self.hosts.get(&peer).map(|host| host.info.name.to_string());
        host.unwrap_or_else(|| self.raft.truth.roster().name(peer))
    }

    pub(super) fn place(&self, peer: PeerId) -> Option<usize> {
        self.hosts.get(&peer).map(|host| host.place)
    }

    /// Returns the host that `who` refers to now, if there is one.
    pub(crate) fn who(&self, who: Who) -> Option<PeerId> {
        match who {
            Who::Peer(place) => self.order.get(place).copied(),
            Who::Leader => self.raft.leader,
            Who::Worker => self.last_worker,
            Who::AgentlessHost(place) => {
                self.agentless_host_named(self.scenario.agentless_hosts.get(place)?.as_str())
            }
        }
    }

    /// Returns how a scenario refers to this host.
    pub(super) fn whom(&self, peer: PeerId) -> Option<Who> {
        self.place(peer).map(Who::Peer).or_else(|| {
            let name = self.name(peer);
            let mut names = self.scenario.agentless_hosts.iter();
            names.position(|other| other.as_str() == name).map(Who::AgentlessHost)
        })
    }

    pub(super) fn agentless_host_named(&self, name: &str) -> Option<PeerId> {
        let mut agentless_hosts = self.raft.truth.roster().agentless_hosts();
        agentless_hosts.find(|(_, host)| host.info().name.as_str() == name).map(|(id, _)| id)
    }

    /// Called at each moment in the life of an attempt. Triggers a fault that waits for it.
    pub(super) fn moment(&mut self, moment: Moment, worker: PeerId) {
        self.last_worker = Some(worker);
        let time = self.time;
        let is_due =
            |interrupt: &TriggeredFault| interrupt.moment == moment && interrupt.not_before <= time;
        let Some(place) = self.planned_interrupts.iter().position(is_due) else { return };
        let mut interrupt = self.planned_interrupts.remove(place);
        // Fix the worker now, so that the fault ends on the same host.
        let worker = self.whom(worker).unwrap_or(Who::Worker);
        interrupt.action.settle_on(worker);
        self.after(interrupt.after, Event::Action(Box::new(interrupt.action)));
        if let Some((after, mut action)) = interrupt.undo {
            action.settle_on(worker);
            self.after(interrupt.after + after, Event::Action(Box::new(action)));
        }
    }
}
