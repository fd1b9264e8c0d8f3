//! The buttons of a message: which ones it gets, and whose taps count.

use crate::common::{
    calls::{explain, messages},
    driver::Driver,
    name,
};
use protocol::{
    agent::{
        Notification,
        chat_answers::{Button, Button::*, TapError},
    },
    record::{Record, chat_answer::ChatAnswer},
    story::{Next, Remedy},
    types::{report::CheckDetails, verdict::Verdict},
};

const KEY: &[u8] = b"token";
const ANNA: Option<u64> = Some(7);
const RESTART: &str = "run = 'restart', approve = true";
const UNDO: &str = "run = ['hearten', 'repair', 'undo'], approve = true";

fn asked(step: &str, keys: &str) -> (Driver, Notification) {
    let documents = format!(
        "check = [{{ name = 'shop', tcp = 'a:80', service = 'shop', every = '5s' }}]
        runbook = [{{ name = 'shop', on = {{ check = 'shop' }}, step = [{{ name = 'cure', {step} }}] }}]
        [[notifier]]\nname = 'ops'\nkind = 'telegram'\ntoken = 'secret:bot'\nchat = '7'\n{keys}"
    );
    let mut driver = Driver::with(3, &documents);
    driver.pass(15_000);
    driver
        .host(2)
        .details
        .insert("shop".to_owned(), CheckDetails { can_undo: true, ..Default::default() });
    driver.host(2).verdict = Verdict::Fail;
    driver.pass(60_000);
    let message = messages(&driver).remove(0);
    (driver, message)
}

fn buttons(driver: &mut Driver, message: &Notification) -> Vec<Button> {
    driver.host(1).agent.context().buttons(message, KEY).into_iter().map(|it| it.0).collect()
}

fn code_of(driver: &mut Driver, message: &Notification, button: Button) -> String {
    let all = driver.host(1).agent.context().buttons(message, KEY);
    all.into_iter().find(|it| it.0 == button).expect("the message has it").1
}

fn read(driver: &mut Driver, code: &str, user: Option<u64>) -> Result<ChatAnswer, TapError> {
    driver.host(1).agent.context().answer_of(&name("ops"), (code, user), KEY)
}

#[test]
fn tap_runs_the_step_once_and_the_audit_log_names_the_user() {
    let (mut driver, message) = asked(RESTART, "answers = ['7']");
    let code = code_of(&mut driver, &message, Approve);
    assert_eq!(read(&mut driver, &code, Some(8)), Err(TapError::Stranger(8)));
    assert_eq!(read(&mut driver, &code, None), Err(TapError::Invalid));
    // The code of one button is worthless for another.
    let denial = code_of(&mut driver, &message, Deny).replacen('d', "a", 1);
    assert_eq!(read(&mut driver, &denial, ANNA), Err(TapError::Invalid));
    let answer = read(&mut driver, &code, ANNA).expect("it is genuine");
    driver.write(Record::Answered(answer.clone().into())).expect("the question is open");
    driver.pass(30_000);
    assert_eq!(driver.steps(), ["cure"], "{}", driver.history());
    assert_eq!(read(&mut driver, &code, ANNA), Err(TapError::Invalid));
    assert!(driver.write(Record::Answered(answer.into())).is_err());
    let audit = format!("{:?}", driver.ledger.changes());
    assert_eq!(audit.matches("approved by Telegram user 7, through ops").count(), 1, "{audit}");
}

#[test]
fn tap_runs_the_step_once_although_agents_restart_in_its_middle() {
    let (mut driver, message) = asked(RESTART, "answers = ['7']");
    let code = code_of(&mut driver, &message, Approve);
    // The leader has read the tap, but not stored it. The chat delivers it again.
    read(&mut driver, &code, ANNA).expect("it is genuine");
    (1..=3).for_each(|host| driver.restart(host));
    driver.pass(15_000);
    assert!(driver.steps().is_empty(), "{}", driver.history());
    let answer = read(&mut driver, &code, ANNA).expect("the question is still open");
    driver.write(Record::Answered(answer.into())).expect("the question is open");
    driver.restart(1);
    driver.pass(30_000);
    assert_eq!(read(&mut driver, &code, ANNA), Err(TapError::Invalid));
    assert_eq!(driver.steps(), ["cure"], "{}", driver.history());
}

