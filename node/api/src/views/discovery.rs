//! What the hosts answer to `hearten discover`.

use super::envelope::Row;
use node_probes::survey::{Survey, UNWATCHED_MAX, Unwatched};
use node_recipes::HostReport;
use protocol::{
    ledger::Ledger,
    types::{
        id::{Labels, Name, PeerId},
        member::Member,
    },
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Standing recipes cover all hosts, so a larger mesh needs only a sample.
pub const SAMPLE_MAX: usize = 1_024;

/// The hosts that are not protected yet, each with the reason.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ProtectionView {
    pub unprotected: BTreeMap<Name, String>,
}

/// The hosts to ask.
pub fn sample(ledger: &Ledger) -> Vec<(PeerId, &Member)> {
    let (running, others): (Vec<_>, Vec<_>) =
        ledger.roster().members().partition(|(peer, _)| ledger.roster().is_running(*peer));
    let mut hosts = in_turns(running, |&(_, member)| {
        Vec::from_iter(
            member.labels.iter().filter(|(_, value)| *value != member.info().name.as_str()),
        )
    });
    hosts.extend(others);
    hosts.truncate(SAMPLE_MAX);
    hosts
}

/// One host of each kind comes first, then a second one of each, and so on.
fn in_turns<T, K: Ord>(hosts: Vec<T>, kind: impl Fn(&T) -> K) -> Vec<T> {
    let mut seen = BTreeMap::<K, usize>::new();
    let mut turns = Vec::from_iter(hosts.into_iter().map(|host| {
        let turn = seen.entry(kind(&host)).or_default();
        *turn += 1;
        (*turn, host)
    }));
    turns.sort_by_key(|(turn, _)| *turn);
    turns.into_iter().map(|(_, host)| host).collect()
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DiscoveryRow {
    pub name: Name,
    pub labels: Labels,
    /// An error says why the host has not answered.
    pub report: Result<HostReport, String>,
}

impl Row for DiscoveryRow {
    const LIST: &str = "hosts";
}

/// A service and its hosts, for the first page of an empty mesh.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundService {
    pub name: String,
    pub summary: String,
    pub hosts: Vec<Name>,
}

/// Something on a host that no check sees.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnwatchedRow {
    pub host: String,
    pub what: String,
    /// The command that would cover it. Empty if there is nothing to do.
    pub command: String,
}

impl UnwatchedRow {
    pub fn all(host: &str, survey: &Survey) -> Vec<Self> {
        let all = survey.unwatched.iter().take(UNWATCHED_MAX).map(Unwatched::describe);
        let notes =
            survey.notes.iter().take(UNWATCHED_MAX + 1).map(|note| (note.clone(), String::new()));
        let all = all.chain(notes);
        all.map(|(what, command)| Self { host: host.to_owned(), what, command }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_kinds_of_hosts_come_before_the_second_host_of_a_common_kind() {
        let hosts = vec!["web-1", "web-2", "web-3", "db-1", "db-2", "mail-1"];
        let order = in_turns(hosts, |name| name.chars().next());
        assert_eq!(order, ["web-1", "db-1", "mail-1", "web-2", "db-2", "web-3"]);
    }
}
