//! A mesh without a quorum: each group of hosts that reach each other notifies people once, and says
//! when it is over.

use crate::common::{
    WEB,
    calls::{messages, notifier, told},
    driver::Driver,
    id, name, trust,
};
use protocol::{
    agent::{Input, LocalPolicy, Output},
    explain::why_not::Reason,
    ledger::incident::NotificationKind,
    types::{health_report::DISK_PROBLEM, verdict::Verdict},
};

/// A mesh of five hosts that has just lost its leader.
fn leaderless(notifiers: &str) -> Driver {
    let mut driver = Driver::with(5, &format!("{WEB}{notifiers}"));
    driver.pass(70_000);
    driver.lose_leader();
    driver
}

/// The hosts that sent notifications, in order.
fn senders(driver: &Driver) -> Vec<u64> {
    let sent = driver.outputs.iter().filter(|(_, _, out)| matches!(out, Output::Notify { .. }));
    sent.map(|(host, _, _)| *host).collect()
}

#[test]
fn one_host_reports_that_the_quorum_is_lost_and_that_it_is_back() {
    let mut driver = leaderless(&(notifier("ops", "") + &notifier("mail", "")));
    driver.pass(55_000);
    assert_eq!(told(&driver), [], "an election may take a moment");
    driver.pass(10_000);
    assert_eq!(senders(&driver), [1, 1], "one message for each notifier");
    let text = messages(&driver).remove(0).text;
    assert!(
        text.starts_with("web-1, web-2, web-3, web-4, web-5: the mesh has no quorum"),
        "{text}"
    );
    // The others know that people were notified, even if the host that did it is gone.
    driver.kill(1);
    driver.pass(600_000);
    assert_eq!(told(&driver).len(), 2);
    let why = driver.hosts[&2].agent.why_not(driver.clock(2), &name("web"), id(3));
    assert_eq!(why.reason, Reason::Passing);
    driver.fails(3);
    driver.pass(5_000);
    let why = driver.hosts[&2].agent.why_not(driver.clock(2), &name("web"), id(3));
    assert_eq!(why.reason, Reason::NoLeader);
    assert!(why.text.starts_with("the mesh has no quorum"), "{}", why.text);
    driver.host(3).verdict = Verdict::Pass;
    driver.pass(2_000);
    driver.elect(2);
    driver.pass(200_000);
    let ends = messages(&driver).into_iter().filter(|one| one.news == NotificationKind::Resolved);
    let ends: Vec<String> = ends.map(|message| message.text).collect();
    let end = "web-2, web-3, web-4, web-5: the mesh has a quorum again. Repairs continue. The outage lasted 11m12s.";
    assert_eq!(ends, [end, end], "{}", driver.history());
}

#[test]
fn each_group_without_a_quorum_reports_it_once() {
    let mut driver = leaderless(&notifier("ops", ""));
    driver.split(&[4, 5]);
    driver.pass(600_000);
    assert_eq!(senders(&driver), [1, 4]);
    let text = messages(&driver).pop().expect("a message").text;
    let words = "web-1, web-2, web-3 are down or cut off. web-4, web-5: the mesh has no quorum.";
    assert!(text.starts_with(words), "{text}");
}

#[test]
fn next_host_reports_the_lost_quorum_if_the_first_one_cannot() {
    let program = "[[notifier]]\nname = \"modem\"\nkind = \"command\"\nrun = \"page\"\n";
    let mut driver = leaderless(program);
    driver.configure(1, trust(), LocalPolicy { observe_only: true, ..LocalPolicy::default() });
    driver.lose_leader();
    driver.pass(600_000);
    assert_eq!(senders(&driver), [2]);
}

#[test]
fn short_election_and_healthy_mesh_report_nothing() {
    let mut driver = leaderless(&notifier("ops", ""));
    driver.pass(30_000);
    driver.elect(2);
    driver.pass(600_000);
    assert_eq!(told(&driver), []);
}

#[test]
fn group_sends_one_summary_that_leads_with_what_is_broken_and_one_for_each_later_failure() {
    let mut driver = leaderless(&notifier("ops", ""));
    driver.kill(5);
    driver.fails(2);
    driver.fails(3);
    driver.pass(300_000);
    let text = messages(&driver).remove(0).text;
    let lead = "web-5 is down or cut off. web-2: check \"web\" fails: as it is. web-3: check";
    assert!(text.starts_with(lead) && senders(&driver) == [1], "{text}");
    driver.fails(4);
    driver.pass(8_000);
    driver.host(4).verdict = Verdict::Pass;
    driver.pass(100_000);
    assert_eq!(senders(&driver), [1], "a short failure wakes no one");
    driver.fails(4);
    driver.pass(300_000);
    let text = messages(&driver).remove(1).text;
    assert!(text.starts_with("web-4: check") && senders(&driver) == [1, 1], "{text}");
    driver.kill(1);
    driver.pass(300_000);
    assert_eq!(senders(&driver), [1, 1, 2], "the next host takes over");
}

#[test]
fn failures_after_a_full_disk_wait_for_ten_minutes_and_those_of_other_hosts_do_not() {
    for (failing, soon) in [(2, 1), (3, 2)] {
        let mut driver = leaderless(&notifier("ops", ""));
        let full = [(DISK_PROBLEM.to_owned(), "the disk is full".to_owned())];
        driver.tell(2, Input::Facts(full.into()));
        driver.pass(100_000);
        driver.fails(failing);
        driver.pass(300_000);
        assert_eq!(senders(&driver).len(), soon);
        driver.pass(400_000);
        assert_eq!(senders(&driver).len(), 2);
    }
}
