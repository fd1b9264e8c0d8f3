//! A host without a quorum starts its crashed services, and logs that later.

use crate::common::{
    at,
    calls::{messages, notifier},
    driver::{Driver, Effect},
    id, name, ordered, trust,
};
use protocol::{
    agent::LocalPolicy,
    ledger::incident::Fact,
    record::{
        Entry, Record,
        operator_command::Action,
        pause::{Pause, PauseSource},
    },
    types::{
        outcome::Outcome, report::CheckDetails, service_status::ServiceStatus, verdict::Verdict,
    },
};
use std::time::Duration;

const RECIPE: &str = r#"
[[check]]
name = "web"
unit = "nginx"
service = true
every = "1s"
flapping = false

[[runbook]]
name = "web"
on = { check = "web" }
cooldown = "10s"
repeat = { within = "0s" }
#runbook
step = [
    { name = "restart", run = ["hearten", "repair", "start", "nginx"] },
    { name = "anyway", run = ["hearten", "repair", "start", "nginx"], approve = { within = "7d" } },
]
#end
"#;

fn alone(documents: &str) -> Driver {
    let mut driver = Driver::with(3, documents);
    driver.pass(5_000);
    driver.lose_leader();
    driver.pass(5_000);
    driver
}

fn crash(driver: &mut Driver, then: u64) {
    driver.fails(2);
    driver.pass(then);
}

/// The outcomes of the starts that the log has from host 2.
fn logged(driver: &Driver) -> Vec<Option<Outcome>> {
    let all = driver.ledger.incidents().values();
    let merged =
        all.filter(|one| one.timeline.iter().any(|line| line.fact == Fact::StartedLocally(1)));
    merged.map(|one| one.attempts[0].outcome()).collect()
}

#[test]
fn each_crash_is_repaired_also_after_a_restart_and_is_logged_once() {
    let mut driver = alone(RECIPE);
    crash(&mut driver, 4_000);
    crash(&mut driver, 3_000);
    assert_eq!(driver.executed().len(), 1, "the cooldown holds");
    driver.pass(10_000);
    driver.restart(2);
    crash(&mut driver, 25_000);
    assert_eq!((driver.executed().len(), driver.hosts[&2].verdict), (3, Verdict::Pass));
    let first = driver.local_starts[&2][0].clone();
    driver.elect(1);
    driver.pass(10_000);
    assert_eq!(logged(&driver), [Some(Outcome::Succeeded); 3]);
    assert!(driver.ledger.incidents().values().all(|one| one.was_repaired()));
    assert_eq!((driver.executed().len(), driver.local_starts[&2].len()), (3, 0));
    let record = Record::StartedLocally(Box::new(first));
    let copy = Entry { at: at(driver.now), by: id(2), term: driver.term, record };
    assert!(driver.commit(copy).1.is_err());
}

#[test]
fn with_a_quorum_the_leader_assigns_the_start() {
    let mut driver = Driver::with(3, RECIPE);
    driver.pass(20_000);
    crash(&mut driver, 20_000);
    assert_eq!((driver.executed().len(), logged(&driver)), (1, vec![]));
}

#[test]
fn interrupted_start_is_logged_as_unknown() {
    let mut driver = alone(RECIPE);
    driver.effects.insert("restart".to_owned(), Effect::Hangs);
    crash(&mut driver, 4_000);
    driver.host(2).verdict = Verdict::Pass;
    driver.restart(2);
    driver.elect(1);
    driver.pass(30_000);
    assert_eq!((driver.executed().len(), logged(&driver)), (1, vec![Some(Outcome::Unknown)]));
}

#[test]
fn failed_start_is_tried_again_with_growing_waits_and_a_declined_one_is_not() {
    for (has_failed_start, starts) in [(true, 4), (false, 1)] {
        let mut driver = alone(RECIPE);
        driver.effects.insert("restart".to_owned(), Effect::Fails);
        let status = Some(ServiceStatus::Crashed);
        let details = CheckDetails { status, has_failed_start, ..CheckDetails::default() };
        driver.host(2).details.insert("web".to_owned(), details);
        crash(&mut driver, 150_000);
        assert_eq!(driver.executed().len(), starts);
    }
}

