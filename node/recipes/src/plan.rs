//! Decides which documents the mesh still lacks.
//!
//! A document for a service selects its hosts by a label, which their `[[host]]` documents get. So a
//! further host only needs that label, and an existing check or runbook is never written again.

use crate::{
    finding::{Finding, HostReport, Trial, findings, is_plain},
    recipe::Recipe,
};
use protocol::{
    document::{
        Check, Document, Mode, Runbook, bundle::Source, parse::parse, source_text::Written,
    },
    trigger::description::shortened,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{LABELS_MAX, Labels, Name},
        verdict::Verdict,
    },
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use toml_edit::{DocumentMut, InlineTable, Item, Table, Value};

#[derive(Debug, Clone)]
pub struct Host {
    pub name: Name,
    pub labels: Labels,
    pub report: HostReport,
}

/// The current state of the mesh.
#[derive(Debug, Clone, Default)]
pub struct Existing {
    /// Its checks, runbooks, notifiers and `[[host]]` documents.
    pub documents: BTreeMap<DocumentKey, Written>,
    /// An operator has removed these.
    pub removed: BTreeSet<DocumentKey>,
}

#[derive(Debug, Clone, Default, Serialize)]
pub struct Plan {
    pub services: Vec<Proposal>,
    /// The findings that get no documents, each with its reason.
    pub skipped: Vec<String>,
    /// Edits that an operator should make.
    pub advice: Vec<String>,
    pub sources: Vec<Source>,
    /// The recipes among them that also cover later hosts and services.
    pub mesh_wide: Vec<String>,
}

/// A service that is new on some hosts.
#[derive(Debug, Clone, Serialize)]
pub struct Proposal {
    /// The name of its first check.
    pub name: String,
    pub recipe: String,
    pub subject: String,
    pub hosts: Vec<Name>,
    /// The hosts that have not run its checks.
    pub untried: Vec<Name>,
    /// The checks that don't pass now, each with its host.
    pub problems: Vec<String>,
    /// Its check fails on all hosts, so it may be wrong. Its runbooks ask before they act.
    pub asks_first: bool,
}

pub(crate) type Group<'a> = (Finding<'a>, Vec<&'a Host>);

pub fn plan(recipes: &[Recipe], hosts: &[Host], existing: &Existing, is_shadow: bool) -> Plan {
    per_host(recipes, hosts, existing, is_shadow, &mut BTreeSet::new())
}

/// Adds the units that have their own runbook to `own_units`.
pub(crate) fn per_host(
    recipes: &[Recipe],
    hosts: &[Host],
    existing: &Existing,
    is_shadow: bool,
    own_units: &mut BTreeSet<String>,
) -> Plan {
    let mut plan = Plan::default();
    let mut groups: BTreeMap<(String, String), Group<'_>> = BTreeMap::new();
    let mut labels = BTreeMap::<&Name, Labels>::new();
    for host in hosts {
        let (found, mut skipped) = findings(recipes, &host.report.inventory);
        let units = host
            .report
            .inventory
            .services
            .iter()
            .flat_map(BTreeMap::keys)
            .filter(|unit| is_plain("unit", unit));
        own_units.extend(
            units
                .filter(|unit| existing.runbooks_for(unit, &host.labels).next().is_some())
                .cloned(),
        );
        let mut room = LABELS_MAX.saturating_sub(host.labels.len());
        for finding in found {
            own_units.extend(finding.recipe.rule.unit.iter().cloned());
            if host.labels.contains_key(&finding.label_key())
                || existing.has_for_all_hosts(&finding)
            {
                continue;
            }
            let no_room = (room == 0 && finding.label().is_some())
                .then(|| format!("the host has {LABELS_MAX} labels"));
            if let Some(why) = no_room.or_else(|| objection(&finding, host, existing)) {
                skipped.push(format!("{}: {why}", finding.name));
                continue;
            }
            room -= usize::from(finding.label().is_some());
            groups
                .entry((finding.name.clone(), finding.subject()))
                .or_insert((finding, Vec::new()))
                .1
                .push(host);
        }
        skipped.extend(host.report.inventory.problems.iter().cloned());
        plan.skipped.extend(skipped.into_iter().map(|why| format!("{}: {why}", host.name)));
    }
    let mut groups: Vec<Group<'_>> = groups.into_values().collect();
    // The most common variant gets the plain name.
    groups.sort_by_key(|(finding, hosts)| (finding.name.clone(), usize::MAX - hosts.len()));
    let mut taken: BTreeSet<DocumentKey> = existing.documents.keys().cloned().collect();
    for (finding, hosts) in &groups {
        let mut proposal = proposal(finding, hosts);
        let check = existing.check_for(finding);
        if let Some(why) = existing.conflict(finding, check, is_shadow, proposal.asks_first) {
            plan.skipped
                .extend(hosts.iter().map(|host| format!("{}: {}: {why}", host.name, finding.name)));
            continue;
        }
        plan.advice.extend(existing.overlap(finding));
        if let Some(check) = check {
            (proposal.name, proposal.asks_first) = (check.to_string(), false);
        } else {
            let mode =
                if is_shadow { Some("shadow") } else { proposal.asks_first.then_some("ask") };
            match documents(finding, mode, own_units, &mut taken) {
                Ok((name, source)) => {
                    proposal.name = name;
                    plan.sources.push(source);
                }
                Err(why) => {
                    plan.skipped.push(format!("{}: {why}", finding.name));
                    continue;
                }
            }
        }
        for (host, label) in hosts.iter().filter_map(|host| Some((&host.name, finding.label()?))) {
            labels.entry(host).or_default().extend([label]);
        }
        plan.services.push(proposal);
    }
    for (host, labels) in labels {
        match existing.host_with(host, &labels) {
            Some(text) => {
                plan.sources.push(Source { file: format!("discovered/hosts/{host}.toml"), text })
            }
            None => {
                plan.skipped.push(format!("{host}: cannot add labels to its [[host]] document"))
            }
        }
    }
    plan
}

