//! Tests of the check scheduler: verdicts, verification of repairs, dependencies, flapping and
//! jitter.

use super::*;
use crate::document::{Check, parse::check_of};

fn name() -> Name {
    Name::parse("web-alive").unwrap()
}

fn check(fail_after: u32, pass_after: u32) -> Check {
    Check {
        every: Duration::from_secs(1),
        timeout: Duration::from_secs(1),
        fail_after: Some(fail_after),
        pass_after,
        ..check_of(&format!("name = '{}'\ncommand = 'true'", name()))
    }
}

fn second(n: u64) -> Duration {
    Duration::from_secs(n)
}

fn run(own: &mut CheckScheduler, at: u64, result: Verdict) -> bool {
    assert_eq!(own.start_due(second(at)).len(), 1, "due at {at}");
    own.record_run(
        &name(),
        result,
        ("output", CheckDetails::default()),
        second(at),
        Timestamp::from_millis(at * 1_000),
    )
}

fn verdict(own: &CheckScheduler) -> Option<Verdict> {
    own.states().get(&name()).map(|state| state.verdict)
}

#[test]
fn verdict_changes_only_after_two_equal_results() {
    let mut own = CheckScheduler::default();
    own.set([check(2, 2)].into_iter(), Duration::ZERO, 1);
    assert!(run(&mut own, 1, Verdict::Pass));
    assert!(!run(&mut own, 2, Verdict::Fail));
    assert_eq!(verdict(&own), Some(Verdict::Pass));
    assert!(run(&mut own, 3, Verdict::Fail));
    assert_eq!(verdict(&own), Some(Verdict::Fail));
    assert!(!run(&mut own, 4, Verdict::Pass));
    assert_eq!(verdict(&own), Some(Verdict::Fail), "pass_after is 2");
    assert!(run(&mut own, 5, Verdict::Pass));
    assert_eq!(verdict(&own), Some(Verdict::Pass));
}

#[test]
fn removed_check_has_no_result_and_mutes_no_other_check() {
    use Verdict::Fail;
    let mut own = family();
    turn(&mut own, 1_000, [("host", Fail), ("app", Fail)]);
    turn(&mut own, 3_000, [("host", Fail), ("app", Fail)]);
    assert_eq!(muted(&own), Some(named("host")));
    let all = |own: &CheckScheduler| -> Vec<Check> {
        own.tracked.values().map(|tracked| tracked.check.clone()).collect()
    };
    let same = all(&own);
    assert!(!own.set(same.into_iter(), second(4), 1), "nothing was removed");
    let mut rest = all(&own);
    rest.retain(|check| check.name == named("app"));
    assert!(own.set(rest.into_iter(), second(4), 1));
    assert_eq!(own.states().keys().collect::<Vec<_>>(), [&named("app")]);
    assert_eq!(muted(&own), None);
}

#[test]
fn check_does_not_start_again_while_it_is_running() {
    let mut own = CheckScheduler::default();
    own.set([check(2, 1)].into_iter(), Duration::ZERO, 1);
    assert_eq!(own.start_due(second(1)).len(), 1);
    assert!(own.start_due(second(9)).is_empty(), "the check is still running");
    own.record_run(
        &name(),
        Verdict::Pass,
        ("", CheckDetails::default()),
        second(9),
        Timestamp::default(),
    );
    assert_eq!(own.next_due(), Some(second(2)), "overdue, so due immediately");
}

#[test]
fn check_runs_right_after_a_step_and_again_after_settling() {
    let mut own = CheckScheduler::default();
    own.set([check(1, 1)].into_iter(), Duration::ZERO, 1);
    run(&mut own, 1, Verdict::Fail);
    let settle = Duration::from_millis(500);
    own.verify(&name(), (IncidentId(9), 1), second(1), settle);
    let verified = |own: &CheckScheduler| own.states()[&name()].verified;
    assert!(run(&mut own, 1, Verdict::Fail));
    assert!(verified(&own).is_some_and(|verified| !verified.settled));
    assert_eq!(own.next_due(), Some(second(1) + settle / 2), "runs again while the step settles");
    assert!(run(&mut own, 2, Verdict::Fail));
    assert!(verified(&own).is_some_and(|verified| verified.settled));
    own.verify(&name(), (IncidentId(9), 1), second(3), settle);
    assert_eq!(own.next_due(), Some(second(3)), "each attempt is verified only once");
}

