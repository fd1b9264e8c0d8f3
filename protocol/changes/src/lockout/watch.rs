//! Compares who reaches a host with who has reached it before its latest change.
//!
//! A loss that no change explains soon becomes the new normal. So a later change is not blamed.

use super::{
    admins::{DeviceKind, Login},
    firewall,
    network::Network,
};
use protocol_types::{id::PeerId, shared_change::EditId};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};

/// A restart of the network or of the firewall is over sooner.
const LOST_FOR: Duration = Duration::from_secs(15);

/// The neighbors may have got the same change first. They are back after this time.
const NEIGHBORS_RETURN_WITHIN: Duration = Duration::from_secs(40);
const TAKEN_BACK_MAX: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Contact {
    None,
    /// The neighbor answers this host, but can't call it.
    Outward,
    /// The neighbor can open a new connection to the agent or to sshd.
    Inward,
}

pub type Contacts = BTreeMap<PeerId, Contact>;

/// One round of questions to the neighbors.
#[derive(Debug, Clone)]
pub struct Look {
    /// The time since the boot.
    pub at: Duration,
    /// The network before the round, and after it.
    pub networks: [Network; 2],
    pub contacts: Contacts,
    /// The addresses of those neighbors, and that of this host.
    pub addresses: BTreeSet<IpAddr>,
    pub ssh_port: u16,
    /// The interfaces that are no ordinary ones.
    pub devices: BTreeMap<String, DeviceKind>,
    /// A person has held the repairs.
    pub is_intended: bool,
}

/// Stored on the host in format 8.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watch {
    good: Network,
    /// A newer one with which they have answered once. It may be from the middle of a script.
    candidate: Option<Network>,
    /// The neighbors that have answered with that network.
    contacts: Contacts,
    addresses: BTreeSet<IpAddr>,
    /// Since when they are lost: after a change, and without one.
    lost_since: Option<Duration>,
    unexplained_since: Option<Duration>,
    /// Oldest first.
    taken_back: Vec<EditId>,
}

#[derive(Debug, Clone)]
pub struct Lockout {
    pub good: Network,
    pub bad: Network,
    /// The versions to try. The first one takes back less.
    pub ways_back: Vec<Network>,
    id: EditId,
}

impl Watch {
    /// The next look must ask these, unless they have stopped.
    pub fn neighbors(&self) -> impl Iterator<Item = PeerId> {
        self.contacts.keys().copied()
    }

    /// Whether it has the rules and routes with which the neighbors have answered. Leases run out by themselves.
    pub fn is_good(&self, network: &Network) -> bool {
        self.good.difference(network).is_empty()
    }

    pub const fn is_suspicious(&self) -> bool {
        self.lost_since.is_some()
    }

    /// Whether the next look should come soon.
    pub const fn has_candidate(&self) -> bool {
        self.candidate.is_some()
    }

    /// After a boot or a long gap, the host may be on another network.
    pub fn forget_network(&mut self) {
        *self = Self { taken_back: std::mem::take(&mut self.taken_back), ..Self::default() };
    }

    /// Whether most of the neighbors have a worse contact than before.
    pub fn is_lost(&self, contacts: &Contacts) -> bool {
        let pairs = Vec::from_iter(
            self.contacts.iter().filter_map(|(peer, it)| Some((it, contacts.get(peer)?))),
        );
        2 * pairs.iter().filter(|(before, now)| now < before).count() > pairs.len()
    }

    pub fn look(&mut self, look: Look) -> Option<Lockout> {
        let (is_lost, routing) = (self.is_lost(&look.contacts), &self.good.routing);
        let may_be_ours = is_lost
            && !look.is_intended
            && self.candidate.as_ref() != Some(&look.networks[1])
            && !routing
                .has_lost_carrier(&look.networks[1].routing, &routing.lifeline(&self.addresses));
        if let Some(lockout) = may_be_ours.then(|| self.lockout(&look)).flatten() {
            return (look.at >= *self.lost_since.get_or_insert(look.at) + LOST_FOR)
                .then_some(lockout);
        }
        let [before, after] = look.networks;
        let (candidate, is_first) = (self.candidate.take(), self.contacts.is_empty());
        if is_lost {
            self.good = after;
        } else {
            if let Some(confirmed) = candidate.or_else(|| is_first.then(|| before.clone())) {
                self.good = confirmed;
            }
            self.candidate = Some(before).filter(|it| *it != self.good);
        }
        self.lost_since = None;
        if may_be_ours
            && look.at < *self.unexplained_since.get_or_insert(look.at) + NEIGHBORS_RETURN_WITHIN
        {
            return None;
        }
        (self.contacts, self.addresses, self.unexplained_since) =
            (look.contacts, look.addresses, None);
        self.contacts.retain(|_, it| *it > Contact::None);
        None
    }

    fn lockout(&self, look: &Look) -> Option<Lockout> {
        let (good, [_, bad]) = (&self.good, &look.networks);
        let lifeline = good.routing.lifeline(&self.addresses);
        let gets_answers = look.contacts.values().any(|it| *it > Contact::None);
        let (devices, port) = (&look.devices, look.ssh_port);
        let login = Login {
            good: &good.tables,
            now: bad,
            lifeline: &lifeline,
            devices,
            port,
            gets_answers,
        };
        let tables = match login.is_possible() {
            // The routes work too.
            true if gets_answers => return None,
            true => None,
            false => firewall::way_back(&good.tables, &bad.tables, &lifeline),
        };
        let mut ways_back = Vec::from_iter(tables.map(|tables| Network { tables, ..bad.clone() }));
        if let Some(routing) = good.routing.way_back(&bad.routing, &lifeline, look.at) {
            ways_back.push(Network { routing, ..ways_back.first().unwrap_or(bad).clone() });
        }
        let id = EditId::of(&BTreeSet::from_iter(ways_back.last()?.difference(bad)));
        let lockout = Lockout { good: good.clone(), bad: bad.clone(), ways_back, id };
        (!self.taken_back.contains(&id)).then_some(lockout)
    }

    /// Call it after the ways back were tried. A person who repeats a change that was taken back means it.
    pub fn record_end(&mut self, lockout: &Lockout, is_taken_back: bool) {
        self.taken_back.extend(is_taken_back.then_some(lockout.id));
        self.taken_back.drain(..self.taken_back.len().saturating_sub(TAKEN_BACK_MAX));
        self.forget_network();
    }
}
