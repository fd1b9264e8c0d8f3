//! A ladder that could not help: it hides no later failure, and stays closed.

use crate::common::{
    WEB,
    calls::{messages, notifier, order, state},
    driver::{Driver, Effect},
};
use protocol::{
    record::operator_command::Action,
    types::{incident_state::IncidentState, verdict::Verdict},
};

const LADDER: &str = r#"
[[ladder]]
name    = "shop"
quiesce = "5s"

[[ladder.level]]
number  = 1
name    = "application"
scope   = "host"
checks  = ["web"]
runbook = "deploy"

[[runbook]]
name = "deploy"
on   = { ladder = "shop" }

[[runbook.step]]
name = "deploy"
run  = "deploy"
"#;

fn stuck() -> Driver {
    let mut driver = Driver::with(5, &format!("{WEB}{LADDER}{}", notifier("ops", "")));
    driver.effects.insert("deploy".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
    driver
}

#[test]
fn later_failure_is_reported_while_the_ladder_waits_for_a_person() {
    let mut driver = stuck();
    driver.fails(3);
    driver.pass(60_000);
    let titles: Vec<String> = messages(&driver).into_iter().map(|message| message.title).collect();
    assert_eq!(titles, ["web-2: check \"web\" fails", "web-3: check \"web\" fails"]);
    assert!(messages(&driver)[1].text.contains("Ladder \"shop\" waits for a person"));
}

#[test]
fn closed_ladder_starts_again_only_for_a_new_failure() {
    let mut driver = stuck();
    let (incident, before) = (driver.incident().id, driver.executed().len());
    order(&mut driver, Action::Close { incident, reason: "it will be replaced".to_owned() });
    driver.pass(300_000);
    assert_eq!(driver.ledger.incidents().len(), 1, "{}", driver.history());
    driver.host(2).verdict = Verdict::Pass;
    driver.pass(5_000);
    driver.fails(2);
    driver.until("it starts again", |driver| driver.executed().len() > before);
}
