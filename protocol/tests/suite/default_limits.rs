//! Without a `[limits]` document, dead services are repaired however few hosts are healthy.

use crate::common::{
    CALL, WEB,
    driver::{Driver, Effect},
};
use protocol::types::{
    incident_state::IncidentState::{HandedOver, Resolved},
    verdict::Verdict,
};

fn mesh(size: u64, more: &str) -> Driver {
    let runbook = "[[runbook]]\nname = 'fix'\non = { check = 'web', verdict = 'warn' }\n\
        [[runbook.step]]\nname = 'restart'\nrun = 'true'\n";
    let mut mesh = Driver::with(size, &format!("{WEB}{runbook}{CALL}{more}"));
    mesh.pass(2_000);
    mesh
}

#[test]
fn fault_on_all_hosts_is_repaired_unless_a_document_sets_a_minimum() {
    for limits in ["", "[limits]\nmin_healthy_percent = 51"] {
        let mut mesh = mesh(3, limits);
        // So that the leader learns of all failures before it repairs the first one.
        mesh.lose_leader();
        (1..=3).for_each(|host| mesh.fails(host));
        mesh.pass(2_000);
        mesh.elect(1);
        mesh.pass(60_000);

        assert_eq!(mesh.steps().len(), if limits.is_empty() { 3 } else { 0 });
    }
}

#[test]
fn hosts_that_only_warn_wait_and_the_message_names_the_way_out() {
    let mut mesh = mesh(3, "");
    mesh.effects.insert("restart".to_owned(), Effect::InVain);
    mesh.fails(1);
    mesh.until_state(1, HandedOver);
    mesh.host(2).verdict = Verdict::Warn;
    mesh.until("the hold is reported", |mesh| mesh.messages().len() == 2);
    let message = mesh.messages()[1];
    assert!(
        message.contains("bring back web-1") && message.contains("hearten runbook run fix"),
        "{message}"
    );
    assert_eq!(mesh.steps().len(), 1);
    mesh.fails(2);
    mesh.until("it is repaired once it fails", |mesh| mesh.steps().len() == 2);
}

#[test]
fn unrelated_checks_of_siblings_do_not_count() {
    let mut mesh = mesh(3, &WEB.replace("\"web\"\nevery", "\"disk\"\nevery"));
    for host in [1, 3] {
        mesh.host(host).findings.insert("disk".to_owned(), Verdict::Fail);
    }
    mesh.until_state(2, HandedOver);
    mesh.host(2).findings = [("web", Verdict::Warn), ("disk", Verdict::Pass)]
        .map(|(check, verdict)| (check.to_owned(), verdict))
        .into();
    mesh.pass(5_000);
    assert_eq!(mesh.executed(), [(2, "restart".to_owned())]);
}

#[test]
fn two_useless_repairs_in_a_row_notify_and_slow_down() {
    let mut mesh = mesh(4, "");
    let mut failing = self::mesh(4, "");
    failing.effects.insert("restart".to_owned(), Effect::Fails);
    failing.lose_leader();
    (1..=4).for_each(|host| failing.fails(host));
    failing.pass(2_000);
    failing.elect(1);
    failing.pass(60_000);
    let [_, summary] = failing.messages()[..] else { panic!("{:?}", failing.messages()) };
    assert!(summary.contains("failed") && summary.contains("slowed down"), "{summary}");

    mesh.effects.insert("restart".to_owned(), Effect::InVain);
    (1..=4).for_each(|host| mesh.fails(host));
    mesh.pass(20_000);
    assert_eq!(mesh.steps().len(), 1, "one at a time");
    mesh.pass(280_000);
    assert_eq!(mesh.steps().len(), 2);
    assert!(
        mesh.messages().iter().any(|text| text.contains("slowed down")),
        "{:?}",
        mesh.messages()
    );
    mesh.effects.insert("restart".to_owned(), Effect::Heals);
    mesh.until("the next host is tried", |mesh| mesh.steps().len() >= 3);
    mesh.pass(5_000);
    assert_eq!(mesh.ledger.incidents().values().filter(|one| one.state == Resolved).count(), 2);
}
