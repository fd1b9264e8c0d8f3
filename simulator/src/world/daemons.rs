//! Starts and stops agents, and keeps the data that they have on disk.

use super::{
    bootstrap,
    event_queue::Event,
    host::{Daemon, GossipState, Process},
    state::World,
};
use protocol::{
    agent::{Agent, AgentConfig, BOOT_ID, Input, LocalPolicy, RaftStatus},
    fault_injection::{self, InjectedBug},
    ledger::Ledger,
    types::{id::PeerId, member::MemberStatus},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// How long an agent may take to stop.
const STOP_WITHIN: Duration = Duration::from_secs(5);

impl World<'_> {
    /// Starts a host and its agent, if they are not running.
    pub(super) fn start(&mut self, peer: PeerId) {
        let time = self.time;
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        if !host.powered {
            host.powered = true;
            host.powered_on += 1;
            self.services.booted.insert(peer, time);
        }
        host.stopped = false;
        if host.process.is_some() {
            return;
        }
        // End all programs that an earlier run of the agent has left.
        self.end_executions(peer, true);
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        host.copy = host.disk.clone();
        host.boot += 1;
        host.disk.starts += 1;
        host.paused = false;
        let own = host.disk.ledger.roster().member(peer);
        let is_known = own.is_some_and(|own| own.info().run.is_restored);
        host.disk.is_restored &= !is_known;
        host.info.generation = host.disk.starts;
        host.sign_start(host.boot);
        let shard = self.shards[host.shard].places.len();
        let mut agent = Agent::new(AgentConfig {
            card: host.info.clone(),
            trust: bootstrap::trust(),
            policy: LocalPolicy::default(),
            ledger: Ledger::default(),
            started: if fault_injection::is_active(InjectedBug::StartNotKept) {
                BTreeSet::new()
            } else {
                host.disk.started.clone()
            },
        });
        if let Some(mesh) = self.raft.truth.mesh().filter(|_| self.scenario.model.has_uplinks) {
            agent.pin_trust(&mesh.trust);
        }
        agent.resume_local_starts(host.disk.local_starts.clone());
        agent.begin_at(Arc::clone(&host.disk.ledger));
        host.process = Some(Process {
            agent,
            since: time,
            wake: 0,
            wakes_at: Duration::MAX,
            inbox: Vec::new(),
            feeding: false,
            raft_status: RaftStatus::default(),
            members_known: 0,
            degraded_since: None,
            rumours: GossipState::new(shard),
            dozes: false,
            rounds: 0,
            watched: BTreeMap::new(),
            stopping: false,
            uplink: Box::default(),
        });
        let daemon = host.daemon();
        let facts = BTreeMap::from([(BOOT_ID.to_owned(), host.boot_id())]);
        self.note(peer, "starts");
        let first = self.random.millis(1, 250);
        self.after(first, Event::GossipRound(daemon));
        self.give(daemon, Input::Facts(facts));
    }

    /// Ends an agent. It loses everything that is not on disk.
    pub(super) fn end_process(&mut self, peer: PeerId) {
        self.see_the_end_of(peer);
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        host.paused = false;
        if host.process.take().is_some() {
            self.note(peer, "the agent is gone");
        }
    }

    pub(super) fn stop(&mut self, peer: PeerId) {
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        let daemon = host.daemon();
        let Some(process) = &mut host.process else { return };
        process.stopping = true;
        host.stopped = true;
        self.after(STOP_WITHIN, Event::StopDeadline(daemon));
        self.give(daemon, Input::Stopping { for_good: false });
    }

    pub(super) fn end_when_it_may_stop(&mut self, daemon: Daemon) {
        let host = &self.hosts[&daemon.peer];
        let said_goodbye = host.process.as_ref().is_some_and(|process| {
            let member = process.agent.ledger().roster().member(daemon.peer);
            process.stopping && member.is_some_and(|it| it.status() == MemberStatus::Stopped)
        });
        if said_goodbye {
            self.end_process(daemon.peer);
        }
    }

    /// Stores a snapshot from time to time. After a crash, the agent gets all later entries from
    /// the log again.
    pub(super) fn keep_snapshot(&mut self, peer: PeerId, due: bool) {
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        let Some(process) = &host.process else { return };
        let ledger = process.agent.context().shared_ledger();
        let far = ledger.position().index >= host.disk.ledger.position().index + 8;
        if host.can_write() && (due || far) {
            let next = Arc::clone(ledger);
            host.disk.ledger_before = std::mem::replace(&mut host.disk.ledger, next);
        }
    }
}