#[test]
fn denial_and_acknowledgement_run_nothing() {
    let (mut driver, message) = asked(RESTART, "answers = ['7']");
    let [approval, denial, ack] =
        [Approve, Deny, Acknowledge].map(|it| code_of(&mut driver, &message, it));
    for code in [&ack, &denial] {
        let answer = read(&mut driver, code, ANNA).expect("it is genuine");
        driver.write(Record::Answered(answer.into())).expect("it is news");
        driver.pass(5_000);
    }
    assert!(driver.incident().is_acknowledged() && driver.steps().is_empty());
    for code in [approval, denial, ack] {
        assert_eq!(read(&mut driver, &code, ANNA), Err(TapError::Invalid));
    }
}

#[test]
fn question_that_needs_a_key_or_is_not_shown_gets_no_button_to_approve() {
    for (step, keys, expected) in [
        (RESTART, "", &[][..]),
        (RESTART, "answers = ['7']", &[Approve, Deny, Acknowledge]),
        (RESTART, "answers = ['7']\ntext = '{host} is ill'", &[Deny, Acknowledge]),
        ("run = 'restart', approve = { by = ['anna'] }", "answers = ['7']", &[Acknowledge]),
        ("run = 'restart', approve = { command_line = true }", "answers = ['7']", &[Acknowledge]),
        // Its host has not said what it would undo.
        (UNDO, "answers = ['7']", &[Deny, Acknowledge]),
    ] {
        let (mut driver, message) = asked(step, keys);
        assert_eq!(buttons(&mut driver, &message), expected, "{step} {keys}");
    }
}

#[test]
fn button_of_an_undo_names_its_change_and_a_risk_takes_it_away() {
    let (mut driver, mut message) = asked(UNDO, "answers = ['7']");
    explain(&driver, &mut message, "a typo", "3fa9c1");
    let code = code_of(&mut driver, &message, Approve);
    assert_eq!(read(&mut driver, &code.replace("3fa9c1", "3fa9c2"), ANNA), Err(TapError::Invalid));
    assert!(read(&mut driver, &code, ANNA).is_ok());
    let ops = driver.ledger.documents().notifier(&name("ops")).expect("it was applied").clone();
    message.retell(&ops, |story| {
        let Some(Remedy::Undo(offer)) = &mut story.findings.remedy else { panic!("it has one") };
        offer.risks.push("That would open port 22".to_owned());
    });
    assert_eq!(buttons(&mut driver, &message), [Deny, Acknowledge]);
}

#[test]
fn restart_with_a_named_risk_needs_a_key() {
    let (mut driver, mut message) = asked(RESTART, "answers = ['7']");
    let ops = driver.ledger.documents().notifier(&name("ops")).expect("it was applied").clone();
    message.retell(&ops, |story| {
        let Next::Question(question) = &mut story.next else { panic!("it asks") };
        question.reason = Some("shop would then load the change of /srv/shop".to_owned());
    });
    assert_eq!(buttons(&mut driver, &message), [Deny, Acknowledge]);
}

#[test]
fn only_the_leader_listens_and_only_while_an_incident_is_open() {
    let (mut driver, _) = asked(RESTART, "answers = ['7']");
    let listeners = |driver: &mut Driver| {
        [1, 2].map(|it| driver.host(it).agent.context().answering_notifiers().len())
    };
    assert_eq!(listeners(&mut driver), [1, 0]);
    driver.host(2).verdict = Verdict::Pass;
    driver.pass(60_000);
    assert_eq!(listeners(&mut driver), [0, 0]);
}