#[test]
fn check_run_started_before_the_step_ended_does_not_verify_it() {
    let mut own = CheckScheduler::default();
    own.set([check(1, 1)].into_iter(), Duration::ZERO, 1);
    run(&mut own, 1, Verdict::Fail);
    assert_eq!(own.start_due(second(2)).len(), 1);
    own.verify(&name(), (IncidentId(9), 1), second(3), Duration::ZERO);
    own.record_run(
        &name(),
        Verdict::Fail,
        ("", CheckDetails::default()),
        second(4),
        Timestamp::default(),
    );
    assert_eq!(own.states()[&name()].verified, None);
    assert!(run(&mut own, 4, Verdict::Pass));
    assert!(own.states()[&name()].verified.is_some());
    assert_eq!(verdict(&own), Some(Verdict::Pass));
}

fn named(text: &str) -> Name {
    Name::parse(text).unwrap()
}

/// `app` depends on `host`. Both run every second, and `host` fails after two bad results.
fn family() -> CheckScheduler {
    let parent = Check { name: named("host"), ..check(2, 1) };
    let depends_on = std::collections::BTreeSet::from([named("host"), named("elsewhere")]);
    let child = Check { name: named("app"), depends_on, ..check(1, 1) };
    let mut own = CheckScheduler::default();
    own.set([parent, child].into_iter(), Duration::ZERO, 1);
    own
}

/// Runs the checks that are due, with the given results.
fn turn(own: &mut CheckScheduler, millis: u64, results: [(&str, Verdict); 2]) -> Vec<String> {
    let mono = Duration::from_millis(millis);
    let due: Vec<Name> = own.start_due(mono).into_iter().map(|check| check.name).collect();
    for name in &due {
        let result = results.iter().find(|(of, _)| *of == name.as_str()).unwrap().1;
        own.record_run(
            name,
            result,
            ("", CheckDetails::default()),
            mono,
            Timestamp::from_millis(millis),
        );
    }
    due.iter().map(Name::to_string).collect()
}

fn muted(own: &CheckScheduler) -> Option<Name> {
    own.states()[&named("app")].muted_by.clone()
}

#[test]
fn child_check_stays_muted_until_it_runs_after_its_parent_recovers() {
    use Verdict::{Fail, Pass};
    let mut own = family();
    turn(&mut own, 1_000, [("host", Pass), ("app", Pass)]);
    assert_eq!(muted(&own), None, "a parent that does not run on this host mutes no check");
    // The child runs first. It triggers a run of its parent and stays muted until the parent has a
    // result.
    own.tracked.get_mut(&named("host")).unwrap().due = second(60);
    assert_eq!(turn(&mut own, 2_000, [("host", Fail), ("app", Fail)]), ["app"]);
    assert_eq!(own.states()[&named("app")].verdict, Fail);
    assert_eq!(muted(&own), Some(named("host")), "not answered yet");
    assert_eq!(turn(&mut own, 2_001, [("host", Fail), ("app", Fail)]), ["host"]);
    assert_eq!(
        own.states()[&named("host")].verdict,
        Pass,
        "one bad result does not change the verdict"
    );
    assert_eq!(muted(&own), Some(named("host")), "not decided yet");
    assert!(turn(&mut own, 2_500, [("host", Fail), ("app", Fail)]).is_empty());
    turn(&mut own, 3_001, [("host", Fail), ("app", Fail)]);
    assert_eq!(own.states()[&named("host")].verdict, Fail, "the parent runs again after a second");
    assert_eq!(muted(&own), Some(named("host")));
    // The parent recovers, which explains the earlier failures of the child.
    let app = own.tracked.get_mut(&named("app")).unwrap();
    app.due = second(60);
    own.tracked.get_mut(&named("host")).unwrap().due = second(5);
    assert_eq!(turn(&mut own, 5_000, [("host", Pass), ("app", Fail)]), ["host"]);
    assert_eq!(muted(&own), Some(named("host")));
    assert_eq!(turn(&mut own, 5_001, [("host", Pass), ("app", Fail)]), ["app"], "at once");
    assert_eq!(muted(&own), None, "it fails by itself");
}

