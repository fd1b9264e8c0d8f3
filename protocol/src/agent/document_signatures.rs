//! Verifies operator signatures on documents with the keys that this host has pinned.
//!
//! An old document has a valid signature too. So operators also sign which documents are valid after
//! each revision. A host remembers the newest revision that it has verified, and starts no step while
//! its ledger has only older ones.

use crate::{
    agent::{Agent, context::AgentContext, signed_documents::SignedDocuments},
    document::{
        Check, Document, MeshSettings, Notifier, Step,
        host_index::Index,
        parse::{
            parse,
            part::{Parsed, Spelling},
        },
        signatures::Endorsed,
        spec::ClientSpec,
    },
    formats::documents::Fingerprint,
    ledger::{Ledger, documents::Revision, ignored::Ignored, incident::Incident},
    record::trust_document::TrustChain,
    types::{
        document_key::DocumentKind,
        id::{Labels, Name, PeerId},
        operators::Trust,
        refusal::Refusal,
    },
};
use std::collections::BTreeSet;

impl Agent {
    /// Tells the agent the newest revision that it had verified before it was restarted.
    pub fn remember_revision(&mut self, revision: u64) {
        self.context.newest_revision = self.context.newest_revision.max(revision);
    }

    /// Takes over the trust document that this host has pinned: the operators whose documents it
    /// executes, and the hosts that may vote.
    pub fn pin_trust(&mut self, chain: &TrustChain) {
        let trust = &chain.newest().trust;
        if !self.context.trust.has_same_operators(trust) {
            self.context.authorised.clear();
            self.checks_of = None;
        }
        self.context.trust = trust.clone();
        self.context.browsers.clone_from(&chain.newest().browsers);
        self.context.may_vote = Some(chain.voters().into_keys().collect());
        self.context.authorise_new_revisions();
    }
}

impl AgentContext {
    /// The notifier of an [`Output::Notify`](super::Output::Notify). Its proxy and certificates only count if they are signed.
    pub fn with_signed_client(&self, notifier: &Notifier) -> Notifier {
        let client = self.is_signed_notifier(notifier).then(|| notifier.client.clone());
        Notifier { client: client.unwrap_or_default(), ..notifier.clone() }
    }

    /// What the host with this name and these labels ignores. A slice has that only in the signed text of its document.
    pub fn ignored<'a>(&'a self, host: &Name, labels: &'a Labels) -> Ignored<'a> {
        let signed = self
            .signed_document(self.info.id, DocumentKind::Host, host)
            .and_then(Document::as_host);
        Ignored { document: signed, labels }
    }

    /// The signed proxy and certificates for an [`Output::CheckIn`](super::Output::CheckIn).
    pub fn check_in_client(&self) -> ClientSpec {
        self.signed_settings().map(|mesh| mesh.check_in_client.clone()).unwrap_or_default()
    }

    pub(crate) fn signed_settings(&self) -> Option<&MeshSettings> {
        let signed = self.authorised.get(&self.ledger.revision_for(self.info.id))?;
        signed.0.get(&Document::only_one(DocumentKind::Mesh))?.as_mesh()
    }

    /// Verifies the newest revision, and those of open incidents. It uses the operator keys that this
    /// host pinned, not those in the ledger: the log only orders documents, operators authorize them.
    pub(super) fn authorise_new_revisions(&mut self) {
        let ledger = &self.ledger;
        let latest = ledger.documents().revision();
        let stable = ledger.documents().stable_revision();
        let wanted: BTreeSet<u64> = ledger
            .open_incidents()
            .map(|incident| incident.revision)
            .chain([latest, stable])
            .collect();
        self.authorised.retain(|revision, _| wanted.contains(revision));

        for number in wanted {
            if !self.authorised.contains_key(&number)
                && let Some(documents) = valid_documents(ledger, number, &self.trust)
            {
                self.authorised.insert(number, SignedDocuments::of(documents));
            }
        }
        if self.authorised.contains_key(&latest) {
            self.newest_revision = self.newest_revision.max(latest);
        }
    }

    /// Remembers the open incidents, when a new revision comes or the agent starts. An incident that
    /// appears later with an old runbook is forged.
    pub(super) fn let_incidents_finish(&mut self) {
        self.finishing = self.ledger.open_incidents().map(|incident| incident.id).collect();
    }

