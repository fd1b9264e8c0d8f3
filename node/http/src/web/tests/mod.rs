//! Plays recorded outages from their samples to all views, and compares these with each other and with the clients.

#[allow(dead_code, reason = "the tests of the watcher use the rest")]
#[path = "../../../../../protocol/watch/src/tests/recordings.rs"]
mod recordings;

use super::{check_metrics, pages};
use node_api::views::{
    services::{ServiceRow, states_on},
    test_fixtures::Sample,
};
use prometheus_client::{encoding::text::encode, registry::Registry};
use protocol::{
    history::{CheckHistory, Period},
    types::{
        id::Name,
        report::CheckDetails,
        service_health::ServiceHealth,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use protocol_watch::{self as watch, CheckKind, Input, Output, Watch};
use recordings::{ROUNDS, Recording, Round, folder, pass_on};
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A result of a check, as its host reports it.
struct Reported {
    at: Timestamp,
    check: Name,
    verdict: Verdict,
    details: CheckDetails,
}

/// Also returns a document for each check.
fn replay(host: &Recording) -> (Vec<Reported>, BTreeSet<String>) {
    let (mut watch, mut latest) = (Watch::deserialize(&host.stored).unwrap(), BTreeMap::new());
    let (mut all, mut documents) = (Vec::new(), BTreeMap::new());
    for (at, mono, input) in &host.inputs {
        let now = Now { wall: Timestamp::from_millis(*at), mono: Duration::from_millis(*mono) };
        let mut input = input.clone();
        pass_on(&mut input, &mut latest);
        if let Input::Checked { check, result } = &input {
            let probe = if result.kind == CheckKind::Site { "site = '*'" } else { "unit = '*'" };
            let base = check.base();
            documents.insert(base.clone(), format!("[[check]]\nname = '{base}'\n{probe}\n"));
        }
        let mut outputs = watch.handle(now, input.clone());
        if let (Input::Checked { check, .. }, true) =
            (&input, outputs.contains(&Output::Ask(watch::Ask::Cause)))
        {
            // Not all recordings have the searches, and a cause changes no health.
            let outcome = watch::Searched::Failed;
            outputs = watch.handle(now, Input::Searched { check: check.clone(), outcome });
        }
        for output in outputs {
            match (output, &input) {
                (
                    Output::Finding(it),
                    Input::Sampled { check, .. } | Input::Looked { check, .. },
                ) => {
                    latest.insert(check.clone(), *it);
                }
                (Output::Finding(it), Input::Checked { check, .. }) => {
                    let (verdict, mut details) = (it.verdict, it.details_to_report(false));
                    details.is_confirming &= verdict != Verdict::Fail;
                    all.push(Reported { at: now.wall, check: check.clone(), verdict, details });
                }
                _ => {}
            }
        }
    }
    (all, documents.into_values().collect())
}

fn page(sample: &Sample, path: &str) -> String {
    String::from_utf8(pages::html(&sample.agent, sample.now(), path).unwrap()).unwrap()
}

/// The views must agree. Returns whether the overview is green.
fn compare_views(sample: &Sample, round: &str) -> bool {
    let (mut registry, mut metrics) = (Registry::default(), String::new());
    check_metrics::register(&mut registry, &sample.agent, sample.now().wall, &[]);
    encode(&mut metrics, &registry).unwrap();
    let (rows, list) = (ServiceRow::all(&sample.agent), page(sample, "/services"));
    let is_green = page(sample, "/").contains("good\"></i>No action needed");
    for (name, state, health) in states_on(&sample.agent, sample.agent.info().id) {
        let row = rows.iter().find(|it| it.name == name).unwrap();
        assert_eq!(row.summary(), state.replace('-', " ") + " on db-1", "{round}: {name}");
        let metric = format!("service=\"{}\",state=\"{state}\"", check_metrics::label("", &name).1);
        assert!(metrics.contains(&metric), "{round}: {metric}");
        let name = String::from_iter(form_urlencoded::byte_serialize(name.as_bytes()));
        let link = format!("well\"></i><a href=\"/services?name={name}");
        let is_well = [format!("{link}\""), format!("{link}&")].iter().any(|it| list.contains(it));
        assert_eq!(is_well, health == ServiceHealth::Works, "{round}: {name} is {state}");
        let is_broken = health >= ServiceHealth::Confirming;
        assert!(!(is_broken && is_green), "{round}: the overview hides that {name} is {state}");
    }
    is_green
}

/// Returns whether the overview has left green, and whether a percentage has left 100.
fn play(round: &Round, host: &Recording) -> (bool, bool) {
    let (all, documents) = replay(host);
    let mut sample = Sample::with_documents(&String::from_iter(documents));
    sample.hear(3, true);
    assert!(compare_views(&sample, &round.name), "{}", page(&sample, "/"));
    let (mut report, mut healths) = (BTreeMap::new(), BTreeMap::new());
    let (mut histories, mut was_red) = (BTreeMap::new(), false);
    for Reported { at, check, verdict, details } in &all {
        let new = || (CheckHistory::new(check.clone()), Verdict::Unknown, *at);
        let (history, counted, since) = histories.entry(check).or_insert_with(new);
        history.add_verdict(*counted, *since, *at);
        (*counted, *since) = (ServiceHealth::in_history(*verdict, details), *at);
        report.insert(check.clone(), (*verdict, details.clone()));
        let health = ServiceHealth::of(*verdict, details);
        if healths.insert(check, health).unwrap_or(ServiceHealth::Works) != health {
            sample.report_all(1, 20, report.clone());
            was_red |= !compare_views(&sample, &round.name);
        }
    }
    let end = all.last().map(|it| it.at.plus(Duration::from_secs(1))).unwrap_or_default();
    let mut shares = histories.into_values().filter_map(|(mut history, counted, since)| {
        history.add_verdict(counted, since, end);
        history.excerpt(Period::Day, end, &[], true).day.availability()
    });
    (was_red, shares.any(|it| it < 1.0))
}

#[test]
fn each_recorded_outage_shows_in_all_views() {
    let wrong = std::fs::read_to_string(folder().join("wrong.txt")).unwrap();
    let is_noticed = |it: &&Round| !wrong.contains(&format!("{}: missed", it.name));
    let outages = Vec::from_iter(ROUNDS.iter().filter(|it| it.is_outage).filter(is_noticed));
    assert!(outages.len() > 100, "the corpus has only {} outages", outages.len());
    for round in outages {
        let played = Vec::from_iter(round.hosts.iter().map(|host| play(round, host)));
        assert!(played.contains(&(true, true)), "{} looks healthy: {played:?}", round.name);
    }
}
