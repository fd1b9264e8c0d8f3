//! Engages and releases the storm brake.

use crate::{
    Ledger,
    apply::{
        incident_closing, ladders,
        notification_routing::{self, notify_people},
    },
    incident::{Fact, Incident, NotificationKind},
    outcome::Context,
    storm_brake::{Brake, Extent, ZONE_PEERS_MIN, cut_off},
};
use protocol_records::{StormCause, Trigger};
use protocol_types::{
    id::{IncidentId, PeerId},
    incident_state::IncidentState,
    member::MemberStatus,
    refusal::{Refusal, Violation},
    time::Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};

impl Ledger {
    /// When an operator last unfroze the mesh or closed a storm. Peers that were silent then do not
    /// count as a new storm.
    pub const fn unfrozen_at(&self) -> Timestamp {
        self.storm_reset_at
    }

    /// The silent peers, according to the log, that fell silent after an operator last unfroze the
    /// mesh.
    pub fn silent_since_unfreeze(&self) -> BTreeSet<PeerId> {
        self.incidents
            .silences()
            .filter(|(_, at)| *at > self.storm_reset_at)
            .map(|(peer, _)| peer)
            .collect()
    }

    /// The peers that fell silent within the storm window before `at`, according to the log.
    pub fn fallen(&self, at: Timestamp) -> BTreeSet<PeerId> {
        let window = self.documents.settings().storm_window;
        self.incidents
            .silences()
            .filter(|(_, fell)| *fell > self.storm_reset_at && fell.plus(window) >= at)
            .map(|(peer, _)| peer)
            .collect()
    }

    /// Whether these silent peers are enough for a storm, and how far it reaches.
    ///
    /// Only peers that are expected to answer count.
    pub fn storm_among(&self, silent: &BTreeSet<PeerId>) -> Option<Extent> {
        let settings = self.documents.settings();
        let topology = self.roster.topology();
        let running = u64::try_from(topology.running).unwrap_or(u64::MAX);
        // Per zone: the number of peers, and how many of them are silent.
        let mut zones: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
        for ((_, zone), hosts) in &topology.zones {
            zones.entry(zone).or_default().0 += hosts.len();
        }
        for member in silent
            .iter()
            .filter_map(|peer| self.roster.member(*peer))
            .filter(|member| member.status() == MemberStatus::Running)
        {
            zones.entry(member.zone()).or_default().1 += 1;
        }
        let gone: usize = zones.values().map(|(_, gone)| gone).sum();
        // Hosts without a zone label do not form a zone, because nothing says what they have in
        // common.
        let whole: Vec<&str> = zones
            .iter()
            .filter(|(zone, (all, gone))| !zone.is_empty() && *all >= ZONE_PEERS_MIN && all == gone)
            .map(|(zone, _)| *zone)
            .collect();
        let gone_count = u64::try_from(gone).unwrap_or(u64::MAX);
        let share = gone_count >= u64::from(settings.storm_at_least)
            && gone_count.saturating_mul(100)
                > running.saturating_mul(u64::from(settings.storm_share_percent));
        // If there is only one zone, it cannot be compared with another.
        let of_zone = zones.len() > 1 && !whole.is_empty();
        if !share && !of_zone && self.in_silent_places(silent).is_empty() {
            return None;
        }
        match whole.as_slice() {
            [zone] if zones.len() > 1 && zones.get(zone).is_some_and(|(_, of)| *of == gone) => {
                Some(Extent::Zone((*zone).to_owned()))
            }
            _ => Some(Extent::Share),
        }
    }

    /// The most likely cause of the silence, and the affected zone.
    pub fn likely_cause(&self, silent: &BTreeSet<PeerId>) -> (StormCause, Option<String>) {
        let zone = match self.storm_among(silent) {
            Some(Extent::Zone(zone)) => Some(zone),
            Some(Extent::Share) | None => None,
        };
        let (heard, of) = self.roster.heard(silent);
        if heard * 2 < of {
            // A leader that hears fewer than half of the mesh suspects its own network first.
            return (StormCause::Leader, zone);
        }
        let cause = if zone.is_some() { StormCause::Zone } else { StormCause::Network };
        (cause, zone)
    }

    /// Refuses to act on a silent peer, or to notify people about one, while the brake is engaged.
    pub(crate) fn check_brake(&self, incident: &Incident) -> Result<(), Refusal> {
        match (&self.brake, &incident.trigger) {
            (Some(brake), Trigger::Silent { .. }) => Err(self.braking(brake)),
            (_, _) => self.check_line(incident),
        }
    }

