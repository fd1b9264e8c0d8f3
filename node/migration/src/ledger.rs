//! Builds a ledger of format 4 from one of format 1.
//!
//! It writes the stored form of format 4, and reads that like a snapshot. Every later release reads
//! this form, so the migration needs no change when the ledger grows.

use crate::{MigrationError, old_ledger::OldLedger, revisions};
use node_setup::operator_key::OperatorKey;
use protocol::{
    codec,
    formats::format_1::{self, Rebuilt},
    ledger::{Ledger, documents::DocumentStore, incident::Incident},
    record::{
        Entry, Founding, Position, Record,
        trust_document::{SignedTrust, TrustChain, TrustDocument},
    },
    types::{
        id::{IncidentId, Name, PeerId},
        member::{Member, MemberStatus},
        operators::Trust,
        time::Timestamp,
    },
};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// Other hosts may have seen a few later entries. Incidents are numbered by their entries.
const ENTRIES_SKIPPED: u64 = 1_000;

/// The number of voters that a mesh has by default.
const VOTERS_MAX: usize = 5;

pub(crate) fn convert(
    old: &OldLedger,
    me: PeerId,
    key: &OperatorKey,
    now: Timestamp,
    progress: &dyn Fn(&str),
) -> Result<(Ledger, TrustChain), MigrationError> {
    let members: BTreeMap<PeerId, Member> =
        old.members.iter().map(|(id, old)| (*id, member(*id, old, now))).collect();
    let founded = bootstrap(old, &members, me, key, now)?;
    let mesh = founded.mesh().ok_or_else(|| MigrationError::conversion("it has no mesh"))?;
    let mut incidents: BTreeMap<IncidentId, Incident> =
        codec::decode(&codec::encode(&old.incidents)).map_err(MigrationError::conversion)?;
    let on_revision = |documents: &DocumentStore| refresh_plans(&mut incidents, old, documents);
    let documents = revisions::convert(old, mesh.id, key, progress, on_revision)?;
    let position =
        Position { index: old.position.index + ENTRIES_SKIPPED, term: old.position.term + 1 };
    // A cooldown is now kept for each kind of silence.
    let keys: BTreeSet<_> = incidents.values().filter_map(Incident::cooldown_key).collect();
    let last_repair_at = old.last_repair_at.iter().flat_map(|(runbook, host, at)| {
        let plain = (runbook.clone(), *host, None);
        let kinds =
            keys.range(plain.clone()..).take_while(move |key| (&key.0, &key.1) == (runbook, host));
        kinds.cloned().chain([plain]).map(move |key| (key, *at))
    });
    let snapshot = old.in_format_4(&Rebuilt {
        position,
        mesh: founded.mesh(),
        members: &members,
        documents: &documents,
        incidents: &incidents,
        cooldowns: last_repair_at.collect::<BTreeMap<_, _>>(),
        changes: founded.changes(),
    });
    let ledger = codec::decode(&snapshot).map_err(MigrationError::conversion)?;
    Ok((ledger, mesh.trust.clone()))
}

/// All agents count as stopped on purpose, so no neighbor acts on a host that is migrated later.
fn member(id: PeerId, old: &format_1::Member, now: Timestamp) -> Member {
    let is_invited = old.status == MemberStatus::Stopped && old.since == old.joined_at;
    let stops = old.has_agent() && !is_invited;
    let info = old.info(id);
    Member {
        labels: info.labels.clone(),
        card: info,
        standing: if stops { MemberStatus::Stopped } else { old.status },
        since: if stops { now } else { old.since },
        joined_at: old.joined_at,
        boot_id: old.boot_id.clone(),
        stores_lost: 0,
    }
}

/// A ledger with only the first trust document, which names the old operator as its admin.
fn bootstrap(
    old: &OldLedger,
    members: &BTreeMap<PeerId, Member>,
    me: PeerId,
    key: &OperatorKey,
    at: Timestamp,
) -> Result<Ledger, MigrationError> {
    let own = members.get(&me).ok_or(MigrationError::NotAMember)?.info();
    // If two hosts both act as the first one, their Raft groups must not take each other for one.
    let hash = Sha256::new().chain_update(old.mesh.fingerprint).chain_update(own.public_key);
    let mut nonce = [0; 16];
    nonce.copy_from_slice(&hash.finalize()[..16]);
    let admin = Name::parse("admin").map_err(MigrationError::conversion)?;
    let operators = Trust::founded_by(admin, key.public);
    let mut document = Box::new(TrustDocument::new(old.mesh.name.clone(), nonce, operators, own));
    document.voters = voters(members, me);
    let trust = SignedTrust { signatures: vec![key.sign(&document.signed_bytes())?], document };
    let record = Record::Founded(Founding { trust, peer: own.clone() });
    let mut ledger = Ledger::default();
    let outcome =
        ledger.apply(Position { index: 1, term: 1 }, &Entry { at, by: me, term: 1, record });
    outcome.map_err(MigrationError::conversion)?;
    Ok(ledger)
}

/// Every host could vote in format 1. This host and a few others keep that right, from as many zones
/// as possible.
fn voters(members: &BTreeMap<PeerId, Member>, me: PeerId) -> BTreeMap<PeerId, [u8; 32]> {
    let has_run =
        |member: &&Member| member.status() == MemberStatus::Stopped && !member.has_not_started();
    let mut candidates: Vec<&Member> =
        members.values().filter(|member| has_run(member) || member.info().id == me).collect();
    candidates.sort_by_key(|member| (member.info().id != me, member.joined_at));
    let mut in_zone = BTreeMap::new();
    let ranked = candidates.into_iter().map(|member| {
        (*in_zone.entry(member.zone()).and_modify(|count| *count += 1).or_insert(0), member.info())
    });
    let mut ranked: Vec<_> = ranked.collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().take(VOTERS_MAX).map(|(_, info)| (info.id, info.public_key)).collect()
}

/// Workers compare each step with the signed text, which now has today's words.
fn refresh_plans(
    incidents: &mut BTreeMap<IncidentId, Incident>,
    old: &OldLedger,
    documents: &DocumentStore,
) {
    for id in &old.open {
        let Some(incident) = incidents.get_mut(id) else { continue };
        let is_due = incident.revision == documents.revision() && incident.ladder().is_none();
        if let Some(plan) = incident.plan.as_mut().filter(|_| is_due)
            && let Some(signed) = documents.runbook(&plan.name)
        {
            plan.clone_from(signed);
        }
    }
}
