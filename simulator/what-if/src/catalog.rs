//! The documents of a mesh, and the part of them that a problem involves.
//!
//! A check that passes decides nothing, but takes most of the time in a simulation. So a case is played without the
//! checks that have nothing to do with it.

use crate::mesh::{HOSTS_MAX, Mesh};
use protocol::{
    document::{
        By, Check, Document, Jobs, Notifier, On, Probe, Runbook,
        bundle::{Bundle, Source},
        source_text::{Written, written},
        spec::JobSpec,
        validate::read_bundle,
    },
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{Labels, Name},
    },
};
use simulator::trial::Player;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// See [`Slice::player`].
pub(crate) const SLOW: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default)]
pub struct Catalog {
    texts: BTreeMap<DocumentKey, Written>,
}

/// Some documents of a catalog.
#[derive(Debug, Clone)]
pub(crate) struct Slice<'a> {
    catalog: &'a Catalog,
    pub(crate) documents: Vec<&'a Written>,
}

/// The names and other words in a text.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"-_.@".contains(c))
        .filter(|word| !word.is_empty())
}

impl Catalog {
    /// These documents with the changes of some files, as `hearten apply` would make them.
    ///
    /// # Errors
    /// The problems, one per line.
    pub fn with(&self, sources: &[Source]) -> Result<Self, String> {
        let current =
            self.texts.iter().map(|(key, one)| (key.clone(), one.document.clone())).collect();
        let after = read_bundle(&Bundle::new([0; 32], 1, sources.to_vec()), &current)
            .map_err(|problems| problems.to_string())?;
        let mut all = self.texts.clone();
        all.extend(sources.iter().flat_map(written));
        all.retain(|key, _| after.contains_key(key));
        Ok(Self { texts: all })
    }

    pub fn documents(&self) -> impl Iterator<Item = &Document> {
        self.texts.values().map(|one| &one.document)
    }

    /// The hosts that `[[host]]` documents describe.
    pub fn hosts(&self) -> impl Iterator<Item = (Name, Labels)> {
        self.documents().filter_map(|it| {
            if let Document::Host(host) = it {
                Some((host.name.clone(), host.labels.clone()))
            } else {
                None
            }
        })
    }

    pub(crate) fn selects_by_name(&self) -> bool {
        self.documents().any(Document::selects_by_name)
    }

    pub(crate) fn checks(&self) -> impl Iterator<Item = &Check> {
        self.documents().filter_map(Document::as_check)
    }

    pub(crate) fn notifiers(&self) -> impl Iterator<Item = &Notifier> {
        self.documents().filter_map(Document::as_notifier)
    }

    pub(crate) fn runbooks(&self) -> impl Iterator<Item = &Runbook> {
        self.documents().filter_map(as_runbook)
    }

    pub(crate) fn get(&self, kind: DocumentKind, name: &Name) -> Option<&Document> {
        self.texts.get(&DocumentKey { kind, name: name.base() }).map(|one| &one.document)
    }

    pub(crate) fn check(&self, name: &Name) -> Option<&Check> {
        self.get(DocumentKind::Check, name)?.as_check()
    }

    /// What decides about these checks and ordered runbooks, and about lost hosts if there are any.
    pub(crate) fn slice(
        &self,
        checks: &[&Name],
        ordered: &[&Name],
        loses_hosts: bool,
    ) -> Slice<'_> {
        let mut names: BTreeSet<Name> = checks.iter().map(|name| name.base()).collect();
        names.extend(
            self.runbooks()
                .filter(|it| ordered.contains(&&it.name))
                .filter_map(|it| it.on.check().cloned()),
        );
        let mut ladders = BTreeSet::new();
        loop {
            let before = names.len() + ladders.len();
            for Written { text, document, .. } in self.texts.values() {
                if let Document::Check(check) = document {
                    if let Probe::Aggregate(all) = &check.probe
                        && (loses_hosts
                            || names.contains(&all.check)
                            || names.contains(&check.name))
                    {
                        names.extend([check.name.clone(), all.check.clone()]);
                    }
                    if names.contains(&check.name) {
                        names.extend(check.depends_on.iter().cloned());
                    }
                } else if let Document::Ladder(ladder) = document {
                    let named: Vec<&Name> = self
                        .checks()
                        .map(|it| &it.name)
                        .filter(|name| words(text).any(|word| word == name.as_str()))
                        .collect();
                    if loses_hosts
                        || !ordered.is_empty()
                        || named.iter().any(|name| names.contains(*name))
                    {
                        names.extend(named.into_iter().cloned());
                        ladders.insert(&ladder.name);
                    }
                }
            }
            if names.len() + ladders.len() == before {
                break;
            }
        }
        let is_kept = |(key, one): &(&DocumentKey, &Written)| match as_runbook(&one.document) {
            Some(runbook) => match &runbook.on {
                On::Check(check) => names.contains(check),
                On::Ladder(ladder) => ladders.contains(ladder),
                On::Peer(_) => loses_hosts || !ladders.is_empty(),
                On::Operator => ordered.contains(&&runbook.name),
            },
            None if key.kind == DocumentKind::Check => names.contains(&key.name),
            None if key.kind == DocumentKind::Ladder => ladders.contains(&key.name),
            None => ![DocumentKind::Secret, DocumentKind::Stream].contains(&key.kind),
        };
        Slice {
            catalog: self,
            documents: self.texts.iter().filter(is_kept).map(|(_, one)| one).collect(),
        }
    }
}

