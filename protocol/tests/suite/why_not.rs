//! Why an agent does nothing: a test for each reason that `why-not` gives.

use crate::common::{
    DOCUMENTS,
    driver::{Driver, Effect},
    id, name, ordered,
};
use protocol::{
    agent::Input,
    explain::why_not::{Reason, WhyNot},
    record::{Entry, Record, operator_command::Action},
    types::{incident_state::IncidentState, verdict::Verdict},
};

/// Returns the answer of peer `n` about the check of the tests on peer 2.
fn asked(driver: &Driver, n: u64) -> WhyNot {
    driver.hosts[&n].agent.why_not(driver.clock(n), &name("web"), id(2))
}

fn says(driver: &Driver, n: u64, reason: Reason, words: &str) -> WhyNot {
    let why = asked(driver, n);
    assert_eq!(why.reason, reason, "{why:?}");
    assert!(why.text.contains(words), "{words:?} is not in {:?}", why.text);
    assert!(!why.text.ends_with('.') && !why.text.contains('\n'), "{:?}", why.text);
    why
}

/// A mesh with these documents, a few seconds after the check on peer 2 began to fail.
fn failing(documents: &str) -> Driver {
    let mut driver = Driver::with(3, documents);
    driver.fails(2);
    driver.pass(3_000);
    driver
}

fn order(driver: &mut Driver, action: Action) {
    let order =
        ordered(7, protocol::types::time::Timestamp::from_millis(driver.now + 60_000), action);
    driver.write(Record::Ordered { order }).expect("the order is taken");
}

#[test]
fn why_not_explains_unrelated_and_unknown_checks() {
    let mut driver = Driver::with(3, &DOCUMENTS.replace("role = \"web\"", "role = \"db\""));
    driver.pass(2_000);
    says(
        &driver,
        1,
        Reason::NotForThisPeer,
        "it is for hosts with role=db, and this one has role=web",
    );
    let why = driver.hosts[&1].agent.why_not(driver.clock(1), &name("wbe"), id(2));
    assert_eq!(why.reason, Reason::UnknownCheck);
    assert!(why.text.contains("did you mean \"web\"?"), "{why:?}");
    let why = driver.hosts[&1].agent.why_not(driver.clock(1), &name("web"), id(9));
    assert_eq!(why.reason, Reason::NotRunning, "{why:?}");
}

#[test]
fn why_not_explains_passing_checks_and_too_few_failures() {
    let mut driver = Driver::with(3, &DOCUMENTS.replace("fail_after = 1", "fail_after = 100"));
    says(&driver, 1, Reason::NotHeard, "has not reported a result");
    driver.pass(2_000);
    says(&driver, 1, Reason::Passing, "it fails after 100 failing runs in a row, which only web-2");
    says(&driver, 2, Reason::Passing, "passes on web-2 since");
    driver.fails(2);
    driver.pass(4_000);
    says(&driver, 2, Reason::NotOftenEnough, "but 100 failures are needed for a verdict");
    says(&driver, 1, Reason::Passing, "which only web-2 itself counts");
    driver.host(2).verdict = Verdict::Unknown;
    driver.pass(120_000);
    says(&driver, 1, Reason::ProbeBroken, "cannot be run on web-2 since");
}

#[test]
fn why_not_explains_silent_and_stopped_hosts() {
    let mut driver = Driver::of(4);
    driver.pass(2_000);
    driver.tell(3, Input::Liveness { peer: id(2), alive: false });
    says(
        &driver,
        3,
        Reason::NotHeard,
        "nothing is heard of web-2; the mesh is still checking whether it is silent",
    );
    driver.kill(2);
    driver.settle();
    let why = says(&driver, 1, Reason::NotHeard, "is open about that");
    assert_eq!(why.incident, Some(driver.incident().id));

    let mut driver = Driver::of(4);
    driver.pass(2_000);
    driver.kill(2);
    let stopped = Record::PeerStopped { peer: id(2) };
    let at = protocol::types::time::Timestamp::from_millis(driver.now);
    let (_, outcome) = driver.commit(Entry { at, by: id(2), term: driver.term, record: stopped });
    outcome.expect("it stops");
    driver.pass(100);
    says(&driver, 1, Reason::NotRunning, "was stopped on purpose at");
}

