//! The same problem on many hosts: one message at once, then summaries.

use crate::common::{
    WEB,
    calls::{messages, notifier},
    driver::Driver,
};
use protocol::{
    agent::Notification,
    ledger::incident::NotificationKind,
    types::{incident_state::IncidentState, verdict::Verdict},
};

const SIZE: u64 = 40;

fn of(driver: &Driver, news: NotificationKind) -> Vec<Notification> {
    messages(driver).into_iter().filter(|message| message.news == news).collect()
}

fn counts(messages: &[Notification]) -> Vec<usize> {
    messages.iter().map(|message| message.others.len() + 1).collect()
}

#[test]
#[ignore = "slow"]
fn check_that_fails_everywhere_causes_one_message_and_one_summary() {
    // 300 hosts take three minutes, so that size is only tried by hand.
    let size = std::env::var("HEARTEN_HOSTS").map_or(SIZE, |size| size.parse().expect("a number"));
    let rest = usize::try_from(size - 1).expect("a small number");
    let mut driver = Driver::with(size, &format!("{WEB}{}", notifier("ops", "")));
    driver.pass(3_000);
    (1..=size).for_each(|n| driver.fails(n));
    driver.pass(25_000);
    let calls = of(&driver, NotificationKind::Called);
    assert_eq!(counts(&calls), [1], "{calls:?}");
    driver.pass(120_000);
    let calls = of(&driver, NotificationKind::Called);
    assert_eq!(counts(&calls), [1, rest]);
    assert!(driver.ledger.notices_due().next().is_none(), "the log knows that all were reported");
    let text = &calls[1].text;
    assert!(
        text.contains(&format!("and {} more: check \"web\" fails. The others: web-", rest - 1)),
        "{text}"
    );
    assert!(text.contains(" more (zone a), web-"), "{text}");
    // The same applies to the end.
    (1..=size).for_each(|n| driver.host(n).verdict = Verdict::Pass);
    driver.pass(120_000);
    let mut incidents = driver.ledger.incidents().values();
    assert!(incidents.all(|incident| incident.state == IncidentState::Resolved));
    assert_eq!(counts(&of(&driver, NotificationKind::Resolved)), [1, rest]);
}

#[test]
#[ignore = "slow"]
fn summaries_become_rarer_while_hosts_keep_failing() {
    let mut driver = Driver::with(SIZE, &format!("{WEB}{}", notifier("ops", "")));
    driver.pass(3_000);
    // One more host fails every ten seconds.
    for n in 1..=SIZE {
        driver.fails(n);
        driver.pass(10_000);
    }
    let counts = counts(&of(&driver, NotificationKind::Called));
    assert_eq!(counts.len(), 4, "after 0, 30, 90 and 210 seconds: {counts:?}");
    driver.pass(300_000);
    let all = of(&driver, NotificationKind::Called);
    assert_eq!(self::counts(&all).iter().sum::<usize>(), 40, "no host is forgotten");
}

#[test]
fn pagerduty_gets_one_event_for_each_incident() {
    let pager =
        "[[notifier]]\nname = \"pager\"\nkind = \"pagerduty\"\nrouting_key = \"secret:k\"\n";
    let mut driver = Driver::with(5, &format!("{WEB}{pager}"));
    driver.pass(3_000);
    (1..=5).for_each(|n| driver.fails(n));
    driver.pass(10_000);
    assert_eq!(counts(&of(&driver, NotificationKind::Called)), [1; 5]);
}

#[test]
fn undelivered_message_is_repeated_without_a_pause() {
    let mut driver = Driver::with(5, &format!("{WEB}{}", notifier("ops", "")));
    driver.pass(3_000);
    driver.channel = Err(());
    driver.fails(2);
    driver.pass(3_000);
    driver.channel = Ok(());
    driver.pass(10_000);
    assert!(driver.ledger.notices_due().next().is_none(), "{}", driver.history());
}
