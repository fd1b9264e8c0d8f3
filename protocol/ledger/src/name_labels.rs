//! Gives each host its name as the label `host`, so that `where = { host = "web-1" }` finds it.
//!
//! Hosts only have that label while a document asks for it.

use crate::{Ledger, members::Roster};
use protocol_documents::{selector::HOST_LABEL, spec::Spec};
use protocol_types::{
    id::Labels,
    internal::since,
    member::{Member, MemberStatus},
    peer_info::PeerInfo,
};
use std::{borrow::Cow, collections::BTreeSet};

#[derive(Debug)]
pub struct NameLabels {
    /// Other hosts have these names as their label, such as the guests of a hypervisor. Their runbooks are not for it.
    /// `None` if no host gets the label.
    taken: Option<BTreeSet<String>>,
}

impl NameLabels {
    fn of(roster: &Roster, is_wanted: bool) -> Self {
        let of_others = roster.hosts().filter_map(|(_, host)| {
            host.labels.get(HOST_LABEL).filter(|it| *it != host.info().name.as_str()).cloned()
        });
        Self { taken: is_wanted.then(|| of_others.collect()) }
    }

    pub fn added_to<'a>(&self, labels: &'a Labels, host: &Member) -> Cow<'a, Labels> {
        let mut labels = Cow::Borrowed(labels);
        let name = host.info().name.as_str();
        if self.taken.as_ref().is_some_and(|taken| !taken.contains(name)) {
            labels.to_mut().entry(HOST_LABEL.to_owned()).or_insert_with(|| name.to_owned());
        }
        labels
    }
}

/// Call it after a change of the hosts, the documents or the format.
pub(crate) fn update(ledger: &mut Ledger) {
    // During a canary, most hosts still use the stable documents.
    let mut stable = ledger.stable.iter().flat_map(|it| it.specs.values());
    let names =
        ledger.name_labels(ledger.documents.selects_by_name || stable.any(Spec::selects_by_name));
    let Some(taken) = &names.taken else { return };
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
        NameLabels::of(&self.roster, self.format >= since::DAILY_USE && is_wanted)
    }

    /// Adds the name of a host if the roster has it as a label. A voter can't make it another name.
    pub fn with_name_label(&self, mut labels: Labels, info: &PeerInfo) -> Labels {
        let label = self.roster.member(info.id).and_then(|host| host.labels.get(HOST_LABEL));
        if let Some(name) = label.filter(|it| *it == info.name.as_str()) {
            labels.entry(HOST_LABEL.to_owned()).or_insert_with(|| name.clone());
        }
        labels
    }
}
