//! Agentless hosts: only the host's own surgeon runs its repairs.

use crate::common::{driver::Driver, id};
use protocol::{
    agent::{Output, surgeon_script::Operation},
    document::agentless_host::hash_of as hash_of_surgeon,
    ledger::{self, agentless_hosts::hash_of, incident::Incident},
    record::{Record, attempt_report::AttemptReport},
    types::{
        alert::{Alert, AlertEvent},
        id::PeerId,
        incident_state::IncidentState,
        outcome::Outcome,
        refusal::Refusal,
        time::Timestamp,
    },
};
use std::collections::BTreeMap;

const SURGEON: &str = "old-db.7Jq2";

fn documents(runbook: &str) -> String {
    let hash = data_encoding::HEXLOWER.encode(&hash_of_surgeon(SURGEON));
    format!(
        r#"
[[check]]
name  = "database"
alert = {{ alertname = "DatabaseDown" }}
where = {{ role = "db" }}

[[agentless]]
name = "old-db"
labels         = {{ role = "db", unit = "it's 5" }}
surgeon_sha256 = "{hash}"
claim_within   = "2m"

[[runbook]]
name     = "restart-database"
on       = {{ check = "database" }}
cooldown = "0s"
{runbook}
"#
    )
}

const RESTART: &str = r#"
[[runbook.step]]
name    = "restart"
run     = "systemctl restart db"
timeout = "30s"
"#;

fn mesh(runbook: &str) -> Driver {
    Driver::with(3, &documents(runbook))
}

fn alert(at: u64) -> Alert {
    let labels = [("alertname", "DatabaseDown"), ("host", "old-db")];
    let labels = labels.map(|(key, value)| (key.to_owned(), value.to_owned()));
    Alert::new(BTreeMap::from(labels), "no answer", Timestamp::from_millis(at), None)
        .expect("it is an alert")
}

fn fires(driver: &mut Driver) {
    let words = vec![AlertEvent::Fires(alert(driver.now))];
    driver.write(Record::AlertEventsReceived { words }).expect("it is taken");
}

fn ends(driver: &mut Driver) {
    let at = Timestamp::from_millis(driver.now);
    let words = vec![AlertEvent::Ended { alert: alert(0).id(), starts_at: Some(at), at }];
    driver.write(Record::AlertEventsReceived { words }).expect("it is taken");
}

fn agentless_host(driver: &Driver) -> PeerId {
    driver.hosts[&2].agent.context().agentless_host_of(SURGEON).expect("an agentless host")
}

/// Returns the operation that peer `n` would hand to the surgeon.
fn asks(driver: &Driver, n: u64) -> Result<Option<Operation>, Refusal> {
    driver.hosts[&n].agent.operation_for(agentless_host(driver), driver.clock(n))
}

/// Peer `n` claims the waiting operation under the id `operation`.
fn claims(driver: &mut Driver, n: u64, operation: u64) -> ledger::outcome::Outcome {
    let asked = asks(driver, n).expect("nothing holds it back").expect("something waits");
    claims_this(driver, n, &asked, operation)
}

fn claims_this(
    driver: &mut Driver,
    n: u64,
    asked: &Operation,
    operation: u64,
) -> ledger::outcome::Outcome {
    let record = Record::Claimed {
        incident: asked.incident,
        attempt: asked.attempt,
        operation: hash_of(operation),
    };
    by(driver, n, record)
}

fn by(driver: &mut Driver, n: u64, record: Record) -> ledger::outcome::Outcome {
    let at = Timestamp::from_millis(driver.now);
    let entry = protocol::record::Entry { at, by: id(n), term: driver.term, record };
    ledger::record_limits::may_forward(id(n), &entry).expect("a fact of its own");
    let (_, outcome) = driver.commit(entry);
    driver.settle();
    outcome
}

fn reports(
    driver: &mut Driver,
    n: u64,
    operation: u64,
    outcome: Outcome,
) -> ledger::outcome::Outcome {
    let finished_at = Timestamp::from_millis(driver.now);
    let report = AttemptReport {
        outcome,
        exit_code: None,
        started_at: None,
        finished_at,
        output: "as it was".to_owned(),
    };
    by(driver, n, Record::Operated { operation, report })
}

