//! Which bad verdicts open incidents, and which are only reported.

use crate::common::{
    WEB,
    driver::{Driver, Effect},
    id, name, next_revision,
};
use protocol::{record::Record, types::verdict::Verdict};

/// Two checks, each with a runbook. One check depends on the other.
const FAMILY: &str = r#"
[[check]]
name = "host"
every = "5s"
fail_after = 2
command = "true"

[[check]]
name = "app"
every = "1s"
fail_after = 1
command = "true"
depends_on = ["host"]

[[runbook]]
name = "mend-app"
on = { check = "app" }
cooldown = "0s"
[[runbook.step]]
name = "nothing"
run = "true"
timeout = "1s"
settle = "0s"

[[runbook]]
name = "mend-host"
on = { check = "host" }
cooldown = "0s"
[[runbook.step]]
name = "nothing"
run = "true"
timeout = "1s"
"#;

/// Returns the check of every incident, in order.
fn opened(driver: &Driver) -> Vec<String> {
    let incidents = driver.ledger.incidents().values();
    incidents.filter_map(|incident| Some(incident.trigger.check()?.to_string())).collect()
}

fn find(driver: &mut Driver, n: u64, check: &str, verdict: Verdict) {
    driver.host(n).findings.insert(check.to_owned(), verdict);
}

#[test]
fn muted_check_opens_an_incident_if_it_outlasts_its_parent() {
    let mut driver = Driver::with(3, FAMILY);
    driver.pass(10_000);
    // Both checks break at once. The child runs sooner and needs only one failing run.
    find(&mut driver, 2, "host", Verdict::Fail);
    find(&mut driver, 2, "app", Verdict::Fail);
    driver.pass(30_000);
    assert_eq!(opened(&driver), ["host"]);
    let view = driver.hosts[&1].agent.view();
    let app = view.check(id(2), &name("app")).expect("it is told");
    assert_eq!((app.verdict, &app.muted_by), (Verdict::Fail, &Some(name("host"))));
    // The parent recovers, but the child does not.
    find(&mut driver, 2, "host", Verdict::Pass);
    driver.pass(10_000);
    assert_eq!(opened(&driver), ["host", "app"]);
}

#[test]
fn muted_check_that_recovers_with_its_parent_opens_no_incident() {
    let mut driver = Driver::with(3, FAMILY);
    driver.pass(10_000);
    find(&mut driver, 2, "host", Verdict::Fail);
    find(&mut driver, 2, "app", Verdict::Fail);
    driver.pass(30_000);
    find(&mut driver, 2, "host", Verdict::Pass);
    find(&mut driver, 2, "app", Verdict::Pass);
    driver.pass(30_000);
    assert_eq!(opened(&driver), ["host"]);
}

#[test]
fn failing_check_with_a_healthy_parent_opens_an_incident_at_once() {
    let mut driver = Driver::with(3, FAMILY);
    driver.pass(10_000);
    find(&mut driver, 2, "app", Verdict::Fail);
    driver.pass(2_000);
    assert_eq!(opened(&driver), ["app"], "without waiting for the parent's own turn");
}

/// The verdict changes with every run for a while, then stays bad.
fn comes_and_goes(documents: &str) -> (usize, usize) {
    let mut driver = Driver::with(3, documents);
    driver.effects.insert("nothing".to_owned(), Effect::InVain);
    driver.pass(5_000);
    for turn in 0..12 {
        find(&mut driver, 2, "app", if turn % 2 == 0 { Verdict::Fail } else { Verdict::Pass });
        driver.pass(1_000);
    }
    let while_it_flaps = opened(&driver).len();
    find(&mut driver, 2, "app", Verdict::Fail);
    driver.pass(30_000);
    (while_it_flaps, opened(&driver).len())
}

#[test]
fn flapping_check_opens_few_incidents_until_it_keeps_failing() {
    let (while_it_flaps, in_the_end) = comes_and_goes(FAMILY);
    assert!((1..=3).contains(&while_it_flaps), "the first ones: {while_it_flaps}");
    assert_eq!(in_the_end, while_it_flaps + 1, "it stays bad");
    let (unbraked, _) =
        comes_and_goes(&FAMILY.replace("depends_on", "flapping = false\ndepends_on"));
    assert_eq!(unbraked, 6, "an incident for every time that it failed");
}

#[test]
fn host_is_healthy_once_its_only_failing_check_is_removed() {
    let mut driver = Driver::with(3, WEB);
    driver.fails(2);
    driver.pass(5_000);
    let is_well = |driver: &Driver| driver.hosts[&1].agent.view().is_healthy(id(2));
    assert!(!is_well(&driver));
    let bundle = next_revision(&driver.ledger, "[[remove]]\nkind = \"check\"\nname = \"web\"\n");
    driver.write(Record::DocumentsApplied { bundle }).expect("valid documents");
    assert!(is_well(&driver));
}
