//! Ladders: the highest level needed runs, with all levels below it. The tests use the shipped
//! document.

use crate::common::{
    Mesh,
    driver::{Driver, Effect},
    id, info, next_revision,
};
use protocol::types::format::Format;
use protocol::{
    agent::Output,
    document::{bundle::Source, parse::parse},
    explain::why_not::Reason,
    ledger::incident::{Fact, Incident},
    record::{Record, Trigger},
    types::{id::Name, incident_state::IncidentState, refusal::Refusal, verdict::Verdict},
};

const ESCALATOR: &str = include_str!("../../../node/documents/escalator.toml");
const LEVELS: [&str; 6] = [
    "account",
    "core network",
    "tier network and its machines",
    "one machine",
    "converge",
    "deploy",
];

/// Four hosts of the environment, in two tiers.
fn shop() -> Driver {
    shop_with(|text| text)
}

/// Like [`shop`], with a changed document.
fn shop_with(change: impl Fn(String) -> String) -> Driver {
    let mut mesh = Mesh::of(4);
    for n in 1..=4 {
        let mut peer = info(n);
        peer.labels.insert("env".to_owned(), "shop".to_owned());
        peer.labels.insert("tier".to_owned(), if n <= 2 { "web" } else { "db" }.to_owned());
        peer.generation += 1;
        mesh.done(n, Record::PeerStarted { peer: crate::common::signed_in(peer, Format::NEWEST) });
    }
    // The checks run every second to keep the test short.
    let text = ESCALATOR.replace("every   = \"5m\"\n", "");
    // The driver joins no new hosts.
    let text = text.replace("replaces_host = true", "");
    let text = text.replace("[[check]]", "[[check]]\nevery = \"1s\"");
    mesh.documents(&change(text)).expect("the shipped document is valid");
    let infos: Vec<_> = (1..=4)
        .map(|n| mesh.ledger.roster().member(id(n)).expect("a member").info().clone())
        .collect();
    let mut driver = Driver::from_mesh(mesh, 4);
    for (n, info) in (1..=4).zip(infos) {
        driver.reboot(n, info);
    }
    for step in LEVELS {
        driver.effects.insert(step.to_owned(), Effect::InVain);
    }
    driver.effects.insert("deploy".to_owned(), Effect::HealsAll);
    driver
}

fn breaks(driver: &mut Driver, n: u64, check: &str) {
    driver.host(n).findings.insert(check.to_owned(), Verdict::Fail);
}

fn steps(driver: &Driver) -> Vec<String> {
    driver.executed().into_iter().map(|(_, step)| step).collect()
}

fn resolved(driver: &Driver) -> bool {
    driver.ledger.incidents().values().last().is_some_and(|i| i.state == IncidentState::Resolved)
}

fn all_resolved(driver: &Driver) -> bool {
    let mut incidents = driver.ledger.incidents().values();
    resolved(driver) && incidents.all(|incident| incident.state == IncidentState::Resolved)
}

/// The environment, in which a step builds a dead host again.
fn shop_with_machines() -> Driver {
    let mut driver = shop();
    driver.effects.insert("one machine".to_owned(), Effect::Heals);
    driver.pass(2_000);
    driver
}

#[test]
fn warning_does_not_trigger_a_ladder() {
    let mut driver = shop();
    driver.host(1).findings.insert("host-answers".to_owned(), Verdict::Warn);
    driver.pass(30_000);
    assert!(steps(&driver).is_empty());
    let leader = &driver.hosts[&1].agent;
    let check = Name::parse("host-answers").expect("a name");
    let why = leader.why_not(driver.clock(1), &check, id(1));
    assert_eq!(why.reason, Reason::Milder, "{why:?}");
    assert!(why.text.contains("when it fails, and it says warn"), "{why:?}");
}

#[test]
fn new_environment_is_built_level_by_level() {
    let mut driver = shop();
    for n in 1..=4 {
        for check in ["provider-online", "network-up", "tier-answers", "host-answers", "smoke-test"]
        {
            breaks(&mut driver, n, check);
        }
    }
    driver.until("resolved", resolved);
    let mut done = steps(&driver);
    let count = |step: &str| steps(&driver).iter().filter(|done| *done == step).count();
    assert_eq!(count("account"), 1, "once for the mesh");
    assert_eq!(count("tier network and its machines"), 2, "once for each tier");
    assert_eq!(count("one machine"), 4, "once for each host");
    done.dedup();
    assert_eq!(done, LEVELS);
    assert_eq!(driver.incident().attempts.len(), 1 + 1 + 2 + 4 + 4 + 1);
}

