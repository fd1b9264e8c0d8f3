//! Simulated gossip: agents exchange heartbeats and reports. The failure detector suspects a host
//! without new heartbeats, and clears the suspicion when a new one arrives.

use super::{
    event_queue::Event,
    host::{Daemon, Gossip, Heard, Told},
    state::World,
};
use ed25519_dalek::Signer;
use protocol::{
    agent::{Input, shared_replica::Verified},
    formats::report::SignedReport,
    types::{health_report::Report, id::PeerId},
};
use std::{rc::Rc, time::Duration};

/// The time between two monitoring rounds. Every fourth round is also a gossip round.
pub(super) const EVERY: Duration = Duration::from_millis(250);

/// The number of monitoring rounds per gossip round.
const WATCHES: u64 = 4;

/// How many hosts get the gossip of one round.
const FANOUT: usize = 3;

/// A host is suspected after five gossip rounds without a new heartbeat.
const SUSPECT_AFTER: Duration = Duration::from_millis(5_000);

impl World<'_> {
    pub(super) fn gossip_round(&mut self, daemon: Daemon) {
        if !self.is_up(daemon) {
            return;
        }
        if self.rests(daemon) {
            return;
        }
        let jitter = self.random.millis(0, 20);
        self.after(EVERY + jitter, Event::GossipRound(daemon));
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        let paused = host.paused;
        let Some(process) = host.process.as_mut().filter(|_| !paused) else { return };
        process.rounds += 1;
        let gossips = process.rounds % WATCHES == 1;
        self.watch_round(daemon);
        if !gossips {
            return;
        }
        if self.scenario.model.has_uplinks {
            self.uplink_round(daemon);
        }
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        let Some(process) = host.process.as_mut() else { return };
        process.rumours.count += 1;
        let host = &self.hosts[&daemon.peer];
        let (own, places) = (host.place_in_shard, self.shards[host.shard].places.clone());
        let Some(gossip) = host.gossip(false).map(Rc::new) else { return };
        for to in self.random.others(places.len(), own, FANOUT) {
            self.send_gossip(daemon.peer, self.order[places.start + to], &gossip);
        }
        self.suspect(daemon);
    }

    fn send_gossip(&mut self, from: PeerId, to: PeerId, gossip: &Rc<Gossip>) {
        if self.network.open(from, to) && !self.network.lost(&mut self.random) {
            let delay = self.network.delay(&mut self.random);
            self.after(delay, Event::GossipArrives(from, to, Rc::clone(gossip)));
            if self.network.doubled(&mut self.random) {
                let later = self.network.delay(&mut self.random);
                self.after(delay + later, Event::GossipArrives(from, to, Rc::clone(gossip)));
            }
        }
    }

    pub(super) fn gossip_arrives(&mut self, from: PeerId, to: PeerId, gossip: &Gossip) {
        let time = self.time;
        let Some(host) = self.hosts.get_mut(&to).filter(|host| host.is_active()) else { return };
        let (daemon, own) = (host.daemon(), host.place_in_shard);
        let Some(process) = &mut host.process else { return };
        let beats = gossip.beats.iter().enumerate();
        for (place, beat) in beats.filter(|(place, beat)| *place != own && **beat != (0, 0)) {
            let heard = process.rumours.heard[place].get_or_insert(Heard {
                beat: (0, 0),
                at: time,
                alive: None,
            });
            if *beat > heard.beat {
                heard.beat = *beat;
                heard.at = time;
            }
        }
        let known = Rc::clone(&process.rumours.reports);
        for (report, known) in gossip.reports.iter().zip(known.iter()) {
            match (report, known) {
                (Some(report), Some(known)) if Rc::ptr_eq(report, known) => {}
                (Some(report), _) => self.hear(to, report),
                (None, _) => {}
            }
        }
        self.suspect(daemon);
        if !gossip.answer
            && let Some(answer) = self.hosts[&to].gossip(true).map(Rc::new)
        {
            self.send_gossip(to, from, &answer);
        }
    }

    /// Notifies the agent when the failure detector's opinion of a host changes.
    fn suspect(&mut self, daemon: Daemon) {
        let time = self.time;
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        let first = self.shards[host.shard].places.start;
        let Some(process) = &mut host.process else { return };
        let mut changes = Vec::new();
        for (place, heard) in process.rumours.heard.iter_mut().enumerate() {
            let Some(heard) = heard else { continue };
            let alive = time < heard.at + SUSPECT_AFTER;
            if heard.alive != Some(alive) {
                heard.alive = Some(alive);
                changes.push((self.order[first + place], alive));
            }
        }
        for (peer, alive) in changes {
            self.give(daemon, Input::Liveness { peer, alive });
        }
    }

    /// Processes a report that arrived by gossip or directly.
    pub(super) fn hear(&mut self, to: PeerId, reported: &Rc<Told>) {
        let Some(host) = self.hosts.get_mut(&to).filter(|host| host.is_active()) else { return };
        let daemon = host.daemon();
        let report = &reported.signed.report;
        let peer = report.peer;
        let Some(of) = self.hosts.get(&peer) else { return };
        let (place, shard) = (of.place_in_shard, of.shard);
        let Some(host) = self.hosts.get_mut(&to) else { return };
        let same_shard = host.shard == shard;
        let Some(process) = &mut host.process else { return };
        // Gossip stores only reports of its own shard. A report from another shard was sent directly.
        let known = if same_shard {
            process.rumours.reports[place].as_ref().map(|known| &known.signed.report)
        } else {
            process.agent.view().report(peer)
        };
        if known.is_some_and(|known| !report.is_newer_than(known)) {
            return;
        }
        if same_shard {
            Rc::make_mut(&mut process.rumours.reports)[place] = Some(Rc::clone(reported));
        }
        match &reported.verified {
            _ if peer == to => {}
            Some(verified) => {
                let text = self.trace.text_of(report);
                self.step(daemon, &text, |agent, now| agent.hear_verified(now, verified));
            }
            None => self.give(daemon, Input::ReportReceived(reported.signed.clone())),
        }
    }

    /// Signs an agent's report, gossips it and sends it to the leader.
    pub(super) fn publish(&mut self, daemon: Daemon, report: &Report) {
        self.rouse(daemon);
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        let format = host.process.as_ref().map(|it| it.agent.ledger().format()).unwrap_or_default();
        let signed =
            SignedReport::new(report.clone(), format, |bytes| host.key.sign(bytes).to_bytes());
        let verified = Verified::new(signed.clone(), host.info.public_key);
        let reported = Rc::new(Told { signed, verified });
        let place = host.place_in_shard;
        let Some(process) = &mut host.process else { return };
        Rc::make_mut(&mut process.rumours.reports)[place] = Some(Rc::clone(&reported));
        if self.scenario.model.has_uplinks && !self.raft.truth.may_vote(daemon.peer) {
            process.uplink.heartbeat_at = self.time;
            return;
        }
        let leader = process.raft_status.leader;
        if let Some(leader) = leader.filter(|leader| *leader != daemon.peer)
            && self.network.open(daemon.peer, leader)
        {
            let delay = self.network.reliable_delay(&mut self.random);
            if self.network.doubled(&mut self.random) {
                self.after(delay * 2, Event::ReportArrives(leader, Rc::clone(&reported)));
            }
            self.after(delay, Event::ReportArrives(leader, reported));
        }
    }
}