const fn as_runbook(document: &Document) -> Option<&Runbook> {
    if let Document::Runbook(runbook) = document { Some(runbook) } else { None }
}

impl<'a> Slice<'a> {
    pub(crate) fn documents(&self) -> impl Iterator<Item = &'a Document> {
        self.documents.iter().map(|one| &one.document)
    }

    pub(crate) fn runbooks(&self) -> impl Iterator<Item = &'a Runbook> {
        self.documents.iter().filter_map(|one| as_runbook(&one.document))
    }

    /// The words of all documents but those that describe hosts.
    pub(crate) fn words(&self) -> BTreeSet<&'a str> {
        let rules = self.documents.iter().filter(|one| !matches!(one.document, Document::Host(_)));
        rules.flat_map(|one| words(&one.text)).collect()
    }

    /// The hosts that matter if only the checks of one host fail. Healthy hosts matter only to a few rules.
    pub(crate) fn mesh_for(&self, mesh: &Mesh, affected: &[&Name], loses_hosts: bool) -> Mesh {
        let (words, mut steps) = (self.words(), self.runbooks().flat_map(|runbook| &runbook.steps));
        let counts_hosts = ["min_healthy_percent", "aggregate", "from", "ladder"]
            .iter()
            .any(|word| words.contains(word));
        let is_local = !loses_hosts
            && affected.iter().all(|host| *host == affected[0])
            && !counts_hosts
            && steps.all(|step| step.by == By::Affected || step.tells().is_some());
        mesh.around(affected, if is_local { 0 } else { HOSTS_MAX })
    }

    /// With `hurries`, a check with a longer interval than [`SLOW`] gets that one.
    pub(crate) fn player(&self, mesh: &Mesh, hurries: bool) -> Result<Player, String> {
        let source = |one: &Written| {
            let is_slow = hurries && one.document.as_check().is_some_and(is_slow);
            let text = is_slow.then(|| hurried(&one.text)).flatten();
            Source {
                file: one.document.key().to_string(),
                text: text.unwrap_or_else(|| one.text.clone()),
            }
        };
        let join = |sources: Vec<Source>| {
            vec![Source {
                file: "documents".to_owned(),
                text: sources.into_iter().map(|it| it.text).collect(),
            }]
        };
        let present = self.documents.iter().filter(
            |one| !matches!(&one.document, Document::Host(host) if mesh.host(&host.name).is_none()),
        );
        // The ledger refuses a job whose host it doesn't know. That host may have left, or not be simulated.
        let complete = |documents: Vec<&Written>| {
            let described = |name: &str| {
                documents.iter().any(|one| matches!(&one.document, Document::Host(host) if host.name.as_str() == name))
            };
            let named = documents.iter().filter_map(|one| host_of_job(one.document.as_check()?));
            let unknown = named.filter(|name| {
                !described(name) && mesh.hosts.iter().all(|host| host.name.as_str() != *name)
            });
            let placeholders: BTreeSet<&str> = unknown.chain([PLACEHOLDER]).collect();
            let describe = |name| Source {
                file: format!("host/{name}"),
                text: format!(
                    "[[host]]
name = \"{name}\"
"
                ),
            };
            Vec::from_iter(
                documents
                    .iter()
                    .map(|one| source(one))
                    .chain(placeholders.into_iter().map(describe)),
            )
        };
        // A document of the slice can name one that was left out.
        Player::new(join(complete(present.copied().collect())))
            .or_else(|_incomplete| Player::new(complete(self.catalog.texts.values().collect())))
    }
}

pub(crate) fn host_of_job(check: &Check) -> Option<&str> {
    let Probe::Job(JobSpec { jobs: Jobs::Job(job), .. }) = &check.probe else { return None };
    job.labels.get("host").map(String::as_str)
}

/// A revision needs at least one document.
const PLACEHOLDER: &str = "no-such-host";

pub(crate) fn is_slow(check: &Check) -> bool {
    !check.is_judged_by_leader() && check.variants().any(|one| one.every > SLOW)
}

fn hurried(text: &str) -> Option<String> {
    fn hurry(table: &mut toml::Table) {
        table.retain(|key, _| !["jitter", "stale_after", "timeout"].contains(&key));
        if table.contains_key("every") {
            table.insert("every".to_owned(), format!("{}s", SLOW.as_secs()).into());
        }
        let inner = table.iter_mut().filter_map(|(_, value)| value.as_array_mut()).flatten();
        inner.filter_map(toml::Value::as_table_mut).for_each(hurry);
    }
    let mut table = text.parse().ok()?;
    hurry(&mut table);
    toml::to_string(&table).ok()
}
