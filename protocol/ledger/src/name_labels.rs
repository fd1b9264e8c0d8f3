//! Gives each host its name as the label `host`, so that `where = { host = "web-1" }` finds it.
//!
//! Hosts only have that label while a document asks for it. A name must never change what a stored condition selects.
//! So it stays hidden from one that is older than names, or that has meant the guests of that host.

use crate::{Ledger, members::Roster};
use protocol_documents::{
    Channel, Document,
    bundle::Bundle,
    problem::Problem,
    selector::{Condition, HOST_LABEL, NAME_HIDDEN_LABEL, mark_of},
    validate::parse_bundle,
};
use protocol_types::feature::Feature;
use protocol_types::{
    document_key::DocumentKey,
    format::Format,
    id::Labels,
    member::{Member, MemberStatus},
    peer_info::PeerInfo,
};
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

/// The mark of a condition, and the name that it must not see. `None` stands for all names.
pub(crate) type HiddenNames = BTreeSet<(String, Option<String>)>;

#[derive(Debug)]
pub struct NameLabels {
    /// Other hosts have these names as their label, such as the guests of a hypervisor. Their runbooks are not for it.
    /// `None` if no host gets the label.
    taken: Option<BTreeSet<String>>,
    hidden: HiddenNames,
}

impl NameLabels {
    fn of(roster: &Roster, is_wanted: bool, hidden: HiddenNames) -> Self {
        let of_others = roster.hosts().filter_map(|(_, host)| {
            host.labels.get(HOST_LABEL).filter(|it| *it != host.info().name.as_str()).cloned()
        });
        Self { taken: is_wanted.then(|| of_others.collect()), hidden }
    }

    pub fn added_to<'a>(&self, labels: &'a Labels, host: &Member) -> Cow<'a, Labels> {
        let mut labels = Cow::Borrowed(labels);
        let name = host.info().name.as_str();
        if self.taken.as_ref().is_some_and(|taken| !taken.contains(name))
            && !labels.contains_key(HOST_LABEL)
        {
            let hidden =
                self.hidden.iter().filter(|(_, only)| only.as_ref().is_none_or(|it| it == name));
            let marks = Some(String::from_iter(hidden.map(|(mark, _)| mark.as_str())))
                .filter(|it| !it.is_empty());
            labels.to_mut().insert(HOST_LABEL.to_owned(), name.to_owned());
            labels.to_mut().extend(marks.map(|it| (NAME_HIDDEN_LABEL.to_owned(), it)));
        }
        labels
    }
}

/// The conditions for the label `host` in all documents, by their marks.
fn conditions(ledger: &Ledger) -> BTreeMap<String, Condition> {
    // During a canary, most hosts still use the stable documents.
    let stores =
        Some(&ledger.documents).filter(|it| it.selects_by_name).into_iter().chain(&ledger.stable);
    stores.flat_map(|it| it.documents.values()).flat_map(conditions_in).collect()
}

fn conditions_in(spec: &Document) -> BTreeMap<String, Condition> {
    let selectors = match spec.as_notifier().map(|it| &it.channel) {
        Some(Channel::Route(routes)) => Vec::from_iter(routes.iter().map(|it| &it.selector)),
        _ => spec.host_selectors().into_iter().map(|(_, it)| it).collect(),
    };
    let conditions = selectors.into_iter().filter_map(|it| it.0.get(HOST_LABEL));
    conditions.map(|it| (mark_of(it), it.clone())).collect()
}

/// Whether a name that a new mesh would show to this condition is hidden from it.
fn has_old_meaning(names: &NameLabels, mark: &str, condition: &Condition) -> bool {
    let is_free = |name: &String| names.taken.as_ref().is_some_and(|it| !it.contains(name));
    names.hidden.iter().filter(|(it, _)| it == mark).any(|(_, only)| match (only, condition) {
        (Some(name), _) => is_free(name),
        (None, Condition::OneOf(values) | Condition::NoneOf(values)) => values.iter().any(is_free),
        (None, Condition::Matches(_)) => true,
    })
}

/// Whether this document has the condition, or has had it in a revision to which an operator can roll back.
fn was_stored(ledger: &Ledger, key: &DocumentKey, mark: &str) -> bool {
    let has_it = |spec: &Document| conditions_in(spec).contains_key(mark);
    let stores = [&ledger.documents].into_iter().chain(&ledger.stable);
    let revisions = ledger.documents.revisions.iter();
    stores.filter_map(|it| it.documents.get(key)).any(has_it)
        || revisions
            .filter(|it| it.changes.iter().any(|change| change.key == *key))
            .flat_map(|it| parse_bundle(&it.bundle.bundle).into_iter().flatten())
            .any(|it| it.document.key() == *key && has_it(&it.document))
}

