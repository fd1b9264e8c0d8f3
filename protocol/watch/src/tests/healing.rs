//! A service that serves no one is told from its look-alikes, and an outage remembers its cure.

use super::host::{Host, name};
use crate::{life::SiteAnswer, results::Cause, *};
use protocol_types::{healing::Cure, service_status::ServiceStatus, verdict::Verdict};
use std::time::Duration;

const SHOP: &str = "http://shop";
const WIKI: &str = "http://wiki";

/// For so many seconds, the application logs these lines, and each site gives its answer. 0 is a timeout.
fn play(host: &mut Host, seconds: u64, lines: &str, answers: &[(&str, u16)]) {
    for _ in 0..seconds / 10 {
        host.log(lines);
        host.check(("work:app", CheckKind::Work, "app"), ServiceStatus::Serving);
        for (url, status) in answers {
            let answer =
                if *status == 0 { SiteAnswer::Timeout } else { SiteAnswer::Status(*status) };
            let (visit, check) =
                (Some(Visit { answer, ..Visit::default() }), format!("sites:{url}"));
            let sample = SiteSample { visit, loads: host.sample.loads, ..SiteSample::default() };
            let input = Input::Sampled {
                check: name(&check),
                id: (*url).into(),
                sample: Sample::Site(Box::new(sample)),
            };
            let status = host.tell(&input).unwrap().status().unwrap();
            host.check((&check, CheckKind::Site, "nginx"), status);
            let cause = Cause { backends: ["app".to_owned()].into(), ..Cause::default() };
            host.explain(&check, cause);
        }
    }
}

fn serving() -> Host {
    let mut host = Host::new();
    host.load();
    play(&mut host, 200, "/=200", &[(SHOP, 200), (WIKI, 200)]);
    host
}

fn stall(host: &Host, sites: &[&str]) -> Result<Stall, ReasonToAsk> {
    let suspect = Suspect {
        id: "app".into(),
        started: host.sample.run.started,
        has_served: true,
        sites: sites.iter().map(|it| (*it).to_owned()).collect(),
        ..Suspect::default()
    };
    host.watch.stall_of(&suspect, Duration::ZERO, host.now)
}

#[test]
fn only_a_service_that_fails_all_its_work_serves_no_one() {
    for (seconds, lines, [shop, wiki], expected) in [
        (40, "/=500", [500, 500], Ok(Stall::Errors)),
        (40, "", [0, 0], Ok(Stall::Silence)),
        (10, "/=500", [500, 500], Err(ReasonToAsk::NotYet)),
        (40, "/=500", [500, 200], Err(ReasonToAsk::Serves(WIKI.to_owned()))),
        (40, "/=500;/cart=200", [500, 500], Err(ReasonToAsk::MayServe)),
        (40, "copied a batch of orders", [0, 0], Err(ReasonToAsk::Logs)),
        (200, "", [503, 503], Err(ReasonToAsk::AnswersOnPurpose)),
    ] {
        let mut host = serving();
        play(&mut host, seconds, lines, &[(SHOP, shop), (WIKI, wiki)]);
        assert_eq!(stall(&host, &[SHOP, WIKI]), expected, "{lines} {shop} {wiki}");
    }
}

#[test]
fn one_order_beside_a_busy_bad_page_is_service() {
    let (mut host, errors) = (serving(), ["/=500"; 40].join(";"));
    play(&mut host, 40, &errors, &[(SHOP, 500)]);
    assert_eq!(stall(&host, &[SHOP]), Ok(Stall::Errors));
    play(&mut host, 10, &format!("{errors};/order=200"), &[(SHOP, 500)]);
    assert_eq!(stall(&host, &[SHOP]), Err(ReasonToAsk::MayServe));
}

#[test]
fn own_log_is_enough_without_a_site() {
    let mut host = serving();
    play(&mut host, 60, "/=500;/=500", &[]);
    assert_eq!(stall(&host, &[]), Ok(Stall::Errors));
}

#[test]
fn restart_that_has_not_helped_is_not_repeated_even_by_the_next_agent() {
    let mut host = serving();
    play(&mut host, 40, "/=500", &[(SHOP, 500)]);
    host.load();
    for _agent in 0..2 {
        play(&mut host, 200, "/=500", &[(SHOP, 500)]);
        assert_eq!(
            [stall(&host, &[SHOP]), stall(&host, &[])],
            [Err(ReasonToAsk::NeverServed), Err(ReasonToAsk::NeverServed)]
        );
        host.restart(false);
    }
}

