//! Chooses whom the storm check probes, and says when that is enough.
//!
//! A small mesh is probed at once. A large one is probed in waves of random hosts, until the answers rule out a storm.
//! Each wave also has hosts from the zones of the suspects, because one zone can be a small part of the mesh.

use crate::{
    agent::context::AgentContext,
    ledger::{gossip_core::SMALL_MESH_MAX, topology::site},
    types::{id::PeerId, rendezvous_hash},
};
use std::collections::{BTreeMap, BTreeSet};

/// With the default share, six silent hosts among these still rule out a storm.
const WAVE: usize = 64;

/// The first wave takes so many hosts of each suspect's zone.
const PER_ZONE: usize = 4;

/// By so many standard deviations, a sample must be better than the smallest storm. Chance does that once in 30,000 times.
const DEVIATIONS: usize = 4;

#[derive(Debug, Clone, Default)]
pub(crate) struct Sample {
    /// All hosts that should respond, in an order that has nothing to do with their health.
    order: Vec<PeerId>,
    /// How many of the first ones are the random sample.
    size: usize,
    /// The random sample, and the hosts that were asked for their zones.
    pub(super) asked: BTreeSet<PeerId>,
}

/// With its site, because two sites can have zones of the same name.
fn zone(context: &AgentContext, peer: PeerId) -> (&str, &str) {
    context
        .ledger
        .roster()
        .member(peer)
        .map(|member| (site(member), member.zone()))
        .unwrap_or_default()
}

impl Sample {
    /// Hosts that the log considers silent are included, because they may be back.
    pub(super) fn new(context: &AgentContext) -> Self {
        let (me, running) = (context.info.id, context.ledger.roster().running());
        let mut order: Vec<PeerId> =
            running.map(|(peer, _)| peer).filter(|peer| *peer != me).collect();
        order.sort_by_cached_key(|peer| rendezvous_hash::weight(me.bits(), *peer));
        Self { order, ..Self::default() }
    }

    /// Returns the hosts to probe next.
    pub(super) fn next_wave(
        &mut self,
        context: &AgentContext,
        suspects: &BTreeSet<PeerId>,
        reached: &BTreeSet<PeerId>,
    ) -> BTreeSet<PeerId> {
        let is_first = self.size == 0;
        if !is_first {
            // Probing thousands of lost hosts would take minutes. Counting them as silent can only hold repairs back.
            self.asked.extend(
                self.order.iter().filter(|peer| context.view.is_alive(**peer) == Some(false)),
            );
        }
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        let near = self.in_doubtful_zones(context, suspects, reached).filter(|peer| {
            let count = counts.entry(zone(context, *peer)).or_default();
            *count += 1;
            !is_first || *count <= PER_ZONE
        });
        let mut wave: BTreeSet<PeerId> = near.take(WAVE / 2).collect();
        // With uplinks, most probes need a handshake, however few hosts are running.
        let is_small = self.order.len() <= SMALL_MESH_MAX && context.gossip_core().is_none();
        let step = if is_small { SMALL_MESH_MAX } else { WAVE };
        self.size = self.order.len().min(self.size + step);
        wave.extend(self.order[..self.size].iter().filter(|peer| !self.asked.contains(peer)));
        self.asked.extend(&wave);
        wave
    }

    pub(super) const fn is_whole(&self) -> bool {
        self.size == self.order.len()
    }

    /// Whether the hosts that were not asked can be left out of the count.
    pub(super) fn is_enough(
        &self,
        context: &AgentContext,
        suspects: &BTreeSet<PeerId>,
        reached: &BTreeSet<PeerId>,
    ) -> bool {
        // From half of the hosts on, the leader is in a minority.
        let percent = usize::try_from(context.ledger.settings().storm_share_percent)
            .map_or(50, |it| it.min(50));
        let missing = self.order[..self.size].iter().filter(|peer| !reached.contains(peer)).count();
        let deviation = (self.size * percent * (100 - percent)).isqrt();
        let is_far_below = missing * 100 + DEVIATIONS * deviation < self.size * percent;
        self.is_whole()
            || is_far_below && self.in_doubtful_zones(context, suspects, reached).next().is_none()
    }

    /// The hosts that were not asked yet, in zones with a suspect and without an answer.
    fn in_doubtful_zones<'a>(
        &'a self,
        context: &'a AgentContext,
        suspects: &BTreeSet<PeerId>,
        reached: &BTreeSet<PeerId>,
    ) -> impl Iterator<Item = PeerId> + use<'a> {
        let mut zones: BTreeSet<_> = suspects.iter().map(|peer| zone(context, *peer)).collect();
        for answered in reached.iter().map(|peer| zone(context, *peer)).chain([("", "")]) {
            zones.remove(&answered);
        }
        self.order.iter().copied().filter(move |peer| {
            !zones.is_empty() && !self.asked.contains(peer) && zones.contains(&zone(context, *peer))
        })
    }
}
