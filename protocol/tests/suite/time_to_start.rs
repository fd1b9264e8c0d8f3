//! A service gets time to start: after a step, after a boot, and while systemd starts it.

use crate::common::{
    CALL, Mesh, WEB,
    driver::{Driver, Effect},
    id, next_revision,
};
use protocol::{
    agent::{BOOT_ID, Input},
    ledger::incident::Fact,
    record::Record,
    types::{
        incident_state::IncidentState::{HandedOver, Resolved},
        verdict::Verdict,
    },
};

/// A gentle and a drastic step. `on` and `restart` are more keys for the trigger and the first step.
fn runbook(on: &str, restart: &str) -> String {
    format!(
        "[[runbook]]\nname = 'fix'\non = {{ check = 'web'{on} }}\n\
         [[runbook.step]]\nname = 'restart'\nrun = 'true'\n{restart}\n\
         [[runbook.step]]\nname = 'reboot'\nrun = 'true'\n{CALL}"
    )
}

/// The steps of this mesh return at once, and repair nothing by themselves.
fn slow(mut mesh: Driver) -> Driver {
    mesh.effects = ["restart", "reboot"].map(|step| (step.to_owned(), Effect::InVain)).into();
    mesh.pass(2_000);
    mesh
}

fn restarted(mesh: &mut Driver) {
    let before = mesh.steps().len();
    mesh.fails(2);
    mesh.until("a step runs", |mesh| mesh.steps().len() > before);
}

fn resolution(mesh: &Driver) -> &str {
    let mut facts = mesh.incident().timeline.iter().map(|line| &line.fact);
    let reason =
        facts.find_map(|fact| if let Fact::Resolved(why) = fact { Some(why) } else { None });
    reason.expect("it is resolved")
}

#[test]
fn service_that_needs_25_seconds_is_resolved_by_the_first_step() {
    let rare = WEB.replace("every = \"1s\"", "every = \"1m\"");
    let mut mesh = slow(Driver::with(3, &format!("{rare}{}", runbook("", ""))));
    restarted(&mut mesh);
    mesh.pass(25_000);
    mesh.host(2).verdict = Verdict::Pass;
    mesh.pass(4_000);
    assert_eq!(resolution(&mesh), "check \"web\" passes again after step \"restart\"");
    assert_eq!(mesh.steps(), ["restart"]);
    assert!(mesh.messages().is_empty());
}

#[test]
fn next_step_follows_after_30_seconds_or_at_once_after_a_failure() {
    let mut mesh = slow(Driver::with(3, &format!("{WEB}{}", runbook("", ""))));
    mesh.effects.insert("reboot".to_owned(), Effect::Fails);
    restarted(&mut mesh);
    mesh.pass(29_000);
    assert_eq!(mesh.steps(), ["restart"]);
    mesh.pass(2_000);
    assert_eq!(mesh.steps(), ["restart", "reboot"]);
    assert_eq!(mesh.incident().state, HandedOver);

    mesh.host(2).verdict = Verdict::Pass;
    mesh.until_state(1, Resolved);
    assert!(resolution(&mesh).ends_with("but not because of step \"reboot\", which had failed"));
}

#[test]
fn written_zero_keeps_its_meaning_also_after_an_upgrade() {
    for (settle, steps) in [("settle = '0s'", 2), ("", 1)] {
        let text = format!("{WEB}{}", runbook("", settle));
        let mut upgraded = Mesh::of(3);
        upgraded.documents(&text).unwrap();
        upgraded.upgrade();
        let new = Mesh::newest(3, &text);
        assert_eq!(upgraded.ledger.documents().documents(), new.ledger.documents().documents());
        let mut mesh = slow(Driver::from_mesh(upgraded, 3));
        restarted(&mut mesh);
        mesh.pass(1_000);
        assert_eq!(mesh.steps().len(), steps, "{settle}");
    }
}

#[test]
fn older_format_reads_documents_as_its_release_does() {
    let (mut unset, mut zero) = (Mesh::of(3), Mesh::of(3));
    unset.documents(&format!("{WEB}{}", runbook("", ""))).unwrap();
    zero.documents(&format!("{WEB}{}", runbook("", "settle = '0s'"))).unwrap();
    assert_eq!(unset.ledger.documents().documents(), zero.ledger.documents().documents());

    let bundle = next_revision(&zero.ledger, &runbook(", start_delay = '1m'", ""));
    let refusal = zero.refused(1, Record::DocumentsApplied { bundle }).to_string();
    assert!(refusal.contains("\"start_delay\" does not exist in format 4"), "{refusal}");
}