#[test]
fn ladder_waits_for_further_failures_before_it_starts() {
    let mut driver = shop();
    breaks(&mut driver, 3, "smoke-test");
    driver.pass(20_000);
    assert!(driver.ledger.incidents().is_empty());
    breaks(&mut driver, 3, "host-answers");
    driver.until("opened", |driver| !driver.ledger.incidents().is_empty());
    let Trigger::Ladder { level, since, .. } = &driver.incident().trigger else {
        panic!("a ladder")
    };
    assert!(driver.incident().opened_at.since(*since) >= crate::common::seconds(30));
    assert_eq!(*level, 4, "what failed meanwhile counts");
    driver.until("resolved", resolved);
    assert_eq!(steps(&driver), ["one machine", "converge", "deploy"], "a dead host: 4, 5 and 6");
    let targets: Vec<_> = driver
        .outputs
        .iter()
        .filter_map(|(_, _, output)| {
            let Output::Execute(order) = output else { return None };
            Some(order.variables["HEARTEN_HOST"].clone())
        })
        .collect();
    assert_eq!(targets, ["web-3", "web-3", "web-3"]);
}

#[test]
fn failing_smoke_test_redeploys_the_application_then_rolls_it_back() {
    let mut driver = shop();
    driver.effects.insert("deploy".to_owned(), Effect::InVain);
    driver.effects.insert("deploy the previous version".to_owned(), Effect::HealsAll);
    breaks(&mut driver, 1, "smoke-test");
    driver.until("resolved", resolved);
    assert_eq!(steps(&driver), ["deploy", "deploy the previous version"]);
}

#[test]
fn ladder_that_repairs_nothing_notifies_a_person_once() {
    let mut driver = shop();
    driver.effects.insert("deploy".to_owned(), Effect::InVain);
    driver.effects.insert("deploy the previous version".to_owned(), Effect::Fails);
    breaks(&mut driver, 1, "smoke-test");
    driver.until("handed-over", |driver| {
        driver
            .ledger
            .incidents()
            .values()
            .last()
            .is_some_and(|i| i.state == IncidentState::HandedOver)
    });
    driver.pass(60_000);
    assert_eq!(driver.ledger.incidents().len(), 1, "one incident, not one for each check");
    assert_eq!(driver.count(|output| matches!(output, Output::Notify { .. })), 1);
}

#[test]
fn failed_level_stops_the_ladder_unless_an_alternative_step_succeeds() {
    let mut driver = shop();
    driver.effects.insert("one machine".to_owned(), Effect::Fails);
    breaks(&mut driver, 3, "host-answers");
    driver.until("handed-over", |driver| {
        driver
            .ledger
            .incidents()
            .values()
            .last()
            .is_some_and(|i| i.state == IncidentState::HandedOver)
    });
    assert_eq!(steps(&driver), ["one machine"]);
    // The `notify` step belongs to the last level, which is not reached.
    driver.pass(5_000);
    assert_eq!(driver.count(|output| matches!(output, Output::Notify { .. })), 1);
    // A level has an alternative step: the other provider.
    let mut driver = shop();
    driver.effects.insert("account".to_owned(), Effect::Fails);
    driver.effects.insert("account at the other provider".to_owned(), Effect::InVain);
    breaks(&mut driver, 1, "provider-online");
    driver.until("resolved", resolved);
    let done = steps(&driver);
    assert_eq!(&done[..3], ["account", "account at the other provider", "core network"]);
}

#[test]
fn ladder_incident_is_refused_if_too_early_or_wider_than_needed() {
    let mut mesh = Mesh::newest(3, "");
    let mut peer = crate::common::newest_info(1);
    peer.labels.insert("env".to_owned(), "shop".to_owned());
    peer.generation += 1;
    mesh.done(1, Record::PeerStarted { peer });
    mesh.documents(ESCALATOR).expect("valid");
    let trigger = |check: &str, level: u32, since: u64| Trigger::Ladder {
        ladder: crate::common::name("shop"),
        level,
        failing: vec![protocol::record::Failing {
            peer: id(1),
            check: crate::common::name(check),
            since: crate::common::at(since),
        }],
        since: crate::common::at(since),
    };
    let mut open = |trigger: Trigger| mesh.refused(1, Record::Opened { peer: id(1), trigger });
    let early = open(trigger("smoke-test", 6, 900));
    assert!(matches!(early, Refusal::Quiescing { .. }), "{early}");
    mesh.wait(60);
    let mut open = |trigger: Trigger| mesh.refused(1, Record::Opened { peer: id(1), trigger });
    let wide = open(trigger("smoke-test", 1, 900));
    assert!(matches!(wide, Refusal::Misassigned { .. }), "{wide}");
    let other = open(trigger("web", 6, 900));
    assert!(matches!(other, Refusal::Misassigned { .. }), "{other}");
}

