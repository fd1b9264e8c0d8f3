//! Cuts the slices of all members from the ledger of a voter.
//!
//! It compares states and reads no records, so a new kind of record can't be forgotten here.

use super::{
    Slice, documents,
    host_documents::HostDocuments,
    host_items::{HostItems, Placed, for_hosts},
    item::{Item, Key, Part},
};
use crate::{
    Ledger, alert_hosts::hosts_of, alerts::Firing, gossip_core, host_table::HostTable,
    incident::Incident, pauses::HostPauses, viewpoints,
};
use protocol_documents::{AlertProbe, Check, HostLabel, Probe};
use protocol_records::{Position, operator_command::SignedOrder};
use protocol_types::{
    alert::AlertId,
    format::Format,
    id::{IncidentId, Name, PeerId},
    silence::Silence,
    time::Timestamp,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A host gets so many of its past outages, for the charts of its checks.
const OUTAGES_MAX: usize = 32;

#[derive(Debug, Default)]
pub struct Slicer {
    position: Position,
    last_at: Timestamp,
    hosts: HostTable,
    silent: BTreeSet<PeerId>,
    without_slice: BTreeSet<PeerId>,
    mesh: Arc<Part>,
    documents: Arc<Part>,
    /// The format and the revisions from which `documents` was made.
    documents_of: (Format, BTreeSet<u64>),
    secret_keys: BTreeMap<[u8; 32], Arc<Item>>,
    host_documents: HostDocuments,
    /// By their first hosts. They are cut when they are needed.
    cells: BTreeMap<PeerId, Arc<Part>>,
    /// The hosts that run each check with `from`.
    chosen: BTreeMap<Name, Vec<PeerId>>,
    viewpoints: HostItems<Name, Vec<PeerId>>,
    incidents: HostItems<IncidentId, Incident>,
    alerts: HostItems<AlertId, Firing>,
    pauses: HostItems<PeerId, HostPauses>,
    renames: HostItems<PeerId, SignedOrder>,
    /// It has seen all incidents up to this one.
    newest_incident: IncidentId,
    open_outages: Vec<IncidentId>,
    outages: BTreeMap<PeerId, Vec<Arc<Item>>>,
}

/// The hosts that need an update at once. A change in a cell can wait for the next heartbeat.
#[derive(Debug, PartialEq, Eq)]
pub enum Affected {
    All,
    Hosts(BTreeSet<PeerId>),
}

impl Slicer {
    /// The position of the ledger that it has last followed.
    pub const fn position(&self) -> Position {
        self.position
    }

    /// A host with a budget repairs without the voters, so it must check all rules itself.
    pub fn has_slice(&self, peer: PeerId) -> bool {
        self.hosts.get(peer).is_some() && !self.without_slice.contains(&peer)
    }

    pub fn follow(&mut self, ledger: &Ledger) -> Affected {
        let store = &ledger.incidents;
        // A closed incident can still have a running step.
        let current: Vec<_> = store
            .open
            .union(&store.repairing)
            .filter_map(|id| store.all.get_key_value(id))
            .collect();
        let open = || current.iter().map(|(_, one)| one).filter(|one| !one.state.is_over());
        let silent: BTreeSet<PeerId> =
            open().filter(|one| one.trigger.is_silence()).map(|one| one.peer).collect();
        let revisions = [ledger.documents.revision(), ledger.documents.stable_revision()];
        let documents_of =
            (ledger.format, open().map(|one| one.revision).chain(revisions).collect());
        let has_new_documents = self.documents_of != documents_of
            && self.documents.replace(documents::items(ledger, &documents_of.1).into_iter());
        self.documents_of = documents_of;
        if has_new_documents {
            self.secret_keys = documents::secret_keys(ledger);
            self.host_documents.follow(&ledger.documents);
        }

        let mut affected = BTreeSet::from_iter(ledger.roster.0.changed_since(&self.hosts));
        let has_new_hosts = !affected.is_empty();
        affected.extend(&silent ^ &self.silent);
        if !Arc::ptr_eq(ledger.roster.0.topology(), self.hosts.topology()) {
            let (old, new) = (self.hosts.topology(), ledger.roster.topology());
            self.cells.retain(|first, _| old.cell_of(*first) == new.cell_of(*first));
        }
        (self.hosts, self.silent) = (ledger.roster.0.clone(), silent);
        for first in affected.iter().filter_map(|peer| self.hosts.topology().cell_of(*peer).first())
        {
            self.cells.remove(first);
        }

        let mut has_new_viewpoints = false;
        if has_new_documents || !affected.is_empty() {
            let remote = ledger.documents.checks().filter(|check| check.from.is_some());
            let chosen = remote
                .map(|check| (check.name.clone(), viewpoints::hosts_for(ledger, check)))
                .collect();
            has_new_viewpoints = std::mem::replace(&mut self.chosen, chosen) != self.chosen;
        }
        affected.extend(self.viewpoints.follow(&self.chosen, false, |check, hosts| {
            for_hosts(Item::Viewpoints(check.clone(), hosts.clone()), hosts.clone())
        }));
        affected.extend(self.incidents.follow(current, has_new_viewpoints, |_, one| {
            let checking = one.trigger.checks(one.peer).map(|(peer, _)| peer);
            let remote =
                one.trigger.check().and_then(|check| self.chosen.get(check)).into_iter().flatten();
            for_hosts(
                Item::Incident(one.clone().into()),
                named_in(one).chain(checking).chain(remote.copied()),
            )
        }));
        let probes = alert_probes(ledger);
        affected.extend(self.alerts.follow(
            &ledger.alerts.firing,
            has_new_hosts || has_new_documents,
            |_, firing| place_alert(ledger, &probes, firing),
        ));
        affected.extend(self.pauses.follow(&ledger.pauses, false, |peer, pauses| {
            for_hosts(Item::Pauses(*peer, pauses.clone().into()), [*peer])
        }));
        affected.extend(self.renames.follow(&ledger.renames, false, |peer, order| {
            for_hosts(Item::Rename(*peer, order.clone().into()), [*peer])
        }));
        self.follow_outages(ledger);
        (self.position, self.last_at) = (ledger.position, ledger.last_at);
        if self.follow_mesh(ledger, &probes) || has_new_documents {
            Affected::All
        } else {
            Affected::Hosts(affected)
        }
    }

    /// Returns whether the change is urgent. The gossip core is not: it changes many times while a site fails.
    fn follow_mesh(&mut self, ledger: &Ledger, probes: &[&AlertProbe]) -> bool {
        let gossip_core = gossip_core::of(ledger).unwrap_or_default();
        self.without_slice =
            ledger.budgets.keys().map(|(peer, _)| peer).chain(&gossip_core).copied().collect();
        let mut items: Vec<Item> = gossip_core.iter().filter_map(|peer| self.host(*peer)).collect();
        items.extend([Item::state(ledger), Item::GossipCore(gossip_core)]);
        items.extend(Item::shared(ledger));
        items.extend(ledger.mesh.clone().map(|mesh| Item::Trust(mesh.into())));
        for probe in probes.iter().filter(|probe| probe.host == HostLabel::Any) {
            let fitting =
                ledger.alerts.firing.values().filter(|one| probe.labels.fits(&one.alert.labels));
            items.extend(fitting.map(|one| Item::Alert(one.clone().into(), Vec::new())));
        }
        let before = Arc::clone(&self.mesh);
        self.mesh.replace(items.into_iter());
        self.mesh
            .changes_since(&before)
            .iter()
            .any(|(key, _)| !matches!(key, Key::Host(_) | Key::GossipCore))
    }

    fn follow_outages(&mut self, ledger: &Ledger) {
        let all = &ledger.incidents.all;
        let new = all.range(IncidentId(self.newest_incident.0 + 1)..).map(|(_, one)| one);
        self.newest_incident = all.keys().next_back().copied().unwrap_or(self.newest_incident);
        let known =
            std::mem::take(&mut self.open_outages).into_iter().filter_map(|id| all.get(&id));
        for outage in
            known.chain(new).filter(|one| one.trigger.silence() == Some(Silence::Unreachable))
        {
            if outage.state.is_over() && outage.in_flight().is_none() {
                let own = self.outages.entry(outage.peer).or_default();
                own.insert(
                    0,
                    Arc::new(Item::Incident(Box::new(Incident {
                        plan: None,
                        attempts: Vec::new(),
                        timeline: Vec::new(),
                        notices: Vec::new(),
                        ..outage.clone()
                    }))),
                );
                own.truncate(OUTAGES_MAX);
            } else {
                self.open_outages.push(outage.id);
            }
        }
    }

    fn host(&self, peer: PeerId) -> Option<Item> {
        Some(Item::Host {
            member: Arc::clone(self.hosts.shared(peer)?),
            is_silent: self.silent.contains(&peer),
        })
    }

    fn cell(&mut self, peer: PeerId) -> Arc<Part> {
        let cell = self.hosts.topology().cell_of(peer);
        let Some(first) = cell.first() else { return Arc::default() };
        if !self.cells.contains_key(first) {
            let items = cell
                .iter()
                .filter_map(|other| self.host(*other))
                .chain([Item::Cell(cell.to_vec())]);
            self.cells.insert(*first, Part::of(items.map(Arc::new)));
        }
        Arc::clone(&self.cells[first])
    }

    pub fn slice_for(&mut self, peer: PeerId) -> Slice {
        let named = self.incidents.of(peer).filter_map(|item| item.incident()).flat_map(named_in);
        let named = BTreeSet::from_iter(named.chain([peer]));
        let hosts = named.iter().filter_map(|host| self.host(*host)).map(Arc::new);
        let described = named
            .iter()
            .filter_map(|host| self.host_documents.of(&self.hosts.get(*host)?.info().name));
        let items = self
            .outages
            .get(&peer)
            .into_iter()
            .flatten()
            .chain(self.incidents.of(peer))
            .chain(self.viewpoints.of(peer))
            .chain(self.alerts.of(peer))
            .chain(self.pauses.of(peer))
            .chain(self.renames.of(peer))
            .chain(self.hosts.get(peer).and_then(|it| self.secret_keys.get(&it.info().public_key)));
        let gap = self.hosts.get(peer).and_then(|it| self.host_documents.gap_of(&it.info().name));
        let own = Part::of(items.cloned().chain(hosts).chain(described.flatten()).chain(gap));
        let parts = [Arc::clone(&self.mesh), Arc::clone(&self.documents), self.cell(peer), own];
        Slice {
            documents: Default::default(),
            position: self.position,
            last_at: self.last_at,
            parts,
        }
    }
}

/// The hosts that work on an incident now, or are worked on.
fn named_in(incident: &Incident) -> impl Iterator<Item = PeerId> {
    // A report can still arrive for an attempt that counts as lost.
    let workers = incident.attempts.iter().filter(|one| one.report.is_none()).map(|one| one.worker);
    let first_checked = incident.trigger.checks(incident.peer).next().map(|(peer, _)| peer);
    [incident.peer, incident.evidence_taker(), incident.latest_target()]
        .into_iter()
        .chain(workers)
        .chain(first_checked)
}

fn alert_probes(ledger: &Ledger) -> Vec<&AlertProbe> {
    let checks = ledger.documents.checks().flat_map(Check::variants);
    checks
        .filter_map(
            |check| {
                if let Probe::Alert(probe) = &check.probe { Some(&probe.filter) } else { None }
            },
        )
        .collect()
}

fn place_alert(ledger: &Ledger, probes: &[&AlertProbe], firing: &Firing) -> Placed {
    let mut by_host: BTreeMap<PeerId, Vec<AlertProbe>> = BTreeMap::new();
    for probe in probes.iter().filter(|probe| probe.labels.fits(&firing.alert.labels)) {
        for host in hosts_of(ledger, probe, &firing.alert) {
            by_host.entry(host.info().id).or_default().push((*probe).clone());
        }
    }
    by_host
        .into_iter()
        .map(|(host, probes)| (host, Arc::new(Item::Alert(firing.clone().into(), probes))))
        .collect()
}
