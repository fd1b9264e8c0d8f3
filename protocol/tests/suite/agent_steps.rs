//! Options of a step: retries, verification, undo, approval and sequences.

use crate::common::{
    CALL, Mesh, WEB,
    driver::{Driver, Effect},
};
use protocol::{
    agent::{Input, Output},
    explain::{self, dry_run::plan},
    record::{Record, operator_command::Action},
    types::{
        incident_state::IncidentState,
        outcome::{Outcome, Part},
        refusal::Refusal,
        time::Timestamp,
        verdict::Verdict,
    },
};

/// One runbook for the check of the tests, with these extra lines and these steps.
fn documents(runbook: &str, steps: &str) -> String {
    format!(
        r#"
{WEB}
[[runbook]]
name = "restart-web"
on = {{ check = "web" }}
cooldown = "0s"
{runbook}
{steps}

{CALL}"#
    )
}

fn step(name: &str, lines: &str) -> String {
    format!("[[runbook.step]]\nname = \"{name}\"\nrun = \"{name}\"\ntimeout = \"10s\"\n{lines}\n")
}

fn state(driver: &Driver) -> Option<IncidentState> {
    driver.ledger.incidents().values().last().map(|incident| incident.state)
}

fn steps(driver: &Driver) -> Vec<String> {
    driver.executed().into_iter().map(|(_, step)| step).collect()
}

fn order(driver: &mut Driver, action: Action) -> Result<(), Refusal> {
    let at = crate::common::at(driver.now + 60_000);
    let order = crate::common::ordered(driver.index + 50_000, at, action);
    driver.write(Record::Ordered { order }).map(|_| ())
}

fn held(driver: &Driver) -> Option<Refusal> {
    driver.ledger.incidents().values().last().and_then(|incident| incident.held.clone())
}

