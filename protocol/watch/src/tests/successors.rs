//! A working site leaves its configuration.

use super::host::{Host, fails, name};
use crate::{life::SiteAnswer, *};

const SHOP: &str = "http://shop";

fn tell(host: &mut Host, url: &str, sample: Sample) -> Health {
    host.tell(&Input::Sampled { check: name(&format!("sites:{url}")), id: url.into(), sample })
        .unwrap()
}

/// No site with TLS gets its certificate.
fn visit(host: &mut Host, url: &str) -> Health {
    let answer = if url.starts_with("https") { SiteAnswer::None } else { SiteAnswer::Status(200) };
    let visit = Some(Visit { answer, ..Visit::default() });
    tell(host, url, Sample::Site(Box::new(SiteSample { visit, ..SiteSample::default() })))
}

fn without_shop(host: &mut Host, others: &str) -> Health {
    let others = Vec::from_iter(others.split_whitespace().map(str::to_owned));
    let sample = Sample::RemovedSite {
        others: others.clone(),
        loaded: host.sample.run.loaded,
        is_wanted: false,
    };
    let health = tell(host, SHOP, sample);
    others.iter().for_each(|url| drop(visit(host, url)));
    host.pass(70);
    health
}

#[test]
fn only_a_loaded_and_silent_successor_is_an_outage() {
    for (others, is_loaded, is_outage) in [
        ("https://shop:1 http://wiki", true, true),
        ("https://gzip", true, true),
        ("https://gzip", false, false),
        ("", true, false),
        ("http://store", true, false),
        ("https://staff", true, false),
        ("https://planned http://wiki", true, false),
    ] {
        let mut host = Host::new();
        for url in [SHOP, "http://wiki", "https://staff"] {
            visit(&mut host, url);
        }
        host.pass(600);
        if is_loaded {
            host.load();
        }
        assert!(!fails(&without_shop(&mut host, others)), "{others}");
        assert_eq!(fails(&without_shop(&mut host, others)), is_outage, "{others}");
        if is_outage {
            host.restart(true);
            assert!(fails(&without_shop(&mut host, others)));
            assert!(matches!(visit(&mut host, SHOP), Health::Works(_)));
        }
    }
}

#[test]
fn site_that_a_check_asks_for_must_stay_until_that_check_is_removed() {
    let mut host = Host::new();
    visit(&mut host, SHOP);
    let mut renamed = |is_wanted| {
        let (others, loaded) = (vec!["http://shpo".to_owned()], host.sample.run.loaded);
        visit(&mut host, "http://shpo");
        let health = tell(&mut host, SHOP, Sample::RemovedSite { others, loaded, is_wanted });
        host.pass(20);
        fails(&health)
    };
    assert_eq!([true, true, false].map(&mut renamed), [false, true, false]);
}

#[test]
fn mistake_that_returns_after_its_undo_is_an_outage_again() {
    const TYPO: &str = "https://http";
    for (pause, was_absence_seen) in [(20, false), (20, true), (86_400, true)] {
        let mut host = Host::new();
        visit(&mut host, SHOP);
        for _ in 0..2 {
            host.pass(pause);
            host.load();
            assert!(matches!(without_shop(&mut host, TYPO), Health::Waits(_)), "{pause}");
            assert!(fails(&without_shop(&mut host, TYPO)));
            host.load();
            assert!(matches!(visit(&mut host, SHOP), Health::Works(_)));
            if was_absence_seen {
                let (others, loaded) = (vec![SHOP.to_owned()], host.sample.run.loaded);
                tell(&mut host, TYPO, Sample::RemovedSite { others, loaded, is_wanted: false });
            }
        }
    }
}

#[test]
fn silent_site_is_new_again_after_its_removal() {
    let mut host = Host::new();
    visit(&mut host, SHOP);
    visit(&mut host, "https://gzip");
    let (others, loaded) = (vec![SHOP.to_owned()], host.sample.run.loaded);
    tell(&mut host, "https://gzip", Sample::RemovedSite { others, loaded, is_wanted: false });
    host.pass(600);
    host.load();
    without_shop(&mut host, "https://gzip");
    assert!(fails(&without_shop(&mut host, "https://gzip")));
}
