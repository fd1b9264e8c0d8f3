//! Finds the hosts and open incidents that a change of documents affects.

use crate::{Ledger, incident::Incident};
use protocol_documents::{Action, Document, Runbook, Step};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::{IncidentId, Labels, PeerId},
    member::Member,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChangeImpact {
    /// The hosts that the document is for, before or after the change.
    pub peers: BTreeSet<PeerId>,
    /// The open incidents that use the document. A repair in progress continues with the old
    /// version.
    pub incidents: BTreeSet<IncidentId>,
}

/// Returns what a change of this document affects. `after` holds all documents after the change.
pub fn touched(
    ledger: &Ledger,
    key: &DocumentKey,
    after: &BTreeMap<DocumentKey, Document>,
) -> ChangeImpact {
    let before = ledger.documents().documents();
    let mut touched = ChangeImpact::default();
    for documents in [before, after] {
        let Some(document) = documents.get(key) else { continue };
        // A runbook also follows the `where` of its check.
        let names =
            ledger.name_labels(document.selects_by_name() || key.kind == DocumentKind::Runbook);
        let of_it = |(peer, member): (PeerId, &Member)| {
            is_for(document, documents, member, &names.added_to(&member.labels, member))
                .then_some(peer)
        };
        touched.peers.extend(ledger.roster().hosts().filter_map(of_it));
        let about = ledger.open_incidents().filter(|incident| concerns(document, key, incident));
        let of_all = key.kind != DocumentKind::Maintenance;
        let about = about.filter(|incident| of_all || touched.peers.contains(&incident.peer));
        touched.incidents.extend(about.map(|incident| incident.id));
    }
    touched
}

fn is_for(
    document: &Document,
    documents: &BTreeMap<DocumentKey, Document>,
    member: &Member,
    labels: &Labels,
) -> bool {
    match document {
        Document::Host(host) => host.name == member.info().name,
        Document::Check(check) => check.selector.fits(labels),
        Document::Runbook(runbook) => {
            runbook.selector.fits(labels) && signal_is_for(runbook, documents, labels)
        }
        Document::Ladder(ladder) => ladder.selector.fits(labels),
        Document::Maintenance(window) => window.selector.fits(labels),
        Document::Limits(_) | Document::Mesh(_) => true,
        Document::Notifier(_)
        | Document::Stream(_)
        | Document::AgentlessHost(_)
        | Document::Secret(_)
        | Document::Remove(_) => false,
    }
}

/// Whether the trigger of a runbook can occur on a peer with these labels.
fn signal_is_for(
    runbook: &Runbook,
    documents: &BTreeMap<DocumentKey, Document>,
    labels: &Labels,
) -> bool {
    let Some(name) = runbook.on.check() else { return true };
    let key = DocumentKey { kind: DocumentKind::Check, name: name.clone() };
    matches!(documents.get(&key), Some(Document::Check(check)) if check.selector.fits(labels))
}

fn concerns(document: &Document, key: &DocumentKey, incident: &Incident) -> bool {
    let plan = incident.plan.as_ref();
    match document {
        Document::Check(_) => {
            incident.trigger.checks(incident.peer).any(|(_, check)| check.base() == key.name)
        }
        Document::Runbook(_) => plan.is_some_and(|plan| {
            let of_level =
                |step: &Step| step.level.as_ref().is_some_and(|level| level.runbook == key.name);
            plan.name == key.name || plan.steps.iter().any(of_level)
        }),
        Document::Ladder(_) => plan.is_some_and(|plan| plan.name == key.name),
        Document::Notifier(_) => plan.is_some_and(|plan| {
            plan.steps.iter().any(
                |step| matches!(&step.action, Action::Notify(notifier) if *notifier == key.name),
            )
        }),
        Document::Limits(_) | Document::Maintenance(_) => true,
        Document::Mesh(_)
        | Document::Stream(_)
        | Document::AgentlessHost(_)
        | Document::Secret(_)
        | Document::Host(_)
        | Document::Remove(_) => false,
    }
}
