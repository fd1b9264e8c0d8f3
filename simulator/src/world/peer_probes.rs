//! Direct probes between hosts. Each agent probes the few hosts that it monitors, and is notified
//! when one of them falls silent or answers again. Before an incident about a silent host is opened,
//! the leader and some witnesses probe the host once more.

use super::{
    event_queue::{Event, Purpose},
    host::Daemon,
    kernel::KernelAnswer,
    state::World,
};
use protocol::{agent::Input, record::ProbeResult, types::id::PeerId};
use std::time::Duration;

/// How long a probe waits for an answer. It sends three datagrams in this time.
const PROBE_WITHIN: Duration = Duration::from_millis(600);

/// How many datagrams a probe sends.
const PROBE_TRIES: u32 = 3;

/// The minimum number of consecutive missed rounds before a host is reported as silent.
const PATIENCE: u32 = 3;

/// The accepted probability that packet loss alone causes a report.
const MISSED_BY_CHANCE: f64 = 0.01;

/// Returns after how many consecutive missed rounds a host is reported as silent, depending on the
/// packet loss.
fn patience(loss_percent: u64) -> u32 {
    let lost = f64::from(u32::try_from(loss_percent.min(99)).unwrap_or(99)) / 100.0;
    let missed = 1.0 - (1.0 - lost) * (1.0 - lost);
    let mut chance = missed.powi(3);
    let mut rounds = PATIENCE;
    while chance > MISSED_BY_CHANCE && rounds < 12 {
        chance *= missed;
        rounds += 1;
    }
    rounds
}

impl World<'_> {
    /// Sets the hosts that an agent monitors.
    pub(super) fn set_watched_peers(
        &mut self,
        daemon: Daemon,
        peers: impl IntoIterator<Item = PeerId>,
    ) {
        let host = self.hosts.get_mut(&daemon.peer);
        let Some(process) = host.and_then(|host| host.process.as_mut()) else { return };
        let mut before = std::mem::take(&mut process.watched);
        let kept = |peer: PeerId| (peer, before.remove(&peer).unwrap_or((0, ProbeResult::Reached)));
        process.watched = peers.into_iter().map(kept).collect();
    }

    pub(super) fn watch_round(&mut self, daemon: Daemon) {
        let Some(process) = &self.hosts[&daemon.peer].process else { return };
        let mut watched: Vec<_> =
            process.watched.iter().map(|(peer, watched_peer)| (*peer, *watched_peer)).collect();
        let patience = patience(self.network.conditions.loss_percent);
        let mut reported = Vec::new();
        for (peer, watched_peer) in &mut watched {
            let (peer, (missed, text)) = (*peer, *watched_peer);
            let seen = self.knock_and_ping(daemon.peer, peer);
            let missed = if seen == ProbeResult::NoAnswer { missed + 1 } else { 0 };
            let bears = seen == ProbeResult::NoAnswer && missed < patience;
            let says = if bears { text } else { seen };
            if says != text {
                reported.push((peer, says));
            }
            *watched_peer = (missed, says);
        }
        let host = self.hosts.get_mut(&daemon.peer);
        if let Some(process) = host.and_then(|host| host.process.as_mut()) {
            for (place, (_, after)) in process.watched.values_mut().zip(watched) {
                *place = after;
            }
        }
        for (peer, seen) in reported {
            self.give(daemon, Input::PeerWatchChanged { peer, seen });
        }
    }

    fn knock_and_ping(&mut self, from: PeerId, peer: PeerId) -> ProbeResult {
        let arrives = self.network.both_ways(from, peer)
            && !self.network.lost(&mut self.random)
            && !self.network.lost(&mut self.random);
        let host = &self.hosts[&peer];
        match (&host.process, arrives && host.powered) {
            (None, true) => ProbeResult::Refused,
            (Some(_), true) if !host.paused => ProbeResult::Reached,
            (Some(_) | None, _) => ProbeResult::NoAnswer,
        }
    }

    /// Sends a probe. It succeeds if at least one of its datagrams arrives.
    pub(super) fn send_probe(&mut self, from: Daemon, peer: PeerId, purpose: Purpose) {
        let arrives = self.network.open(from.peer, peer) && self.one_of_several_arrives();
        let (after, event) = if arrives {
            let delay = self.network.delay(&mut self.random);
            (delay, Event::ProbeArrives { from, peer, purpose })
        } else {
            // The calls of a host can arrive, although nothing reaches it.
            let is_one_way =
                self.network.open(peer, from.peer) && !self.network.open(from.peer, peer);
            let calls = is_one_way && self.hosts[&peer].is_active();
            let seen = if calls { ProbeResult::Heard } else { ProbeResult::NoAnswer };
            (PROBE_WITHIN, Event::ProbeEnds { from, peer, purpose, seen })
        };
        self.after(after, event);
    }

    fn one_of_several_arrives(&mut self) -> bool {
        (0..PROBE_TRIES).any(|_| !self.network.lost(&mut self.random))
    }

    /// The probed agent answers, its kernel does, or there is no answer.
    pub(super) fn probe_arrives(&mut self, from: Daemon, peer: PeerId, purpose: Purpose) {
        let host = &self.hosts[&peer];
        let text = if !host.powered {
            None
        } else if host.process.is_some() && !host.paused {
            Some((ProbeResult::Reached, true))
        } else {
            let answer = self.kernel_answer(peer, from.peer);
            answer.map(|answer| (ProbeResult::Refused, answer == KernelAnswer::PortUnreachable))
        };
        let returns = self.network.open(peer, from.peer) && self.one_of_several_arrives();
        let (after, seen) = match text.filter(|_| returns) {
            Some((seen, true)) => (self.network.delay(&mut self.random), seen),
            Some((seen, false)) => (PROBE_WITHIN, seen),
            None => (PROBE_WITHIN, ProbeResult::NoAnswer),
        };
        self.after(after, Event::ProbeEnds { from, peer, purpose, seen });
    }

    pub(super) fn probe_ends(
        &mut self,
        from: Daemon,
        peer: PeerId,
        purpose: Purpose,
        seen: ProbeResult,
    ) {
        match purpose {
            Purpose::Own => self.give(from, Input::Probed { peer, seen }),
            Purpose::Witness(asker) => {
                if self.is_up(from) && self.network.open(from.peer, asker.peer) {
                    let delay = self.network.reliable_delay(&mut self.random);
                    let testimony =
                        Input::WitnessAnswered { witness: from.peer, peer, seen: Some(seen) };
                    self.after(delay, Event::Give(asker, Box::new(testimony)));
                }
            }
        }
    }

    /// A leader asks a witness to probe a host. The answer can get lost.
    pub(super) fn ask_witness(&mut self, asker: Daemon, witness: PeerId, peer: PeerId) {
        if self.network.both_ways(asker.peer, witness) {
            let delay = self.network.reliable_delay(&mut self.random);
            self.after(delay, Event::WitnessAsked { asker, witness, peer });
        } else if self.random.percent(50) {
            let unreachable = Input::WitnessAnswered { witness, peer, seen: None };
            self.after(Duration::from_millis(700), Event::Give(asker, Box::new(unreachable)));
        }
    }

    pub(super) fn witness_asked(&mut self, asker: Daemon, witness: PeerId, peer: PeerId) {
        let host = &self.hosts[&witness];
        if host.process.is_some() && !host.paused {
            self.send_probe(host.daemon(), peer, Purpose::Witness(asker));
        }
    }
}
