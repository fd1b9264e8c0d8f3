//! Chooses the peers that this agent monitors, and reports those that do not answer to the leader.

use crate::{
    agent::{
        Output,
        context::AgentContext,
        failure_detector::{
            suspicion::SuspicionTracker,
            watched_peers::{CHOOSE_EVERY, TELL_EVERY},
        },
        paths::facts::Path,
    },
    types::{id::PeerId, rendezvous_hash, time::Now},
};
use std::{cmp::Reverse, collections::BTreeSet};

/// The sort key for the monitors of a peer, best first: other zones first, then by hash. Only peers
/// of the same cell qualify, because others know too little about it.
fn rank(peer: PeerId, is_near: bool, other: PeerId) -> (bool, Reverse<u64>, PeerId) {
    (is_near, Reverse(rendezvous_hash::weight(peer.bits(), other)), other)
}

impl AgentContext {
    /// How many peers monitor each peer and act as witnesses when it is silent.
    pub(in crate::agent) fn watchers(&self) -> usize {
        usize::try_from(self.ledger.settings().witnesses).unwrap_or(usize::MAX)
    }

    /// The peers that this agent monitors: running, within reach, in the same cell, and with this agent among
    /// their best monitors.
    fn choose_watched_peers(&self) -> BTreeSet<PeerId> {
        let me = self.info.id;
        let zone_of = |peer: &PeerId| Some((*peer, self.ledger.roster().member(*peer)?.zone()));
        let mine: Vec<(PeerId, &str)> = self.own_cell().iter().filter_map(zone_of).collect();
        let able: Vec<(PeerId, &str)> = mine
            .iter()
            .copied()
            .filter(|(peer, _)| !self.ledger.incidents.is_silent(*peer))
            .collect();
        let my_zone = self.ledger.roster().member(me).map(|member| member.zone());
        let watchers = self.watchers();
        // Only the word of the monitor counts, or a host could get rid of its monitors.
        let reaches = |monitor, peer| self.path(monitor, peer) != Path::Missing;
        let is_for_me = |peer: PeerId, zone: &str| {
            let own = rank(peer, my_zone == Some(zone), me);
            let better = able
                .iter()
                .filter(|(other, _)| *other != peer && *other != me)
                .filter(|(other, other_zone)| rank(peer, *other_zone == zone, *other) < own)
                .filter(|(other, _)| reaches(*other, peer));
            better.take(watchers).count() < watchers
        };
        mine.iter()
            .filter(|(peer, zone)| *peer != me && reaches(me, *peer) && is_for_me(*peer, zone))
            .map(|(peer, _)| *peer)
            .collect()
    }
}

impl SuspicionTracker {
    /// Updates the set of monitored peers, and reports those that do not answer to the leader.
    pub(in crate::agent) fn watch_peers(
        &mut self,
        context: &mut AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        context.watched.stale |= std::mem::take(&mut context.view.has_new_paths);
        if context.watched.stale && now.mono >= context.watched.choose_at {
            context.watched.stale = false;
            context.watched.choose_at = now.mono + CHOOSE_EVERY;
            let chosen = context.choose_watched_peers();
            if chosen != context.watched.watched {
                context.watched.missed.retain(|peer, _| chosen.contains(peer));
                context.watched.watched = chosen.clone();
                out.push(Output::Watch { peers: chosen });
            }
        }
        // An agent that was slow a moment ago reports no silent peers.
        if let Some(until) = context.self_health.until().filter(|until| now.mono < *until) {
            for missed in context.watched.missed.values_mut() {
                missed.tell_at = missed.tell_at.max(until);
            }
            return;
        }
        let leads = context.raft_status.leads;
        let mut reported = Vec::new();
        for (peer, missed) in &mut context.watched.missed {
            if missed.tell_at <= now.mono {
                missed.tell_at = now.mono + TELL_EVERY;
                reported.push((*peer, missed.seen));
            }
        }
        if context.gossip_core().is_some() {
            // The leader knows these, and thousands of monitors would repeat them each second.
            reported.retain(|(peer, _)| !context.ledger.incidents.is_silent(*peer));
        }
        for (peer, seen) in reported {
            if leads {
                self.suspect(context, now, peer, seen);
            } else {
                out.push(Output::Suspect { peer, seen });
            }
        }
    }
}
