//! The simulated network: connections, latency and packet loss.

use crate::{rng::Random, scenario::NetworkConditions};
use protocol::types::id::PeerId;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The delay before a lost message is sent again.
const SENT_AGAIN: Duration = Duration::from_millis(150);

#[derive(Debug)]
pub(crate) struct Network {
    /// The group of each host during a partition.
    pub(crate) parts: Option<BTreeMap<PeerId, usize>>,
    /// Broken connections, as pairs of sender and receiver.
    pub(crate) cuts: BTreeSet<(PeerId, PeerId)>,
    /// Hosts that can neither send nor receive.
    pub(crate) isolated: BTreeSet<PeerId>,
    pub(crate) conditions: NetworkConditions,
}

impl Network {
    /// Whether the first host can send to the second.
    pub(crate) fn open(&self, from: PeerId, to: PeerId) -> bool {
        let together = self.parts.as_ref().is_none_or(|parts| parts.get(&from) == parts.get(&to));
        let cut = self.cuts.contains(&(from, to))
            || self.isolated.contains(&from)
            || self.isolated.contains(&to);
        from == to || (together && !cut)
    }

    /// Whether all hosts can reach each other and no packets are lost.
    pub(crate) fn is_whole_and_lossless(&self) -> bool {
        self.parts.is_none()
            && self.cuts.is_empty()
            && self.isolated.is_empty()
            && self.conditions.loss_percent == 0
    }

    /// The host that can talk to no other one, if that is the only fault of the network.
    pub(crate) fn lone_host(&self, hosts: &[PeerId]) -> Option<PeerId> {
        let of_cut = self.cuts.first().into_iter().flat_map(|(from, to)| [from, to]);
        let lone = of_cut.chain(self.isolated.first()).find(|host| {
            hosts.iter().all(|other| other == *host || !self.both_ways(**host, *other))
                && self.cuts.iter().all(|(from, to)| [from, to].contains(host))
                && self.isolated.iter().all(|other| other == *host)
        });
        lone.copied().filter(|_| self.parts.is_none() && self.conditions.loss_percent == 0)
    }

    /// Whether two hosts can reach each other in both directions.
    pub(crate) fn both_ways(&self, one: PeerId, other: PeerId) -> bool {
        self.open(one, other) && self.open(other, one)
    }

    pub(crate) fn delay(&self, random: &mut Random) -> Duration {
        random.between(self.conditions.delay_min, self.conditions.delay_max)
    }

    pub(crate) const fn lost(&self, random: &mut Random) -> bool {
        random.percent(self.conditions.loss_percent)
    }

    pub(crate) const fn doubled(&self, random: &mut Random) -> bool {
        self.conditions.duplicate_percent > 0 && random.percent(self.conditions.duplicate_percent)
    }

    /// Returns the latency of a message that is repeated until it arrives.
    pub(crate) fn reliable_delay(&self, random: &mut Random) -> Duration {
        let mut delay = self.delay(random);
        for _ in 0..20 {
            if !self.lost(random) {
                break;
            }
            delay += SENT_AGAIN;
        }
        delay
    }
}
