//! The simulated world: virtual time, hosts that crash, a network with faults, and the real agent
//! code.
//!
//! One event happens at a time, in an order that depends only on the seed. Most events give an
//! input to an agent ([`World::give`]) and execute its outputs ([`effects`]). The invariants are
//! checked after each such step.

pub(crate) mod agentless_hosts;
mod alert_senders;
pub(crate) mod bootstrap;
mod coverage_detection;
mod daemons;
mod effects;
mod election;
mod event_queue;
pub(crate) mod execution;
mod executions;
mod faults;
mod gossip;
pub(crate) mod host;
mod idle_shards;
mod job_clients;
mod kafka;
mod kernel;
mod ledger_cache;
mod log_replication;
mod network;
mod observation;
mod peer_probes;
mod proposals;
pub(crate) mod raft;
mod random_faults;
mod sent_buttons;
mod services;
pub(crate) mod state;
mod steps;
mod taps;
mod uplinks;

use crate::{invariants, rng::Random, scenario::Scenario, trace::Trace};
use agentless_hosts::surgeons::Surgeons;
use event_queue::{Event, Queue, Touch};
use host::{Host, Shard};
use ledger_cache::LedgerCache;
use network::Network;
use protocol::types::id::PeerId;
use raft::{Client, Raft, ReservedEntries};
use state::{TriggeredFault, World};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Up to this number of hosts, every replica applies every log entry itself. In a larger mesh,
/// replicas share the results. See [`ledger_cache`].
const SMALL_MAX: usize = 200;

impl<'s> World<'s> {
    /// Creates the initial world of a scenario.
    pub(crate) fn new(scenario: &'s Scenario, seed: u64, keep_trace: bool) -> Self {
        Self::with_blanks(scenario, seed, keep_trace, ReservedEntries::default())
    }

    /// Like [`new`](Self::new), but reserves log positions for Raft's own entries.
    pub(crate) fn with_blanks(
        scenario: &'s Scenario,
        seed: u64,
        keep_trace: bool,
        blanks: ReservedEntries,
    ) -> Self {
        let mut random = Random::new(seed);
        let fault_random = Random::new(random.next());
        let hosts = bootstrap::hosts(scenario, &mut random);
        let order: Vec<PeerId> = hosts.iter().map(Host::id).collect();
        let is_large = order.len() > SMALL_MAX || scenario.model.is_fast;
        let entries = bootstrap::first_entries(scenario, &hosts);
        let mut raft = Raft::founded(&hosts[0].info, entries, blanks, is_large);
        if let Some((voters, _)) = scenario.model.voters {
            raft.voters =
                hosts.iter().take(voters).map(|host| (host.id(), host.info.raft_id)).collect();
        }
        let network = Network {
            parts: None,
            cuts: BTreeSet::new(),
            isolated: BTreeSet::new(),
            conditions: scenario.conditions,
        };
        let mut world = Self {
            scenario,
            time: Duration::ZERO,
            steps: 0,
            trace: Trace::new(keep_trace),
            summary_lines: Vec::new(),
            hosts: hosts.into_iter().map(|host| (host.id(), host)).collect(),
            shards: Shard::all(&scenario.peers),
            shards_may_rest: is_large && !scenario.model.has_uplinks,
            order,
            raft,
            broken: BTreeMap::new(),
            services: services::Services::default(),
            icmp: kernel::IcmpBudgets::default(),
            executions: BTreeMap::new(),
            confirmed: BTreeSet::new(),
            received: BTreeMap::new(),
            history: Vec::new(),
            left_alone: BTreeSet::new(),
            healed: false,
            faults: 0,
            clocks_jumped: false,
            settled: false,
            coverage: BTreeSet::new(),
            writing: BTreeSet::new(),
            ledger_cache: LedgerCache::default(),
            queue: Queue::default(),
            random,
            fault_random,
            chaos: None,
            network,
            channel_up: true,
            notifiers_down: Vec::new(),
            spent_effects: BTreeSet::new(),
            channel_works_at: Duration::ZERO,
            firing: BTreeMap::new(),
            jobs: BTreeMap::new(),
            topics: BTreeMap::new(),
            flows: Vec::new(),
            surgeons: Surgeons::new(seed),
            planned_interrupts: Vec::new(),
            last_worker: None,
            nonce: 1,
            taps: sent_buttons::Taps::default(),
            invariants: if scenario.model.is_fast { Vec::new() } else { invariants::all() },
            violation: None,
        };
        world.begin();
        world
    }

