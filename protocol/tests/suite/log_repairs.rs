//! A quiet log only proves a repair after a step that has succeeded.

use crate::common::{
    CALL,
    driver::{Driver, Effect},
};
use protocol::{
    agent::{Output, environment::LAST_REPAIR},
    types::{
        incident_state::IncidentState::{HandedOver, Resolved, Verifying},
        verdict::Verdict,
    },
};

const LOG: &str =
    "[[check]]\nname = 'errors'\nevery = '1s'\nlog = { path = '/log', matches = 'x' }\n";
const RUNBOOK: &str = "[[runbook]]\nname = 'fix'\non = { check = 'errors' }\n\
    [[runbook.step]]\nname = 'restart'\nrun = 'true'\nsettle = '20s'\n";

fn quiet_after(effect: Effect) -> Driver {
    let mut mesh = Driver::with(3, &format!("{LOG}{RUNBOOK}{CALL}"));
    mesh.effects.insert("restart".to_owned(), effect);
    mesh.fails(2);
    mesh.until_state(1, Verifying);
    mesh.host(2).verdict = Verdict::Pass;
    mesh.pass(15_000);
    assert_eq!(mesh.incident().state, Verifying);
    mesh
}

fn forgets_lines(mesh: &Driver) -> bool {
    mesh.outputs.iter().any(|(_, _, output)| {
        matches!(output, Output::RunCheck { variables, .. } if variables.contains_key(LAST_REPAIR))
    })
}

#[test]
fn quiet_time_after_a_good_step_resolves() {
    let mut mesh = quiet_after(Effect::Heals);
    mesh.pass(7_000);
    assert_eq!(mesh.incident().state, Resolved);
    assert!(forgets_lines(&mesh));
}

#[test]
fn line_that_returns_in_the_quiet_time_leads_to_the_next_step() {
    let mut mesh = quiet_after(Effect::Heals);
    mesh.fails(2);
    mesh.until_state(1, HandedOver);
    assert_eq!(mesh.ledger.incidents().len(), 1);
}

#[test]
fn quiet_log_after_a_failed_step_resolves_nothing() {
    let mut mesh = quiet_after(Effect::Fails);
    mesh.until_state(1, HandedOver);
    mesh.restart(2);
    mesh.pass(400_000);
    assert_eq!(mesh.incident().state, HandedOver);
    assert!(!forgets_lines(&mesh));
}

#[test]
fn incident_without_a_step_ends_when_its_lines_expire() {
    let mut mesh = Driver::with(3, LOG);
    mesh.fails(2);
    mesh.until("it is open", |mesh| mesh.ledger.open_incidents().count() == 1);
    mesh.host(2).verdict = Verdict::Pass;
    mesh.until_state(1, Resolved);
}
