//! A check with a pattern has a verdict, an incident and a cooldown for each item.

use crate::common::{
    driver::{Driver, Effect},
    id, name,
};
use protocol::{
    agent::{Observation, Output},
    codec,
    ledger::Ledger,
    record::{Record, Trigger},
    types::{id::Name, refusal::Refusal, time::Timestamp, verdict::Verdict},
};

const DOCUMENTS: &str = r#"
[[check]]
name = "units"
unit = "*"
except = "test-*"
max_items = 3
every = "1s"
flapping = false

[[runbook]]
name = "mend"
on = { check = "units" }
cooldown = "1h"
[[runbook.step]]
name = "restart"
run = "true"
"#;

fn lists(driver: &mut Driver, items: &[&str]) {
    let items = items.iter().map(|item| (*item).to_owned()).collect();
    driver.host(2).observations.insert("units".to_owned(), Observation::Items(items));
    driver.pass(5_000);
}

fn says(driver: &mut Driver, item: &str, verdict: Verdict) {
    driver.host(2).findings.insert(format!("units:{item}"), verdict);
    driver.pass(5_000);
}

fn reported(driver: &Driver) -> Vec<String> {
    let report = driver.hosts[&1].agent.view().report(id(2)).expect("a report");
    report.checks.keys().filter_map(|name| name.item().map(str::to_owned)).collect()
}

fn repaired(driver: &Driver) -> Vec<String> {
    let orders = driver.outputs.iter().filter_map(|(.., output)| {
        if let Output::Execute(order) = output { Some(order) } else { None }
    });
    orders
        .map(|order| {
            format!("{} {}", order.variables["HEARTEN_CHECK"], order.variables["HEARTEN_ITEM"])
        })
        .collect()
}

fn running() -> Driver {
    let mut driver = Driver::with(3, DOCUMENTS);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    lists(&mut driver, &["a.service", "b@1.service"]);
    driver
}

#[test]
fn each_item_has_its_own_incident_and_cooldown() {
    let mut driver = running();
    for item in ["a.service", "b@1.service", "a.service"] {
        says(&mut driver, item, Verdict::Fail);
        says(&mut driver, item, Verdict::Pass);
    }
    assert_eq!(driver.ledger.incidents().len(), 3);
    assert_eq!(repaired(&driver), ["units a.service", "units b@1.service"]);
    says(&mut driver, "b@1.service", Verdict::Fail);
    let held = driver.ledger.open_incidents().next().and_then(|incident| incident.held.clone());
    assert!(matches!(held, Some(Refusal::CoolDown { .. })), "{held:?}");
    let stored: Ledger = codec::decode(&codec::encode(&driver.ledger)).expect("a readable ledger");
    assert_eq!(stored.incidents(), driver.ledger.incidents());
}

#[test]
fn items_come_and_go_within_the_pattern_and_the_limit() {
    let mut driver = running();
    assert_eq!(reported(&driver), ["a.service", "b@1.service"]);
    lists(
        &mut driver,
        &["test-1.service", "-.mount", "b@1.service", "c.service", "d.service", "e.service"],
    );
    assert_eq!(reported(&driver), ["b@1.service", "c.service", "d.service"]);
}

#[test]
fn item_that_leaves_the_list_by_failing_is_repaired() {
    let mut driver = running();
    driver.host(2).findings.insert("units:a.service".to_owned(), Verdict::Fail);
    lists(&mut driver, &[]);
    assert_eq!(repaired(&driver), ["units a.service"]);
    driver.restart(2);
    says(&mut driver, "a.service", Verdict::Pass);
    driver.until("the incident is over", |driver| driver.ledger.open_incidents().next().is_none());
    driver.pass(5_000);
    assert_eq!(reported(&driver), [""; 0]);
}

#[test]
fn log_refuses_an_item_that_the_document_does_not_cover() {
    let mut driver = running();
    for (item, is_covered) in [("test-1.service", false), ("*", false), ("z.service", true)] {
        let check = name("units").with_item(item).expect("a name");
        let trigger = Trigger::Check {
            check,
            verdict: Verdict::Fail,
            since: Timestamp::default(),
            summary: String::new(),
        };
        assert_eq!(
            driver.write(Record::Opened { peer: id(2), trigger }).is_ok(),
            is_covered,
            "{item}"
        );
    }
}

#[test]
fn only_results_have_derived_names() {
    for text in ["disks:/mnt/my disk", "units:a:b.service", "site (remote)"] {
        assert!(
            Name::parse(text).is_err()
                && Name::parse_derived(text).is_ok_and(|name| name.as_str() == text),
            "{text}"
        );
    }
    for text in ["a:", ":b", "a:-rf", "a:b\nc", "a b"] {
        assert!(Name::parse_derived(text).is_err(), "{text}");
    }
    let mut peer = crate::common::info(2);
    peer.name = name("web").with_item("../x").expect("a name");
    assert!(protocol::ledger::record_limits::check_limits(&Record::PeerStarted { peer }).is_err());
}