#[test]
fn invalid_ladder_is_refused_with_the_reason() {
    let read = |text: &str| -> Result<(), String> {
        let mut mesh = Mesh::newest(1, "");
        mesh.documents(text).map(|_| ()).map_err(|refusal| refusal.to_string())
    };
    assert_eq!(read(ESCALATOR), Ok(()));
    for (from, to, says) in [
        ("number  = 5", "number  = 7", "without gaps"),
        ("number  = 2", "number  = 1", "without gaps"),
        (
            "checks  = [\"network-up\"]",
            "checks  = [\"provider-online\"]",
            "belongs to levels 1 and 2",
        ),
        ("runbook = \"shop-tier\"", "runbook = \"shop-host\"", "belongs to two levels"),
        (
            "checks  = [\"network-up\"]",
            "checks  = [\"netwrk-up\"]",
            "there is no check \"netwrk-up\"",
        ),
        ("scope   = \"group:tier\"", "scope   = \"rack\"", "\"scope\" must be"),
        ("runbook = \"shop-tier\"", "runbook = \"shop-teir\"", "is not there"),
        (
            "checks  = [\"network-up\"]",
            "checks  = [\"network-up\"]\nhost    = \"unreachable\"",
            "host = \"unreachable\" belongs to levels 2 and 4",
        ),
        ("by      = \"leader\"\n", "", "a host that is unreachable cannot run a step itself"),
        (
            "on   = { ladder",
            "where = { tier = \"web\" }\non   = { ladder",
            "has no effect in a ladder",
        ),
    ] {
        // With this key, a step runs on a neighbor by default.
        let plain = ESCALATOR.replace("replaces_host = true", "");
        let error = read(&plain.replacen(from, to, 1)).expect_err(says);
        assert!(error.contains(says), "{error}");
    }
    // A runbook of a level must be triggered by its own ladder.
    let other =
        ESCALATOR.replacen("on   = { ladder = \"shop\" }", "on   = { check = \"converged\" }", 1);
    let error = read(&other).expect_err("another signal");
    assert!(error.contains("has another trigger"), "{error}");
}

#[test]
fn the_shipped_documents_are_valid() {
    for (file, text) in [
        ("escalator.toml", ESCALATOR),
        ("disk-replacement.toml", include_str!("../../../node/documents/disk-replacement.toml")),
    ] {
        let source = Source { file: file.to_owned(), text: text.to_owned() };
        let parsed = parse(&source).map_err(|problems| problems.to_string());
        assert!(parsed.is_ok(), "{parsed:?}");
        assert!(Mesh::newest(1, "").documents(text).is_ok(), "{file}");
    }
}

#[test]
fn retried_ladder_skips_steps_that_may_run_only_once() {
    let mut driver = shop_with(|text| {
        let text = text.replace("tries   = 1", "tries   = 2");
        text.replace("bin/deploy\", \"current\"]", "bin/deploy\", \"current\"]\neffect = \"once\"")
    });
    driver.effects.insert("deploy".to_owned(), Effect::InVain);
    driver.effects.insert("deploy the previous version".to_owned(), Effect::InVain);
    breaks(&mut driver, 1, "smoke-test");
    driver.until("handed-over", |driver| {
        driver
            .ledger
            .incidents()
            .values()
            .last()
            .is_some_and(|i| i.state == IncidentState::HandedOver)
    });
    let previous = "deploy the previous version";
    assert_eq!(steps(&driver), ["deploy", previous, previous]);
    let once = driver
        .incident()
        .timeline
        .iter()
        .any(|line| matches!(&line.fact, Fact::Skipped(_, Refusal::OnceOnly { .. })));
    assert!(once, "{}", driver.history());
}

#[test]
fn updated_runbook_of_a_level_is_used() {
    const CHANGED: &str = r#"
[[runbook]]
name = "shop-application"
on   = { ladder = "shop" }

[[runbook.step]]
name = "deploy"
run  = ["/opt/shop/bin/deploy", "newest"]
"#;
    let mut driver = shop();
    let bundle = next_revision(&driver.ledger, CHANGED);
    driver.write(Record::DocumentsApplied { bundle }).expect("valid documents");
    breaks(&mut driver, 1, "smoke-test");
    // Workers must compare the step with the new text. They know the old one as well.
    driver.until("resolved", resolved);
    assert_eq!(steps(&driver), ["deploy"]);
}

