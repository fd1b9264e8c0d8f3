//! Sites that hang, or answer with an error page and a good status.

use super::host::{Host, fails, name};
use crate::internal::*;
use protocol::{internal::ServiceStatus, service::SiteAnswer};
use std::time::Duration;

const SHOP: &str = "http://shop";

/// One run of the check, ten seconds later. Returns whether it has sent a request, and the health.
fn run(host: &mut Host, url: &str, answer: SiteAnswer, repaired: Duration) -> (bool, Health) {
    host.pass(10);
    let times = [Duration::from_secs(10), Duration::ZERO, repaired];
    let is_due = host.watch.next_visit(url, times, 1, host.now.mono).is_due;
    let visit = is_due.then(|| Visit { answer, ..Visit::default() });
    let sample = Sample::Site(Box::new(SiteSample { visit, ..SiteSample::default() }));
    let input =
        Input::Sampled { check: name(&format!("sites:{url}")), key: url.to_owned(), sample };
    (is_due, host.tell(&input).unwrap())
}

fn hang(host: &mut Host, url: &str) {
    for answer in [SiteAnswer::Status(200), SiteAnswer::Timeout, SiteAnswer::Timeout] {
        assert!(run(host, url, answer, Duration::ZERO).0);
    }
}

#[test]
fn hanging_site_gets_one_request_a_minute_until_a_repair() {
    let mut host = Host::new();
    hang(&mut host, SHOP);
    for _ in 0..4 {
        assert!(run(&mut host, SHOP, SiteAnswer::Timeout, Duration::ZERO).0, "the first minute");
    }
    let runs = [(); 12].map(|()| run(&mut host, SHOP, SiteAnswer::Timeout, Duration::ZERO));
    assert!(runs.iter().all(|(_, health)| fails(health)));
    assert_eq!(runs.iter().filter(|(is_due, _)| *is_due).count(), 2);
    let repaired = host.now.mono;
    assert!(run(&mut host, SHOP, SiteAnswer::Timeout, repaired).0);
    assert!(matches!(run(&mut host, SHOP, SiteAnswer::Status(200), repaired).1, Health::Works(_)));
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

/// For two minutes, the server logs this line, and the site shows this text. Returns whether it then fails.
fn fails_with(host: &mut Host, line: Option<&str>, text: &str) -> bool {
    let visit =
        Visit { answer: SiteAnswer::Status(200), words: Shape::of(text), ..Visit::default() };
    let site = SiteSample { server: "app".to_owned(), visit: Some(visit), ..SiteSample::default() };
    let (key, sample) = (SHOP.to_owned(), Sample::Site(Box::new(site)));
    let input = Input::Sampled { check: name("sites:http://shop"), key, sample };
    let all = [(); 12].map(|()| {
        host.log(line.unwrap_or("/=200"));
        host.tell(&input).unwrap()
    });
    fails(&all[11])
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
