use super::{ServiceState::*, *};
use std::time::Duration;

const fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

const CRASH: End = End {
    was_requested: Some(false),
    exit: Exit::Signal,
    ran_for: s(100),
    was_retried: false,
    age: s(1),
};

fn seen() -> ServiceHistory {
    let mut history = ServiceHistory::default();
    history.was_seen_running = true;
    history
}

const fn daemon(phase: Phase) -> ServiceFacts {
    ServiceFacts {
        phase,
        purpose: Purpose::Permanent,
        is_masked: false,
        is_disabled: false,
        is_named: true,
    }
}

fn run(started: u64, restarts: u32) -> ServiceRun {
    ServiceRun { id: started.to_string(), started: s(started), restarts }
}

#[test]
fn only_an_end_that_no_one_has_asked_for_is_a_crash() {
    for (end, state) in [
        (CRASH, Crashed),
        (End { exit: Exit::Error, ..CRASH }, Crashed),
        (End { ran_for: s(1), ..CRASH }, Crashed),
        (End { ran_for: s(0), was_retried: true, ..CRASH }, Crashed),
        (End { was_requested: Some(true), ..CRASH }, Stopped),
        (End { exit: Exit::of_code(0), ..CRASH }, Stopped),
        (End { exit: Exit::of_code(143), ..CRASH }, Stopped),
        (End { exit: Exit::WithDependency { is_back: true }, ran_for: s(0), ..CRASH }, Crashed),
        (End { exit: Exit::WithDependency { is_back: false }, age: s(9), ..CRASH }, Starting),
        (
            End { exit: Exit::WithDependency { is_back: false }, age: s(99), ..CRASH },
            LacksDependency,
        ),
        (End { exit: Exit::Unknown, ..CRASH }, UnknownEnd),
        (End { was_requested: None, ..CRASH }, UnknownEnd),
        (End { ran_for: s(0), ..CRASH }, CannotStart),
        (End { ran_for: s(1), exit: Exit::of_code(255), ..CRASH }, CannotStart),
    ] {
        assert_eq!(daemon(Phase::Ended(end)).state(&seen(), s(0)), state, "{end:?}");
    }
}

#[test]
fn server_that_exits_with_zero_at_once_cannot_start() {
    let sudden = End { exit: Exit::Clean, ran_for: s(1) / 5, ..CRASH };
    for (end, should_run, state) in [
        (sudden, true, CannotStart),
        // A container for migrations has the ports of its application.
        (sudden, false, Stopped),
        (End { was_requested: Some(true), ..sudden }, true, Stopped),
        (End { ran_for: s(2), ..sudden }, true, Stopped),
    ] {
        let mut history = seen();
        history.expected.should_run = should_run;
        assert_eq!(daemon(Phase::Ended(end)).state(&history, s(0)), state, "{end:?}");
    }
}

#[test]
fn jobs_and_retired_services_have_not_crashed() {
    let crashed = || daemon(Phase::Ended(CRASH));
    for (facts, state) in [
        (ServiceFacts { purpose: Purpose::Job, ..crashed() }, FailedJob),
        (ServiceFacts { purpose: Purpose::NoRestart, ..crashed() }, NoRestart),
        (
            ServiceFacts { purpose: Purpose::ManagedBy(OtherManager::Swarm), ..crashed() },
            ManagedBy(OtherManager::Swarm),
        ),
        (ServiceFacts { is_masked: true, ..crashed() }, Masked),
        (ServiceFacts { is_disabled: true, is_named: false, ..crashed() }, Disabled),
        (ServiceFacts { is_disabled: true, ..crashed() }, Crashed),
    ] {
        assert_eq!(facts.state(&seen(), s(0)), state);
    }
    let mut enabled = seen();
    enabled.was_enabled = true;
    assert_eq!(ServiceFacts { is_disabled: true, ..crashed() }.state(&enabled, s(0)), Disabled);
    assert_eq!(crashed().state(&ServiceHistory::default(), s(0)), OldFailure);
}

#[test]
fn replicas_are_remembered_for_a_week() {
    let mut history = seen();
    history.record_replicas(Some(true), s(10));
    history.record_replicas(Some(false), s(86_400));
    assert!(history.after_reboot().may_have_replicas());
    history.record_replicas(Some(false), s(8 * 86_400));
    assert!(history.is_database && !history.may_have_replicas());
}

