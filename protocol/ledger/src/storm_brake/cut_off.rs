//! A site or zone that doesn't answer at all is first a broken line. Its hosts may be healthy, and serve their users.
//!
//! So their repairs keep waiting when the storm brake is released for all other hosts. The incident of the storm stays open
//! until the place answers again, or a person agrees.

use crate::{
    Ledger,
    apply::incident_closing,
    incident::{Fact, Incident},
    outcome::Context,
    storm_brake::{CutOff, ZONE_PEERS_MIN},
    topology::site,
};
use protocol_documents::{By, Document, On, Runbook, Step};
use protocol_records::Trigger;
use protocol_types::feature::Feature;
use protocol_types::{
    document_key::DocumentKey,
    id::{IncidentId, PeerId},
    incident_state::IncidentState,
    refusal::Refusal,
    silence::Silence,
    time::Timestamp,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// In a larger place, nine of ten hosts are enough. Some always lack the witnesses that would confirm their silence.
const COUNTED_EXACTLY_MAX: usize = 64;

/// A site, a zone, or a zone within a site.
type Place<'a> = (Option<&'a str>, Option<&'a str>);

fn places<'a>(site: &'a str, zone: &'a str) -> BTreeSet<Place<'a>> {
    let [site, zone] = [site, zone].map(|label| Some(label).filter(|label| !label.is_empty()));
    [(site, None), (None, zone), (site, zone)]
        .into_iter()
        .filter(|place| *place != (None, None))
        .collect()
}

impl Ledger {
    pub const fn cut_off(&self) -> Option<&CutOff> {
        self.cut_off.as_ref()
    }

    /// The silent hosts whose whole site or zone is silent.
    pub fn in_silent_places(&self, silent: &BTreeSet<PeerId>) -> BTreeSet<PeerId> {
        if !self.has(Feature::Protection) || silent.len() < ZONE_PEERS_MIN {
            return BTreeSet::new();
        }
        let mut found: BTreeMap<Place<'_>, (usize, Vec<PeerId>)> = BTreeMap::new();
        for peer in silent.iter().filter(|peer| self.roster.is_running(**peer)) {
            for place in
                self.roster.member(*peer).into_iter().flat_map(|it| places(site(it), it.zone()))
            {
                found.entry(place).or_default().1.push(*peer);
            }
        }
        let topology = self.roster.topology();
        for ((site, zone), hosts) in &topology.zones {
            for place in places(site, zone) {
                found.entry(place).and_modify(|(all, _)| *all += hosts.len());
            }
        }
        let whole = found.into_values().filter(|(all, gone)| {
            let enough = if *all > COUNTED_EXACTLY_MAX { all - all / 10 } else { *all };
            gone.len() >= enough.max(ZONE_PEERS_MIN) && *all < topology.running
        });
        whole.flat_map(|(_, gone)| gone).collect()
    }

    /// A written `storm_calm` says when neighbors may act.
    pub fn waits_for_silent_places(&self) -> bool {
        self.has(Feature::Protection) && !self.documents.settings().has_storm_calm
    }

    /// The runbooks and ladders that would wait if a place were cut off.
    pub fn waiting_for_silent_places(&self) -> Vec<DocumentKey> {
        let has_places =
            self.roster.topology().zones.keys().any(|(site, zone)| !places(site, zone).is_empty());
        let waits = |document: &Document| {
            let is_for_silence =
                |it: &Runbook| matches!(&it.on, On::Peer(kind) if *kind != Silence::AgentDown);
            matches!(document, Document::Ladder(_))
                || matches!(document, Document::Runbook(it) if is_for_silence(it))
        };
        let all = self
            .documents
            .documents
            .iter()
            .filter(|_| has_places && self.waits_for_silent_places());
        all.filter(|(_, document)| waits(document)).map(|(key, _)| key.clone()).collect()
    }

    /// The silences that look like a broken line now. A host that refuses a connection has its line.
    pub(crate) fn behind_broken_lines(&self) -> BTreeSet<IncidentId> {
        let unreachable = self.incidents.open_incidents().filter(|one| {
            self.waits_for_silent_places()
                && matches!(one.trigger, Trigger::Silent { kind: Silence::Unreachable, .. })
                && one.opened_at > self.storm_reset_at
        });
        let silences = BTreeMap::from_iter(unreachable.map(|one| (one.peer, one.id)));
        self.in_silent_places(&silences.keys().copied().collect())
            .iter()
            .map(|peer| silences[peer])
            .collect()
    }

    /// How long no other host may fall silent until the brake is released. If broken lines explain the whole storm, the
    /// other places wait only until these silences no longer count for one.
    pub fn storm_calm(&self) -> Duration {
        let settings = self.documents.settings();
        let behind_lines = self.behind_broken_lines();
        let mut others = self.silent_since_unfreeze();
        others.retain(|peer| {
            self.incidents.silence_of(*peer).is_none_or(|one| !behind_lines.contains(&one.id))
        });
        let is_explained = !behind_lines.is_empty() && self.storm_among(&others).is_none();
        if is_explained { settings.storm_window } else { settings.storm_calm }
    }

    /// Whether a place answers again, and its hosts have had the time to return.
    pub fn is_line_back(&self, at: Timestamp) -> bool {
        let Some(CutOff { silences, .. }) = self.cut_off() else { return false };
        let freed = silences - &self.behind_broken_lines();
        let ends = Vec::from_iter(
            freed.iter().map(|id| self.incidents.all.get(id).map(|one| one.closed_at)),
        );
        let (calm, all_are_back) =
            (self.documents.settings().storm_calm, !ends.contains(&Some(None)));
        !freed.is_empty()
            && (all_are_back || ends.iter().flatten().flatten().all(|end| end.plus(calm) <= at))
    }

    /// Ladders and neighbors also act against a host because of a failed check. They wait as long as its silence does.
    pub(crate) fn check_line_of_target(&self, incident: &Incident) -> Result<(), Refusal> {
        let acts = |step: &&Step| {
            step.tells().is_none() && (step.level.is_some() || step.by == By::Neighbor)
        };
        let is_ordered = matches!(incident.trigger, Trigger::Operator { .. });
        let step = incident
            .next_step()
            .filter(acts)
            .filter(|_| !is_ordered && self.waits_for_silent_places());
        let silence = step.and_then(|step| self.incidents.silence_of(incident.target_of(step)));
        silence.map_or(Ok(()), |silence| self.check_brake(silence))
    }

    pub(crate) fn check_line(&self, incident: &Incident) -> Result<(), Refusal> {
        let Some(CutOff { since, silences, .. }) =
            self.cut_off().filter(|it| it.silences.contains(&incident.id))
        else {
            return Ok(());
        };
        let silent = u32::try_from(silences.len()).unwrap_or(u32::MAX);
        Err(Refusal::StormBrake {
            since: *since,
            silent,
            until: since.plus(self.documents.settings().storm_calm),
        })
    }
}

/// Counts a new silence. Returns whether a further place is cut off.
pub(super) fn is_further_place(ledger: &mut Ledger) -> bool {
    let found = ledger.behind_broken_lines();
    let Some(known) = ledger.cut_off.as_ref() else { return !found.is_empty() };
    let new = &found - &known.silences;
    // A single host can't be a place, so it has answered for a moment, or was confirmed late.
    let is_further = new.len() >= ZONE_PEERS_MIN;
    ledger.cut_off.iter_mut().for_each(|known| known.silences.extend(&new));
    is_further
}

/// Takes the place of the end of a storm. Returns whether its incident has to stay open.
pub(crate) fn keeps_holding(ledger: &mut Ledger, storm: IncidentId) -> bool {
    let brake = ledger.brake.filter(|brake| brake.incident == Some(storm));
    let known = ledger.cut_off.as_ref().filter(|known| known.storm == storm);
    let Some(since) = known.map(|known| known.since).or(brake.map(|brake| brake.since)) else {
        return false;
    };
    let silences = ledger.behind_broken_lines();
    super::apply::release(ledger, storm);
    ledger.cut_off = (!silences.is_empty()).then_some(CutOff { storm, since, silences });
    ledger.cut_off.is_some()
}

/// Ends the incident of the earlier storm, because a mesh has only one. Its hosts keep waiting.
pub(crate) fn make_way(ledger: &mut Ledger, context: &Context) {
    let Some(earlier) = ledger.cut_off().map(|known| known.storm) else { return };
    if let Ok(incident) = ledger.incidents.still_open(earlier) {
        incident.note(
            context.at,
            context.by,
            Fact::Resolved("a further storm takes its place".to_owned()),
        );
        incident_closing::end(ledger, earlier, context.at, IncidentState::Resolved);
        ledger.incidents.index_incident(earlier);
    }
}