fn trials<'a>(finding: &Finding<'_>, host: &'a Host) -> impl Iterator<Item = &'a Trial> + use<'a> {
    let id = finding.id();
    host.report.trials.iter().filter(move |trial| trial.finding == id)
}

fn objection(finding: &Finding<'_>, host: &Host, existing: &Existing) -> Option<String> {
    finding.label()?;
    if let Some(runbook) =
        finding.values.get("unit").and_then(|unit| existing.runbooks_for(unit, &host.labels).next())
    {
        return Some(format!("runbook/{} repairs it already", runbook.name));
    }
    let unclear = trials(finding, host)
        .find(|trial| trial.verdict == Verdict::Unknown && trial.item.is_none());
    unclear.map(|trial| format!("its check has no clear result: {}", trial.summary))
}

pub(crate) fn proposal(finding: &Finding<'_>, hosts: &[&Host]) -> Proposal {
    let problems = hosts.iter().flat_map(|host| {
        trials(finding, host).filter(|trial| trial.verdict != Verdict::Pass).map(|trial| {
            let item = trial.item.as_ref().map_or_else(String::new, |item| format!(" {item}"));
            format!("{}{item}: {}: {}", host.name, trial.verdict.as_str(), trial.summary)
        })
    });
    let fails = |host: &&Host| {
        trials(finding, host).any(|trial| trial.verdict != Verdict::Pass && trial.item.is_none())
    };
    let untried = hosts.iter().filter(|host| trials(finding, host).next().is_none());
    let items =
        hosts.iter().flat_map(|host| trials(finding, host)).filter_map(|trial| trial.item.clone());
    let subject =
        Some(finding.subject()).filter(|it| !it.is_empty() || !finding.recipe.is_mesh_wide);
    Proposal {
        name: finding.name.clone(),
        recipe: finding.recipe.name.clone(),
        subject: subject.unwrap_or_else(|| shortened(items)),
        hosts: hosts.iter().map(|host| host.name.clone()).collect(),
        untried: untried.map(|host| host.name.clone()).collect(),
        problems: problems.collect(),
        asks_first: finding.values.contains_key("unit") && hosts.iter().all(fails),
    }
}