#[test]
fn failed_step_is_retried_with_exponential_backoff() {
    let text = documents("", &step("restart", "retries = 2\nbackoff = \"10s\""));
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("restart".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    let attempts = &driver.incident().attempts;
    assert_eq!(attempts.len(), 3);
    let wait = |n: usize| attempts[n].assigned_at.since(attempts[n - 1].ended_at.expect("ended"));
    assert!(
        wait(1) >= crate::common::seconds(10) && wait(1) < crate::common::seconds(12),
        "{:?}",
        wait(1)
    );
    assert!(
        wait(2) >= crate::common::seconds(20) && wait(2) < crate::common::seconds(22),
        "{:?}",
        wait(2)
    );
}

#[test]
fn check_that_passes_before_a_retry_resolves_the_incident() {
    let text = documents("", &step("restart", "retries = 5\nbackoff = \"30s\""));
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("restart".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("tried", |driver| !driver.executed().is_empty());
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(driver.executed().len(), 1);
}

#[test]
fn failed_verification_undoes_the_step_and_runs_the_next() {
    let text = documents(
        "",
        &(step("restart", "verify = \"look\"\nundo = \"back\"") + &step("reinstall", "")),
    );
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.effects.insert("verify restart".to_owned(), Effect::Fails);
    driver.effects.insert("undo restart".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(steps(&driver), ["restart", "verify restart", "undo restart", "reinstall"]);
    let parts: Vec<Part> = driver.incident().attempts.iter().map(|attempt| attempt.part).collect();
    assert_eq!(parts, [Part::Act, Part::Verify, Part::Undo, Part::Act]);
}

#[test]
fn passing_check_does_not_resolve_an_incident_before_verification() {
    let text = documents("", &step("restart", "verify = \"look\""));
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("verify restart".to_owned(), Effect::Hangs);
    driver.fails(2);
    driver.until("verifying", |driver| driver.executed().len() == 2);
    driver.pass(5_000);
    assert_eq!(
        state(&driver),
        Some(IncidentState::Acting),
        "the check passes, the verification has not"
    );
    assert_eq!(driver.hosts[&2].verdict, Verdict::Pass);
}

#[test]
fn cooldown_starts_when_the_undo_ends() {
    let text = documents("repeat = { within = \"0s\" }", &step("restart", "undo = \"back\""));
    let mut driver = Driver::with(3, &text.replace("cooldown = \"0s\"", "cooldown = \"60s\""));
    driver.effects.insert("restart".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("it is being taken back", |driver| driver.executed().len() == 2);
    driver.pass(5_000);
    let (incident, now) = (driver.incident().id, Timestamp::from_millis(driver.now));
    let report = crate::common::ended(Outcome::Succeeded);
    driver.tell(2, Input::Finished { incident, attempt: 2, report });
    driver.until("a person is called", |driver| state(driver) == Some(IncidentState::HandedOver));
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.fails(2);
    driver.until("held", |driver| {
        let last = driver.ledger.incidents().values().last();
        last.is_some_and(|incident| incident.held.is_some())
    });
    let held = driver.ledger.incidents().values().last().and_then(|incident| incident.held.clone());
    let Some(Refusal::CoolDown { until, .. }) = held else { panic!("{held:?}") };
    assert!(until >= now.plus(std::time::Duration::from_secs(60)), "{until} {now}");
}

#[test]
fn failed_undo_stops_the_runbook_and_notifies_a_person() {
    let text = documents("", &(step("restart", "undo = \"back\"") + &step("reinstall", "")));
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("restart".to_owned(), Effect::Fails);
    driver.effects.insert("undo restart".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("held", |driver| matches!(held(driver), Some(Refusal::UndoFailed { .. })));
    driver.pass(30_000);
    assert_eq!(steps(&driver), ["restart", "undo restart"], "nothing is done any more");
    assert_eq!(driver.count(|output| matches!(output, Output::Notify { .. })), 1);
}

#[test]
fn step_runs_only_after_approval() {
    let text = documents("", &step("restart", "approve = { within = \"1m\" }"));
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("asked", |driver| matches!(held(driver), Some(Refusal::AwaitingApproval { .. })));
    driver.pass(20_000);
    assert!(driver.executed().is_empty());
    assert_eq!(driver.count(|output| matches!(output, Output::Notify { .. })), 1, "asked once");
    let incident = driver.incident().id;
    order(&mut driver, Action::Approve { incident }).expect("approved");
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(steps(&driver), ["restart"]);
    let again = order(&mut driver, Action::Approve { incident });
    assert!(matches!(again, Err(Refusal::IncidentOver { .. })), "{again:?}");
}

#[test]
fn denied_or_unanswered_approval_request_is_handed_over_to_a_person() {
    for answer in [true, false] {
        let text = documents("", &step("restart", "approve = { within = \"1m\" }"));
        let mut driver = Driver::with(3, &text);
        driver.fails(2);
        driver.until("asked", |d| matches!(held(d), Some(Refusal::AwaitingApproval { .. })));
        let incident = driver.incident().id;
        if answer {
            let reason = "not now".to_owned();
            order(&mut driver, Action::Deny { incident, reason }).expect("denied");
        }
        driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
        driver.pass(120_000);
        assert!(driver.executed().is_empty());
        let late = order(&mut driver, Action::Approve { incident });
        assert!(matches!(late, Err(Refusal::NothingToApprove { .. })), "{late:?}");
    }
}

#[test]
fn only_named_operators_may_approve() {
    let text = documents("", &step("restart", "approve = { by = [\"0123456789\"] }"));
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("asked", |driver| matches!(held(driver), Some(Refusal::AwaitingApproval { .. })));
    let incident = driver.incident().id;
    assert_eq!(order(&mut driver, Action::Approve { incident }), Err(Refusal::NotApprover));
    let key = data_encoding::HEXLOWER.encode(&crate::common::operator().verifying_key().to_bytes());
    let text =
        documents("", &step("restart", &format!("approve = {{ by = [\"{}\"] }}", &key[..12])));
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("asked", |driver| matches!(held(driver), Some(Refusal::AwaitingApproval { .. })));
    let incident = driver.incident().id;
    assert_eq!(order(&mut driver, Action::Approve { incident }), Ok(()));
}

#[test]
fn ask_mode_asks_once_per_incident_and_shadow_mode_runs_nothing() {
    let two = step("restart", "") + &step("reinstall", "");
    let mut driver = Driver::with(3, &documents("mode = \"ask\"", &two));
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("asked", |driver| matches!(held(driver), Some(Refusal::AwaitingApproval { .. })));
    let incident = driver.incident().id;
    order(&mut driver, Action::Approve { incident }).expect("approved");
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(steps(&driver), ["restart", "reinstall"]);

    let mut driver = Driver::with(3, &documents("mode = \"shadow\"", &two));
    driver.fails(2);
    driver.until("held", |driver| matches!(held(driver), Some(Refusal::Shadow { .. })));
    driver.pass(30_000);
    assert!(driver.executed().is_empty());
    assert_eq!(driver.count(|output| matches!(output, Output::Notify { .. })), 0);
}

#[test]
fn sequence_completes_despite_a_passing_check_and_a_leader_change() {
    let names = ["drain", "request", "wait", "reinstall", "verify it", "undrain"];
    let text: String = names
        .iter()
        .map(|name| match *name {
            "wait" => step(name, "by = \"leader\"\nevery = \"10s\"\nwithin = \"2h\""),
            "reinstall" => step(name, ""),
            _ => step(name, "by = \"leader\""),
        })
        .collect();
    let mut driver = Driver::with(4, &documents("sequence = true", &text));
    for step in names {
        driver.effects.insert(step.to_owned(), Effect::InVain);
    }
    driver.effects.insert("wait".to_owned(), Effect::Fails);
    driver.effects.insert("reinstall".to_owned(), Effect::Heals);
    driver.fails(2);
    driver.until("waiting", |driver| driver.executed().len() >= 5);
    // The leader dies in the middle of the workflow.
    driver.kill(1);
    driver.elect(3);
    driver.pass(60_000);
    driver.effects.insert("wait".to_owned(), Effect::InVain);
    driver.until("resolved", |driver| {
        driver
            .ledger
            .incidents()
            .values()
            .next()
            .is_some_and(|i| i.state == IncidentState::Resolved)
    });
    let mut done = steps(&driver);
    let polls = done.iter().filter(|step| *step == "wait").count();
    assert!(polls > 5, "it asked again and again: {polls}");
    done.dedup();
    assert_eq!(done, names, "each in its order, though the check passed before the end");
}

#[test]
fn failed_step_stops_a_sequence_and_a_person_takes_over() {
    let text = step("drain", "") + &step("reinstall", "") + &step("undrain", "");
    let mut driver = Driver::with(3, &documents("sequence = true", &text));
    driver.effects.insert("drain".to_owned(), Effect::InVain);
    driver.effects.insert("reinstall".to_owned(), Effect::Fails);
    driver.effects.insert("undrain".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    assert_eq!(steps(&driver), ["drain", "reinstall"]);
}

#[test]
fn interrupted_step_is_repeated_only_if_it_is_idempotent() {
    for (effect, executions) in [("idempotent", 2), ("once", 1)] {
        let text = documents("", &step("restart", &format!("effect = \"{effect}\"")));
        let mut driver = Driver::with(3, &text);
        driver.effects.insert("restart".to_owned(), Effect::Hangs);
        driver.fails(2);
        driver.until("executed", |driver| !driver.executed().is_empty());
        driver.effects.insert("restart".to_owned(), Effect::Heals);
        driver.restart(2);
        driver.fails(2);
        driver.pass(60_000);
        assert_eq!(driver.executed().len(), executions, "{effect}\n{}", driver.history());
        assert_eq!(driver.incident().attempts[0].outcome(), Some(Outcome::Unknown));
    }
}

#[test]
fn step_that_did_not_help_is_skipped_next_time_on_the_same_host() {
    let two = step("restart", "") + &step("reinstall", "");
    let mut driver = Driver::with(5, &documents("repeat = { times = 2, within = \"1h\" }", &two));
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(steps(&driver), ["restart", "reinstall"]);
    driver.fails(2);
    driver.until("again", |driver| driver.ledger.incidents().len() == 2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(steps(&driver), ["restart", "reinstall", "reinstall"], "the first is passed over");
    // A step that has helped only briefly, twice, is not repeated either.
    driver.fails(2);
    driver.until("a third", |driver| driver.ledger.incidents().len() == 3);
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    assert_eq!(driver.executed().len(), 3);
    // The limit counts each host separately.
    driver.fails(3);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(driver.executed()[3], (3, "restart".to_owned()));
}

#[test]
fn parameters_come_from_labels_and_a_missing_label_stops_the_step() {
    let text = documents(
        "",
        &format!(
            "[runbook.params.kind]\nfrom = \"label:role\"\npattern = \"[a-z]+\"\n\
             [runbook.params.retries]\ntype = \"number\"\ndefault = \"3\"\n{}",
            step("restart", "")
        ),
    );
    let mut driver = Driver::with(3, &text);
    driver.fails(2);
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    let order = driver.outputs.iter().find_map(|(_, _, output)| {
        if let Output::Execute(order) = output { Some(order.clone()) } else { None }
    });
    let variables = order.expect("executed").variables;
    assert_eq!(variables["HEARTEN_PARAM_KIND"], "web");
    assert_eq!(variables["HEARTEN_PARAM_RETRIES"], "3");

    let missing = text.replace("label:role", "label:shard");
    let mut driver = Driver::with(3, &missing);
    driver.fails(2);
    driver.until("held", |driver| matches!(held(driver), Some(Refusal::Parameter { .. })));
    driver.pass(20_000);
    assert!(driver.executed().is_empty());
}

#[test]
fn operator_can_run_a_runbook_without_its_trigger() {
    let text = documents("", &step("restart", ""));
    let mut driver = Driver::with(3, &text);
    let run = |peer: u64| Action::RunRunbook {
        runbook: crate::common::name("restart-web"),
        peer: crate::common::id(peer),
        reason: "a new certificate".to_owned(),
    };
    driver.pass(2_000);
    order(&mut driver, run(2)).expect("ordered");
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    assert_eq!(driver.executed(), [(2, "restart".to_owned())]);
    order(&mut driver, Action::Freeze { reason: "stop".to_owned() }).expect("frozen");
    order(&mut driver, run(3)).expect("ordered");
    driver.until("held", |driver| matches!(held(driver), Some(Refusal::Frozen { .. })));
    assert_eq!(driver.executed().len(), 1, "the rules hold for operators as well");
}

#[test]
fn operator_run_is_refused_while_a_repair_of_the_host_is_running() {
    let text = documents("", &step("restart", ""));
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    driver.fails(2);
    driver.until("given out", |driver| !driver.executed().is_empty());
    let open = driver.incident().id;
    let (runbook, peer) = (crate::common::name("restart-web"), crate::common::id(2));
    let trial = plan(&driver.ledger, &runbook, peer, crate::common::at(driver.now));
    assert_eq!(trial.err(), Some(Refusal::AlreadyOpen { incident: open }));
    let run = |peer: u64| Action::RunRunbook {
        runbook: runbook.clone(),
        peer: crate::common::id(peer),
        reason: "faster".to_owned(),
    };
    let refused = order(&mut driver, run(2));
    assert_eq!(refused, Err(Refusal::AlreadyOpen { incident: open }));
    order(&mut driver, run(3)).expect("another host is another matter");
    // After the incident is handed over, an operator may run the runbook again.
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("restart".to_owned(), Effect::Fails);
    driver.fails(2);
    driver.until("handed-over", |driver| state(driver) == Some(IncidentState::HandedOver));
    order(&mut driver, run(2)).expect("ordered");
}

#[test]
fn step_is_on_hold_without_a_worker_and_refused_if_it_starts_too_late() {
    let mut driver = Driver::with(1, &documents("", &step("restart", "by = \"neighbor\"")));
    driver.fails(1);
    driver.until("held", |driver| matches!(held(driver), Some(Refusal::NoWorker { .. })));
    assert!(driver.executed().is_empty());

    let mut driver = Driver::with(3, &documents("", &step("restart", "")));
    driver.host(2).disk = false;
    driver.fails(2);
    driver.until("given out", |driver| {
        driver.ledger.incidents().values().any(|incident| !incident.attempts.is_empty())
    });
    // The disk confirms the start only after the deadline to begin.
    driver.pass(15_000);
    let incident = driver.incident().id;
    driver.tell(2, Input::StartRecorded { incident, attempt: 1 });
    driver.pass(1_000);
    let report = driver.incident().attempts[0].report.clone().expect("told");
    assert_eq!(report.outcome, Outcome::Refused);
    assert!(report.output.starts_with("too late"), "{}", report.output);
    assert!(driver.executed().is_empty());
}

#[test]
fn on_hold_reason_is_updated_when_it_changes() {
    let patch = "[[runbook]]\nname = \"patch\"\non = { operator = true }\n";
    let patch = format!("{patch}{}", step("patch", "settle = \"5m\""));
    let text = documents("", &step("restart", "")) + &patch;
    let mut driver = Driver::with(3, &text);
    driver.effects.insert("patch".to_owned(), Effect::InVain);
    driver.pass(2_000);
    let run = |runbook: &str| Action::RunRunbook {
        runbook: crate::common::name(runbook),
        peer: crate::common::id(2),
        reason: "trigger".to_owned(),
    };
    order(&mut driver, run("patch")).expect("ordered");
    driver.until("patched", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.tell_liveness(2, false);
    order(&mut driver, run("restart-web")).expect("ordered");
    driver.until("nobody", |driver| matches!(held(driver), Some(Refusal::NoWorker { .. })));
    let now = |driver: &Driver| {
        let (incident, leader) =
            (driver.ledger.incidents().values().last(), Some(crate::common::id(1)));
        let at = crate::common::at(driver.now);
        explain::waiting(&driver.ledger, incident.expect("open"), leader, at).expect("waits").text
    };
    assert!(now(&driver).starts_with("no host can run the step"), "{}", now(&driver));
    driver.tell_liveness(2, true);
    driver.until("settling", |driver| matches!(held(driver), Some(Refusal::Settling { .. })));
    assert!(now(&driver).starts_with("settling"), "{}", now(&driver));
    let lines = driver.log.len();
    driver.pass(60_000);
    assert_eq!(driver.log.len(), lines, "it is said once");
}

#[test]
fn approval_request_survives_a_brief_silence_of_the_host() {
    let mut driver = Driver::with(3, &documents("", &step("restart", "approve = true")));
    driver.fails(2);
    driver.until("asked", |driver| matches!(held(driver), Some(Refusal::AwaitingApproval { .. })));
    driver.tell_liveness(2, false);
    driver.until("nobody", |driver| matches!(held(driver), Some(Refusal::NoWorker { .. })));
    driver.tell_liveness(2, true);
    driver.pass(5_000);
    let at = crate::common::at(driver.now);
    let waits = explain::waiting(&driver.ledger, driver.incident(), Some(crate::common::id(1)), at);
    let text = waits.expect("waits").text;
    assert!(text.contains("waits for approval until"), "{text}");
}

#[test]
fn incident_waits_for_approval_only_once_it_can_be_given() {
    let mut mesh = Mesh::newest(3, &documents("", &step("restart", "approve = true")));
    let incident = mesh.open(2);
    let code = |mesh: &Mesh| {
        let (leader, at) = (Some(crate::common::id(1)), crate::common::at(mesh.now));
        explain::waiting(&mesh.ledger, mesh.incident(incident), leader, at).expect("waits").code
    };
    assert_eq!(code(&mesh), "leader");
    let refusal = mesh.assign_refused(incident, 2);
    mesh.done(1, Record::Held { incident, refusal, edit: None });
    assert_eq!(code(&mesh), "awaiting-approval");
}
