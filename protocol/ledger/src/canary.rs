//! Canaries: a few hosts try the newest checks and runbooks, and the others keep the stable ones.
//!
//! The next revision without a canary ends this. It either repeats the new documents for all hosts,
//! or restores the old ones.

use crate::{
    Ledger,
    documents::{DocumentStore, texts::Draft},
};
use protocol_documents::{
    Check, Document, Probe,
    bundle::{Bundle, Canary},
    validate::parse_bundle,
};
use protocol_types::{
    document_key::DocumentKey,
    id::{Name, PeerId},
    refusal::{DocumentFault, Refusal},
};

impl DocumentStore {
    pub fn canary(&self) -> Option<&Canary> {
        // A forged ledger can have a number twice. This is the revision that hosts verify.
        self.revision_numbered(self.revision())?.bundle.bundle.canary.as_ref()
    }

    /// The newest revision that is for all hosts.
    pub fn stable_revision(&self) -> u64 {
        self.canary().map_or(self.revision(), |canary| canary.stable)
    }
}

impl Ledger {
    /// The checks and runbooks of this host.
    pub fn documents_for(&self, peer: PeerId) -> &DocumentStore {
        if keeps_stable(self, peer) { stable_documents(self) } else { &self.documents }
    }

    /// A check as this host runs it.
    pub fn check_for(&self, peer: PeerId, name: &Name) -> Option<&Check> {
        let check = self.documents_for(peer).check(name)?;
        Some(self.roster.current_or_former(peer).map_or(check, |host| check.for_host(&host.labels)))
    }

    pub fn revision_for(&self, peer: PeerId) -> u64 {
        if keeps_stable(self, peer) {
            self.documents.stable_revision()
        } else {
            self.documents.revision()
        }
    }
}

fn keeps_stable(ledger: &Ledger, peer: PeerId) -> bool {
    ledger.documents.canary().is_some_and(|canary| {
        ledger.roster.member(peer).is_none_or(|one| !canary.hosts.contains(&one.info().name))
    })
}

pub(crate) fn stable_documents(ledger: &Ledger) -> &DocumentStore {
    ledger.stable.as_ref().unwrap_or(&ledger.documents)
}

/// The stable documents have no revisions of their own. Call this after they were loaded.
pub(crate) fn read_stable_texts(ledger: &mut Ledger) {
    if let Some(stable) = &mut ledger.stable {
        let fingerprints = std::mem::take(&mut stable.fingerprints);
        stable.set(
            ledger.documents.read_texts(&fingerprints, ledger.documents.stable_revision()),
            fingerprints,
        );
    }
}

/// Starts, continues or ends a canary. Call it before the documents change.
pub(crate) fn follow_canary(ledger: &mut Ledger, bundle: &Bundle) {
    if bundle.canary.is_none() {
        ledger.stable = None;
    } else if ledger.stable.is_none() {
        let DocumentStore { documents, fingerprints, .. } = &ledger.documents;
        ledger.stable.insert(DocumentStore::default()).set(documents.clone(), fingerprints.clone());
    }
}

/// Checks that a revision brings no untried document to all hosts by accident, and that hosts
/// can differ in everything that its canary changes.
pub(crate) fn check_canary(ledger: &Ledger, bundle: &Bundle, after: &Draft) -> Result<(), Refusal> {
    let invalid = |problem| Err(Refusal::InvalidDocuments { problem });
    let (stable, number) = (stable_documents(ledger), ledger.documents.stable_revision());
    if let Some(running) = ledger.documents.canary() {
        let named = parse_bundle(bundle).unwrap_or_default();
        for change in ledger.documents.changes(
            stable,
            ledger.documents.documents(),
            &ledger.documents.fingerprints,
        ) {
            if !named.iter().any(|one| one.document.key() == change.key) {
                return invalid(DocumentFault::StillCanary {
                    key: change.key,
                    canary: running.to_string(),
                    stable: number,
                });
            }
        }
    }
    let Some(canary) = &bundle.canary else { return Ok(()) };
    if canary.stable != number {
        return Err(Refusal::RevisionConflict { base: canary.stable, current: number });
    }
    let exists = |name: &Name| ledger.roster.hosts().any(|(_, one)| one.info().name == *name);
    if let Some(name) = canary.hosts.iter().find(|name| !exists(name)) {
        return Err(Refusal::UnknownPeer { peer: name.to_string() });
    }
    for change in ledger.documents.changes(stable, &after.documents, &after.fingerprints) {
        if let Some(why) = obstacle(stable, &change.key, after.documents.get(&change.key)) {
            return invalid(DocumentFault::NoCanary { key: change.key, because: why.to_owned() });
        }
    }
    Ok(())
}

/// Why all hosts need the same version of a document.
fn obstacle(
    stable: &DocumentStore,
    key: &DocumentKey,
    new: Option<&Document>,
) -> Option<&'static str> {
    match new {
        None => Some("it is removed"),
        Some(Document::Check(_)) if affects_groups(stable, &key.name) => {
            Some("a ladder or a group check uses its results")
        }
        Some(Document::Check(new)) => {
            stable.check(&key.name).into_iter().chain([new]).find_map(|check| {
                if check.is_judged_by_leader() || matches!(check.probe, Probe::Alert(_)) {
                    Some("it is about alerts, jobs or a group")
                } else {
                    (check.selector != new.selector).then_some("its `where` changes")
                }
            })
        }
        Some(Document::Runbook(_)) => {
            let mut levels = stable.ladders().flat_map(|ladder| &ladder.levels);
            levels.any(|level| level.runbook == key.name).then_some("a ladder runs it")
        }
        Some(_) => Some("it is neither a check nor a runbook"),
    }
}

fn affects_groups(documents: &DocumentStore, check: &Name) -> bool {
    documents.ladders().any(|ladder| ladder.level_of(check).is_some())
        || documents
            .checks()
            .any(|other| matches!(&other.probe, Probe::Aggregate(group) if group.check == *check))
}