#[test]
fn step_that_was_followed_by_a_late_recovery_runs_again() {
    let one_step = runbook("", "").replace("[[runbook.step]]\nname = 'reboot'\nrun = 'true'\n", "");
    let mut mesh = slow(Driver::with(3, &format!("{WEB}{one_step}")));
    restarted(&mut mesh);
    mesh.until_state(1, HandedOver);
    mesh.pass(15_000);
    mesh.host(2).verdict = Verdict::Pass;
    mesh.until_state(1, Resolved);
    assert!(
        resolution(&mesh).ends_with("\"restart\" had not helped in time"),
        "{}",
        resolution(&mesh)
    );
    restarted(&mut mesh);
    assert_eq!(mesh.steps(), ["restart", "restart"]);
}

const UNIT: &str = "[[check]]\nname = 'web'\nunit = 'db.service'\nevery = '1s'\n";

#[test]
fn unit_that_starts_is_not_repaired_but_reported_in_the_end() {
    let mut mesh = slow(Driver::with(3, &format!("{UNIT}{}", runbook("", ""))));
    mesh.host(2).verdict = Verdict::Warn;
    mesh.pass(590_000);
    assert!(mesh.ledger.incidents().is_empty());
    mesh.until("a message", |mesh| !mesh.messages().is_empty());
    assert!(mesh.messages()[0].contains("it is still starting"), "{:?}", mesh.messages());
    assert!(mesh.steps().is_empty());
}

#[test]
fn next_step_waits_while_systemd_starts_the_unit_of_the_check_or_of_its_parent() {
    let child = format!("{WEB}depends_on = ['unit']\n{}", UNIT.replace("'web'", "'unit'"));
    for (checks, unit) in [(UNIT, "web"), (&child, "unit")] {
        let mut mesh = slow(Driver::with(3, &format!("{checks}{}", runbook("", ""))));
        mesh.host(2).findings.insert("unit".to_owned(), Verdict::Pass);
        restarted(&mut mesh);
        mesh.host(2).findings.insert(unit.to_owned(), Verdict::Warn);
        mesh.pass(200_000);
        assert_eq!(mesh.incident().held.as_ref().map(|held| held.word()), Some("still-starting"));
        mesh.host(2).findings.clear();
        mesh.host(2).verdict = Verdict::Pass;
        mesh.until_state(1, Resolved);
        assert_eq!(mesh.steps(), ["restart"]);
    }
}

/// Starts the agent of host 2 in this boot, while its service is down.
fn start_in(mesh: &mut Driver, boot: &str) {
    mesh.fails(2);
    mesh.restart(2);
    mesh.tell(2, Input::Facts([(BOOT_ID.to_owned(), boot.to_owned())].into()));
}

#[test]
fn service_gets_time_after_a_boot_until_its_first_pass() {
    for (on, boot, seconds) in [
        ("", "second", 120),
        ("", "first", 0),
        (", start_delay = '5m'", "first", 300),
        (", start_delay = '0s'", "second", 0),
    ] {
        let mut booted = Mesh::newest(3, &format!("{WEB}{}", runbook(on, "")));
        booted.done(2, Record::HostRebooted { peer: id(2), boot_id: "first".to_owned() });
        let mut mesh = slow(Driver::from_mesh(booted.clone(), 3));
        let began = mesh.now;
        start_in(&mut mesh, boot);
        mesh.until("a step runs", |mesh| !mesh.steps().is_empty());
        assert!((seconds..seconds + 3).contains(&((mesh.now - began) / 1_000)), "{on} {boot}");

        let mut mesh = slow(Driver::from_mesh(booted, 3));
        start_in(&mut mesh, boot);
        mesh.host(2).verdict = Verdict::Pass;
        mesh.pass(3_000);
        mesh.fails(2);
        mesh.pass(2_000);
        assert_eq!(mesh.steps(), ["restart"], "a later failure does not wait");
    }
}