/// Returns the first name under which all documents of a finding are new, and their text.
fn documents(
    finding: &Finding<'_>,
    mode: Option<&str>,
    own_units: &BTreeSet<String>,
    taken: &mut BTreeSet<DocumentKey>,
) -> Result<(String, Source), String> {
    for number in 1..=taken.len() + 1 {
        let name =
            if number == 1 { finding.name.clone() } else { format!("{}-{number}", finding.name) };
        let source = finding.source(&name);
        let parsed = parse(&source).map_err(|problems| problems.to_string())?;
        if parsed.iter().any(|one| taken.contains(&one.document.key())) {
            continue;
        }
        taken.extend(parsed.iter().map(|one| one.document.key()));
        let mut tables: DocumentMut = source.text.parse().map_err(|error| format!("{error}"))?;
        if finding.recipe.is_mesh_wide {
            crate::version_marks::mark(finding.recipe, &mut tables)?;
        }
        adapt(&mut tables, finding.label(), mode, own_units);
        let source = headed(finding.recipe, &name, &tables);
        return Ok((name, source));
    }
    Err("the names of its documents are taken".to_owned())
}

pub(crate) fn headed(recipe: &Recipe, name: &str, tables: &DocumentMut) -> Source {
    let heading = format!("# {name}, from the recipe {}: {}", recipe.name, recipe.summary());
    let text = format!("{}\n\n{}\n", heading.replace('\n', " "), tables.to_string().trim());
    Source { file: format!("discovered/{name}.toml"), text }
}

pub(crate) fn tables_of<'a>(
    file: &'a mut DocumentMut,
    kind: &str,
) -> impl Iterator<Item = &'a mut Table> + use<'a> {
    file.get_mut(kind)
        .and_then(Item::as_array_of_tables_mut)
        .into_iter()
        .flat_map(|all| all.iter_mut())
}

pub(crate) fn adapt(
    tables: &mut DocumentMut,
    label: Option<(String, String)>,
    mode: Option<&str>,
    own_units: &BTreeSet<String>,
) {
    if mode.is_some() {
        // They expect repairs.
        tables.remove("test");
    }
    for (kind, item) in tables.iter_mut() {
        for table in item.as_array_of_tables_mut().into_iter().flat_map(|all| all.iter_mut()) {
            let labels = Value::from(InlineTable::from_iter(label.clone()));
            match (kind.get(), mode) {
                ("check", _) if label.is_some() => set(table, "where", labels),
                ("runbook", Some(mode)) => set(table, "mode", mode.into()),
                ("test", _) if label.is_some() => {
                    set(table, "hosts", InlineTable::from_iter([("example", labels)]).into())
                }
                _ => {}
            }
            // Otherwise, two runbooks would repair the same unit.
            let is_all = |item: Option<&Item>| item.and_then(Item::as_str) == Some("*");
            let covers_all = table.get("each").map_or_else(
                || is_all(table.get("unit")),
                |each| is_all(each.get("unit")) || is_all(each.get("container")),
            );
            if covers_all && !own_units.is_empty() {
                let mut except =
                    table.get("except").and_then(Item::as_array).cloned().unwrap_or_default();
                let is_new = |unit: &&String| !except.iter().any(|one| one.as_str() == Some(unit));
                let new: Vec<&String> = own_units.iter().filter(is_new).collect();
                except.extend(new);
                set(table, "except", except.into());
            }
        }
    }
}

/// Sets a key, and aligns all values of the table.
pub(crate) fn set(table: &mut Table, key: &str, value: Value) {
    table.insert(key, value.into());
    let width = table
        .iter()
        .filter(|(_, item)| item.is_value())
        .map(|(key, _)| key.len())
        .max()
        .unwrap_or(0);
    for (mut key, _) in table.iter_mut().filter(|(_, item)| item.is_value()) {
        let padding = " ".repeat(width + 1 - key.get().len());
        key.leaf_decor_mut().set_suffix(padding);
    }
}

impl Existing {
    pub(crate) fn all(&self) -> impl Iterator<Item = &Document> {
        self.documents.values().map(|written| &written.document)
    }

    /// Visits no other documents, because there can be one for each host.
    fn of_kind(&self, kind: DocumentKind) -> impl Iterator<Item = &Document> {
        let from = self.documents.range(DocumentKey { kind, name: Name::LEAST }..);
        from.take_while(move |(key, _)| key.kind == kind).map(|(_, written)| &written.document)
    }

    pub fn checks(&self) -> impl Iterator<Item = Check> {
        let checks = self.documents.iter().filter(|(key, _)| key.kind == DocumentKind::Check);
        checks.filter_map(|(_, one)| one.document.as_check().cloned())
    }