#[test]
fn child_check_is_not_muted_while_its_parent_passes() {
    use Verdict::{Fail, Pass};
    let mut own = family();
    turn(&mut own, 1_000, [("host", Pass), ("app", Pass)]);
    turn(&mut own, 2_500, [("host", Pass), ("app", Fail)]);
    turn(&mut own, 2_501, [("host", Pass), ("app", Fail)]);
    assert_eq!(muted(&own), None);
    assert_eq!(own.states()[&named("app")].verdict, Fail);
}

#[test]
fn flapping_is_reported_only_if_enabled() {
    for flapping in [true, false] {
        let mut own = CheckScheduler::default();
        own.set([Check { flapping, ..check(1, 1) }].into_iter(), Duration::ZERO, 1);
        let flaps = |own: &CheckScheduler| own.states()[&name()].flapping;
        for at in 1..=6 {
            run(&mut own, at, if at % 2 == 0 { Verdict::Fail } else { Verdict::Pass });
            assert!(!flaps(&own), "at {at}");
        }
        run(&mut own, 7, Verdict::Pass);
        assert_eq!(flaps(&own), flapping);
        let answer: Vec<u64> = (8..40).filter(|at| run(&mut own, *at, Verdict::Pass)).collect();
        assert!(!flaps(&own));
        assert_eq!(
            answer.len(),
            usize::from(flapping),
            "the end of flapping is reported only if `flapping` is on: {answer:?}"
        );
    }
}

#[test]
fn check_without_results_becomes_unknown_until_the_next_result() {
    let mut own = CheckScheduler::default();
    let slow = Check { stale_after: second(10), ..check(1, 1) };
    own.set([slow].into_iter(), Duration::ZERO, 1);
    run(&mut own, 1, Verdict::Pass);
    assert_eq!(own.start_due(second(2)).len(), 1, "this run never ends");
    assert_eq!(own.next_due(), Some(second(11)));
    assert!(!own.expire(Duration::from_millis(10_999), Timestamp::from_millis(10_999)));
    assert!(own.expire(second(11), Timestamp::from_millis(11_000)));
    let state = own.states()[&name()].clone();
    assert_eq!((state.verdict, state.summary.as_str()), (Verdict::Unknown, "no result for 10s"));
    assert!(!own.expire(second(12), Timestamp::from_millis(12_000)), "told once");
    assert!(own.record_run(
        &name(),
        Verdict::Pass,
        ("", CheckDetails::default()),
        second(13),
        Timestamp::from_millis(13_000)
    ));
    assert_eq!(verdict(&own), Some(Verdict::Pass));
}

#[test]
fn jitter_delays_each_run_but_does_not_shift_the_schedule() {
    let mut own = CheckScheduler::default();
    let jitter = Duration::from_millis(500);
    own.set([Check { jitter, ..check(1, 1) }].into_iter(), Duration::ZERO, 1);
    let first = own.next_due().unwrap();
    let mut offsets = std::collections::BTreeSet::new();
    for turn in 0..100 {
        let due = own.next_due().unwrap();
        let offset = due - first - second(turn);
        assert!(offset < jitter, "{offset:?}");
        offsets.insert(offset);
        own.start_due(due);
        own.record_run(
            &name(),
            Verdict::Pass,
            ("", CheckDetails::default()),
            due,
            Timestamp::default(),
        );
    }
    assert!(offsets.len() > 20, "{offsets:?}");
}

#[test]
fn first_failure_of_a_service_is_reported_while_the_verdict_still_passes() {
    let mut own = CheckScheduler::default();
    own.set([check(2, 1)].into_iter(), Duration::ZERO, 0);
    let mut run = |at, result| {
        own.start_due(second(at));
        let details = CheckDetails { is_confirming: result == Verdict::Fail, ..Default::default() };
        let is_news =
            own.record_run(&name(), result, ("", details), second(at), Timestamp::default());
        (is_news, verdict(&own).unwrap(), own.details().values().any(|it| it.is_confirming))
    };
    run(1, Verdict::Pass);
    assert_eq!(run(2, Verdict::Fail), (true, Verdict::Pass, true));
    assert_eq!(run(3, Verdict::Fail), (true, Verdict::Fail, false));
}
