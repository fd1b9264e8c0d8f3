//! Gives each host its name as the label `host`, so that `where = { host = "web-1" }` finds it.
//!
//! Hosts only have that label while a document asks for it. A name must never change what a stored condition selects.
//! So it stays hidden from one that is older than names, or that has meant the guests of that host.

use crate::{Ledger, members::Roster};
use protocol_documents::{
    selector::{
        Condition, HOST_LABEL,
        internal::{NAME_HIDDEN_LABEL, mark_of},
    },
    spec::{ChannelSpec, Spec},
};
use protocol_types::{
    format::Format,
    id::Labels,
    internal::since,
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
    let selectors = stores.flat_map(|it| it.specs.values()).flat_map(|spec: &Spec| {
        if let Some(ChannelSpec::Route(routes)) = spec.as_notifier().map(|it| it.channel.spec()) {
            return Vec::from_iter(routes.iter().map(|it| &it.selector));
        }
        spec.host_selectors().into_iter().map(|(_, it)| it).collect()
    });
    selectors.filter_map(|it| it.0.get(HOST_LABEL)).map(|it| (mark_of(it), it.clone())).collect()
}

/// Hides these names from each condition for which they would make a difference.
fn hide(ledger: &mut Ledger, names: &BTreeSet<String>) {
    for (mark, condition) in conditions(ledger) {
        if !ledger.new.hidden_names.contains(&(mark.clone(), None)) {
            let names = names.iter().filter(|it| condition.fits(Some(it)) != condition.fits(None));
            ledger.new.hidden_names.extend(names.map(|it| (mark.clone(), Some(it.clone()))));
        }
    }
}

/// Call it when the mesh reaches format 9. The removal of the last guest may have caused that.
pub(crate) fn keep_selections(ledger: &mut Ledger, from: Format, is_removal: bool) {
    if from < since::DAILY_USE {
        ledger.new.hidden_names = conditions(ledger).into_keys().map(|it| (it, None)).collect();
    } else if is_removal {
        let nameless = ledger.roster.hosts().filter(|(_, it)| !it.labels.contains_key(HOST_LABEL));
        let names = nameless.map(|(_, it)| it.info().name.to_string()).collect();
        hide(ledger, &names);
    }
}

/// Call it after a change of the hosts, the documents or the format.
pub(crate) fn update(ledger: &mut Ledger) {
    let (used, hidden) = (conditions(ledger), &mut ledger.new.hidden_names);
    hidden.retain(|(mark, _)| used.contains_key(mark));
    let is_wanted = used.into_keys().any(|mark| !hidden.contains(&(mark, None)));
    let names = ledger.name_labels(is_wanted);
    let Some(taken) = &names.taken else { return };
    if ledger.format >= since::STABLE_SELECTION {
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

#[doc(hidden)]
impl Ledger {
    /// The labels that the hosts get if a document asks for them.
    pub fn name_labels(&self, is_wanted: bool) -> NameLabels {
        NameLabels::of(
            &self.roster,
            self.format >= since::DAILY_USE && is_wanted,
            self.new.hidden_names.clone(),
        )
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