#[test]
fn failing_aggregate_check_repairs_the_whole_tier() {
    let mut driver = shop_with(|text| {
        let text = text.replace(r#"["tier-answers"]"#, r#"["enough-web"]"#);
        let text = text.replace(r#"["host-answers"]"#, r#"["host-answers", "tier-answers"]"#);
        let check = "[[check]]\nname = \"enough-web\"\nevery = \"1s\"\nwhere = { tier = \"web\" }\n\
                     aggregate = { check = \"tier-answers\", at_least = 2 }\n";
        format!("{text}\n{check}")
    });
    breaks(&mut driver, 1, "tier-answers");
    // No host reports the aggregate check: the leader has to look at its own result.
    driver.until("resolved", resolved);
    let Trigger::Ladder { level, failing, .. } = &driver.incident().trigger else {
        panic!("a ladder")
    };
    assert_eq!((*level, failing.len()), (3, 2), "the check of the tier and that of its host");
    let mut done = steps(&driver);
    assert_eq!(done.iter().filter(|step| *step == "one machine").count(), 2, "the whole tier");
    done.dedup();
    assert_eq!(done, LEVELS[2..]);
}

#[test]
fn dead_host_is_rebuilt_and_its_application_redeployed() {
    let mut driver = shop_with_machines();
    driver.kill(3);
    driver.pass(20_000);
    assert!(matches!(driver.incident().trigger, Trigger::Silent { .. }));
    assert_eq!(steps(&driver), Vec::<String>::new(), "others may fail as well");
    driver.until("resolved", resolved);
    assert_eq!(steps(&driver), ["one machine", "converge", "deploy"]);
    let orders = driver.outputs.iter().filter_map(|(_, _, output)| {
        let Output::Execute(order) = output else { return None };
        let variable = |name: &str| order.variables[name].clone();
        Some(format!("{}, {}", variable("HEARTEN_LADDER"), variable("HEARTEN_HOST")))
    });
    assert_eq!(orders.collect::<Vec<_>>(), ["shop, web-3"; 3]);
}

#[test]
fn ladder_repairs_one_problem_at_a_time_starting_at_the_highest_level() {
    // The dead host is built again first. Then the application is deployed on the other host.
    let mut driver = shop_with_machines();
    driver.kill(3);
    breaks(&mut driver, 1, "smoke-test");
    driver.until("resolved", |driver| driver.ledger.incidents().len() == 2 && all_resolved(driver));
    let done = ["one machine", "converge", "deploy", "deploy"];
    assert_eq!(steps(&driver), done, "{}", driver.history());
    // The account is level 1, so the dead host is built again with all others.
    let mut driver = shop_with_machines();
    driver.kill(3);
    breaks(&mut driver, 1, "provider-online");
    driver.until("resolved", |driver| driver.ledger.incidents().len() == 2 && all_resolved(driver));
    let mut done = steps(&driver);
    assert_eq!(done.iter().filter(|step| *step == "one machine").count(), 4);
    done.dedup();
    assert_eq!(done, LEVELS, "{}", driver.history());
}

#[test]
fn host_that_a_wider_repair_has_rebuilt_is_not_built_a_second_time() {
    let mut driver = shop();
    driver.pass(2_000);
    driver.kill(3);
    breaks(&mut driver, 1, "provider-online");
    let is_stuck =
        |one: &Incident| one.trigger.is_silence() && one.state == IncidentState::HandedOver;
    driver.until("handed over", |driver| driver.ledger.incidents().values().any(is_stuck));
    let builds = steps(&driver).iter().filter(|step| *step == "one machine").count();
    assert_eq!(builds, 4, "one for each host: {}", driver.history());
}

#[test]
fn host_still_silent_after_a_rebuild_is_handed_over_to_a_person() {
    let mut driver = shop_with(|text| {
        // The host configures itself.
        let own = "by      = \"leader\"\nrun     = [\"/opt/shop/bin/converge\"";
        text.replace(own, "run     = [\"/opt/shop/bin/converge\"").replace("10m", "30s")
    });
    driver.pass(2_000);
    driver.kill(3);
    driver.until("handed-over", |driver| {
        let mut incidents = driver.ledger.incidents().values();
        incidents.any(|incident| incident.state == IncidentState::HandedOver)
    });
    assert_eq!(steps(&driver), ["one machine"], "{}", driver.history());
    driver.pass(5_000);
    assert_eq!(driver.count(|output| matches!(output, Output::Notify { .. })), 1);
}

#[test]
fn silent_host_does_not_roll_back_the_application() {
    // Every level succeeds, but the new machine does not have the identity of the old one.
    let mut driver = shop();
    driver.effects.insert("deploy".to_owned(), Effect::InVain);
    driver.pass(2_000);
    driver.kill(3);
    driver.until("handed-over", |driver| driver.incident().state == IncidentState::HandedOver);
    driver.pass(60_000);
    assert_eq!(steps(&driver), ["one machine", "converge", "deploy"], "{}", driver.history());
}