/// The same condition with another mark.
fn reworded(condition: &Condition) -> String {
    let list = |values: &BTreeSet<String>| {
        String::from_iter(values.iter().map(|it| format!("{it:?}, ")).chain(["\"\"".to_owned()]))
    };
    match condition {
        Condition::OneOf(values) => format!("[{}]", list(values)),
        Condition::NoneOf(values) => format!("{{ not = [{}] }}", list(values)),
        Condition::Matches(pattern) => format!("{{ matches = {:?} }}", format!("({pattern})")),
    }
}

/// Hides these names from each condition for which they would make a difference.
fn hide(ledger: &mut Ledger, names: &BTreeSet<String>) {
    for (mark, condition) in conditions(ledger) {
        if !ledger.hidden_names.contains(&(mark.clone(), None)) {
            let names = names.iter().filter(|it| condition.fits(Some(it)) != condition.fits(None));
            ledger.hidden_names.extend(names.map(|it| (mark.clone(), Some(it.clone()))));
        }
    }
}

/// Call it when the mesh reaches format 9. The removal of the last guest may have caused that.
pub(crate) fn keep_selections(ledger: &mut Ledger, from: Format, is_removal: bool) {
    if !from.has(Feature::DailyUse) {
        ledger.hidden_names = conditions(ledger).into_keys().map(|it| (it, None)).collect();
    } else if is_removal {
        let nameless = ledger.roster.hosts().filter(|(_, it)| !it.labels.contains_key(HOST_LABEL));
        let names = nameless.map(|(_, it)| it.info().name.to_string()).collect();
        hide(ledger, &names);
    }
}

/// Call it after a change of the hosts, the documents or the format.
pub(crate) fn update(ledger: &mut Ledger) {
    let (used, hidden) = (conditions(ledger), &mut ledger.hidden_names);
    hidden.retain(|(mark, _)| used.contains_key(mark));
    let is_wanted = used.into_keys().any(|mark| !hidden.contains(&(mark, None)));
    let names = ledger.name_labels(is_wanted);
    let Some(taken) = &names.taken else { return };
    if ledger.has(Feature::StableSelection) {
        hide(ledger, taken);
    }
    let outdated = ledger.roster.hosts().filter(|(_, host)| {
        !host.labels.contains_key(HOST_LABEL) || taken.contains(host.info().name.as_str())
    });
    for peer in Vec::from_iter(outdated.map(|(peer, _)| peer)) {
        ledger.roster.0.change(peer, |host| {
            let written = if host.status() == MemberStatus::AgentlessHost {
                host.info().labels.clone()
            } else {
                ledger.documents.labels_of(host.info())
            };
            host.labels = names.added_to(&written, host).into_owned();
        });
    }
}

impl Ledger {
    /// The labels that the hosts get if a document asks for them.
    pub fn name_labels(&self, is_wanted: bool) -> NameLabels {
        NameLabels::of(
            &self.roster,
            self.has(Feature::DailyUse) && is_wanted,
            self.hidden_names.clone(),
        )
    }

    /// The new documents that would get the old meaning of a stored condition. A label can't tell the two apart.
    ///
    /// Only the preview asks, because an older release has accepted such documents, and the log may have them.
    pub fn inherited_meanings(&self, bundle: &Bundle) -> Vec<Problem> {
        let mut problems = Vec::new();
        if self.hidden_names.is_empty() {
            return problems;
        }
        let names = self.name_labels(true);
        for one in parse_bundle(bundle).into_iter().flatten() {
            let key = one.document.key();
            for (mark, condition) in conditions_in(&one.document) {
                if has_old_meaning(&names, &mark, &condition) && !was_stored(self, &key, &mark) {
                    problems.push(Problem {
                        file: one.file.to_string(),
                        line: one.line,
                        column: one.column,
                        key: Some(HOST_LABEL.to_owned()),
                        message: format!(
                            "{key}: an older document has the condition {mark} too, and it ignores names of hosts there"
                        ),
                        hint: Some(format!("write host = {}", reworded(&condition))),
                    });
                }
            }
        }
        problems
    }

    /// Adds the name of a host if the roster has it as a label. A voter can't make it another name.
    pub fn with_name_label(&self, mut labels: Labels, info: &PeerInfo) -> Labels {
        let Some(known) = self.roster.member(info.id).map(|host| &host.labels) else {
            return labels;
        };
        if !labels.contains_key(HOST_LABEL)
            && known.get(HOST_LABEL).is_some_and(|it| it == info.name.as_str())
        {
            let added = [HOST_LABEL, NAME_HIDDEN_LABEL]
                .into_iter()
                .filter_map(|it| known.get_key_value(it));
            labels.extend(added.map(|(key, value)| (key.clone(), value.clone())));
        }
        labels
    }
}
