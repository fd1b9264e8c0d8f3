//! Simulated log replication. Replicas get committed entries one by one, with delays, from any
//! voter that has them. A replica that is far behind gets a whole ledger (a snapshot).

use super::{event_queue::Event, host::Daemon, state::World};
use crate::coverage::CoverageGoal;
use protocol::{agent::Input, ledger::Ledger, types::id::PeerId};
use std::{sync::Arc, time::Duration};

/// If a replica lacks more entries than this, a voter can send a snapshot.
const FAR_BEHIND: u64 = 24;

impl World<'_> {
    /// Copies the whole log to the members that the leader reaches, and notifies all agents of new
    /// entries.
    pub(super) fn replicate(&mut self) {
        let Some(leader) = self.raft.leader else { return };
        let committed = self.raft.committed();
        for place in 0..self.order.len() {
            let peer = self.order[place];
            let host = &self.hosts[&peer];
            let is_behind = host.process.as_ref().is_some_and(|one| one.lacks_entry(committed));
            if !is_behind && (host.disk.logged >= committed || !self.is_in_group(peer)) {
                continue;
            }
            let member = self.is_in_group(peer);
            let reached = self.network.both_ways(leader, peer);
            if let Some(host) = self.hosts.get_mut(&peer)
                && member
                && reached
                && host.is_active()
                && host.can_write()
            {
                host.disk.logged = committed;
            }
            self.offer(peer);
        }
    }

    /// Notifies a replica of new entries, unless it is already fetching them.
    pub(super) fn offer(&mut self, peer: PeerId) {
        let committed = self.raft.committed();
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        let daemon = host.daemon();
        let Some(process) = host.process.as_mut().filter(|_| !host.paused) else { return };
        if process.feeding || !process.lacks_entry(committed) {
            return;
        }
        process.feeding = true;
        let slow = self.random.percent(5);
        let mut delay = self.network.reliable_delay(&mut self.random);
        if slow {
            delay += self.random.millis(50, 800);
        }
        self.after(delay, Event::Feed(daemon));
    }

    /// A replica gets the next entry, if it can reach a voter that has it.
    pub(super) fn feed(&mut self, daemon: Daemon) {
        if !self.is_up(daemon) {
            return;
        }
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        let paused = host.paused;
        let Some(process) = &mut host.process else { return };
        process.feeding = false;
        if process.agent.ledger().is_slice() {
            return;
        }
        let applied = process.agent.ledger().position().index;
        let available = self.available_to(daemon.peer);
        if paused || available <= applied {
            return;
        }
        match self.ledger_from_afar(daemon.peer, applied) {
            Some(ledger) => {
                let led = self.working_leader().is_some();
                self.saw_if(CoverageGoal::SnapshotInAnElection, !led);
                let text = format!("restored to {}", ledger.position().index);
                self.step(daemon, &text, |agent, now| agent.restore_shared(now, ledger));
            }
            None => {
                let Some(logged) = self.raft.logged(applied + 1) else { return };
                let (position, entry) = (logged.position, || logged.entry.clone());
                let large = self.raft.is_large;
                let stands_on = self.hosts[&daemon.peer].process.as_ref().filter(|_| large);
                let stands_on = stands_on.map(|process| process.agent.context().shared_ledger());
                match stands_on.and_then(|before| self.ledger_cache.apply(before, position, entry))
                {
                    Some(applied) => {
                        let text = format!("committed {}", logged.position.index);
                        self.step(daemon, &text, |agent, now| {
                            let Some(outputs) = agent.adopt(now, &applied) else {
                                unreachable!("the cached entry was applied to this agent's ledger")
                            };
                            outputs
                        });
                    }
                    None => {
                        let input = Input::Committed { position, entry: entry() };
                        self.give(daemon, input);
                    }
                }
            }
        }
        if let Some(host) = self.hosts.get_mut(&daemon.peer)
            && let Some(process) = &mut host.process
            && host.boot == daemon.boot
            && process.agent.ledger().position().index < available
            && !process.feeding
        {
            process.feeding = true;
            let next = self.random.between(Duration::from_micros(50), Duration::from_millis(3));
            self.after(next, Event::Feed(daemon));
        }
    }

    /// Returns the last log index that this host can get now.
    fn available_to(&self, peer: PeerId) -> u64 {
        self.raft
            .voters
            .keys()
            .filter(|voter| self.hosts[*voter].is_active())
            .filter(|voter| self.network.both_ways(peer, **voter))
            .filter(|voter| **voter != peer || self.raft.leader == Some(peer))
            .map(|voter| self.hosts[voter].disk.logged)
            .max()
            .unwrap_or(0)
    }

    fn ledger_from_afar(&mut self, peer: PeerId, applied: u64) -> Option<Arc<Ledger>> {
        let voters: Vec<PeerId> = self.raft.voters.keys().copied().collect();
        let from = self.random.pick(&voters)?;
        let reached = from != peer && self.network.both_ways(peer, from);
        let ledger = self.hosts[&from].process.as_ref()?.agent.context().shared_ledger();
        let far = ledger.position().index > applied + FAR_BEHIND;
        (reached && far && self.hosts[&from].is_active()).then(|| Arc::clone(ledger))
    }
}