    pub fn braking(&self, brake: &Brake) -> Refusal {
        let told = brake.incident.and_then(|id| self.incidents.all.get(&id));
        let mut silent: BTreeSet<PeerId> = self.silent_since_unfreeze();
        if let Some(Trigger::Storm { silent: named, .. }) = told.map(|told| &told.trigger) {
            silent.extend(named);
        }
        let until = brake.latest.plus(self.storm_calm());
        let silent = u32::try_from(silent.len()).unwrap_or(u32::MAX);
        Refusal::StormBrake { since: brake.since, silent, until }
    }
}

/// Counts a new silent peer. This restarts the calm period, or engages the brake if too many
/// peers are silent.
pub(crate) fn count_silence(ledger: &mut Ledger, at: Timestamp) {
    let is_further_place = cut_off::is_further_place(ledger);
    if let Some(brake) = &mut ledger.brake {
        brake.latest = at;
    } else if is_further_place || ledger.storm_among(&ledger.fallen(at)).is_some() {
        ledger.brake = Some(Brake { since: at, latest: at, incident: None });
    }
}

/// Checks whether the leader may open a storm for these silent peers.
pub(crate) fn storm_is_due(
    ledger: &Ledger,
    context: &Context,
    peer: PeerId,
    silent: &[PeerId],
) -> Result<(), Refusal> {
    if peer != context.by {
        let why = Violation::ForeignStorm;
        return Err(Refusal::NotAllowed { by: context.by, why });
    }
    if let Some(incident) = ledger.brake.and_then(|brake| brake.incident) {
        return Err(Refusal::AlreadyOpen { incident });
    }
    let silent: BTreeSet<PeerId> = silent.iter().copied().collect();
    let (heard, of) = ledger.roster.heard(&silent);
    let is_storm = ledger.brake.is_some()
        || ledger.storm_among(&silent).is_some()
        || ledger.roster.hears_a_minority(&silent);
    if is_storm {
        return Ok(());
    }
    let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    Err(Refusal::NoStorm { silent: count(of - heard), of: count(of) })
}

/// Engages the brake for a new storm, and notifies people once.
pub(crate) fn engage(ledger: &mut Ledger, context: &Context, id: IncidentId) {
    let at = context.at;
    let brake = ledger.brake.get_or_insert(Brake { since: at, latest: at, incident: None });
    brake.incident = Some(id);
    ledger.cut_off.iter_mut().for_each(|known| known.storm = id);
    let told = notification_routing::recipients(ledger, id);
    let Some(incident) = ledger.incidents.all.get_mut(&id) else { return };
    incident.state = IncidentState::HandedOver;
    let reason = "too many hosts are silent at once for neighbors to act".to_owned();
    incident.note(at, context.by, Fact::HandedOver(reason));
    notify_people(incident, context, &told, NotificationKind::Called);
    ledger.incidents.index_incident(id);
}

/// Checks whether this storm may be resolved now.
///
/// # Errors
/// [`Refusal::StormBrake`] while the calm has not lasted long enough.
pub(crate) fn calmed(ledger: &Ledger, incident: IncidentId, at: Timestamp) -> Result<(), Refusal> {
    match &ledger.brake {
        Some(brake) if brake.incident == Some(incident) => {
            let calm_at = brake.latest.plus(ledger.storm_calm());
            if at < calm_at { Err(ledger.braking(brake)) } else { Ok(()) }
        }
        Some(_) | None => Ok(()),
    }
}

/// Releases the brake when the incident of its storm is over.
pub(crate) fn release(ledger: &mut Ledger, incident: IncidentId) {
    if ledger.brake.is_some_and(|brake| brake.incident == Some(incident)) {
        ledger.brake = None;
    }
}

/// Releases the brake for an operator. Peers that are silent now are not counted again.
pub(crate) fn unfreeze_the_brake(ledger: &mut Ledger, context: &Context) {
    ledger.storm_reset_at = context.at;
    let storms = [
        ledger.brake.take().and_then(|brake| brake.incident),
        ledger.cut_off.take().map(|it| it.storm),
    ];
    for id in storms.into_iter().flatten() {
        incident_closing::end_storm(ledger, context, id);
        ladders::rebuild_lost_ladders(ledger);
    }
}