    /// Starts the hosts and schedules the events of the scenario.
    fn begin(&mut self) {
        self.draw_chaos();
        self.queue.push(Duration::ZERO, Event::RaftTick);
        let snapshot = Arc::new(self.raft.truth.clone());
        for peer in self.order.clone() {
            let snapshot = Arc::clone(&snapshot);
            let logged = snapshot.position().index;
            if let Some(host) = self.hosts.get_mut(&peer) {
                host.disk.ledger_before = Arc::clone(&snapshot);
                host.disk.ledger = snapshot;
                host.disk.logged = logged;
                if host.stopped {
                    self.left_alone.insert(peer);
                    continue;
                }
            }
            self.start(peer);
        }
        for event in &self.scenario.events {
            match event.when {
                None => {
                    let action = Event::Action(Box::new(event.action.clone()));
                    self.queue.push(event.at + event.after, action);
                }
                Some(moment) => self.planned_interrupts.push(TriggeredFault {
                    not_before: event.at,
                    moment,
                    after: event.after,
                    action: event.action.clone(),
                    undo: None,
                }),
            }
        }
        self.queue.push(self.scenario.lasts, Event::HealAll);
        self.surgeons_appear();
    }

    /// Runs the scenario to its end, or until an invariant is violated.
    pub(crate) fn run(&mut self) {
        self.run_until(self.scenario.lasts + self.scenario.settle);
        if self.violation.is_none() {
            self.raft.take_last_fingerprint();
            self.look(|invariant, world| invariant.at_end(world));
        }
        let last = self.random.next();
        self.trace.mix(last);
    }

    /// Runs the scenario up to this time, or until an invariant is violated.
    pub(crate) fn run_until(&mut self, end: Duration) {
        while self.violation.is_none() {
            let Some((at, event)) = self.queue.pop_until(end) else {
                self.time = end;
                return;
            };
            self.time = at;
            self.happen(event);
        }
    }

    fn happen(&mut self, event: Event) {
        let touches = event.touches();
        if touches >= Touch::Log {
            self.settled = false;
        }
        if touches == Touch::Hosts {
            self.rouse_all();
        }
        match event {
            Event::Give(daemon, input) => self.give(daemon, *input),
            Event::Wake(daemon, wake) => self.wake(daemon, wake),
            Event::StartOnDisk(daemon, key) => self.start_on_disk(daemon, key),
            Event::ConfirmAsked(worker, voter, asked) => {
                self.confirm_asked(worker, voter, &asked);
            }
            Event::ExecutionEnds(key) => self.execution_ends(key),
            Event::EvidenceReady(daemon, incident) => self.evidence_ready(daemon, incident),
            Event::ProbeArrives { from, peer, purpose } => self.probe_arrives(from, peer, purpose),
            Event::ProbeEnds { from, peer, purpose, seen } => {
                self.probe_ends(from, peer, purpose, seen);
            }
            Event::WitnessAsked { asker, witness, peer } => {
                self.witness_asked(asker, witness, peer);
            }
            Event::ForwardArrives { from, by, to, forwarding, entry } => {
                let client = from.map_or(Client::Operator, |from| Client::Fact(from, forwarding));
                self.forward_arrives(client, by, to, *entry);
            }
            Event::Proposed(daemon, what) => self.proposed(daemon, *what),
            Event::Commit => self.try_to_commit(),
            Event::Feed(daemon) => self.feed(daemon),
            Event::SliceArrives(daemon) => drop(self.slice_arrives(daemon)),
            Event::RaftTick => self.raft_tick(),
            Event::GossipRound(daemon) => self.gossip_round(daemon),
            Event::GossipArrives(from, to, gossip) => self.gossip_arrives(from, to, &gossip),
            Event::ReportArrives(to, report) => self.hear(to, &report),
            Event::NoticeArrives(daemon, incident, notice) => {
                self.notice_arrives(daemon, incident, notice);
            }
            Event::Action(action) => self.action(&action),
            Event::JobPings(turn) => self.job_pings(*turn),
            Event::MessageComes(stream, began) => self.message_comes(stream, began),
            Event::StreamIsLookedAt(stream) => self.stream_is_looked_at(stream),
            Event::StreamWasRead(reader, batches) => self.stream_was_read(reader, batches),
            Event::AlertSent(id, word) => self.alert_sent(id, *word),
            Event::Surgeon(turn) => self.surgeon(*turn),
            Event::SurgeonRequest(request) => self.send_request(*request),
            Event::SurgeonRequestArrives(to, request) => self.request_arrives(to, *request),
            Event::SurgeonRequestAnswered(request, outcome) => {
                self.request_answered(*request, *outcome);
            }
            Event::Chaos => self.chaos(),
            Event::Rejoin(daemon, newest) => self.rejoin(daemon, newest),
            Event::Resume(daemon) => self.resume(daemon),
            Event::StopDeadline(daemon) => {
                if self.is_up(daemon) {
                    self.end_process(daemon.peer);
                }
            }
            Event::HealAll => self.heal_all(),
        }
    }
}