fn assigned(driver: &mut Driver, attempts: usize) {
    driver.until("assigned", |driver| {
        let last = driver.ledger.incidents().values().last();
        last.is_some_and(|incident| {
            incident.attempts.len() == attempts && incident.in_flight().is_some()
        })
    });
}

fn last_outcome(incident: &Incident) -> Option<Outcome> {
    incident.last_attempt().and_then(|attempt| attempt.outcome())
}

#[test]
fn surgeon_gets_an_old_variable_only_if_the_step_may_read_it() {
    for (run, gets_it) in
        [("echo $HEARTEN_PEER", true), ("/opt/restart", true), ("systemctl restart db", false)]
    {
        let mut driver = mesh(&RESTART.replace("systemctl restart db", run));
        fires(&mut driver);
        assigned(&mut driver, 1);
        let script = asks(&driver, 3).expect("it may").expect("it waits").script;
        assert_eq!(script.contains("export HEARTEN_PEER='old-db'"), gets_it, "{script}");
    }
}

#[test]
fn agentless_host_is_repaired_only_by_its_surgeon() {
    let mut driver = mesh(RESTART);
    assert_eq!(asks(&driver, 2), Ok(None), "nothing is wrong");
    fires(&mut driver);
    assigned(&mut driver, 1);
    let incident = driver.incident();
    assert_eq!(incident.peer, agentless_host(&driver));
    let operation = asks(&driver, 3).expect("it may").expect("it waits");
    for line in
        ["export HEARTEN_HOST='old-db'", "HEARTEN_LABEL_UNIT='it'\\''s 5'", "timeout -k 5 30"]
    {
        assert!(operation.script.contains(line), "{line}: {}", operation.script);
    }
    assert_eq!(claims(&mut driver, 3, 77), Ok(ledger::outcome::Effect::Done));
    assert_eq!(asks(&driver, 2), Ok(None), "it is handed over once");
    driver.pass(5_000);
    assert_eq!(reports(&mut driver, 2, 77, Outcome::Succeeded), Ok(ledger::outcome::Effect::Done));
    assert_eq!(last_outcome(driver.incident()), Some(Outcome::Succeeded));
    let report = driver.incident().attempts[0].report.clone().expect("a report");
    let took = report.started_at.map(|started| report.finished_at.since(started).as_secs());
    assert_eq!(took, Some(5), "from when it was handed over");
    ends(&mut driver);
    driver.until("resolved", |driver| driver.incident().state == IncidentState::Resolved);
    let nobody = driver.count(|output| matches!(output, Output::Execute(_)));
    assert_eq!(nobody, 0, "no host runs it");
    // A repeated report gets the same answer as the first one and changes nothing.
    assert_eq!(reports(&mut driver, 1, 77, Outcome::Failed), Ok(ledger::outcome::Effect::Done));
    assert_eq!(last_outcome(driver.incident()), Some(Outcome::Succeeded));
}

#[test]
fn second_claim_for_the_same_attempt_is_refused() {
    let mut driver = mesh(RESTART);
    fires(&mut driver);
    assigned(&mut driver, 1);
    let both = asks(&driver, 2).expect("it may").expect("it waits");
    assert_eq!(claims_this(&mut driver, 2, &both, 1), Ok(ledger::outcome::Effect::Done));
    // The first answer was lost on its way to peer 2, so it repeats the same claim.
    assert_eq!(claims_this(&mut driver, 2, &both, 1), Ok(ledger::outcome::Effect::Done));
    let incident = driver.incident().id;
    let second = claims_this(&mut driver, 3, &both, 2);
    assert_eq!(second, Err(Refusal::Claimed { incident, attempt: 1 }));
    // Only the claimant may report an outcome.
    assert_eq!(reports(&mut driver, 3, 2, Outcome::Succeeded), Err(Refusal::NoSuchOperation));
    let unknown = reports(&mut driver, 2, 1, Outcome::Unknown);
    assert!(matches!(unknown, Err(Refusal::WrongState { .. })), "{unknown:?}");
    assert_eq!(last_outcome(driver.incident()), None);
}