#[test]
fn documents_that_need_a_majority_hold_the_start() {
    let takeover = "[[runbook]]\nname = 'lost'\non = { host = 'unreachable' }\n\
        step = [{ name = 'take', run = 'take-address', by = 'neighbor' }]";
    for (old, new, reason) in [
        ("#end", "[limits]\nat_once = 2", "written limit"),
        ("#runbook", "lock = 'web'", "written limit"),
        ("#runbook", "limits = { per_hour = 9 }", "written limit"),
        ("#runbook", "mode = 'ask'", "no quorum"),
        ("\"start\", \"nginx\"] }", "\"restart\", \"nginx\"] }", "no quorum"),
        ("#end", takeover, "runbook/lost"),
    ] {
        let mut driver = alone(&RECIPE.replace(old, new));
        crash(&mut driver, 30_000);
        let why = driver.hosts[&2].agent.why_not(driver.clock(2), &name("web"), id(2)).text;
        assert!(driver.executed().is_empty() && why.contains(reason), "{new}: {why}");
    }
    let mut driver = alone(&RECIPE.replace("#end", &takeover.replace("unreachable", "agent-down")));
    crash(&mut driver, 5_000);
    assert_eq!(driver.executed().len(), 1);
}

#[test]
fn stop_freeze_pause_policy_and_a_failed_write_hold_the_start() {
    let cases: [fn(&mut Driver); 5] = [
        |driver| {
            let details = CheckDetails {
                status: Some(ServiceStatus::CannotStart),
                ..CheckDetails::default()
            };
            driver.host(2).details.insert("web".to_owned(), details);
        },
        |driver| {
            let order = ordered(1, at(driver.now), Action::Freeze { reason: String::new() });
            driver.write(Record::Ordered { order }).expect("signed");
        },
        |driver| {
            let (now, lasts) = (driver.clock(2), Duration::from_secs(600));
            driver
                .host(2)
                .agent
                .pause(
                    now,
                    Pause {
                        source: PauseSource::Manual,
                        lasts,
                        reason: String::new(),
                        except: None,
                    },
                    lasts,
                )
                .expect("valid");
        },
        |driver| {
            driver.configure(
                2,
                trust(),
                LocalPolicy { observe_only: true, ..LocalPolicy::default() },
            )
        },
        |driver| driver.host(2).disk = false,
    ];
    for (number, prepare) in cases.into_iter().enumerate() {
        let mut driver = alone(RECIPE);
        prepare(&mut driver);
        crash(&mut driver, 60_000);
        assert_eq!(driver.executed(), [], "case {number}");
    }
}

#[test]
fn network_is_cut_and_restored_a_hundred_times_around_a_crash() {
    let mut driver = Driver::with(3, RECIPE);
    for round in 0..100 {
        driver.pass(12_000);
        let (before, after) = (round % 10 * 500, round / 10 * 500);
        driver.lose_leader();
        driver.pass(before);
        crash(&mut driver, after);
        driver.elect(1);
        driver.until("it runs again", |driver| driver.hosts[&2].verdict == Verdict::Pass);
    }
    driver.pass(10_000);
    let attempts: usize = driver.ledger.incidents().values().map(|one| one.attempts.len()).sum();
    assert_eq!((driver.executed().len(), attempts), (100, 100));
    assert!((10..90).contains(&logged(&driver).len()), "both kinds of starts have run");
}

const PROGRAM: &str = r#"
[[check]]
name = "web"
process = "nginx"
every = "1s"
flapping = false

[[runbook]]
name = "web"
on = { check = "web" }
repeat = { within = "0s" }
step = [{ name = "restart", run = ["hearten", "repair", "start-with", "/etc/init.d/nginx", "start"] }]
"#;