    fn has_for_all_hosts(&self, finding: &Finding<'_>) -> bool {
        finding.label().is_none()
            && finding.checks().into_iter().any(|check| {
                let key = DocumentKey { kind: DocumentKind::Check, name: check.name };
                self.documents.contains_key(&key)
                    || (self.removed.contains(&key) && !finding.recipe.is_requested)
            })
    }

    /// A check from an earlier run, however it was edited since.
    fn check_for(&self, finding: &Finding<'_>) -> Option<&Name> {
        let (key, value) = finding.label()?;
        self.all().find_map(|document| {
            let Document::Check(check) = document else { return None };
            let condition = check.selector.0.get(&key)?;
            (condition.fits(Some(&value)) && !condition.fits(None)).then_some(&check.name)
        })
    }

    /// Why the label of a finding would start repairs that the operator doesn't expect.
    fn conflict(
        &self,
        finding: &Finding<'_>,
        check: Option<&Name>,
        is_shadow: bool,
        fails: bool,
    ) -> Option<String> {
        let (key, value) = finding.label()?;
        let Some(check) = check else {
            let has_label = |one: &Document| matches!(one, Document::Host(host) if host.labels.get(&key) == Some(&value));
            return self.all().any(has_label).then(|| {
                format!(
                    "its check was removed or changed, and other hosts still have its label {key}"
                )
            });
        };
        let repairs = |one: &Document| matches!(one, Document::Runbook(runbook) if runbook.mode == Mode::Auto && runbook.on.check() == Some(check));
        let why = if is_shadow {
            "is not in shadow mode"
        } else {
            "would act at once, because the check fails"
        };
        ((is_shadow || fails) && self.all().any(repairs))
            .then(|| format!("the runbook for check/{check} {why}"))
    }

    fn overlap(&self, finding: &Finding<'_>) -> Option<String> {
        let unit = finding.values.get("unit").filter(|_| !finding.recipe.rule.unit.is_empty())?;
        self.checks().find_map(|check| {
            let covers = check.probe.kind() == "unit" && check.items()?.covers(unit);
            covers.then(|| {
                format!(
                    "check/{} covers {unit} too: add it to `except`, so that only one runbook acts",
                    check.name
                )
            })
        })
    }

    /// The runbooks for this host with a step that names the unit.
    pub(crate) fn runbooks_for<'a>(
        &'a self,
        unit: &'a str,
        labels: &'a Labels,
    ) -> impl Iterator<Item = &'a Runbook> {
        let short = unit.trim_end_matches(".service");
        let names = [unit, short, short.split('@').next().unwrap_or(short)];
        let is_triggered = move |runbook: &Runbook| {
            let key = runbook
                .on
                .check()
                .map(|name| DocumentKey { kind: DocumentKind::Check, name: name.clone() });
            let check = key.and_then(|key| self.documents.get(&key));
            runbook.selector.fits(labels)
                && matches!(check, Some(Written { document: Document::Check(check), .. }) if check.selector.fits(labels))
        };
        let names_unit = move |text: &String| {
            text.split(|c: char| c.is_whitespace() || ";&|'\"".contains(c))
                .any(|word| names.contains(&word.trim_start_matches("/etc/init.d/")))
        };
        self.of_kind(DocumentKind::Runbook).filter_map(move |document| {
            let Document::Runbook(runbook) = document else { return None };
            let mut texts = runbook
                .steps
                .iter()
                .filter_map(|step| step.action.command())
                .flat_map(|command| command.texts());
            (is_triggered(runbook) && texts.any(names_unit)).then_some(runbook)
        })
    }

    /// The `[[host]]` document with further labels. Its other keys and its comments stay.
    fn host_with(&self, host: &Name, labels: &Labels) -> Option<String> {
        let key = DocumentKey { kind: DocumentKind::Host, name: host.clone() };
        let new = || format!("[[host]]\nname = \"{host}\"\n");
        let mut tables: DocumentMut = self
            .documents
            .get(&key)
            .map_or_else(new, |written| written.text.clone())
            .parse()
            .ok()?;
        let own = tables.get_mut("host")?.get_mut(0)?.as_table_like_mut()?;
        let own = own.entry("labels").or_insert_with(toml_edit::table);
        for (key, value) in labels {
            own.as_table_like_mut()?.insert(key, value.into());
        }
        own.as_inline_table_mut().map(InlineTable::fmt);
        Some(format!("{}\n", tables.to_string().trim()))
    }
}