#[test]
fn incident_is_on_hold_if_the_surgeon_never_reports() {
    let mut driver = mesh(RESTART);
    fires(&mut driver);
    assigned(&mut driver, 1);
    driver.pass(60_000);
    assert_eq!(claims(&mut driver, 2, 5), Ok(ledger::outcome::Effect::Done));
    driver.until("given up", |driver| last_outcome(driver.incident()).is_some());
    assert_eq!(last_outcome(driver.incident()), Some(Outcome::Unknown));
    driver.pass(600_000);
    let held = driver.incident().held.clone();
    assert!(matches!(held, Some(Refusal::UnknownOutcome { attempt: 1, .. })), "{held:?}");
    assert_eq!(driver.incident().attempts.len(), 1, "it is not given out again");
    // A late report still replaces the unknown outcome.
    assert_eq!(reports(&mut driver, 3, 5, Outcome::Failed), Ok(ledger::outcome::Effect::Done));
    assert_eq!(last_outcome(driver.incident()), Some(Outcome::Failed));
}

#[test]
fn retry_after_an_unknown_outcome_needs_a_new_claim() {
    let mut driver = mesh(&("on_unknown = \"retry\"\n".to_owned() + RESTART));
    fires(&mut driver);
    assigned(&mut driver, 1);
    assert_eq!(claims(&mut driver, 2, 5), Ok(ledger::outcome::Effect::Done));
    assigned(&mut driver, 2);
    let operation = asks(&driver, 1).expect("it may").expect("it waits");
    assert_eq!(operation.attempt, 2);
    // The operation id of the first attempt cannot claim the second attempt.
    let claimed = claims(&mut driver, 1, 5);
    assert!(matches!(claimed, Err(Refusal::Claimed { .. })), "{claimed:?}");
    assert_eq!(claims(&mut driver, 1, 6), Ok(ledger::outcome::Effect::Done));
}

#[test]
fn step_that_no_surgeon_claims_is_refused_and_the_next_step_runs() {
    let more = "\n[[runbook.step]]\nname = \"power\"\nby = \"neighbor\"\nrun = \"power-cycle\"\n";
    let mut driver = mesh(&(RESTART.to_owned() + more));
    driver.effects.insert("power".to_owned(), crate::common::driver::Effect::InVain);
    fires(&mut driver);
    assigned(&mut driver, 1);
    let waiting = asks(&driver, 2).expect("it may").expect("it waits");
    driver.pass(130_000);
    let incident = driver.incident();
    assert_eq!(incident.attempts[0].outcome(), Some(Outcome::Refused), "{}", driver.history());
    let late = claims_this(&mut driver, 2, &waiting, 9);
    assert!(matches!(late, Err(Refusal::WrongState { .. })), "{late:?}");
    driver.until("climbed", |driver| !driver.executed().is_empty());
    assert_eq!(driver.executed()[0].1, "power");
}

#[test]
fn repair_is_withdrawn_if_the_alert_ends_before_it_is_claimed() {
    let mut driver = mesh(RESTART);
    fires(&mut driver);
    assigned(&mut driver, 1);
    driver.pass(1_000);
    ends(&mut driver);
    driver.until("resolved", |driver| driver.incident().state == IncidentState::Resolved);
    assert_eq!(driver.incident().attempts[0].outcome(), Some(Outcome::Refused));
    assert_eq!(asks(&driver, 2), Ok(None));
}

#[test]
fn surgeon_gets_no_repair_while_frozen_or_without_a_trusted_signature() {
    let mut driver = mesh(RESTART);
    fires(&mut driver);
    assigned(&mut driver, 1);
    let waiting = asks(&driver, 2).expect("it may").expect("it waits");
    let mut trust = crate::common::trust();
    trust.operators.clear();
    driver.configure(3, trust, protocol::agent::LocalPolicy::default());
    driver.settle();
    assert!(matches!(asks(&driver, 3), Err(Refusal::NotSigned { .. })), "{:?}", asks(&driver, 3));
    let freeze =
        protocol::record::operator_command::Action::Freeze { reason: "hands off".to_owned() };
    let order = crate::common::ordered(7, Timestamp::from_millis(u64::MAX / 2), freeze);
    driver.write(Record::Ordered { order }).expect("an order that is taken");
    assert!(matches!(asks(&driver, 2), Err(Refusal::Frozen { .. })));
    let claimed = claims_this(&mut driver, 2, &waiting, 4);
    assert!(matches!(claimed, Err(Refusal::Frozen { .. })), "{claimed:?}");
}

