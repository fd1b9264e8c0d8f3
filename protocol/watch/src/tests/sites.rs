//! Sites that hang, or answer with an error page and a good status.

use super::host::{Host, fails, name};
use crate::{life::SiteAnswer, results::Cause, *};
use protocol_types::service_status::ServiceStatus;
use std::time::Duration;

const SHOP: &str = "http://shop";

/// One run of the check, ten seconds later. Returns whether it has sent a request, and the health.
fn run(host: &mut Host, url: &str, answer: SiteAnswer, repaired: Duration) -> (bool, Health) {
    host.pass(10);
    let times = [Duration::from_secs(10), Duration::ZERO, repaired, repaired];
    let is_due = host.watch.next_visit(url, times, 1, host.now.mono).is_due;
    let visit = is_due.then(|| Visit { answer, took: host.latency, ..Visit::default() });
    let sample = Sample::Site(Box::new(SiteSample { visit, ..SiteSample::default() }));
    let input = Input::Sampled { check: name(&format!("sites:{url}")), id: url.into(), sample };
    (is_due, host.tell(&input).unwrap())
}

fn hang(host: &mut Host, url: &str) {
    for answer in [SiteAnswer::Status(200), SiteAnswer::Timeout, SiteAnswer::Timeout] {
        assert!(run(host, url, answer, Duration::ZERO).0);
    }
}

#[test]
fn step_that_did_nothing_costs_a_hanging_site_one_request() {
    let mut host = Host::new();
    host.pass(100);
    hang(&mut host, SHOP);
    let (every, visited) = (Duration::from_secs(5), host.now.mono);
    host.pass(10);
    let is_due = |step| {
        host.watch
            .next_visit(SHOP, [every, Duration::ZERO, Duration::ZERO, step], 1, host.now.mono)
            .is_due
    };
    assert_eq!([visited + every, visited - every].map(is_due), [true, false]);
}

#[test]
fn hanging_site_gets_one_request_a_minute_until_a_repair() {
    let mut host = Host::new();
    hang(&mut host, SHOP);
    let runs = [(); 12].map(|()| run(&mut host, SHOP, SiteAnswer::Timeout, Duration::ZERO));
    assert!(runs.iter().all(|(_, health)| fails(health)));
    assert_eq!(runs.iter().filter(|(is_due, _)| *is_due).count(), 2);
    let repaired = host.now.mono;
    assert!(run(&mut host, SHOP, SiteAnswer::Timeout, repaired).0);
    assert!(matches!(run(&mut host, SHOP, SiteAnswer::Status(200), repaired).1, Health::Works(_)));
}

#[test]
fn site_that_fails_slowly_is_asked_less_often_than_one_that_fails_at_once() {
    for (millis, expected) in [(20, 12), (3_000, 2)] {
        let mut host = Host::new();
        host.latency = Duration::from_millis(millis);
        let mut ask = |status| run(&mut host, SHOP, SiteAnswer::Status(status), Duration::ZERO);
        ask(200);
        while !fails(&ask(500).1) {}
        assert_eq!((0..12).filter(|_| ask(500).0).count(), expected);
    }
}

#[test]
fn one_waiting_connection_is_suspect_only_behind_a_hanging_site() {
    for hangs in [false, true] {
        let mut host = Host::new();
        host.check(("work:app", CheckKind::Listener, "app"), ServiceStatus::Serving);
        if hangs {
            host.check(("sites:http://shop", CheckKind::Site, "nginx"), ServiceStatus::Frozen);
            let cause = Cause { backends: ["app".to_owned()].into(), ..Cause::default() };
            host.explain("sites:http://shop", cause);
        }
        let health = host.judge(Sample::Ports(PortSample { waiting: 1, ..PortSample::default() }));
        assert_eq!(fails(&health), hangs);
    }
}

#[test]
fn site_has_one_outage_with_and_without_tls() {
    let mut host = Host::new();
    let [plain, secure, other] = [SHOP, "https://shop", "https://wiki"].map(|url| {
        let check = format!("sites:{url}");
        hang(&mut host, url);
        host.check((&check, CheckKind::Site, "nginx"), ServiceStatus::Frozen);
        host.watch.outage_of(&name(&check), host.now).unwrap().0.number
    });
    assert_eq!(plain, secure);
    assert_ne!(plain, other);
}

fn fails_with(host: &mut Host, line: Option<&str>, text: &str) -> bool {
    fails(&show(host, line, text)[11])
}

/// For two minutes, the server logs this line, and the site shows this text.
fn show(host: &mut Host, line: Option<&str>, text: &str) -> [Health; 12] {
    let (answer, words) = (SiteAnswer::Status(200), Shape::of(text));
    let visit = Visit { answer, words, is_whole: true, ..Visit::default() };
    let site = SiteSample { server: "app".into(), visit: Some(visit), ..SiteSample::default() };
    let (key, sample) = (SHOP.to_owned(), Sample::Site(Box::new(site)));
    let input = Input::Sampled { check: name("sites:http://shop"), id: key.into(), sample };
    [(); 12].map(|()| {
        host.log(line.unwrap_or("/=200"));
        host.tell(&input).unwrap()
    })
}

