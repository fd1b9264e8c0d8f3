//! Overrides change single values of a check for a group of hosts.

use crate::common::{
    WEB, bundle,
    calls::{messages, notifier},
    driver::Driver,
    info, name, next_revision, operator,
};
use protocol::{
    agent::{Output, Work},
    document::{
        Check, Document,
        bundle::{Canary, Source},
        diff::difference,
        parse::parse,
        validate::read_bundle,
    },
    record::Record,
    types::verdict::Verdict,
};

fn check(lines: &str) -> Result<Check, String> {
    let source = Source { file: "f".to_owned(), text: format!("[[check]]\nname = 'c'\n{lines}") };
    let mut parsed = parse(&source).map_err(|problems| problems.to_string())?;
    let Document::Check(check) = parsed.remove(0).document else { panic!("a check") };
    Ok(check)
}

/// Hosts 1, 2 and 3 are in the zones b, c and a.
fn in_zones(zones: &[&str], values: &str) -> String {
    format!("\n[[check.override]]\nwhere = {{ zone = {zones:?} }}\nset = {{ {values} }}")
}

#[test]
fn override_acts_as_if_its_values_were_written_in_the_check() {
    for (original, values, expected) in [
        ("tcp = 'a:1'", "every = '1h'", "tcp = 'a:1'\nevery = '1h'"),
        ("memory = { warn = 5, fail = 6 }", "memory.fail = 7", "memory = { warn = 5, fail = 7 }"),
        (
            "disk = '/'",
            "disk = { warn = 9, fail = 97 }",
            "disk = { path = '/', warn = 9, fail = 97 }",
        ),
        ("icmp = '::1'", "icmp.count = 3", "icmp = '::1'"),
        ("smart = '/dev/sda'", "smart.type = 'auto'", "smart = '/dev/sda'"),
        ("command = ['a', 'b']", "command = ['c']", "command = ['c']"),
        (
            "plugin = '/p'\nsettings.a = { b = 1, c = 2 }",
            "settings.a.c = 3",
            "plugin = '/p'\nsettings.a = { b = 1, c = 3 }",
        ),
    ] {
        let found = check(&(original.to_owned() + &in_zones(&["b"], values))).unwrap();
        assert_eq!(found.for_host(&info(1).labels), &check(expected).unwrap());
        assert_eq!(found.for_host(&info(2).labels), &found);
        assert_eq!(Check { overrides: Vec::new(), ..found }, check(original).unwrap());
    }
}

#[test]
fn invalid_override_is_reported_once() {
    for (original, values, expected) in [
        ("tcp = 'a:1'", "evry = '1s'", r#"f:6: check "c", override 1: unknown key "evry""#),
        ("tcp = 'a:1'", "name = 'd'", r#""name" cannot be overridden"#),
        ("tcp = 'a:1'", "where = {}", r#""where" cannot be overridden"#),
        ("tcp = 'a:1'", "override = []", r#""override" cannot be overridden"#),
        ("tcp = 'a:1'", "disk = '/'", "cannot be combined"),
        ("memory.fail = 50", "memory.warn = 60", r#""warn" must not be more than "fail""#),
        ("disk = '/'", "disk.warn = 85", "turns off the default"),
        ("mesh = 'clock'", "fail = '9s'", "turns off the default"),
        ("alert.a = 'b'", "alert.a = 'c'", "can only override"),
        ("job = 'j'", "owner = 'o'", "no host runs this check"),
        ("icmp = 'a:1'", "owner = 'o'", r#"f:3: check "c": "icmp" must be a host name"#),
    ] {
        let error = check(&(original.to_owned() + &in_zones(&["b"], values))).unwrap_err();
        assert!(error.contains(expected) && error.lines().count() == 1, "{error}");
    }
}

#[test]
fn first_matching_override_decides_and_each_owner_gets_a_message() {
    let overrides = in_zones(&["b"], "owner = 'anna'") + &in_zones(&["b", "c"], "owner = 'ben'");
    let text = format!("{WEB}owner = 'carl'{overrides}\n{}", notifier("ops", ""));
    let mut driver = Driver::with(3, &text);
    (1..=3).for_each(|n| driver.host(n).verdict = Verdict::Fail);
    driver.until("three messages", |driver| messages(driver).len() == 3);
    let mut owners: Vec<_> = messages(&driver)
        .iter()
        .map(|one| format!("{} {}", one.peer, one.facts["owner"]))
        .collect();
    owners.sort();
    assert_eq!(owners, ["web-1 anna", "web-2 ben", "web-3 carl"]);
}

#[test]
fn voters_confirm_a_heal_step_with_the_override_or_the_canary_of_its_worker() {
    const RUNBOOK: &str =
        "[[runbook]]\nname = 'r'\non.check = 'c'\nstep = [{ name = 's', heal = true }]";
    let documents = |more: &str| format!("{RUNBOOK}\n[[check]]\nname = 'c'\nplugin = '/p'\n{more}");
    let overridden = Driver::with(3, &documents(&in_zones(&["c"], "every = '1s'")));
    let mut canary = Driver::with(3, &documents(""));
    let mut next = next_revision(&canary.ledger, &documents("every = '1s'")).bundle;
    next.canary = Some(Canary { hosts: [name("web-2")].into(), stable: 1 });
    let store = canary.ledger.documents();
    let after = read_bundle(&next, store.documents()).unwrap();
    let mut valid = store.signed_list().valid;
    valid.change(2, &difference(store.documents(), &after), next.files_hash());
    next.valid = valid.hash();
    canary.write(Record::DocumentsApplied { bundle: next.sign(&operator()) }).unwrap();
    let work = Work::Heal(Box::new(check("plugin = '/p'\nevery = '1s'").unwrap()));
    for mut driver in [overridden, canary] {
        driver.host(2).verdict = Verdict::Fail;
        driver.until("the step runs", |driver| {
            driver.count(|output| matches!(output, Output::Execute(order) if order.work == work))
                == 1
        });
    }
}

#[test]
fn overrides_count_toward_the_size_of_a_bundle() {
    let rest = format!("command = '{}'{}", "x".repeat(60_000), in_zones(&["b"], "").repeat(16));
    let checks = [1, 2, 3, 4, 5].map(|n| format!("[[check]]\nname = 'c{n}'\n{rest}\n"));
    let read = |text: &str| protocol::ledger::Ledger::default().draft(&bundle(1, text)).map(drop);
    assert!(read(&checks[0]).is_ok());
    assert!(read(&checks.concat()).unwrap_err().to_string().contains("with their overrides"));
}
