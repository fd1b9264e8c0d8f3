//! Says what each service gains or loses with a change of the documents.

use protocol::{
    agent::Agent,
    document::{Document, Documents, HostFacts, Probe},
    ledger::{Ledger, documents::texts::Draft, ignored::Ignored},
    trigger::description::shortened,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{Name, PeerId},
    },
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// In a larger mesh, the first hosts stand for all.
const HOSTS_MAX: usize = 1_000;

/// The checks that each host reports about each of its services and sites.
#[derive(Debug, Default)]
pub struct WatchedServices(BTreeMap<(PeerId, String), BTreeSet<Name>>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProtectionChange {
    pub service: String,
    pub hosts: BTreeSet<String>,
    #[serde(flatten)]
    pub effect: Effect,
}

/// Documents are named as `KIND/NAME`. The states are those after the change.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Effect {
    pub is_watched: bool,
    pub is_repaired: bool,
    pub gains: Vec<String>,
    pub loses: Vec<String>,
}

/// The checks of a service, and the runbooks and ladders that act on them.
struct Protection<'a> {
    checks: BTreeSet<&'a DocumentKey>,
    repairs: BTreeSet<&'a DocumentKey>,
}

impl<'a> Protection<'a> {
    fn of(
        ledger: &Ledger,
        documents: &'a Documents,
        ignored: Ignored<'_>,
        service: &str,
        reported: &BTreeSet<Name>,
    ) -> Self {
        let labels = ignored.labels;
        let watches = |spec: &Document| {
            let Some(check) = spec.as_check().filter(|it| it.selector.fits(labels)) else {
                return false;
            };
            let check = check.for_host(labels);
            let was_reported = reported.iter().any(|it| it.base() == check.name);
            let (name, is_about) = match check.items() {
                Some(items) => (
                    check.name.with_item(service),
                    items.covers(service) && (was_reported || items.pattern == service),
                ),
                None => (
                    Some(check.name.clone()),
                    check.watched_service().map_or(was_reported, |it| it.as_str() == service),
                ),
            };
            is_about && name.is_some_and(|name| !ledger.ignores(ignored, &name, check))
        };
        let keys = |wanted: &dyn Fn(&Document) -> bool| {
            BTreeSet::from_iter(documents.iter().filter(|(_, it)| wanted(it)).map(|(key, _)| key))
        };
        let checks = keys(&watches);
        let repairs = keys(&|spec| {
            checks.iter().any(|DocumentKey { name, .. }| {
                spec.as_runbook().is_some_and(|it| {
                    it.on.check() == Some(name) && it.selector.fits(labels) && it.acts()
                }) || spec
                    .as_ladder()
                    .is_some_and(|it| it.level_of(name).is_some() && it.selector.fits(labels))
            })
        });
        Self { checks, repairs }
    }

    fn beyond(&self, other: &Self) -> Vec<String> {
        let all =
            self.checks.difference(&other.checks).chain(self.repairs.difference(&other.repairs));
        all.map(ToString::to_string).collect()
    }
}

impl WatchedServices {
    pub fn of(agent: &Agent) -> Self {
        let mut all = BTreeMap::<_, BTreeSet<Name>>::new();
        for (peer, _) in agent.ledger().roster().members().take(HOSTS_MAX) {
            for check in agent.view().report(peer).into_iter().flat_map(|it| it.checks.keys()) {
                let Some(spec) = agent.ledger().documents().check(check) else { continue };
                let site = check.item().filter(|_| matches!(spec.probe, Probe::Site(_)));
                let service =
                    site.map_or_else(|| agent.view().details(peer, check).service, str::to_owned);
                if !service.is_empty() {
                    all.entry((peer, service)).or_default().insert(check.clone());
                }
            }
        }
        Self(all)
    }

    /// The worst losses come first.
    pub(super) fn changes(&self, ledger: &Ledger, draft: &Draft) -> Vec<ProtectionChange> {
        let mut all = BTreeMap::<_, BTreeSet<String>>::new();
        let names = ledger.name_labels(true);
        for ((peer, service), reported) in &self.0 {
            let Some(member) = ledger.roster().member(*peer) else { continue };
            let host = member.info();
            let key = DocumentKey { kind: DocumentKind::Host, name: host.name.clone() };
            let with = |documents| {
                let document = Documents::get(documents, &key).and_then(Document::as_host);
                let mut labels = host.labels.clone();
                labels.extend(HostFacts::signed(documents, &host.name).labels.clone());
                Protection::of(
                    ledger,
                    documents,
                    Ignored { document, labels: &names.added_to(&labels, member) },
                    service,
                    reported,
                )
            };
            let before = with(ledger.documents().documents());
            let after = with(&draft.documents);
            let (gains, loses) = (after.beyond(&before), before.beyond(&after));
            if !gains.is_empty() || !loses.is_empty() {
                let effect = Effect {
                    is_watched: !after.checks.is_empty(),
                    is_repaired: !after.repairs.is_empty(),
                    gains,
                    loses,
                };
                all.entry((effect, service.clone())).or_default().insert(host.name.to_string());
            }
        }
        all.into_iter()
            .map(|((effect, service), hosts)| ProtectionChange { service, hosts, effect })
            .collect()
    }
}

impl std::fmt::Display for ProtectionChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Effect { is_watched, is_repaired, gains, loses } = &self.effect;
        write!(f, "{} on {} ", self.service, shortened(self.hosts.iter().cloned()))?;
        if !is_watched {
            return f.write_str("is no longer watched");
        }
        let parts =
            [("loses", loses), ("gains", gains)].into_iter().filter(|(_, all)| !all.is_empty());
        let parts = Vec::from_iter(parts.map(|(verb, all)| format!("{verb} {}", all.join(", "))));
        write!(
            f,
            "{}{}",
            parts.join(", and "),
            if *is_repaired { "" } else { "; nothing repairs it" }
        )
    }
}
