//! The results of several checks: which belong together, and which may end an incident.

use super::host::{Host, name};
use crate::{results::Cause, *};
use protocol_types::{report::OutagePart, service_status::ServiceStatus::*};

type Check = (&'static str, CheckKind, &'static str);
const SHOP: Check = ("sites:shop", CheckKind::Site, "nginx");
const WIKI: Check = ("sites:wiki", CheckKind::Site, "nginx");
const PROXY: Check = ("work:nginx", CheckKind::Work, "nginx");
const APP: Check = ("ports:app", CheckKind::Listener, "app");
const MAIL: Check = ("units:mail", CheckKind::State, "mail");
const OWN: Check = ("own", CheckKind::Written, "app");

fn fail(host: &mut Host, check: Check, backends: &[&str]) {
    host.check(check, AnswersWrongly);
    let cause = Cause {
        backends: backends.iter().copied().map(str::to_owned).collect(),
        ..Cause::default()
    };
    host.explain(check.0, cause);
}

fn part(host: &Host, check: Check) -> Option<OutagePart> {
    Some(host.watch.outage_of(&name(check.0), host.now)?.0)
}

#[test]
fn site_proxy_and_backend_are_one_outage_until_all_work() {
    let mut host = Host::new();
    for (check, backends) in
        [(APP, &[][..]), (SHOP, &["app"]), (PROXY, &[]), (WIKI, &[]), (MAIL, &[]), (OWN, &[])]
    {
        fail(&mut host, check, backends);
    }
    host.restart(true);
    let is_with_shop = |host: &Host, check| part(host, check) == part(host, SHOP);
    assert_eq!(
        [APP, PROXY, WIKI, MAIL, OWN].map(|it| is_with_shop(&host, it)),
        [true, true, false, false, false]
    );
    let goes_on = [APP, PROXY, SHOP, APP]
        .map(|check| host.check(check, Serving).is_none() && part(&host, check).is_some());
    assert_eq!(goes_on, [true, true, false, false]);
}

#[test]
fn failure_of_yesterday_does_not_cover_a_new_one() {
    let mut host = Host::new();
    fail(&mut host, PROXY, &["app"]);
    host.pass(86_400);
    fail(&mut host, APP, &[]);
    assert_ne!(part(&host, APP), part(&host, PROXY));
}

#[test]
fn site_waits_until_its_backend_has_a_verdict() {
    for results in [&[Serving][..], &[Frozen, Frozen], &[Crashed], &[Starting, Starting, Crashed]] {
        let mut host = Host::new();
        host.check(APP, Serving);
        host.pass(20);
        fail(&mut host, SHOP, &["app"]);
        for status in results {
            assert_eq!(host.watch.outage_of(&name(SHOP.0), host.now).unwrap().1, [name(APP.0)]);
            host.check(APP, *status);
            host.pass(5);
        }
        assert!(!part(&host, SHOP).unwrap().awaits_backend);
    }
}

#[test]
fn shutdown_and_a_short_run_after_the_boot_end_no_incident() {
    let mut host = Host::new();
    host.check(MAIL, Serving);
    host.pass(60);
    host.check(MAIL, Looping);
    let times = |host: &Host| host.watch.times(&name(MAIL.0), host.now.wall);
    let before = times(&host);
    host.incident = Some(host.now.wall);
    assert!(host.check(MAIL, Stopped).is_some());
    host.restart(true);
    assert!(host.check(MAIL, Serving).is_some() && times(&host) == before);
    host.pass(60);
    host.load();
    assert!(host.check(MAIL, Serving).is_some(), "it is another run");
    host.pass(60);
    assert_eq!(host.check(MAIL, Serving), None);
    let after = times(&host).unwrap();
    assert_eq!(after.failed_before_at, before.map(|it| it.failed_at));
    assert_eq!(after.well_since, host.now.wall);
}

#[test]
fn damaged_state_is_named_and_gives_no_all_clear() {
    let mut host = Host::new();
    (host.incident, host.watch) =
        (Some(host.now.wall), Watch::after_damage(host.now.wall, "/a.json".to_owned()));
    for _ in 0..3 {
        assert!(host.check(PROXY, Serving).unwrap().text().contains("/a.json was damaged"));
        host.pass(600);
        host.restart(false);
    }
    assert_eq!(host.check(MAIL, Serving), None, "its manager knows that it runs");
    host.incident = None;
    assert_eq!(host.check(PROXY, Serving), None);
}

