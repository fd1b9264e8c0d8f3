//! The keys of a step that restrict its commands or give them secrets.

use crate::common::{bundle, name};
use protocol::document::{Document, Step, validate::read_bundle};
use std::collections::BTreeMap;

fn read(keys: &str) -> Result<Step, String> {
    let head = "[[runbook]]\nname = 'r'\non = { operator = true }\n[[runbook.step]]\nname = 'x'";
    let documents = read_bundle(&bundle(1, &format!("{head}\n{keys}\n")), &BTreeMap::new());
    let document = documents.map_err(|problems| problems.to_string())?.into_values().next();
    let Some(Document::Runbook(mut runbook)) = document else { panic!("{document:?}") };
    Ok(runbook.steps.remove(0))
}

#[test]
fn user_implies_no_new_privs_unless_it_is_switched_off() {
    let of = |keys: &str| read(&format!("run = 'true'\n{keys}")).expect("valid").privileges;
    assert!(!of("").is_restricted());
    assert!(of("user = 'www-data'").no_new_privs);
    assert!(!of("user = 'www-data'\nno_new_privs = false").no_new_privs);
}

#[test]
fn sizes_and_secrets_are_parsed() {
    let keys = "run = 'true'\nresources = { memory = '2GiB' }\nsecrets = { A_1 = 'secret:db' }";
    let step = read(keys).expect("valid");
    assert_eq!(step.privileges.resources.memory_bytes, Some(2 << 30));
    assert_eq!(step.secrets.variables["A_1"], name("db"));
}

#[test]
fn mistakes_are_explained_without_repeating_a_secret() {
    for (keys, expected) in [
        ("secrets = { A = 'hunter2' }", "write \"secret:NAME\""),
        ("secret_files = { '../A' = 'secret:a' }", "cannot name a variable"),
        ("secrets = { '' = 'secret:a' }", "cannot name a variable"),
        ("secrets = { HEARTEN_HOST = 'secret:a' }", "cannot name a variable"),
        ("secrets = { A = 'secret:a' }\nsecret_files = { A = 'secret:b' }", "is also set"),
        ("resources = { memory = '256' }", "KiB, MiB or GiB"),
        ("user = '--help'", "the name of an account"),
    ] {
        let error = read(&format!("run = 'true'\n{keys}")).expect_err(keys);
        assert!(error.contains(expected) && !error.contains("hunter2"), "{keys}: {error}");
    }
    let error = read("http = { url = 'http://a/' }\nuser = 'nobody'").expect_err("it is ignored");
    assert!(error.contains("only works with \"run\" and \"ssh\""), "{error}");
}
