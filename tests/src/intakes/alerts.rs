//! Fuzz targets for alerts from other systems.

use super::fixture::Fixture;
use crate::intakes::input::{says_why, text};
use node_http::integrations::{
    ParseError, ParsedEvents, alertmanager, hospital::alert_format, json_mapping::Mapping,
    nagios_passive,
};
use protocol::{
    ledger::alerts::WORDS_MAX,
    record::Record,
    types::alert::{AlertEvent, AlertId, LABELS_BYTES_MAX, LABELS_MAX, SUMMARY_BYTES_MAX},
};
use std::{collections::BTreeMap, time::Duration};

const MAPPING: &str = r#"
name    = "zabbix"
list    = "/events"
fires   = { at = "/value", is = ["1"] }
over    = { at = "/value", is = ["0"] }
summary = "/text"
labels  = { alertname = "/trigger/name", host = "/host", rack = "/rack" }
set     = { source = "zabbix" }
"#;

/// A sequence of requests. The first byte of each selects the format. Any other first byte advances
/// the clock.
pub(super) fn requests(bytes: &[u8]) -> bool {
    let mut fixture = Fixture::new();
    let mut taken = false;
    for request in crate::intakes::input::requests(bytes) {
        let Some((kind, body)) = request.split_first() else { continue };
        match kind {
            b'w' | b'a' | b'h' | b'p' | b'm' => taken |= output(&mut fixture, *kind, body),
            digit => {
                let power = u32::from(digit % 8);
                fixture.wait(Duration::from_secs(10_u64.saturating_pow(power)));
            }
        }
    }
    fixture.reads_back();
    taken
}

fn output(fixture: &mut Fixture, kind: u8, body: &[u8]) -> bool {
    let mapping: Mapping = toml::from_str(MAPPING).expect("a mapping");
    let now = fixture.now;
    let agentless_host = |id: &str| {
        fixture
            .ledger
            .documents()
            .agentless_host_of(id)
            .map(|agentless_host| agentless_host.name.clone())
    };
    let read = match kind {
        b'w' => alertmanager::webhook(body, now),
        b'a' => alertmanager::api(body, now),
        b'h' => alert_format::read(body, now)
            .map(|read| read.reception(now, fixture.ledger.alerts(), agentless_host).words),
        b'p' => nagios_passive::results(body, now),
        _ => mapping.words(body, now),
    };
    take(fixture, read)
}

/// The input is a mapping from `hearten.toml`, a zero byte, and a request for it.
pub(super) fn mapped(bytes: &[u8]) -> bool {
    let mut parts = bytes.splitn(2, |byte| *byte == 0);
    let (Some(mapping), Some(body)) = (parts.next().and_then(text), parts.next()) else {
        return false;
    };
    let Ok(mut mapping) = toml::from_str::<Mapping>(mapping) else { return false };
    if let Err(why) = mapping.validate() {
        says_why(&why);
        return false;
    }
    let mut fixture = Fixture::new();
    let read = mapping.words(body, fixture.now);
    let taken = take(&mut fixture, read);
    // Mappings for streams also read the time of the event.
    mapping.time = mapping.summary.clone();
    let read = mapping.words(body, fixture.now);
    take(&mut fixture, read) || taken
}

/// Writes the parsed events to the log. Returns whether there were any.
fn take(fixture: &mut Fixture, read: Result<ParsedEvents, ParseError>) -> bool {
    let words = match read {
        Ok(words) => words,
        Err(why) => {
            says_why(&why);
            return false;
        }
    };
    words.refused.iter().for_each(says_why);
    let ParsedEvents { words: told, undated, refused: _ } = words;
    told.iter().chain(&undated).for_each(is_small);
    let now = fixture.now;
    let alerts = fixture.ledger.alerts();
    let mut words = told.clone();
    words.extend(alerts.all_dated(undated.clone(), now));
    words.retain(|word| alerts.is_news(word, now));
    tell(fixture, &words);
    say_how_it_is(fixture, &undated);
    // A client without an answer repeats its request, which must not change anything.
    let alerts = fixture.ledger.alerts();
    let news = told.iter().any(|word| alerts.is_news(word, now));
    assert!(!news, "what is sent again is no news");
    !(told.is_empty() && undated.is_empty())
}

fn tell(fixture: &mut Fixture, words: &[AlertEvent]) {
    for words in words.chunks(WORDS_MAX) {
        let outcome = fixture.tell(Record::AlertEventsReceived { words: words.to_vec() });
        assert!(outcome.is_ok(), "what an intake has read is taken: {outcome:?}");
    }
}

