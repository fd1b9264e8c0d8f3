//! Tests that hostile texts in messages for Slack and PagerDuty do no harm.

use super::{
    pagerduty, slack,
    tests::{message, name, notifier},
};
use protocol::{document::Template, ledger::incident::NotificationKind};
use serde_json::Value;

/// Texts as an operator could write them, with placeholders for external values.
const OWN: [&str; 3] = [
    "{severity}: {check} on {host} ({label.rack}) {alert.device}",
    "{why} {alert.device} {since}",
    "{\"json\": \"{why}\"} *{title}* `{ran}` {nothing",
];

const HOSTILE: [&str; 4] =
    ["<!channel> & <@U1> <https://evil|here>", "a\u{0}\u{1b}[2J\r\nb", "\"}]}", ""];

/// Creates messages of every kind: with and without a runbook, with short and very long texts, and
/// with texts of an operator.
fn bodies(make: impl Fn(&protocol::agent::Notification) -> Value) -> Vec<Value> {
    let mut bodies = Vec::new();
    let places = ["check", "why", "alert.device", "alert.alertname", "ran", "label.rack"];
    for (own, hostile) in OWN.iter().flat_map(|own| HOSTILE.map(|hostile| (own, hostile))) {
        let mut message = message(NotificationKind::Called);
        message.facts.extend(places.map(|place| (place.to_owned(), hostile.to_owned())));
        let filled = Template::parse(own).unwrap().fill(&message.facts, str::to_owned);
        (message.title, message.text) = (filled.clone(), filled);
        bodies.push(make(&message));
    }
    for news in [
        NotificationKind::Called,
        NotificationKind::Asked,
        NotificationKind::Resolved,
        NotificationKind::Repaired,
        NotificationKind::Closed,
    ] {
        for text in ["web-1 is dark <!channel> & <@U1>".to_owned(), "ä".repeat(30_000)] {
            for runbook in [None, Some(name("restart-web"))] {
                let mut message = message(news);
                message.text = text.clone();
                message.title = text.clone();
                message.runbook = runbook;
                bodies.push(make(&message));
            }
        }
    }
    bodies
}

#[test]
fn pagerduty_events_keep_to_its_limits() {
    for severity in [None, Some("critical"), Some("error"), Some("warning"), Some("info")] {
        for event in bodies(|message| pagerduty(message, "k3y", severity)) {
            let length = |field| {
                let text = event.pointer(field).and_then(Value::as_str);
                text.map_or(0, |text| text.chars().count())
            };
            assert!((1..=255).contains(&length("/dedup_key")), "{event}");
            if event["event_action"] == "trigger" {
                assert!((1..=1_024).contains(&length("/payload/summary")), "{event}");
                assert_ne!(length("/payload/source"), 0, "{event}");
                let severity = event["payload"]["severity"].as_str().unwrap();
                assert!(["critical", "error", "warning", "info"].contains(&severity), "{event}");
            }
        }
    }
}

#[test]
fn slack_messages_mention_nobody() {
    let chat = notifier(&super::tests::webhook(None));
    for body in bodies(|message| slack::message(&chat, message, "")) {
        let body = body.to_string();
        assert!(!["<!", "<@", "<#"].iter().any(|mention| body.contains(mention)), "{body}");
    }
}
