//! Resolved notifications: they go to everyone who was or may have been notified, but only after no
//! earlier notification can still arrive.

use crate::common::{
    calls::{called, documents, messages, notifier, of, state, told},
    driver::Driver,
};
use protocol::{
    agent::{DeliveryError, Input, RetryAfter},
    ledger::incident::NotificationKind,
    record::DeliveryStatus,
    types::{incident_state::IncidentState, verdict::Verdict},
};
use std::time::Duration;

/// The notifier answers the first notification at last.
fn answers(driver: &mut Driver, host: u64, result: Result<String, DeliveryError>) {
    let incident = driver.incident().id;
    driver.tell(host, Input::NoticeSent { incident, notice: 1, result });
}

/// A notification is sent, the notifier does not answer, and the host recovers.
fn over_while_called(more: &str) -> Driver {
    let mut driver = Driver::with(3, &documents("ops", &notifier("ops", more)));
    driver.channel_answers = false;
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.channel_answers = true;
    driver.pass(5_000);
    assert_eq!(
        of(&driver, "ops", NotificationKind::Resolved),
        0,
        "not while the call may still arrive"
    );
    driver
}

#[test]
fn late_notification_is_followed_by_a_resolved_notification() {
    let mut driver = over_while_called("");
    answers(&mut driver, 1, Ok("200".to_owned()));
    driver.pass(1_000);
    assert_eq!((called(&driver, "ops"), of(&driver, "ops", NotificationKind::Resolved)), (1, 1));
    assert!(matches!(driver.incident().notices[0].done, Some((_, DeliveryStatus::Yes, _))));
    driver.pass(120_000);
    assert_eq!(told(&driver).len(), 2, "{:?}", told(&driver));

    let mut driver = over_while_called("recovery = false");
    answers(&mut driver, 1, Ok("200".to_owned()));
    driver.pass(120_000);
    assert_eq!(of(&driver, "ops", NotificationKind::Resolved), 0, "it does not tell of ends");
}

#[test]
fn possibly_delivered_notification_is_followed_by_a_resolved_one() {
    // The notifier never answers.
    let mut driver = over_while_called("");
    driver.pass(40_000);
    assert_eq!((called(&driver, "ops"), of(&driver, "ops", NotificationKind::Resolved)), (1, 1));
    assert!(matches!(driver.incident().notices[0].done, Some((_, DeliveryStatus::Unknown, _))));

    // The answer is lost, so the notification may have arrived.
    let mut driver = over_while_called("");
    let lost = DeliveryError { perhaps: true, ..DeliveryError::this_time("no answer within 10s") };
    answers(&mut driver, 1, Err(lost));
    driver.pass(1_000);
    assert_eq!((called(&driver, "ops"), of(&driver, "ops", NotificationKind::Resolved)), (1, 1));

    // The leader that sent the notification dies before the log contains the result. Its silence
    // causes a notification of its own.
    let about_2 = |driver: &Driver, news: NotificationKind| {
        messages(driver).iter().filter(|one| one.peer == "web-2" && one.news == news).count()
    };
    let mut driver = over_while_called("");
    driver.kill(1);
    driver.elect(3);
    driver.pass(20_000);
    let resolved = about_2(&driver, NotificationKind::Resolved);
    assert_eq!(resolved, 0, "the old leader's call may be on its way");
    driver.pass(20_000);
    let called = about_2(&driver, NotificationKind::Called);
    assert_eq!((called, about_2(&driver, NotificationKind::Resolved)), (1, 1));
}

#[test]
fn undelivered_notification_is_not_repeated_after_the_end_but_replaced_by_a_note() {
    let mut driver = over_while_called("");
    answers(&mut driver, 1, Err(DeliveryError::this_time("connection refused")));
    driver.pass(120_000);
    let [_, note] = &messages(&driver)[..] else { panic!("{:?}", told(&driver)) };
    assert!(note.text.contains("its alarm could not be delivered"), "{}", note.text);
    assert!(matches!(driver.incident().notices[0].done, Some((_, DeliveryStatus::No, _))));
}

#[test]
fn resolved_notification_waits_for_an_unanswered_repeat() {
    let mut driver = Driver::with(3, &documents("ops", &notifier("ops", "repeat = \"1m\"")));
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    driver.pass(1_000);
    driver.channel_answers = false;
    driver.until("called again", |driver| called(driver, "ops") == 2);
    driver.channel_answers = true;
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(5_000);
    assert_eq!(of(&driver, "ops", NotificationKind::Resolved), 0, "it would open the event anew");
    driver.pass(40_000);
    assert_eq!((called(&driver, "ops"), of(&driver, "ops", NotificationKind::Resolved)), (2, 1));
}

/// A mesh whose first notification is sent but not answered yet.
fn called_in_vain() -> Driver {
    let mut driver = Driver::with(3, &documents("ops", &notifier("ops", "")));
    driver.channel_answers = false;
    driver.fails(2);
    driver.until("called", |driver| called(driver, "ops") == 1);
    driver
}

#[test]
#[ignore = "slow"]
fn retry_waits_as_long_as_the_receiver_asks_within_limits() {
    // Each row has the requested delay, then the shortest and longest accepted delay, in seconds.
    for (asked, least, most) in [(420, 418, 422), (0, 1, 3), (1 << 40, 3_598, 3_602)] {
        let mut driver = called_in_vain();
        let again = RetryAfter::After(Duration::from_secs(asked));
        answers(&mut driver, 1, Err(DeliveryError { again, ..DeliveryError::this_time("429") }));
        driver.pass(least * 1_000);
        assert_eq!(called(&driver, "ops"), 1, "{asked}");
        driver.pass((most - least) * 1_000);
        assert_eq!(called(&driver, "ops"), 2, "{asked}");
    }
}