/// Asserts that the last of several events without a time decides the state of an alert.
fn say_how_it_is(fixture: &Fixture, told: &[AlertEvent]) {
    let mut last: BTreeMap<AlertId, bool> = BTreeMap::new();
    for word in told {
        match word {
            AlertEvent::Fires(alert) => last.insert(alert.id(), true),
            AlertEvent::Ended { alert, .. } => last.insert(*alert, false),
        };
    }
    for (alert, fires) in last {
        let known = fixture.ledger.alerts().fires(alert, fixture.now);
        assert_eq!(known, fires, "the last word of a request counts");
    }
}

fn is_small(word: &AlertEvent) {
    let AlertEvent::Fires(alert) = word else { return };
    let bytes: usize = alert.labels.iter().map(|(key, value)| key.len() + value.len()).sum();
    assert!((1..=LABELS_MAX).contains(&alert.labels.len()) && bytes <= LABELS_BYTES_MAX);
    assert!(alert.summary.len() <= SUMMARY_BYTES_MAX && !alert.summary.contains('\n'));
    assert!(!alert.in_words().is_empty());
}

#[cfg(test)]
mod tests {
    use super::{super::fixture, *};

    const MINUTE: Duration = Duration::from_secs(60);

    /// Returns the number of new log entries after one request per minute. `NOW` in the body stands
    /// for the current time.
    fn entries(fixture: &mut Fixture, kind: u8, minutes: u32, body: &str) -> u64 {
        let before = fixture.index;
        for _ in 0..minutes {
            fixture.wait(MINUTE);
            let body = body.replace("NOW", &fixture.now.to_string());
            assert!(output(fixture, kind, body.as_bytes()), "{body}");
        }
        fixture.index - before
    }

    #[test]
    fn repeated_alert_is_logged_only_when_it_needs_renewal() {
        let kapacitor = |level: &str| {
            format!(
                r#"{{ "id": "cpu", "message": "cpu", "time": "NOW", "level": "{level}",
                      "data": {{ "series": [{{ "tags": {{ "host": "web-1" }} }}] }} }}"#
            )
        };
        let alert = r#"{ "labels": { "alertname": "Down", "host": "web-1" } }"#;
        let grafana = |status: &str| {
            format!(
                r#"{{ "alerts": [{{ "status": "{status}", "labels": {{ "alertname": "Up" }} }}] }}"#
            )
        };
        let event = |value: u8| {
            format!(r#"{{ "events": [{{ "value": {value}, "trigger": {{ "name": "x" }} }}] }}"#)
        };
        let mut fixture = Fixture::new();
        for (kind, fires, over) in [
            (b'h', kapacitor("CRITICAL"), kapacitor("OK")),
            (b'w', grafana("firing"), grafana("resolved")),
            (b'p', "web-1\tdisk\t2\tfull".to_owned(), "web-1\tdisk\t0\tfine".to_owned()),
            (b'm', event(1), event(0)),
        ] {
            for _ in 0..2 {
                assert_eq!(entries(&mut fixture, kind, 50, &fires), 1, "{fires}");
                assert_eq!(entries(&mut fixture, kind, 50, &over), 1, "{over}");
            }
            // Alerts expire if they are never resolved, so a repeated alert is renewed once per
            // hour.
            assert_eq!(entries(&mut fixture, kind, 130, &fires), 3, "{fires}");
        }
        // An alert that lasts five minutes is renewed after half of that time.
        assert_eq!(entries(&mut fixture, b'a', 50, &format!("[{alert}]")), 17);
        assert_eq!(fixture.ledger.alerts().firing(fixture.now.plus(2 * MINUTE)).count(), 5);
        assert_eq!(fixture.ledger.alerts().firing(fixture.now.plus(5 * MINUTE)).count(), 4);
    }

    #[test]
    fn ok_with_an_unknown_type_resolves_all_alerts_of_its_id() {
        let mut fixture = Fixture::new();
        let mut firing = |id: &str, message: &str, level: &str| {
            let body = format!(r#"{{ "id": "{id}", "message": "{message}", "level": "{level}" }}"#);
            output(&mut fixture, b'h', body.as_bytes());
            fixture.wait(MINUTE);
            fixture.ledger.alerts().firing(fixture.now).count()
        };
        for id in ["cpu", fixture::SURGEON] {
            assert_eq!(firing(id, "too busy", "WARNING"), 1);
            assert_eq!(firing(id, "too busy", "CRITICAL"), 1, "another level");
            assert_eq!(firing(id, "QueueFull", "CRITICAL"), 2, "another type");
            assert_eq!(firing("other", "fine", "OK"), 2, "another id");
            assert_eq!(firing(id, "QueueFull", "OK"), 1, "this type alone");
            assert_eq!(firing(id, "QueueFull", "INFO"), 2);
            assert_eq!(firing(id, "at work as usual", "OK"), 0);
        }
    }
}