#[test]
fn start_program_runs_without_a_quorum_and_keeps_its_own_limit() {
    for (repeat, starts) in [("within = \"0s\"", 4), ("times = 2, within = \"1h\"", 2)] {
        let mut driver = alone(&PROGRAM.replace("within = \"0s\"", repeat));
        (0..4).for_each(|_| crash(&mut driver, 10_000));
        assert_eq!(driver.executed().len(), starts, "{repeat}");
    }
}

#[test]
fn start_program_that_has_no_effect_is_not_repeated_at_once() {
    let mut driver = alone(PROGRAM);
    driver.effects.insert("restart".to_owned(), Effect::InVain);
    crash(&mut driver, 25_000);
    assert_eq!(driver.executed().len(), 1, "the service may be slow");
    driver.pass(30_000);
    assert_eq!(driver.executed().len(), 2);
}

#[test]
fn first_starts_come_at_once_and_a_loop_slows_down_to_the_cooldown() {
    let recipe = RECIPE.replace("cooldown = \"10s\"", "");
    for mut driver in [alone(&recipe), Driver::with(3, &recipe)] {
        driver.pass(20_000);
        let mut waits = Vec::new();
        for _ in 0..11 {
            let crashed = driver.now;
            crash(&mut driver, 1_000);
            while driver.hosts[&2].verdict != Verdict::Pass && driver.now < crashed + 100_000 {
                driver.pass(100);
            }
            waits.push((driver.now - crashed) / 1_000);
            driver.pass(3_000);
        }
        assert!(waits[..4].iter().all(|wait| *wait <= 3), "{waits:?}");
        assert!(waits[9..].iter().all(|wait| (55..=61).contains(wait)), "{waits:?}");
    }
}

#[test]
fn only_written_limits_queue_a_start_behind_another_repair() {
    for (limits, running) in [("", 3), ("[limits]\nat_once = 1", 1)] {
        let mut driver = Driver::with(3, &RECIPE.replace("#end", limits));
        driver.effects.insert("restart".to_owned(), Effect::Hangs);
        driver.pass(20_000);
        (1..=3).for_each(|host| driver.fails(host));
        driver.pass(5_000);
        assert_eq!(driver.executed().len(), running, "{limits}");
    }
}

#[test]
fn message_about_a_start_names_the_outage_of_the_service_and_not_that_of_the_quorum() {
    let mut driver = alone(&RECIPE.replace("#end", &notifier("ops", "repairs = true")));
    crash(&mut driver, 40_000);
    driver.elect(1);
    driver.pass(10_000);
    let text = messages(&driver).remove(0).text;
    assert!(text.contains("The incident lasted 1s."), "{text}");
}

#[test]
fn message_promises_a_start_only_if_it_comes() {
    let lost = |step: &str| {
        format!(
            "[[runbook]]\nname = 'lost'\non = {{ host = 'unreachable' }}\nstep = [{{ name = 'a', {step} }}]"
        )
    };
    let request = "by = 'neighbor', http = { url = 'http://a/' }";
    for (more, starts) in [
        ("[limits]\nat_once = 1".to_owned(), false),
        ("[limits]\nat_once = 1\nstarts_without_quorum = true".to_owned(), true),
        (lost("fence = { agent = 'a', action = 'reboot' }"), true),
        (lost("fence = { agent = 'a', action = 'off' }"), false),
        (lost(&format!("{request}, reboot = true, settle = '1m'")), true),
        (lost(request), false),
    ] {
        let mut driver = alone(&RECIPE.replace("#end", &(notifier("ops", "") + &more)));
        crash(&mut driver, 70_000);
        let promises = messages(&driver).remove(0).text.contains("may start their crashed");
        assert_eq!((promises, driver.executed().len()), (starts, starts.into()), "{more}");
    }
}
