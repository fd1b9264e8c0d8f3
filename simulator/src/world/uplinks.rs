//! Simulated uplinks: members send heartbeats to one voter, and get their slices from it.
//!
//! The choice of the voter, its table of heartbeats and the slices are the real ones. Only the voters gossip.

use super::{
    event_queue::Event,
    host::{Daemon, Process},
    state::World,
};
use protocol::{
    agent::Input,
    ledger::slice::Affected,
    types::id::PeerId,
    uplink::{HEARTBEAT_EVERY, heartbeat_every, preferred_voters, suspect_after},
};
use std::{sync::Arc, time::Duration};

impl World<'_> {
    fn process(&mut self, peer: PeerId) -> Option<&mut Process> {
        self.hosts.get_mut(&peer).filter(|host| host.is_active())?.process.as_mut()
    }

    fn reaches(&self, peer: PeerId, voter: PeerId) -> bool {
        self.hosts[&voter].is_active() && self.network.both_ways(peer, voter)
    }

    /// Runs once per second on each host.
    pub(super) fn uplink_round(&mut self, daemon: Daemon) {
        if self.raft.truth.may_vote(daemon.peer) {
            self.cut_slices(daemon.peer);
            self.judge_heartbeats(daemon);
        } else {
            self.send_heartbeat(daemon);
        }
    }

    fn send_heartbeat(&mut self, daemon: Daemon) -> Option<()> {
        let (time, peer) = (self.time, daemon.peer);
        let process = self.process(peer).filter(|process| process.uplink.heartbeat_at <= time)?;
        process.uplink.heartbeat_at = time + heartbeat_every(process.agent.ledger());
        let (voters, report) =
            (preferred_voters(process.agent.context()), process.rumours.reports[0].clone());
        let is_led = |voter: &PeerId| {
            self.hosts[voter].process.as_ref().is_some_and(|it| it.raft_status.leader.is_some())
        };
        let own = *voters
            .iter()
            .filter(|voter| self.reaches(peer, **voter))
            .min_by_key(|voter| !is_led(voter))?;
        self.process(peer)?.uplink.voter = Some(own);
        for voter in voters {
            if self.reaches(own, voter) {
                self.process(voter)?.uplink.heartbeats.hear(peer, Duration::ZERO, time);
                report.iter().for_each(|report| self.hear(voter, report));
            }
        }
        self.send_slice(peer);
        Some(())
    }

    fn judge_heartbeats(&mut self, daemon: Daemon) -> Option<()> {
        let time = self.time;
        let Process { agent, uplink, .. } = self.process(daemon.peer)?;
        let patience = suspect_after(agent.ledger());
        // Silence proves nothing if this host was not listening.
        if time > std::mem::replace(&mut uplink.heartbeat_at, time) + HEARTBEAT_EVERY {
            uplink.suspects_from = time + patience;
        }
        let changes = agent.ledger().roster().running().filter_map(|(peer, _)| {
            let alive = uplink.heartbeats.is_alive(peer, time, patience)?;
            (agent.view().is_alive(peer) != Some(alive) && (alive || time >= uplink.suspects_from))
                .then_some(Input::Liveness { peer, alive })
        });
        Vec::from_iter(changes).into_iter().for_each(|change| self.give(daemon, change));
        Some(())
    }

    /// Lets a voter follow its ledger, and update the slices that can't wait for a heartbeat.
    pub(super) fn cut_slices(&mut self, voter: PeerId) -> Option<()> {
        let Process { agent, uplink, .. } = self.process(voter)?;
        let affected = match (uplink.slicer.position() != agent.ledger().position())
            .then(|| uplink.slicer.follow(agent.ledger()))?
        {
            Affected::All => self.order.clone(),
            Affected::Hosts(hosts) => Vec::from_iter(hosts),
        };
        for peer in affected {
            // The leader calls a worker whose voter is lost.
            let own = self.process(peer).and_then(|process| process.uplink.voter);
            if self.raft.leader == Some(voter)
                && own.is_some_and(|own| !self.reaches(peer, own))
                && self
                    .raft
                    .truth
                    .open_incidents()
                    .any(|one| one.in_flight().is_some_and(|it| it.worker == peer))
            {
                self.process(peer)?.uplink.voter = Some(voter);
            }
            if self.process(peer).is_some_and(|process| process.uplink.voter == Some(voter)) {
                self.send_slice(peer);
            }
        }
        Some(())
    }

    fn send_slice(&mut self, peer: PeerId) {
        let delay = self.network.reliable_delay(&mut self.random);
        self.after(delay, Event::SliceArrives(self.hosts[&peer].daemon()));
    }

    /// A host that must not have a slice gets the whole ledger, and then follows the log.
    pub(super) fn slice_arrives(&mut self, daemon: Daemon) -> Option<()> {
        let (peer, own) = (daemon.peer, self.process(daemon.peer)?);
        let (reached, has_slice) =
            (own.agent.ledger().position().index, own.agent.ledger().is_slice());
        let voter =
            own.uplink.voter.filter(|voter| self.is_up(daemon) && self.reaches(peer, *voter))?;
        let Process { agent, uplink, .. } =
            self.process(voter).filter(|it| it.uplink.slicer.position().index >= reached)?;
        let ledger = if uplink.slicer.has_slice(peer) {
            let (new, own) = (uplink.slicer.slice_for(peer), self.process(peer)?);
            let update = new.update_since(&own.uplink.slice);
            own.uplink.slice = new;
            if update.is_empty() && has_slice {
                own.agent.advance_slice(&own.uplink.slice);
                return Some(());
            }
            Arc::new(own.uplink.slice.to_ledger())
        } else {
            let whole = has_slice.then(|| Arc::clone(agent.context().shared_ledger()))?;
            self.settled = false;
            whole
        };
        let text = format!("restored to {} over the uplink", ledger.position().index);
        self.step(daemon, &text, |agent, now| agent.restore_shared(now, ledger));
        Some(())
    }
}