    /// Whether the runbook of this incident is current, or was when the incident began.
    pub(crate) fn may_finish(&self, incident: &Incident) -> bool {
        incident.revision == self.ledger.revision_for(incident.peer)
            || self.finishing.contains(&incident.id)
// A neighbor with a slice learns of an incident only with its step. The voters check this for it.
|| (self.ledger.is_slice() && incident.in_flight().is_some())
    }

    /// The newest revision whose signatures this host has ever verified.
    pub const fn newest_revision(&self) -> u64 {
        self.newest_revision
    }

    /// Checks that the ledger has the newest revision that this host knows, or a newer one.
    ///
    /// # Errors
    /// [`Refusal::OldDocuments`]. The mesh has lost data, or the ledger is forged.
    pub(crate) fn check_newest_revision(&self) -> Result<(), Refusal> {
        let latest = self.ledger.documents().revision();
        let found = if self.authorised.contains_key(&latest) { latest } else { 0 };
        let known = self.newest_revision;
        if found < known { Err(Refusal::OldDocuments { found, known }) } else { Ok(()) }
    }

    /// Whether exactly this notifier is valid now. This host has verified that enough operators signed it, and that
    /// they did not remove or replace it later.
    pub(crate) fn is_signed_notifier(&self, notifier: &Notifier) -> bool {
        let signed = self.signed_document(self.info.id, DocumentKind::Notifier, &notifier.name);
        signed.and_then(Document::as_notifier) == Some(notifier)
    }

    /// Likewise for a check of a host, which may have another revision because of a canary.
    pub(crate) fn is_signed_check(&self, host: PeerId, check: &Check) -> bool {
        self.signed_document(host, DocumentKind::Check, &check.name).and_then(Document::as_check)
            == Some(check)
    }

    /// Likewise for the labels and the address of a host. A slice has only the fingerprint of its document.
    pub(crate) fn is_signed_host(&self, document: &Document) -> bool {
        let (key, stored) = (document.key(), |it| Fingerprint::of(it, &Spelling::default()));
        self.signed_document(self.info.id, key.kind, &key.name).map(stored)
            == Some(stored(document))
    }

    pub(super) fn signed_document(
        &self,
        host: PeerId,
        kind: DocumentKind,
        name: &Name,
    ) -> Option<&Document> {
        self.authorised.get(&self.ledger.revision_for(host))?.get(kind, name)
    }

    /// The proxy and the certificates of a step, as they were signed when its incident was opened.
    pub(crate) fn client_of(&self, incident: &Incident, step: &Step) -> ClientSpec {
        let signed = || {
            let runbook = self
                .authorised
                .get(&incident.revision)?
                .get(DocumentKind::Runbook, incident.runbook_of(step)?)?;
            runbook.as_runbook()?.steps.iter().find(|it| it.name == step.name)
        };
        signed().map(|it| it.client.clone()).unwrap_or_default()
    }

    /// Whether the documents behind this incident's steps were valid when it was opened. An incident
    /// finishes with the runbook that it started with.
    pub(crate) fn plan_is_authorised(&self, incident: &Incident) -> bool {
        let (Some(plan), Some(signed)) = (&incident.plan, self.authorised.get(&incident.revision))
        else {
            return false;
        };
        self.may_finish(incident) && signed.have_plan(plan, incident.ladder().map(|(name, _)| name))
    }
}

/// The documents that are valid after a revision. `None` if operators did not sign exactly this list.
///
/// The revisions that contain the texts must be signed too. So whoever deceives an operator about the
/// list still cannot add a command.
fn valid_documents(ledger: &Ledger, number: u64, trust: &Trust) -> Option<Vec<Parsed>> {
    if number == 0 {
        return Some(Vec::new());
    }
    let (store, none) = (ledger.documents(), Endorsed::default());
    let endorsed = ledger.mesh().map_or(&none, |mesh| &mesh.endorsed);
    let valid = store.valid_at(number);
    let revision = store.revision_numbered(number).filter(|one| is_signed(one, trust, endorsed))?;
    let own = &revision.bundle.bundle;
    if valid.hash() != own.valid
        && !Index::in_bundle(own).is_some_and(|index| index.lists(number, &valid))
    {
        return None;
    }
    let mut documents = Vec::new();
    // A canary can't change a host, so the newest revision also speaks for the stable one.
    if let Some(newest) =
        store.revisions().last().filter(|one| ledger.is_slice() && is_signed(one, trust, endorsed))
    {
        let proofs = ledger.outline().into_iter().flat_map(|outline| outline.host_proofs());
        let signed = proofs
            .filter(|(_, origin)| origin.without_texts().is_authorised(&own.mesh, trust, endorsed));
        documents.extend(
            signed
                .filter_map(|(proof, origin)| proof.verify(&newest.bundle.bundle, &origin.bundle)),
        );
    }
    for (number, keys) in valid.by_revision() {
        let is_meant = |one: &&Revision| {
            is_signed(one, trust, endorsed)
                && (one.number == own.revision || valid.names(&one.bundle.bundle))
        };
        let Some(revision) = store.revision_numbered(number).filter(is_meant) else {
            continue;
        };
        let parsed = revision.bundle.bundle.sources.iter().filter_map(|source| parse(source).ok());
        let scope = &revision.bundle.bundle.terms.scope;
        let parsed = parsed.flatten().filter(|one| one.document.check_scope(scope).is_ok());
        documents.extend(parsed.filter(|one| keys.contains(&one.document.key())));
    }
    Some(documents)
}

