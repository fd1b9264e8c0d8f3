//! Full disks, leaks and floods: what is asked, what a standing approval covers, and who gets the one alarm.

use crate::common::{
    calls::{messages, notifier},
    driver::{Driver, Effect},
};
use protocol::{
    ledger::incident::NotificationKind::{self, *},
    types::{
        healing::Relief,
        report::{CheckDetails, SharedCause},
        service_status::ServiceStatus,
        verdict::Verdict,
    },
};

const DOCUMENTS: &str = r#"
check = [
    { name = "disk", disk = "/", every = "5s", flapping = false },
    { name = "memory", memory = { fail = 95 }, every = "5s", flapping = false },
    { name = "shop", tcp = "127.0.0.1:80", service = "shop", every = "5s", flapping = false },
]

[[runbook]]
name = "disk"
on   = { check = "disk" }
step = [
    { name = "caches", run = ["hearten", "repair", "clean"], settle = "1s" },
    { name = "logs", run = ["hearten", "repair", "clean"], approve = { within = "7d" } },
]

[[runbook]]
name = "memory"
on   = { check = "memory" }
step = [{ name = "leak", run = ["hearten", "repair", "heal"], approve = { within = "7d" } }]

[[runbook]]
name = "shop"
on   = { check = "shop" }
step = [
    { name = "restart", run = ["hearten", "repair", "restart", "shop"], approve = { within = "7d" } },
    { name = "block", run = ["hearten", "repair", "block"], approve = { within = "7d" } },
]
"#;
const FOR_GOOD: &str = "[mesh]\napprove_always = [{ service = '*', repair = 'cleanup' }, { service = '*', repair = 'leak' }]\n";

fn mesh(more: &str) -> Driver {
    let mut driver = Driver::with(3, &format!("{DOCUMENTS}{more}{}", notifier("ops", "")));
    let effects = [("caches", Effect::Declines), ("logs", Effect::Heals), ("leak", Effect::Heals)];
    driver.effects.extend(effects.map(|(name, it)| (name.to_owned(), it)));
    driver.pass(15_000);
    driver
}

/// Only the checks that were passed here fail, until a step heals the host.
fn fail(driver: &mut Driver, check: &str, details: CheckDetails) {
    let host = driver.host(2);
    if host.verdict == Verdict::Pass {
        host.findings = ["disk", "memory", "shop"].map(|it| (it.to_owned(), Verdict::Pass)).into();
    }
    host.verdict = Verdict::Fail;
    host.findings.remove(check);
    host.details.insert(check.to_owned(), details);
}

fn on_full_disk(relief: Option<Relief>) -> CheckDetails {
    CheckDetails {
        relief,
        shared_cause: Some(SharedCause::Disk("/".to_owned())),
        ..Default::default()
    }
}

fn of_shop(details: CheckDetails) -> CheckDetails {
    CheckDetails {
        status: Some(ServiceStatus::Busy),
        service: "shop.service".to_owned(),
        ..details
    }
}

fn news(driver: &mut Driver) -> Vec<NotificationKind> {
    driver.pass(120_000);
    messages(driver).iter().map(|it| it.news).collect()
}

fn last_text(driver: &Driver) -> String {
    messages(driver).pop().map(|it| it.text).unwrap_or_default()
}

#[test]
fn standing_approval_covers_only_a_routine_cleanup() {
    let cleanup = |is_routine| Some(Relief::Cleanup { is_routine });
    for (approvals, relief, expected) in [
        (FOR_GOOD, cleanup(true), Repaired),
        (FOR_GOOD, cleanup(false), Asked),
        (FOR_GOOD, None, Called),
        ("", cleanup(true), Asked),
    ] {
        let mut driver = mesh(approvals);
        fail(&mut driver, "disk", on_full_disk(relief));
        assert_eq!(news(&mut driver), [expected], "{}", driver.history());
    }
}

#[test]
fn standing_approval_for_leaks_covers_no_other_restart() {
    let holder = |relief| CheckDetails {
        relief,
        restart_of: "shop.service".to_owned(),
        ..Default::default()
    };
    for (check, details, expected) in [
        ("memory", holder(Some(Relief::Leak)), Repaired),
        ("memory", holder(None), Asked),
        ("shop", of_shop(CheckDetails::default()), Asked),
    ] {
        let mut driver = mesh(FOR_GOOD);
        fail(&mut driver, check, details);
        assert_eq!(news(&mut driver), [expected], "{}", driver.history());
    }
}

#[test]
fn full_disk_gets_the_one_question_and_its_service_only_one_after_that() {
    let mut driver = mesh("");
    fail(&mut driver, "shop", of_shop(on_full_disk(None)));
    fail(&mut driver, "disk", on_full_disk(Some(Relief::Cleanup { is_routine: true })));
    driver.pass(400_000);
    assert_eq!(news(&mut driver), [Asked], "{}", driver.history());
    assert!(last_text(&driver).contains("Remove logs or images?"), "{}", last_text(&driver));
    driver.host(2).findings.insert("disk".to_owned(), Verdict::Pass);
    fail(&mut driver, "shop", of_shop(CheckDetails::default()));
    assert_eq!(
        news(&mut driver).iter().filter(|it| **it == Asked).count(),
        2,
        "{}",
        driver.history()
    );
}

#[test]
fn flood_gets_no_restart_and_its_block_always_asks() {
    for (relief, expected) in
        [(Some(Relief::Block), "Block the flood?"), (None, "No restart helps")]
    {
        let mut driver = mesh(FOR_GOOD);
        fail(
            &mut driver,
            "shop",
            of_shop(CheckDetails { relief, is_flooded: true, ..Default::default() }),
        );
        assert_eq!(news(&mut driver).len(), 1, "{}", driver.history());
        assert!(last_text(&driver).contains(expected), "{}", last_text(&driver));
    }
}
