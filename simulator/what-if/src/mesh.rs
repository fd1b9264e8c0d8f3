//! The hosts of a mesh, with their labels and votes.

use protocol::document::selector::HOST_LABEL;
use protocol::types::id::{Labels, Name};
use std::collections::{BTreeMap, BTreeSet};

/// A `[[test]]` has no more hosts.
pub(crate) const HOSTS_MAX: usize = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Vote {
    Leader,
    Voter,
    Spare,
    None,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    pub name: Name,
    pub labels: Labels,
    pub vote: Vote,
    pub is_up: bool,
}

impl Host {
    /// Empty if it has none.
    pub fn zone(&self) -> &str {
        self.labels.get("zone").map_or("", String::as_str)
    }

    pub(crate) fn votes(&self) -> bool {
        self.vote <= Vote::Voter
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mesh {
    pub hosts: Vec<Host>,
}

impl Mesh {
    /// A mesh that doesn't exist yet. Its three voters are in different zones if that is possible.
    pub fn planned(hosts: impl IntoIterator<Item = (Name, Labels)>) -> Self {
        let host = |(name, labels)| Host { name, labels, vote: Vote::None, is_up: true };
        let mut mesh = Self { hosts: hosts.into_iter().map(host).collect() };
        let count = if mesh.hosts.len() < 3 { 1 } else { 3 };
        let chosen: Vec<Name> = in_turn(&mesh.hosts, |host| host.zone().to_owned())
            .iter()
            .take(count)
            .map(|host| host.name.clone())
            .collect();
        for host in mesh.hosts.iter_mut().filter(|host| chosen.contains(&host.name)) {
            host.vote = if host.name == chosen[0] { Vote::Leader } else { Vote::Voter };
        }
        mesh
    }

    pub fn host(&self, name: &Name) -> Option<&Host> {
        self.hosts.iter().find(|host| host.name == *name)
    }

    pub(crate) fn zones(&self) -> BTreeSet<&str> {
        self.hosts.iter().map(Host::zone).filter(|zone| !zone.is_empty()).collect()
    }

    /// Gives the hosts the labels of their `[[host]]` documents.
    pub fn relabel(&mut self, documents: impl IntoIterator<Item = (Name, Labels)>) {
        for (name, labels) in documents {
            self.hosts
                .iter_mut()
                .filter(|host| host.name == name)
                .for_each(|host| host.labels.extend(labels.clone()));
        }
    }

    /// Gives the hosts their names as labels, as the mesh would for these documents.
    pub fn add_name_labels(&mut self, catalog: &crate::catalog::Catalog) {
        if !catalog.selects_by_name() {
            return;
        }
        let taken = BTreeSet::from_iter(
            self.hosts.iter().filter_map(|it| it.labels.get(HOST_LABEL).cloned()),
        );
        for host in self.hosts.iter_mut().filter(|it| !taken.contains(it.name.as_str())) {
            host.labels.entry(HOST_LABEL.to_owned()).or_insert_with(|| host.name.to_string());
        }
    }

    pub fn voters(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(|host| host.votes())
    }

    /// The voters and these hosts, filled up to `size` with others. Each zone and role keeps its share.
    pub(crate) fn around(&self, names: &[&Name], size: usize) -> Self {
        let (mut hosts, others): (Vec<Host>, Vec<Host>) = self
            .hosts
            .iter()
            .cloned()
            .partition(|host| host.votes() || names.contains(&&host.name));
        let others =
            in_turn(&others, |host| (host.zone().to_owned(), host.labels.get("role").cloned()));
        hosts.extend(others.into_iter().take(size.saturating_sub(hosts.len())).cloned());
        hosts.sort_by(|one, other| one.name.cmp(&other.name));
        Self { hosts }
    }
}

/// Sorts hosts so that each beginning of the list has every group, and larger groups more often.
fn in_turn<K: Ord>(hosts: &[Host], group: impl Fn(&Host) -> K) -> Vec<&Host> {
    let mut groups: BTreeMap<K, Vec<&Host>> = BTreeMap::new();
    hosts.iter().for_each(|host| groups.entry(group(host)).or_default().push(host));
    let ranked = groups.values().flat_map(|all| {
        all.iter().enumerate().map(|(place, host)| (place * hosts.len() / all.len(), *host))
    });
    let mut ranked: Vec<(usize, &Host)> = ranked.collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, host)| host).collect()
}
