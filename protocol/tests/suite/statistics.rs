//! Statistics count a repair only if it solved the problem.

use crate::common::{
    at,
    calls::{recovers, state},
    driver::{Driver, Effect},
};
use protocol::{
    ledger::statistics::{DAY, Grouping},
    types::incident_state::IncidentState,
};

#[test]
fn steps_get_no_credit_for_what_a_person_repaired() {
    let mut driver = Driver::of(3);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.fails(3);
    driver.until("repaired", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.effects.insert("reinstall".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("handed over", |driver| state(driver) == Some(IncidentState::HandedOver));
    recovers(&mut driver);
    let now = at(driver.now);
    for (by, name, expected) in [
        (Grouping::Runbook, "restart-web", (2, 1, 1)),
        (Grouping::Step, "restart-web/restart", (2, 0, 1)),
        (Grouping::Step, "restart-web/reinstall", (2, 1, 1)),
        (Grouping::Check, "web", (2, 1, 1)),
        (Grouping::Host, "web-3", (1, 1, 0)),
        (Grouping::Zone, "c", (1, 0, 1)),
        (Grouping::Label, "role=web", (2, 1, 1)),
        (Grouping::Problem, "web-2/web", (1, 0, 1)),
        (Grouping::Day, "1970-01-01", (2, 1, 1)),
    ] {
        let tally = driver.ledger.statistics(by, now, 30)[name];
        assert_eq!((tally.count, tally.helped, tally.notified), expected, "{name}");
        assert!(driver.ledger.statistics(by, now.plus(DAY * 30), 30).is_empty());
    }
    assert!(driver.ledger.statistics(Grouping::Plugin, now, 30).is_empty(), "no plugin has run");
    let mean = driver.ledger.statistics(Grouping::Host, now, 30)["web-3"].mean();
    assert_eq!(mean.map(|mean| mean.as_secs()), Some(2), "the first step settles for two seconds");
}
