//! The pieces of a slice. They are sent and stored: add new variants only at the end.

use crate::{
    Freeze, Ledger, Mesh, Outline, alerts::Firing, clock_correction::Correction,
    documents::Revision, incident::Incident, package_holds::HoldStore, pauses::HostPauses,
};
use protocol_documents::{
    AlertProbe,
    bundle::SignedBundle,
    host_index::{Gap, HostProof},
    valid_documents::ValidDocuments,
};
use protocol_formats::documents::Fingerprint;
use protocol_records::{operator_command::SignedOrder, trigger::Subject};
use protocol_types::{
    alert::AlertId,
    codec,
    document_key::DocumentKey,
    format::Format,
    id::{IncidentId, Name, PeerId},
    member::Member,
    numbered::is_default,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Key {
    Trust,
    State,
    GossipCore,
    Cell,
    Host(PeerId),
    Document(DocumentKey),
    StableDocument(DocumentKey),
    Revision(u64),
    Valid(u64),
    Incident(IncidentId),
    Alert(AlertId),
    Pauses(PeerId),
    Rename(PeerId),
    Viewpoints(Name),
    Shared,
    SecretKeys,
    HostOrigin(u64),
    HostGap,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum Item {
    Trust(Box<Mesh>),
    State(Box<MeshState>),
    GossipCore(BTreeSet<PeerId>),
    Cell(Vec<PeerId>),
    Host {
        member: Arc<Member>,
        is_silent: bool,
    },
    Document {
        document: Box<Fingerprint>,
        origin: Option<u64>,
    },
    StableDocument(Box<Fingerprint>),
    Revision(Box<Revision>),
    Valid(u64, Box<ValidDocuments>),
    Incident(Box<Incident>),
    /// With the probes for which it is about this host.
    Alert(Box<Firing>, Vec<AlertProbe>),
    Pauses(PeerId, Box<HostPauses>),
    Rename(PeerId, Box<SignedOrder>),
    Viewpoints(Name, Vec<PeerId>),
    /// Left out while it has its default, and so in all formats before 7.
    Shared(Box<HoldStore>),
    /// The key to each secret, encrypted for this host. Only secrets of format 7 need it.
    SecretKeys(BTreeMap<Name, Vec<u8>>),
    /// Only if the shared documents lack the hosts.
    HostDocument {
        document: Box<Fingerprint>,
        proof: Box<HostProof>,
    },
    /// The revision that has the text of such a document.
    HostOrigin(Box<SignedBundle>),
    /// Proves that this host has no document.
    HostGap(Box<Gap>),
}

/// The storm brake, maintenance and silences are missing. They change often, and the voters enforce them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct MeshState {
    format: Format,
    members: usize,
    has_canary: bool,
    frozen: Option<Freeze>,
    approved_upgrade: Option<SignedOrder>,
    correction: Option<Correction>,
    remote_operators: BTreeSet<Name>,
}

impl Item {
    pub(super) fn state(ledger: &Ledger) -> Self {
        Self::State(Box::new(MeshState {
            format: ledger.format,
            members: ledger.rough_size(),
            has_canary: ledger.stable.is_some(),
            frozen: ledger.frozen.clone(),
            approved_upgrade: ledger.approved_upgrade.clone(),
            correction: ledger.correction,
            remote_operators: ledger.remote_operators.clone(),
        }))
    }

    pub(super) fn shared(ledger: &Ledger) -> Option<Self> {
        let state = &ledger.hold_store;
        (!is_default(state)).then(|| Self::Shared(state.clone().into()))
    }

    pub(super) fn key(&self) -> Key {
        match self {
            Self::Trust(_) => Key::Trust,
            Self::State(_) => Key::State,
            Self::GossipCore(_) => Key::GossipCore,
            Self::Cell(_) => Key::Cell,
            Self::Shared(_) => Key::Shared,
            Self::SecretKeys(_) => Key::SecretKeys,
            Self::Host { member, .. } => Key::Host(member.info().id),
            Self::HostGap(_) => Key::HostGap,
            Self::HostOrigin(signed) => Key::HostOrigin(signed.bundle.revision),
            Self::Document { document, .. } | Self::HostDocument { document, .. } => {
                Key::Document(document.key())
            }
            Self::StableDocument(document) => Key::StableDocument(document.key()),
            Self::Revision(revision) => Key::Revision(revision.number),
            Self::Valid(number, _) => Key::Valid(*number),
            Self::Incident(incident) => Key::Incident(incident.id),
            Self::Alert(firing, _) => Key::Alert(firing.alert.id()),
            Self::Pauses(peer, _) => Key::Pauses(*peer),
            Self::Rename(peer, _) => Key::Rename(*peer),
            Self::Viewpoints(check, _) => Key::Viewpoints(check.clone()),
        }
    }

    pub(super) fn incident(&self) -> Option<&Incident> {
        if let Self::Incident(incident) = self { Some(incident) } else { None }
    }

    pub(super) fn add_to(&self, ledger: &mut Ledger, outline: &mut Outline) {
        match self.clone() {
            Self::Shared(state) => ledger.hold_store = *state,
            Self::HostGap(gap) => outline.host_gap = Some(*gap),
            Self::SecretKeys(keys) => outline.secret_keys = keys,
            Self::Trust(mesh) => ledger.mesh = Some(*mesh),
            Self::State(state) => {
                outline.members = state.members;
                ledger.format = state.format;
                ledger.stable = state.has_canary.then(Default::default);
                ledger.frozen = state.frozen;
                ledger.approved_upgrade = state.approved_upgrade;
                ledger.correction = state.correction;
                ledger.remote_operators = state.remote_operators;
            }
            Self::GossipCore(hosts) => outline.gossip_core = hosts,
            Self::Cell(hosts) => outline.cell = hosts,
            Self::Host { member, is_silent } => {
                ledger.incidents.silent_in_slice.extend(is_silent.then_some(member.info().id));
                ledger.roster.0.insert(member.info().id, member);
            }
            Self::Document { document, origin } => {
                ledger.documents.origin.extend(origin.map(|number| (document.key(), number)));
                ledger.documents.fingerprints.insert(document.key(), *document);
            }
            Self::HostDocument { document, proof } => {
                // A canary can't change a host.
                for store in [&mut ledger.documents].into_iter().chain(&mut ledger.stable) {
                    store.fingerprints.insert(document.key(), (*document).clone());
                }
                outline.host_proofs.push(*proof);
            }
            Self::HostOrigin(signed) => {
                drop(outline.host_origins.insert(signed.bundle.revision, *signed))
            }
            Self::StableDocument(document) => {
                ledger
                    .stable
                    .get_or_insert_default()
                    .fingerprints
                    .insert(document.key(), *document);
            }
            Self::Revision(revision) => ledger.documents.revisions.push(*revision),
            Self::Valid(number, valid) => drop(ledger.documents.checkpoints.insert(number, *valid)),
            Self::Incident(incident) => {
                let (store, id) = (&mut ledger.incidents, incident.id);
                store.open.extend((!incident.state.is_over()).then_some(id));
                store.latest.insert((incident.peer, Subject::of(&incident.trigger)), id);
                store.all.insert(id, *incident);
                store.index_incident(id);
            }
            Self::Alert(firing, probes) => {
                outline.alerts.insert(firing.alert.id(), probes);
                ledger.alerts.firing.insert(firing.alert.id(), *firing);
            }
            Self::Pauses(peer, pauses) => drop(ledger.pauses.insert(peer, *pauses)),
            Self::Rename(peer, order) => drop(ledger.renames.insert(peer, *order)),
            Self::Viewpoints(check, hosts) => drop(outline.viewpoints.insert(check, hosts)),
        }
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Part {
    items: BTreeMap<Key, Arc<Item>>,
    #[serde(skip)]
    digest: OnceLock<[u8; 32]>,
}

impl Part {
    pub(super) fn of(items: impl Iterator<Item = Arc<Item>>) -> Arc<Self> {
        Arc::new(Self {
            items: items.map(|item| (item.key(), item)).collect(),
            digest: OnceLock::new(),
        })
    }

    /// Keeps what is equal, so that each follower compares only pointers. Returns whether anything has changed.
    pub(super) fn replace(self: &mut Arc<Self>, items: impl Iterator<Item = Item>) -> bool {
        let changes = Self::of(items.map(Arc::new)).changes_since(self);
        let differs = !changes.is_empty();
        changes.into_iter().for_each(|(key, item)| Arc::make_mut(self).set(key, item));
        differs
    }

    pub(super) fn items(&self) -> impl Iterator<Item = &Arc<Item>> {
        self.items.values()
    }

    pub(super) fn set(&mut self, key: Key, item: Option<Arc<Item>>) {
        self.digest = OnceLock::new();
        match item {
            Some(item) => self.items.insert(key, item),
            None => self.items.remove(&key),
        };
    }

    pub(super) fn digest(&self) -> [u8; 32] {
        *self.digest.get_or_init(|| Sha256::digest(codec::encode(&self.items)).into())
    }

    pub(super) fn changes_since(&self, old: &Self) -> Vec<(Key, Option<Arc<Item>>)> {
        if std::ptr::eq(self, old) {
            return Vec::new();
        }
        let is_known = |key, item| {
            old.items.get(key).is_some_and(|known| Arc::ptr_eq(known, item) || known == item)
        };
        let new = self.items.iter().filter(|(key, item)| !is_known(*key, *item));
        let gone = old.items.keys().filter(|key| !self.items.contains_key(key));
        new.map(|(key, item)| (key.clone(), Some(Arc::clone(item))))
            .chain(gone.map(|key| (key.clone(), None)))
            .collect()
    }
}