#[test]
fn error_page_needs_a_new_text_and_a_log_that_begins_with_it() {
    let (line, good, sorry) =
        (Some("notice: no file"), "Fresh green teas", "Sorry, come back later");
    for (before, after, text, is_outage) in [
        (None, line, sorry, true),
        (None, None, sorry, false),
        (None, line, good, false),
        (line, line, sorry, false),
    ] {
        let mut host = Host::new();
        assert!(!fails_with(&mut host, before, good));
        assert_eq!(fails_with(&mut host, after, text), is_outage, "{before:?} {after:?} {text}");
        host.restart(true);
        assert_eq!(fails_with(&mut host, after, text), is_outage);
        assert!(!fails_with(&mut host, None, good));
    }
}

#[test]
fn error_page_whose_log_has_ceased_ends_without_an_all_clear() {
    for text in ["Sorry, come back later", "1234"] {
        let mut host = Host::new();
        assert!(!fails_with(&mut host, None, "Fresh green teas"));
        assert!(fails_with(&mut host, Some("notice: no file"), "Sorry, come back later"));
        let later = [show(&mut host, None, text), show(&mut host, None, text)].concat();
        let end = later.iter().find(|it| !fails(it));
        assert!(matches!(end, Some(Health::Absent(_))), "{text}: {end:?}");
    }
}

/// For a minute, the first page hangs while the server logs these lines. Returns our requests, and whether it fails.
fn hang_among(lines: &str) -> (usize, bool) {
    let mut host = Host::new();
    host.repeat("/=200;/cart=200", 10, 60);
    let runs = Vec::from_iter((0..7).map(|number| {
        host.log(if number == 0 { "/=200;/cart=200" } else { lines });
        let times = [Duration::from_secs(5), Duration::ZERO, Duration::ZERO, Duration::ZERO];
        let is_due = host.watch.next_visit(SHOP, times, 1, host.now.mono).is_due;
        let answer = if number == 0 { SiteAnswer::Status(200) } else { SiteAnswer::Timeout };
        let visit = is_due.then(|| Visit { answer, ..Visit::default() });
        let sample = SiteSample { visit, server: "app".into(), ..SiteSample::default() };
        let (check, sample) = (name("sites:http://shop"), Sample::Site(Box::new(sample)));
        (is_due, host.tell(&Input::Sampled { check, id: SHOP.into(), sample }).unwrap())
    }));
    (runs[1..].iter().filter(|it| it.0).count(), fails(&runs[6].1))
}

#[test]
fn hanging_request_is_not_repeated_while_other_pages_serve() {
    assert_eq!(hang_among("/=499;/cart=200"), (1, true), "the visitors confirm it");
    assert_eq!(hang_among("/cart=200"), (1, false), "one request can hang by chance");
    assert_eq!(hang_among(""), (1, false), "the next visitor may need a worker");
    assert!(hang_among("/=499;/cart=499").1, "no one gets a worker anyway");
}

#[test]
fn page_that_now_calls_itself_an_error_fails_but_a_new_title_does_not() {
    for (before, after, is_down) in [
        ("start [Handbook]", "DokuWiki Setup Error", true),
        ("start [Handbook]", "Terror of the seas", false),
        ("start [Handbook]", "Trial and error [Handbook]", false),
    ] {
        let mut host = Host::new();
        assert!(!fails(&host.visit(before, &[])));
        let all = [(); 30].map(|()| host.visit(after, &[]));
        assert_eq!(all.iter().any(fails), is_down, "{after}");
    }
}

#[test]
fn failure_is_shown_before_it_is_confirmed() {
    let mut host = Host::new();
    let mut ask = |status| run(&mut host, SHOP, SiteAnswer::Status(status), Duration::ZERO).1;
    assert!(matches!(
        [200, 502, 200].map(&mut ask),
        [Health::Works(_), Health::Confirming(_), Health::Works(_)]
    ));
    assert!(fails(&[502; 5].map(ask)[4]));
}

#[test]
fn closing_an_incident_accepts_a_missing_page_but_no_error_of_the_server() {
    let (none, status) = (SiteAnswer::None, SiteAnswer::Status);
    for (answer, is_accepted) in
        [(status(404), true), (status(502), false), (none, false), (SiteAnswer::Timeout, false)]
    {
        let mut host = Host::new();
        run(&mut host, SHOP, status(200), Duration::ZERO);
        let ask =
            |host: &mut Host| [(); 12].map(|()| fails(&run(host, SHOP, answer, Duration::ZERO).1));
        assert!(ask(&mut host)[11]);
        host.tell(&Input::Closed { id: SHOP.into(), incident: host.now.wall.millis() });
        host.restart(false);
        assert_eq!(ask(&mut host), [!is_accepted; 12], "{answer:?}");
    }
}

#[test]
fn error_that_an_earlier_release_has_accepted_is_an_outage() {
    let mut host = Host::new();
    let stored =
        serde_json::json!({ "services": { SHOP: { "good": { "site": { "normal": 502 } } } } });
    host.watch = serde_json::from_value(stored).unwrap();
    assert!(fails(
        &[(); 5].map(|()| run(&mut host, SHOP, SiteAnswer::Status(502), Duration::ZERO).1)[4]
    ));
}