#[test]
fn errors_from_before_the_repair_of_another_check_confirm_nothing() {
    for goes_on in [false, true] {
        let mut host = Host::new();
        let look = |host: &mut Host, has_error: bool| {
            let visit = Some(Visit { answer: life::SiteAnswer::Status(200), ..Visit::default() });
            let errors = Vec::from_iter(has_error.then(|| "Permission denied".to_owned()));
            host.pass(5);
            let sample =
                Sample::Site(Box::new(SiteSample { visit, errors, ..SiteSample::default() }));
            let health =
                host.tell(&Input::Sampled { check: name(SHOP.0), id: "shop".into(), sample });
            matches!(health, Some(Health::Works(_)))
        };
        assert!((0..9).all(|_| look(&mut host, true)));
        fail(&mut host, PROXY, &[]);
        host.tell(&Input::Repaired { check: name(PROXY.0) });
        assert!(look(&mut host, true));
        assert_eq!((0..9).all(|_| look(&mut host, goes_on)), !goes_on);
    }
}

#[test]
fn services_that_one_command_has_locked_out_have_one_end() {
    for (millis, is_one_outage) in [(20, true), (5_000, false)] {
        let mut host = Host::new();
        let at = host.now.wall;
        for (check, apart) in [(MAIL, 0), (APP, millis)] {
            host.check(check, CannotStart);
            let hidden_at = Some(at.plus(std::time::Duration::from_millis(apart)));
            let cause = Cause { change: Some(check.0.to_owned()), hidden_at, ..Cause::default() };
            host.explain(check.0, cause);
            host.restart(true);
            host.pass(900);
        }
        host.check(MAIL, Serving);
        assert_eq!(part(&host, MAIL).is_some(), is_one_outage);
    }
}

#[test]
fn work_waits_until_the_probe_of_its_service_has_a_verdict() {
    const WORK: Check = ("work:mail", CheckKind::Work, "mail");
    const PROBE: Check = ("smtp:mail", CheckKind::Probe, "mail");
    for results in [&[Serving][..], &[Frozen, Frozen]] {
        let mut host = Host::new();
        for check in [PROBE, MAIL, ("http:app", CheckKind::Probe, "app")] {
            host.check(check, Serving);
        }
        host.pass(20);
        fail(&mut host, WORK, &[]);
        for status in results {
            let (part, due) = host.watch.outage_of(&name(WORK.0), host.now).unwrap();
            assert_eq!((part.awaits_backend, due), (true, vec![name(PROBE.0)]));
            host.check(PROBE, *status);
            host.pass(5);
        }
        assert!(!part(&host, WORK).unwrap().awaits_backend);
    }
}

#[test]
fn short_run_after_a_start_is_no_cure() {
    for (runs_for, count) in [(5, None), (60, Some(1))] {
        let mut host = Host::new();
        host.incident = Some(host.now.wall);
        for (status, seconds) in [(Crashed, 1), (Serving, runs_for), (Looping, 0)] {
            host.check(MAIL, status);
            host.pass(seconds);
        }
        let earlier = host.watch.earlier_outages(&name(MAIL.0), host.now.wall);
        assert_eq!(earlier.map(|it| it.count), count);
    }
}

#[test]
fn outage_belongs_to_each_service_that_has_caused_or_suffered_it() {
    let mut host = Host::new();
    host.incident = Some(host.now.wall);
    let blame = |host: &mut Host, service: Option<&str>| {
        let cause = Cause { service: service.map(str::to_owned), ..Cause::default() };
        host.explain(SHOP.0, cause);
    };
    // A bad edit of nginx only fails the site. The last search comes after its undo.
    host.check(SHOP, AnswersWrongly);
    blame(&mut host, Some("nginx"));
    blame(&mut host, None);
    host.pass(60);
    host.check(SHOP, Serving);
    host.pass(600);
    // The crash of the application is no fault of nginx.
    let began = host.now.wall;
    fail(&mut host, APP, &[]);
    host.pass(5);
    fail(&mut host, SHOP, &["app"]);
    host.restart(false);
    let of = |service| host.watch.outages_of(service, host.now.wall);
    assert_eq!(["shop", "nginx", "app", "wiki"].map(|it| of(it).len()), [2, 1, 1, 0]);
    let checks = [name(APP.0), name(SHOP.0)].into();
    assert_eq!(of("shop")[0], KnownOutage { began, ended: None, checks });
    assert_eq!(of("nginx"), of("shop")[1..]);
}

#[test]
fn unit_that_had_a_port_only_works_again_when_it_listens() {
    const UNIT: Check = ("units:app", CheckKind::State, "app");
    for (ports, is_held) in [(&[8000][..], true), (&[], false)] {
        let mut host = Host::new();
        for _ in 0..5 {
            let open = ports.iter().copied().collect();
            host.judge(Sample::Ports(PortSample { open, ..PortSample::default() }));
        }
        host.check(UNIT, Crashed);
        (host.incident, host.has_no_port) = (Some(host.now.wall), true);
        host.load();
        assert_eq!(host.check(UNIT, Serving).is_some_and(|it| it.waits()), is_held);
        host.pass(60);
        assert_eq!(host.check(UNIT, Serving).is_some_and(|it| it.effect().is_some()), is_held);
        host.has_no_port = false;
        assert_eq!(host.check(UNIT, Serving), None);
    }
}
