//! The specs of the current documents.
//!
//! A spec comes from the text of the revision that last changed its document. So a ledger that was
//! loaded from a snapshot has the same specs as one that has applied each record.

use super::DocumentStore;
use crate::{Ledger, incident::Incident};
use protocol_documents::{
    Document, MeshSettings, Step,
    diff::{self, Change},
    parse::{parse, part::Parsed},
    problem::Problems,
    spec::{
        AgentlessHostSpec, CheckSpec, HostSpec, LadderSpec, LimitsSpec, MaintenanceSpec,
        NotifierSpec, RunbookSpec, SecretSpec, SettingsSpec, Spec, Specs, StepSpec, StreamSpec,
    },
    validate::{stored_after, validate_specs},
};
use protocol_records::Trigger;
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::{Labels, Name},
    verdict::Verdict,
};
use std::{
    borrow::Cow,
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

/// Defines how to get the specs of a kind: all of them, and one by its name.
macro_rules! accessors {
    ($($kind:ident, $as_kind:ident -> $spec:ty: $all:ident $($one:ident)?;)+) => {
        impl DocumentStore {$(
            pub fn $all(&self) -> impl Iterator<Item = &$spec> {
                self.specs_from(DocumentKind::$kind).map_while(Spec::$as_kind)
            }

            $(pub fn $one(&self, name: &Name) -> Option<&$spec> {
                self.spec(DocumentKind::$kind, name.clone())?.$as_kind()
            })?
        )+}
    };
}

accessors! {
    Check, as_check -> CheckSpec: check_specs;
    Runbook, as_runbook -> RunbookSpec: runbook_specs runbook_spec;
    Notifier, as_notifier -> NotifierSpec: notifier_specs notifier_spec;
    Ladder, as_ladder -> LadderSpec: ladder_specs ladder_spec;
    Stream, as_stream -> StreamSpec: stream_specs stream_spec;
    Maintenance, as_maintenance -> MaintenanceSpec: maintenance_specs;
    AgentlessHost, as_agentless_host -> AgentlessHostSpec: agentless_host_specs;
    Host, as_host -> HostSpec: host_specs host_spec;
    Secret, as_secret -> SecretSpec: secret_specs;
}

impl Ledger {
    /// The keys of a step as they were when its incident was opened. The plan of the incident has only
    /// those of format 6.
    pub fn step_spec(&self, incident: &Incident, step: &Step) -> StepSpec {
        let written = || {
            let name = incident.runbook_of(step)?;
            self.documents.runbook_spec_at(incident.revision, name)?.step_spec(&step.name).cloned()
        };
        written().unwrap_or_else(|| step.to_spec())
    }
}

impl Incident {
    /// The plan of a ladder has the steps of several runbooks.
    pub fn runbook_of<'a>(&'a self, step: &'a Step) -> Option<&'a Name> {
        Some(step.level.as_ref().map_or(&self.plan.as_ref()?.name, |level| &level.runbook))
    }
}

impl DocumentStore {
    pub fn specs(&self) -> &Specs {
        &self.specs
    }

    /// Whether a runbook or a ladder acts if this check fails on a host with these labels. An undo, or the restart of a
    /// backend, is no repair of its own service.
    pub fn has_repair(&self, check: &Name, labels: &Labels) -> bool {
        !self.steps_for_failure(check, labels).iter().all(protocol_documents::repair::needs_finding)
            || self.ladder_for(check, labels).is_some()
    }

    /// Whether its runbook can offer to undo a change.
    pub fn has_undo(&self, check: &Name, labels: &Labels) -> bool {
        self.steps_for_failure(check, labels).iter().any(Step::is_undo)
    }

    fn steps_for_failure(&self, check: &Name, labels: &Labels) -> &[Step] {
        let failure = Trigger::Check {
            check: check.clone(),
            verdict: Verdict::Fail,
            since: Default::default(),
            summary: String::new(),
        };
        self.runbook_for(&failure, labels).filter(|it| it.acts()).map_or(&[], |it| &it.steps)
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

    /// The runbook as it was at an earlier revision, which an open incident can still use.
    fn runbook_spec_at(&self, revision: u64, name: &Name) -> Option<Cow<'_, RunbookSpec>> {
        let key = DocumentKey { kind: DocumentKind::Runbook, name: name.clone() };
        if self.origin(&key).is_some_and(|changed| changed <= revision) {
            return self.runbook_spec(name).map(Cow::Borrowed);
        }
        let valid = self.valid_at(revision);
        let (origin, _) = valid.by_revision().into_iter().find(|(_, keys)| keys.contains(&key))?;
        let sources = &self.revision_numbered(origin)?.bundle.bundle.sources;
        let found = sources.iter().flat_map(parse).flatten().find(|one| one.document.key() == key);
        found?.spec().as_runbook().cloned().map(Cow::Owned)
    }

    /// Without a `[limits]` document, it has the defaults.
    pub fn limits_spec(&self) -> &LimitsSpec {
        static DEFAULTS: LazyLock<Spec> =
            LazyLock::new(|| Document::Limits(DocumentStore::default().limits().clone()).to_spec());
        let written = self.specs_from(DocumentKind::Limits).next().and_then(Spec::as_limits);
        written
            .or_else(|| DEFAULTS.as_limits())
            .unwrap_or_else(|| unreachable!("it is of this kind"))
    }

    /// Whether `[limits]` keeps a host without a quorum from starting its crashed services.
    pub fn limits_hold_starts(&self) -> bool {
        self.has_limits() && !self.limits_spec().starts_without_quorum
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