#[test]
fn service_that_a_person_had_to_unseal_is_not_restarted() {
    for (while_starting, expected) in
        [(503, Err(ReasonToAsk::NeededHelp)), (502, Ok(Stall::Silence))]
    {
        let mut host = serving();
        host.load();
        for (seconds, status) in [(50, while_starting), (200, 200), (40, 0)] {
            play(&mut host, seconds, "", &[(SHOP, status)]);
        }
        assert_eq!(stall(&host, &[SHOP]), expected);
    }
}

#[test]
fn only_a_spent_process_may_compute_and_only_a_failing_one_may_send() {
    let second = Duration::from_secs(1);
    let spins = Progress { observed_for: second, cpu_time: second, ..Progress::default() };
    assert_eq!(
        [false, true].map(|is_spent| spins.reason_to_ask(Stall::Silence, is_spent)),
        [Some(ReasonToAsk::Works(Sign::Computes)), None]
    );
    let sends = Progress { signs: [Sign::SendsToClient].into(), ..Progress::default() };
    assert_eq!(
        [Stall::Errors, Stall::Silence].map(|it| sends.reason_to_ask(it, false).is_some()),
        [false, true]
    );
}

#[test]
fn second_outage_knows_the_restart_that_has_ended_the_first() {
    for is_restarted in [true, false] {
        let (mut host, check) = (serving(), name("sites:http://shop"));
        play(&mut host, 90, "", &[(SHOP, 500)]);
        assert_eq!(host.watch.earlier_outages(&check, host.now.wall), None);
        if is_restarted {
            host.load();
        }
        play(&mut host, 200, "", &[(SHOP, 200)]);
        host.restart(true);
        play(&mut host, 200, "", &[(SHOP, 500)]);
        let earlier = host.watch.earlier_outages(&check, host.now.wall).unwrap();
        assert_eq!(
            (earlier.count, earlier.cure),
            (1, is_restarted.then(|| Cure::Restart("app".to_owned())))
        );
    }
}

#[test]
fn service_without_a_rule_or_with_its_own_incident_is_left_to_that() {
    let mut host = serving();
    assert!(!host.watch.is_open_to_restart("app", host.now.mono));
    for (status, expected) in [
        (ServiceStatus::Serving, true),
        (ServiceStatus::Stopped, true),
        (ServiceStatus::Looping, false),
    ] {
        host.check(("units:app", CheckKind::State, "app"), status);
        assert_eq!(host.watch.is_open_to_restart("app", host.now.mono), expected);
    }
}

#[test]
fn backend_that_was_seen_starting_has_not_failed() {
    let mut host = serving();
    for (status, expected) in
        [(ServiceStatus::Starting, [true, false]), (ServiceStatus::Frozen, [false, true])]
    {
        host.check(("redis-answers:redis", CheckKind::Probe, "redis"), status);
        let (watch, now) = (&host.watch, host.now.mono);
        assert_eq!([watch.is_starting("redis", now), watch.is_interrupted("redis", now)], expected);
    }
}

#[test]
fn backend_that_is_down_stays_open_to_a_start_when_its_own_check_fails() {
    let mut host = serving();
    host.check_with(
        ("failed-units:app", CheckKind::State, "app"),
        Verdict::Fail,
        ServiceStatus::Stopped,
    );
    assert!(host.watch.is_open_to_restart("app", host.now.mono));
    host.check(("failed-units:app", CheckKind::State, "app"), ServiceStatus::Looping);
    assert!(!host.watch.is_open_to_restart("app", host.now.mono));
}

/// The numbers of the threads that wait with a timeout from now on.
fn set_timers(host: &mut Host, threads: &[i32]) {
    host.sample.timers = threads.iter().map(|it| Timer::of(*it, 0)).collect();
}

fn usual_threads(host: &Host) -> Vec<i32> {
    let usual = host.watch.usual_timers(&"app".into(), host.now.wall);
    (1..9).filter(|it| usual.contains(&Timer::of(*it, 0))).collect()
}

#[test]
fn timer_is_usual_only_if_the_service_has_served_with_it() {
    let mut host = serving();
    for (threads, seconds, status) in
        [(&[1, 2][..], 60, 200), (&[1], 10, 200), (&[1, 2], 10, 200), (&[1, 2, 3], 90, 0)]
    {
        set_timers(&mut host, threads);
        play(&mut host, seconds, "", &[(SHOP, status)]);
    }
    assert_eq!(usual_threads(&host), [1, 2]);
    host.restart(false);
    assert_eq!(usual_threads(&host), [1, 2]);
}

