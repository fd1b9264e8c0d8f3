//! Converts a `[[test]]` table to a scenario: a network without faults, a mesh that has settled
//! before the test begins, and the test's events at their times.

use crate::scenario::{EPOCH, Model};
use crate::{
    document_test::suite::Suite,
    scenario::{
        Event, HostAction, NetworkConditions, Peer, Scenario, ScenarioAction, StepEffect, Who,
    },
};
use protocol::{document::test::Played, types::time::Timestamp};
use protocol::{
    document::{
        Check, Document, Jobs, Probe,
        bundle::Source,
        test::{Given, Happens, HostEvent, OperatorAction, Test},
    },
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long the mesh can settle before a test begins. In this time, voters are appointed and all
/// hosts hear of each other.
pub(crate) const WARM_UP: Duration = Duration::from_secs(30);

/// How long a test continues after its last event. Default for tests without `lasts`. This is
/// enough to execute a step with the default timeout and to check its effect.
const GOES_ON: Duration = Duration::from_secs(300);

/// The default duration of a step.
const TAKES: Duration = Duration::from_millis(300);

/// Returns the duration of a test. Checks with a long interval need long for a verdict, so tests
/// that use them last longer.
pub(crate) fn lasts(test: &Test, documents: &BTreeMap<DocumentKey, Document>) -> Duration {
    let verdict = |given: &Given| match &given.what {
        Happens::Check { check, .. } => {
            let key = DocumentKey { kind: DocumentKind::Check, name: check.base() };
            match documents.get(&key) {
                Some(Document::Check(check)) => {
                    check.variants().map(to_verdict).max().unwrap_or_default()
                }
                Some(_) | None => Duration::ZERO,
            }
        }
        Happens::Job { times, every, .. } => *every * (times - 1),
        Happens::Fate(_)
        | Happens::Deed(_)
        | Happens::Run { .. }
        | Happens::Notifier { .. }
        | Happens::Setup(_)
        | Happens::Maintenance { .. } => Duration::ZERO,
    };
    test.lasts.unwrap_or_else(|| {
        let last = test.given.iter().map(|given| given.at.saturating_add(verdict(given)));
        last.max().unwrap_or_default().saturating_add(GOES_ON)
    })
}

/// Returns the longest time that a check can need for a verdict.
fn to_verdict(check: &Check) -> Duration {
    check.every.max(check.timeout).saturating_mul(check.runs_to_fail().max(check.pass_after) + 1)
}

/// `place` is the index of its host.
pub(crate) fn effect(played: &Played, place: Option<usize>) -> StepEffect {
    StepEffect {
        runbook: played.runbook.as_ref().map(Name::to_string),
        step: played.step.clone(),
        peer: place.map(Who::Peer),
        attempt: played.attempt,
        ends: played.ends,
        helps: played.helps,
        breaks: None,
        takes: played.takes.unwrap_or(TAKES),
        chance_percent: 100,
        from: Duration::ZERO,
        is_once: false,
    }
}

fn model(test: &Test) -> Model {
    let Some(setup) = test.setup() else { return Model::default() };
    let count = |names: &[Name]| names.iter().collect::<BTreeSet<_>>().len();
    let voters = (count(&setup.voters), count(&[&setup.voters[..], &setup.spares].concat()));
    let before = |starts: Timestamp| {
        Timestamp::from_millis(starts.millis().saturating_sub(WARM_UP.as_secs() * 1_000))
    };
    Model {
        epoch: setup.starts.map_or(EPOCH, before),
        voters: Some(voters).filter(|(count, _)| *count > 0),
        ..Model::default()
    }
}

pub(crate) fn scenario(test: &Test, suite: &Suite, lasts: Duration) -> Scenario {
    let order = order(test);
    let place = |name: &Name| order.iter().position(|other| *other == name);
    let peer = |name: &&Name| Peer {
        name: (*name).clone(),
        labels: test.peers.get(*name).cloned().unwrap_or_default(),
        cell: 0,
        starts: true,
    };
    let steps =
        test.steps.iter().map(|played| effect(played, played.peer.as_ref().and_then(place)));
    let events = test.given.iter().flat_map(|given| {
        let apart =
            if let Happens::Job { every, .. } = given.what { every } else { Duration::ZERO };
        actions(test, given, place).into_iter().zip(0_u32..).map(move |(action, number)| Event {
            at: given.at + WARM_UP + apart * number,
            when: None,
            after: Duration::ZERO,
            action,
        })
    });
    let sources = suite.selection.as_ref().and_then(|it| it.for_test(test));
    Scenario {
        name: test.name.clone(),
        path: test.file.to_string(),
        prose: String::new(),
        // The faults must not end while the test is observed.
        lasts: WARM_UP + lasts + Duration::from_secs(1),
        settle: Duration::ZERO,
        peers: order.iter().map(peer).collect(),
        runs_already: false,
        documents: sources
            .unwrap_or_else(|| suite.sources.clone())
            .into_iter()
            .chain(facts(&order, test, suite))
            .collect(),
        agentless_hosts: Vec::new(),
        steps: steps.collect(),
        events: events.collect(),
        chaos: None,
        without: BTreeSet::new(),
        conditions: NetworkConditions {
            loss_percent: 0,
            duplicate_percent: 0,
            delay_min: Duration::from_micros(200),
            delay_max: Duration::from_millis(2),
        },
        disk_max: Duration::from_millis(5),
        start_time: Duration::ZERO,
        expectations: Vec::new(),
        model: model(test),
    }
}

/// Describes the hosts of the test, and other hosts that jobs name. An operator writes the test, so
/// neighbors can use the labels in it.
fn facts(order: &[&Name], test: &Test, suite: &Suite) -> Option<Source> {
    if test.setup().is_some_and(|setup| !setup.signs_labels) {
        return None;
    }
    let jobs = suite.documents.values().filter_map(|document| {
        let Document::Check(Check { probe: Probe::Job(probe), .. }) = document else { return None };
        let Jobs::Job(job) = &probe.jobs else { return None };
        Name::parse(job.labels.get("host")?).ok()
    });
    let names: BTreeSet<Name> = order.iter().map(|name| (*name).clone()).chain(jobs).collect();
    let is_described = |name: &Name| {
        [DocumentKind::Host, DocumentKind::AgentlessHost]
            .into_iter()
            .any(|kind| suite.documents.contains_key(&DocumentKey { kind, name: name.clone() }))
    };
    let hosts = names.iter().filter(|name| !is_described(name)).map(|name| {
        let mut host = toml::Table::new();
        host.insert("name".to_owned(), name.as_str().into());
        host.insert("address".to_owned(), "10.0.0.1".into());
        let labels = test.peers.get(name).cloned().unwrap_or_default();
        let labels = labels.into_iter().map(|(key, value)| (key, value.into()));
        host.insert("labels".to_owned(), toml::Value::Table(labels.collect()));
        toml::Value::Table(host)
    });
    let hosts: Vec<toml::Value> = hosts.collect();
    let text = toml::to_string(&toml::Table::from_iter([("host".to_owned(), hosts.into())]));
    let text = text.unwrap_or_else(|_| unreachable!("tables of strings are valid"));
    (!names.is_empty()).then(|| Source { file: test.file.to_string(), text })
}

/// Sorts the hosts so that the first one never fails in this test. The first host founds the mesh,
/// and in a mesh of two it is the only voter.
fn order(test: &Test) -> Vec<&Name> {
    let ill_fated = |name: &Name| {
        let fated = |given: &&Given| matches!(given.what, Happens::Fate(_));
        test.given.iter().filter(fated).any(|given| given.peers.contains(name))
    };
    let mut order: Vec<&Name> = test.peers.keys().collect();
    let mut voters =
        test.setup().into_iter().flat_map(|setup| setup.voters.iter().chain(&setup.spares));
    let voters: Vec<&Name> = voters.by_ref().collect();
    order.sort_by_key(|name| {
        (voters.iter().position(|voter| voter == name).unwrap_or(usize::MAX), ill_fated(name))
    });
    order
}

fn actions(
    test: &Test,
    given: &Given,
    place: impl Fn(&Name) -> Option<usize>,
) -> Vec<ScenarioAction> {
    let places = given.peers.iter().filter_map(place);
    let action = match &given.what {
        Happens::Deed(OperatorAction::Freeze) => return vec![ScenarioAction::Freeze],
        Happens::Deed(OperatorAction::Unfreeze) => return vec![ScenarioAction::Unfreeze],
        Happens::Setup(_) => return Vec::new(),
        Happens::Notifier { notifier, is_up } => {
            return vec![ScenarioAction::Notifier(notifier.clone(), *is_up)];
        }
        Happens::Maintenance { lasts } => {
            return vec![ScenarioAction::Maintenance(places.collect(), *lasts)];
        }
        Happens::Job { job, call, times, .. } => {
            return (0..*times).map(|_| ScenarioAction::JobCall(job.clone(), *call)).collect();
        }
        Happens::Check { check, says: Verdict::Pass } => HostAction::Mend(check.clone()),
        Happens::Check { check, says } => match test.status_of(given) {
            Some(status) => HostAction::SetStatus(check.clone(), status),
            None => HostAction::Break(check.clone(), *says),
        },
        Happens::Fate(HostEvent::AgentDown) => HostAction::Kill,
        Happens::Fate(HostEvent::Unreachable) => HostAction::PowerOff,
        Happens::Fate(HostEvent::Stopped) => HostAction::Stop,
        Happens::Fate(HostEvent::Back) => HostAction::Start,
        Happens::Run { runbook } => HostAction::Run(runbook.clone()),
        Happens::Deed(OperatorAction::Close) => HostAction::Close,
        Happens::Deed(OperatorAction::Approve) => HostAction::Answer(true),
        Happens::Deed(OperatorAction::Deny) => HostAction::Answer(false),
    };
    places.map(|place| ScenarioAction::Host(Who::Peer(place), action.clone())).collect()
}