/// Whether enough operators signed this revision. They signed its number too, so an old revision
/// cannot get a new number.
fn is_signed(revision: &Revision, trust: &Trust, endorsed: &Endorsed) -> bool {
    let bundle = &revision.bundle;
    revision.number == bundle.bundle.revision
        && revision.files == bundle.bundle.files_hash()
        && bundle.without_texts().is_authorised(&bundle.bundle.mesh, trust, endorsed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        agent::{AgentConfig, LocalPolicy},
        document::{bundle::Bundle, valid_documents::ValidDocuments},
        types::{
            id::{Name, PeerId, RaftId},
            peer_info::{PeerInfo, Run},
            time::Timestamp,
        },
    };
    use ed25519_dalek::SigningKey;
    use std::{
        collections::{BTreeMap, BTreeSet},
        sync::Arc,
    };

    fn operator() -> SigningKey {
        SigningKey::from_bytes(&[1; 32])
    }

    /// A ledger with these revisions. Each has a number, and the number that the operator signed.
    fn ledger(revisions: &[(u64, u64)]) -> Ledger {
        let mut ledger = Ledger::default();
        for (number, signed) in revisions {
            let valid = ValidDocuments::default().hash();
            let bundle = Bundle { valid, ..Bundle::new([7; 32], *signed, Vec::new()) };
            let files = bundle.files_hash();
            ledger.documents.revisions.push(Revision {
                number: *number,
                at: Timestamp::from_millis(0),
                by: PeerId::from_random(1),
                bundle: bundle.sign(&operator()),
                files,
                changes: Vec::new(),
            });
        }
        ledger
    }

    fn agent(ledger: Ledger) -> Agent {
        let info = PeerInfo {
            id: PeerId::from_random(1),
            name: Name::parse("web-1").unwrap(),
            labels: BTreeMap::new(),
            address: "10.0.0.1:4327".parse().unwrap(),
            public_key: [0; 32],
            raft_id: RaftId(1),
            generation: 1,
            run: Run::default(),
            version: "0.1.0".to_owned(),
            cell: 0,
        };
        let trust = Trust::of_admin(&operator());
        let (policy, started) = (LocalPolicy::default(), BTreeSet::new());
        Agent::new(AgentConfig { card: info, trust, policy, ledger, started })
    }

    #[test]
    fn outdated_documents_in_the_ledger_are_detected_even_if_renumbered() {
        let mut agent = agent(ledger(&[(1, 1), (2, 2)]));
        assert_eq!(agent.context.newest_revision(), 2);
        assert_eq!(agent.context.check_newest_revision(), Ok(()));
        for (old, found) in [
            (ledger(&[]), 0),
            (ledger(&[(1, 1)]), 1),
            (ledger(&[(1, 1), (2, 1)]), 0),
            (ledger(&[(1, 1), (2, 2), (3, 1)]), 0),
        ] {
            agent.restore(Arc::new(old));
            let refusal = Refusal::OldDocuments { found, known: 2 };
            assert_eq!(agent.context.check_newest_revision(), Err(refusal));
        }
        agent.restore(Arc::new(ledger(&[(1, 1), (2, 2), (3, 3)])));
        assert_eq!(agent.context.check_newest_revision(), Ok(()));
        assert_eq!(agent.context.newest_revision(), 3);
    }

    #[test]
    fn the_newest_revision_is_known_after_a_restart() {
        let mut agent = agent(ledger(&[(1, 1)]));
        agent.remember_revision(2);
        assert!(agent.context.check_newest_revision().is_err());
        agent.remember_revision(0);
        assert_eq!(agent.context.newest_revision(), 2);
    }
}