#[test]
fn job_that_returns_has_not_made_its_timer_usual() {
    for (pause, expected) in [(20, &[][..]), (120, &[1])] {
        let mut host = serving();
        for (threads, seconds, status) in
            [(&[1][..], 60, 200), (&[1, 3], 90, 0), (&[1], pause, 200), (&[1, 3], 40, 0)]
        {
            set_timers(&mut host, threads);
            play(&mut host, seconds, "", &[(SHOP, status)]);
        }
        assert_eq!(usual_threads(&host), expected);
    }
}

#[test]
fn without_a_check_that_asks_only_the_first_timers_of_a_run_are_usual() {
    let mut host = serving();
    host.load();
    for threads in [&[1][..], &[1, 3]] {
        set_timers(&mut host, threads);
        play(&mut host, 600, "", &[]);
    }
    assert_eq!(usual_threads(&host), [1]);
}

#[test]
fn short_pauses_of_a_thread_are_work_unless_they_are_usual() {
    let timer = Timer::of(1, 0);
    let looks = Vec::from_iter((0..16).map(|wakeups| {
        let (wait, timer) = (Wait::Other, Some(timer));
        let threads = vec![Thread { id: 1, state: 'S', wakeups, wait, timer, children: vec![] }];
        Look {
            waits: Waits { threads, requests: [7].into(), ..Waits::default() },
            ..Look::default()
        }
    }));
    let reason = |usual: &[Timer], stall| {
        let usual = usual.iter().copied().collect();
        Progress::of(&looks, Duration::from_secs(8), &usual).reason_to_ask(stall, false)
    };
    assert_eq!(reason(&[], Stall::Silence), Some(ReasonToAsk::Works(Sign::WaitsForTimer)));
    assert_eq!([reason(&[timer], Stall::Silence), reason(&[], Stall::Errors)], [None, None]);
}

#[test]
fn talk_with_a_server_is_work_unless_a_few_requests_explain_it() {
    // Each letter is a look: `a` was asked, `t` has talked, and `b` is both.
    let signs = |letters: &str| {
        let look = |it| Look {
            was_asked: "ab".contains(it),
            has_talked: "tb".contains(it),
            ..Look::default()
        };
        let looks = Vec::from_iter(letters.chars().map(look));
        Vec::from_iter(Progress::of(&looks, Duration::ZERO, &[].into()).signs)
    };
    assert_eq!(signs(".b..a.b."), [Sign::TalksForClient]);
    for job in [".b..t.b.", ".bbab.bb"] {
        assert_eq!(signs(job), [Sign::TalksToServer], "{job}");
    }
}

#[test]
fn new_agent_awaits_the_state_of_a_service_that_had_a_rule() {
    let mut host = serving();
    assert!(!host.watch.awaits_state_of("app"));
    for _agent in 0..2 {
        host.check(("units:app", CheckKind::State, "app"), ServiceStatus::Serving);
        assert!(!host.watch.awaits_state_of("app"));
        play(&mut host, 60, "", &[(SHOP, 500)]);
        host.restart(false);
        assert!(host.watch.awaits_state_of("app"));
    }
}

#[test]
fn errors_in_the_log_of_a_server_wait_for_the_verdict_on_its_site() {
    let mut host = serving();
    let mut awaits = |lines, status: Option<u16>| {
        host.log(lines);
        let visit = status.map(|it| Visit { answer: SiteAnswer::Status(it), ..Visit::default() });
        let sample = SiteSample { visit, server: "app".into(), ..SiteSample::default() };
        let (check, sample) = (name("sites:http://shop"), Sample::Site(Box::new(sample)));
        host.tell(&Input::Sampled { check, id: SHOP.into(), sample });
        let status =
            if lines == "/=500" { ServiceStatus::AnswersWrongly } else { ServiceStatus::Serving };
        host.check(("work:app", CheckKind::Work, "app"), status);
        host.watch.outage_of(&name("work:app"), host.now).is_some_and(|it| it.0.awaits_backend)
    };
    for _ in 0..4 {
        assert!(!awaits("/=500;/=500;/=500", None));
    }
    let answers = [None, Some(200), Some(500), Some(500), Some(500)];
    assert_eq!(answers.map(|it| awaits("/=500", it)), [true, false, true, true, false]);
}