#[test]
fn run_has_come_up_once_it_has_lasted_or_served() {
    for (exit, ran_for, served_at, expected) in [
        (Exit::Signal, 9, None, true),
        (Exit::Signal, 1, None, false),
        (Exit::Signal, 1, Some(s(51)), true),
        // A migration can fail after a while.
        (Exit::Error, 40, None, false),
        (Exit::Error, 40, Some(s(60)), true),
        (Exit::Error, 900, None, true),
        (Exit::Error, 0, Some(s(60)), false),
    ] {
        let mut history = seen();
        history.served_at = served_at;
        let facts = daemon(Phase::Ended(End { exit, ran_for: s(ran_for), ..CRASH }));
        assert_eq!(facts.has_come_up(s(50), &history, s(999)), expected, "{exit:?} {ran_for}");
    }
}

#[test]
fn server_is_frozen_only_if_it_has_clients_in_its_queue_and_does_nothing() {
    let stuck = || Activity {
        listener: Listener::Backlogged,
        uptime: s(900),
        observed_for: s(10),
        ..Activity::default()
    };
    for (activity, state) in [
        (stuck(), Frozen),
        (Activity { listener: Listener::Unknown, is_suspended: true, ..stuck() }, Frozen),
        (Activity { listener: Listener::Unknown, ..stuck() }, Idle),
        (Activity { has_answered: true, ..stuck() }, Serving),
        (Activity { connections: 1, is_suspended: true, ..stuck() }, Busy),
        (Activity { cpu_time: s(1), ..stuck() }, Busy),
        (Activity { waits_for_disk: true, ..stuck() }, Busy),
        (Activity { is_traced: true, ..stuck() }, Paused),
        (Activity { uptime: s(5), ..stuck() }, Starting),
        (Activity { has_never_served: true, uptime: s(200), ..stuck() }, Starting),
        (Activity { has_never_served: true, ..stuck() }, NeverServed),
        (Activity { listener: Listener::Blocked, connections: 3, ..stuck() }, Blocked),
        (Activity { listener: Listener::Drained, ..stuck() }, AnswersWrongly),
        (Activity { listener: Listener::Foreign, ..stuck() }, ListensElsewhere),
    ] {
        assert_eq!(daemon(Phase::Running(Some(activity))).state(&seen(), s(0)), state);
    }
}

/// Samples a service that is restarted every `period` seconds for half an hour. Returns when its loop begins and ends.
fn changes(period: u64, every: usize, exits_cleanly: bool) -> Vec<u64> {
    let (mut history, mut changes) = (seen(), Vec::new());
    for now in (0..3_600).step_by(every) {
        let count = now.min(1_800) / period;
        let run = run(count * period, u32::try_from(count).unwrap());
        let clean = if exits_cleanly { history.restarts_until(&run) } else { 0 };
        history.record(run, clean, s(now));
        if history.crash_loop(s(now)).is_some() != (changes.len() % 2 == 1) {
            changes.push(now);
        }
    }
    changes
}

#[test]
fn crash_loop_is_one_failure_at_any_pace() {
    for (period, every) in (1..=300).flat_map(|period| [1, 30, 60].map(|every| (period, every))) {
        let changes = changes(period, every, false);
        assert!(
            matches!(changes[..], [from, to] if (3 * period..3 * period + 60).contains(&from) && (1_800..=2_400).contains(&to)),
            "a crash every {period} s, seen every {every} s: {changes:?}"
        );
    }
}

#[test]
fn rare_crashes_deploys_and_finished_batches_are_no_loop() {
    assert_eq!(changes(400, 30, false), [0; 0]);
    assert_eq!(changes(20, 30, true), [0; 0]);
    assert_eq!(changes(1, 30, true).len(), 2, "it exits before it can work");
    let mut history = seen();
    history.record(run(0, 270), 0, s(5_000));
    for now in 5_001..5_010 {
        assert_eq!(history.crash_loop(s(now)), None);
        history.record(run(now, 0), 0, s(now));
    }
}

#[test]
fn starts_that_fail_at_once_are_not_counted_as_crashes() {
    let mut history = seen();
    history.record(run(0, 0), 0, s(0));
    assert_eq!(history.record(run(8, 4), 0, s(8)), 0);
    assert_eq!(history.record(run(4_000, 5), 0, s(4_000)), 1);
}

