//! The storm brake: when many peers fall silent at once, neighbors stop acting, and people are
//! notified once.
//!
//! A single silent host is probably dead. If a third of the mesh or a whole zone is silent, the
//! hosts are probably cut off or without power. Or only the observer has a problem. Fencing them
//! would turn a broken switch into a broken mesh. The brake is part of the ledger and is enforced
//! in `Ledger::apply`, so no leader can bypass it. It is engaged
//!
//! * by the ledger itself, when too many silent peers are committed within the window;
//! * by the leader's incident about a storm, which comes earlier: the leader sees at once which
//!   peers it cannot reach, while witnesses have to confirm each silent peer separately.
//!
//! It is released when that incident is resolved, which is only possible after a calm period. An
//! operator can release it earlier by unfreezing the mesh or closing the incident. Peers that were
//! silent by then are not counted again. The hosts of a site or zone that is `cut_off` wait longer.

pub(crate) mod apply;
pub(crate) mod cut_off;

use crate::{incident_store::IncidentStore, members::Roster};
use protocol_types::{
    id::{IncidentId, PeerId},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The smallest zone that counts as a storm when all of it is silent.
///
/// A zone of one is a single host, and neighbors exist to repair a single dead host. If both hosts
/// of a zone of two fall silent within a minute, one common cause is more likely than two separate
/// ones.
pub const ZONE_PEERS_MIN: usize = 2;

/// A leader suspects its own network only if it cannot reach at least this many peers. In a mesh of
/// two, the other host alone is not enough.
pub const UNHEARD_MIN: usize = 2;

/// The engaged brake: neighbors do not act on silent peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brake {
    pub since: Timestamp,
    /// When a peer last fell silent. The calm period starts then.
    pub latest: Timestamp,
    /// The incident that notifies people, once the leader has opened it.
    pub incident: Option<IncidentId>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Extent {
    /// The silent peers are exactly those of this zone.
    Zone(String),
    /// A larger part of the mesh than chance explains.
    Share,
}

/// The hosts of unreachable sites and zones, whose repairs wait for a person. Stored in the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutOff {
    /// The open incident of the storm.
    pub storm: IncidentId,
    pub since: Timestamp,
    /// The incidents of the silent hosts.
    pub silences: BTreeSet<IncidentId>,
}

impl IncidentStore {
    /// The silent peers, and when their incidents were opened. A shutdown is no sign of a storm.
    pub(crate) fn silences(&self) -> impl Iterator<Item = (PeerId, Timestamp)> {
        self.open_incidents()
            .filter(|incident| incident.trigger.is_silence())
            .filter(|incident| !incident.trigger.is_shutdown())
            .map(|incident| (incident.peer, incident.opened_at))
    }
}

impl Roster {
    /// Whether the leader itself is probably cut off: it hears at most half of the peers that
    /// should answer.
    pub fn hears_a_minority(&self, unheard: &BTreeSet<PeerId>) -> bool {
        let (heard, of) = self.heard(unheard);
        of - heard >= UNHEARD_MIN && heard * 2 <= of
    }

    /// Returns how many of the peers that should answer are still heard, and how many should
    /// answer.
    pub(crate) fn heard(&self, unheard: &BTreeSet<PeerId>) -> (usize, usize) {
        let running = self.topology().running;
        (running - unheard.iter().filter(|peer| self.is_running(**peer)).count(), running)
    }
}
