//! The specs of the current documents.
//!
//! A spec comes from the text of the revision that last changed its document. So a ledger that was
//! loaded from a snapshot has the same specs as one that has applied each record.

use super::DocumentStore;
use protocol_documents::{
    Document, MeshSettings,
    diff::{self, Change},
    parse::{parse, part::Parsed},
    problem::Problems,
    spec::{CheckSpec, NotifierSpec, RunbookSpec, SettingsSpec, Spec, Specs},
    validate::{stored_after, validate_specs},
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};
use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

type Documents = BTreeMap<DocumentKey, Document>;

/// All documents after a revision that is not applied yet.
#[derive(Debug)]
pub struct Draft {
    pub documents: Documents,
    pub specs: Specs,
    pub changes: Vec<Change>,
}

#[doc(hidden)]
impl DocumentStore {
    pub fn specs(&self) -> &Specs {
        &self.specs
    }

    pub fn check_specs(&self) -> impl Iterator<Item = &CheckSpec> {
        self.specs_from(DocumentKind::Check).map_while(Spec::as_check)
    }

    /// For the name of an item, this is the check that covers it.
    pub fn check_spec(&self, name: &Name) -> Option<&CheckSpec> {
        let check = self.spec(DocumentKind::Check, name.base())?.as_check()?;
        let is_known = match name.item() {
            Some(item) => {
                check.variants().filter_map(CheckSpec::items).any(|items| items.covers(item))
            }
            None => !name.is_remote(),
        };
        is_known.then_some(check)
    }

    pub fn runbook_spec(&self, name: &Name) -> Option<&RunbookSpec> {
        self.spec(DocumentKind::Runbook, name.clone())?.as_runbook()
    }

    pub fn notifier_spec(&self, name: &Name) -> Option<&NotifierSpec> {
        self.spec(DocumentKind::Notifier, name.clone())?.as_notifier()
    }

    /// Without a `[mesh]` document, it has the defaults.
    pub fn mesh_spec(&self) -> &SettingsSpec {
        static DEFAULTS: LazyLock<Spec> =
            LazyLock::new(|| Document::Mesh(MeshSettings::default()).to_spec());
        let written = self.specs_from(DocumentKind::Mesh).next().and_then(Spec::as_mesh);
        written.or_else(|| DEFAULTS.as_mesh()).unwrap_or_else(|| unreachable!("it is of this kind"))
    }

    fn spec(&self, kind: DocumentKind, name: Name) -> Option<&Spec> {
        self.specs.get(&DocumentKey { kind, name })
    }

    /// The keys are sorted by kind.
    fn specs_from(&self, kind: DocumentKind) -> impl Iterator<Item = &Spec> {
        self.specs.range(DocumentKey { kind, name: Name::LEAST }..).map(|(_, spec)| spec)
    }

    /// Parses the texts of the documents of a revision. Without its text, a document has only the keys of format 6.
    pub(crate) fn read_specs(&self, documents: &Documents, revision: u64) -> Arc<Specs> {
        let mut specs = Specs::new();
        for (number, keys) in self.valid_at(revision).by_revision() {
            let sources = self
                .revision_numbered(number)
                .into_iter()
                .flat_map(|one| &one.bundle.bundle.sources);
            for one in sources.flat_map(parse).flatten() {
                let key = one.document.key();
                if keys.contains(&key)
                    && documents.get(&key).is_some_and(|it| it.is_written_like(&one.document))
                {
                    specs.insert(key, one.spec().clone());
                }
            }
        }
        for (key, document) in documents {
            specs.entry(key.clone()).or_insert_with(|| document.to_spec());
        }
        Arc::new(specs)
    }

    pub fn draft(&self, parsed: &[Parsed]) -> Result<Draft, Problems> {
        let mut specs = validate_specs(&self.specs, parsed)?;
        let documents = stored_after(&self.documents, parsed);
        if !self.compares_specs {
            // Older releases see no change here, so the earlier text stays valid.
            let is_unchanged = |key: &DocumentKey| self.documents.get(key) == documents.get(key);
            for key in parsed.iter().map(|one| one.document.key()).filter(is_unchanged) {
                specs.extend(self.specs.get(&key).map(|spec| (key.clone(), spec.clone())));
            }
        }
        Ok(Draft { changes: self.changes(self, &documents, &specs), documents, specs })
    }

    /// What differs from `before`, by the rule of this store's format.
    pub(crate) fn changes(
        &self,
        before: &Self,
        documents: &Documents,
        specs: &Specs,
    ) -> Vec<Change> {
        diff::changes(&before.documents, documents, |key| {
            self.compares_specs && before.specs.get(key) != specs.get(key)
        })
    }
}
