//! `alert`: fails while another system reports an alert about this host.

use crate::{
    AlertProbe, HostLabel,
    parse::{
        forms::{PATTERN, SHORT_TEXT},
        reader::Reader,
    },
    schema::{Table, Value, table},
    spec::kind::{Kind, Secrets},
};
use std::ops::Deref;

table! {
    KEYS = "[[check]]" => AlertSpec {
        filter: AlertProbe = filter,
    };
    /// The labels of alerts from other systems. The check fails while such an alert is active.
    alert: Value::Selector, example = "{ alertname = \"NodeDown\" }";
    /// The label of an alert that names its host; `*` if the alerts name no host. Default: the first of
    /// host, hostname, instance, nodename and node that names a known host.
    host_label: SHORT_TEXT, needs = "alert", example = "machine";
    /// The part of that label which is the host: the first group, or the whole match.
    host_matches: PATTERN, needs = "alert", example = "^(web-[0-9]+)-";
}

impl Kind for AlertSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = false;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }
}

impl Deref for AlertSpec {
    type Target = AlertProbe;

    fn deref(&self) -> &AlertProbe {
        &self.filter
    }
}

fn filter(reader: &mut Reader<'_, '_>) -> Option<AlertProbe> {
    let labels = reader.selector("alert");
    if labels.0.is_empty() {
        let hint = Some("write alert = { alertname = \"NodeDown\" }");
        reader.complain("alert", "\"alert\" names no label", hint);
        return None;
    }
    let label = reader.string("host_label");
    let pattern = reader.pattern("host_matches");
    let host = match (label.as_deref(), pattern) {
        (Some("*"), Some(_)) => {
            let message = "\"host_matches\" has no effect, because \"host_label\" is \"*\"";
            reader.complain("host_matches", message, Some("leave one of them out"));
            return None;
        }
        (_, Some(pattern)) => HostLabel::Part { label, pattern },
        (Some("*"), None) => HostLabel::Any,
        (Some(_), None) => HostLabel::Named(label?),
        (None, None) => HostLabel::Usual,
    };
    Some(AlertProbe { labels, host })
}