#[test]
fn loop_that_ends_with_the_boot_is_forgotten_but_one_that_goes_on_is_not() {
    let mut history = seen();
    for (at, restarts) in [0, 5, 10, 15, 20, 25, 30].into_iter().zip(0..) {
        history.record(run(at, restarts), 0, s(at));
        if at >= 20 {
            history.forget_restarts_of_boot(s(18));
            assert_eq!(history.crash_loop(s(at)).is_some(), at == 30, "{at}");
        }
    }
}

#[test]
fn restart_ends_a_loop_only_if_it_lasts() {
    let mut history = seen();
    history.record(run(0, 0), 0, s(0));
    history.record(run(60, 3), 0, s(60));
    history.record(run(65, 0), 0, s(65));
    assert_eq!(history.crash_loop(s(70)), Some(CrashLoop::OnTrial));
    assert_eq!(history.crash_loop(s(130)), None);
    history.record(run(85, 1), 0, s(90));
    assert_eq!(history.crash_loop(s(90)), Some(CrashLoop::Continues { restarts: 4 }));
}

#[test]
fn probe_of_a_recipe_reports_only_a_crash_that_lasts() {
    for (phase, expected) in [
        (Phase::Ended(End { age: s(2), ..CRASH }), [Crashed, Crashed, Starting]),
        (Phase::Ended(End { age: s(40), ..CRASH }), [Crashed, Crashed, Crashed]),
        (Phase::Retrying, [Looping, Starting, Starting]),
    ] {
        let facts = daemon(phase);
        let probe = |is_of_recipe| facts.state_for_probe(is_of_recipe, &seen(), s(0));
        assert_eq!([facts.state(&seen(), s(0)), probe(false), probe(true)], expected);
    }
}

#[test]
fn late_crash_does_not_end_a_loop() {
    let mut history = seen();
    for (at, restarts) in [0, 100, 350, 600, 970].into_iter().zip(0..) {
        history.record(run(at, restarts), 0, s(at));
        assert_eq!(history.crash_loop(s(at)).is_some(), restarts >= 3, "{at}");
    }
}

#[test]
fn possible_job_is_started_only_once_after_an_error() {
    let facts = ServiceFacts {
        purpose: Purpose::Unclear,
        ..daemon(Phase::Ended(End { exit: Exit::Error, ..CRASH }))
    };
    let mut history = seen();
    assert_eq!(facts.state(&history, s(100)), Crashed);
    history.started_by_step = Some(s(100));
    assert_eq!([200, 90_000].map(|now| facts.state(&history, s(now))), [FailedJob, Crashed]);
}

#[test]
fn failed_start_by_a_step_is_tried_again_unless_it_is_a_database() {
    let end = End { exit: Exit::Error, ran_for: s(0), ..CRASH };
    let facts = ServiceFacts { purpose: Purpose::Unclear, ..daemon(Phase::Ended(end)) };
    let mut history = seen();
    history.record(ServiceRun { id: "next".to_owned(), started: s(101), restarts: 0 }, 0, s(102));
    assert_eq!(facts.state(&history, s(102)), CannotStart);
    history.started_by_step = Some(s(100));
    assert_eq!(facts.state(&history, s(102)), Crashed);
    history.record_replicas(Some(false), s(102));
    assert_eq!(facts.state(&history, s(102)), CannotStart);
}

#[test]
fn start_by_a_step_is_in_vain_until_it_serves() {
    let mut history = seen();
    history.record(run(50, 0), 0, s(50));
    assert!(!history.was_begun_in_vain());
    history.started_by_step = Some(s(50));
    assert!(history.was_begun_in_vain());
    history.served_at = Some(s(55));
    assert!(!history.was_begun_in_vain());
}

#[test]
fn database_is_started_again_only_after_its_disk_has_got_space() {
    let failed = End { exit: Exit::Error, ran_for: s(0), age: s(3_600), ..CRASH };
    for (space, started_by_step, is_started) in [
        (DataSpace::Freed, Some(s(50)), true),
        (DataSpace::Freed, None, false),
        (DataSpace::Full, Some(s(50)), false),
        (DataSpace::NoCause, Some(s(50)), false),
    ] {
        let mut history = seen();
        history.record_replicas(Some(false), s(0));
        history.record(run(50, 0), 0, s(50));
        (history.space, history.started_by_step) = (space, started_by_step);
        let state = daemon(Phase::Ended(failed)).state(&history, s(3_650));
        assert_eq!(state == Crashed, is_started, "{space:?}");
    }
}