#[test]
fn why_not_names_runbooks_that_do_not_apply() {
    let book = "name = \"restart-web\"";
    let elsewhere = DOCUMENTS.replace(book, &format!("{book}\nwhere = {{ zone = \"nowhere\" }}"));
    let why = says(
        &failing(&elsewhere),
        1,
        Reason::SelectorDoesNotFit,
        "runbook \"restart-web\" answers check \"web\" only for hosts with zone=nowhere, and this one has zone=",
    );
    assert!(why.incident.is_some(), "a failure is an incident all the same");
    let other = DOCUMENTS.replace("on = { check = \"web\" }", "on = { host = \"agent-down\" }");
    let other = other.replace("run = \"re", "by = \"leader\"\nrun = \"re");
    says(&failing(&other), 1, Reason::NoRunbook, "no runbook answers check \"web\"");
    let strict = DOCUMENTS.replace("check = \"web\" }", "check = \"web\", verdict = \"fail\" }");
    let mut driver = Driver::with(3, &strict);
    driver.host(2).verdict = Verdict::Warn;
    driver.pass(3_000);
    says(&driver, 1, Reason::Milder, "answers check \"web\" when it fails, and it says warn");
}

#[test]
fn why_not_names_the_open_incident_and_what_it_waits_for() {
    let mut driver = Driver::of(3);
    order(&mut driver, Action::Freeze { reason: "storm".to_owned() });
    driver.fails(2);
    driver.pass(8_000);
    let why = says(&driver, 1, Reason::Frozen, "storm");
    assert_eq!(why.incident, Some(driver.incident().id));
    assert_eq!(asked(&driver, 3), why, "every host says the same");

    let mut driver = Driver::of(3);
    driver.fails(2);
    let over = |driver: &Driver| {
        driver.ledger.incidents().values().all(|incident| incident.state == IncidentState::Resolved)
            && !driver.ledger.incidents().is_empty()
    };
    driver.until("resolved", over);
    driver.pass(1_000);
    says(&driver, 1, Reason::Passing, "passes");
    driver.fails(2);
    driver.pass(12_000);
    let why = says(&driver, 1, Reason::CoolDown, "is open about it: ");
    assert!(why.until.is_some(), "{why:?}");

    let mut driver = Driver::with(3, &format!("{DOCUMENTS}\n[limits]\nat_once = 1\n"));
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    driver.fails(3);
    driver.pass(7_000);
    driver.fails(2);
    driver.pass(5_000);
    says(&driver, 1, Reason::Limit, "is open about it: ");
    says(&driver, 1, Reason::Limit, "INC-");
}

#[test]
fn closed_incident_is_not_reopened_until_the_check_passes() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.effects.insert("reinstall".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("handed-over", |driver| {
        driver
            .ledger
            .incidents()
            .values()
            .any(|incident| incident.state == IncidentState::HandedOver)
    });
    let incident = driver.incident().id;
    says(&driver, 1, Reason::OpenIncident, "a person was notified");
    order(&mut driver, Action::Close { incident, reason: "known".to_owned() });
    driver.pass(2_000);
    let why = says(&driver, 1, Reason::ClosedIncident, "has to pass once before the next");
    assert_eq!(why.incident, Some(incident));
}

#[test]
fn why_not_names_the_active_maintenance() {
    let window = "\n[[maintenance]]\nname = \"move\"\ncron = \"* * * * *\"\nlasts = \"10m\"\n";
    let why = says(&failing(&format!("{DOCUMENTS}{window}")), 1, Reason::Maintenance, "move");
    assert!(why.until.is_some() && why.incident.is_some(), "{why:?}");
}