#[test]
fn step_that_a_surgeon_cannot_run_is_skipped_with_a_reason() {
    for keys in [
        "http = { url = 'http://t/' }",
        "run = 'true'\nuser = 'nobody'",
        "run = 'true'\nsecrets = { A = 'secret:a' }",
    ] {
        let mut driver = mesh(&format!("\n[[runbook.step]]\nname = 'ticket'\n{keys}\n{RESTART}"));
        fires(&mut driver);
        assigned(&mut driver, 1);
        let skipped = driver.records().into_iter().find_map(|record| {
            if let Record::Skipped { refusal, .. } = record { Some(refusal.clone()) } else { None }
        });
        let step = "ticket".to_owned();
        assert_eq!(skipped, Some(Refusal::NotForSurgeons { step }), "{}", driver.history());
    }
}

#[test]
fn agentless_host_is_not_a_member_and_keeps_its_id_until_removed() {
    let driver = mesh(RESTART);
    let roster = driver.ledger.roster();
    assert_eq!((roster.members().count(), roster.running().count()), (3, 3));
    assert_eq!((roster.agentless_hosts().count(), roster.hosts().count()), (1, 4));
    assert!(roster.by_name("old-db").is_some_and(|(id, _)| roster.is_agentless(id)));
    let mut mesh = crate::common::Mesh::of(3);
    mesh.documents(&documents(RESTART)).expect("valid");
    let agentless_host = |mesh: &crate::common::Mesh| {
        mesh.ledger.roster().agentless_hosts().next().map(|(id, _)| id)
    };
    let first = agentless_host(&mesh).expect("an agentless host");
    mesh.documents(&documents(RESTART).replace("\"2m\"", "\"3m\"")).expect("valid");
    assert_eq!(agentless_host(&mesh), Some(first));
    // An operator cannot remove an agentless host as a peer, and no peer can take its name.
    let remove = protocol::record::operator_command::Action::RemovePeer { peer: first };
    let order = crate::common::ordered(8, Timestamp::from_millis(u64::MAX / 2), remove);
    let refused = mesh.apply(1, Record::Ordered { order });
    assert!(matches!(refused, Err(Refusal::IsAgentless { .. })), "{refused:?}");
    let taken = mesh.documents(&documents(RESTART).replace("old-db\"\nlabels", "web-2\"\nlabels"));
    assert!(matches!(taken, Err(Refusal::NameTaken { .. })), "{taken:?}");
    mesh.documents("[[remove]]\nkind = \"agentless\"\nname = \"old-db\"\n").expect("valid");
    assert_eq!(agentless_host(&mesh), None);
    mesh.documents(&documents(RESTART)).expect("valid");
    assert!(agentless_host(&mesh).is_some_and(|id| id != first), "an id is never given again");
}

#[test]
fn claimed_attempt_cannot_be_withdrawn_and_late_claim_is_refused() {
    let mut driver = mesh(RESTART);
    fires(&mut driver);
    assigned(&mut driver, 1);
    let waiting = asks(&driver, 2).expect("it may").expect("it waits");
    let incident = driver.incident().id;
    let withdrawn = Record::Withdrawn { incident, attempt: 1, reason: "trigger".to_owned() };
    // No leader withdraws the attempt here, but the claim is refused because it is too late.
    let mut late = driver.ledger.clone();
    let at = Timestamp::from_millis(driver.now + 121_000);
    let claim = Record::Claimed { incident, attempt: 1, operation: hash_of(3) };
    let entry = protocol::record::Entry { at, by: id(2), term: driver.term, record: claim };
    let position = protocol::record::Position { index: driver.index + 1, term: driver.term };
    let refused = late.apply(position, &entry);
    assert!(matches!(refused, Err(Refusal::TooLate { .. })), "{refused:?}");

    assert_eq!(claims_this(&mut driver, 2, &waiting, 3), Ok(ledger::outcome::Effect::Done));
    // A leader that has not seen the claim yet tries to withdraw the attempt.
    assert_eq!(driver.write(withdrawn), Err(Refusal::Claimed { incident, attempt: 1 }));
    assert_eq!(last_outcome(driver.incident()), None);
}
