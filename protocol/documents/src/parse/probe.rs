//! Checks of plugins, other checks and alerts.

use super::{
    forms::NAME,
    plugin::{argv, settings},
    reader::Reader,
};
use crate::{
    AggregateProbe, AlertProbe, FactKind, HostLabel, PluginProbe, Quorum,
    schema::{Value, table},
};

table! {
    /// On how many hosts another check has to pass.
    AGGREGATE = "aggregate";
    /// The other check.
    check: NAME, required = true, example = "web-alive";
    /// The number of hosts.
    at_least: Value::Number { min: 1, max: 100_000 }, example = "2";
    /// The share of the hosts.
    at_least_percent: Value::Number { min: 1, max: 100 }, example = "51";
}

pub(super) fn aggregate(reader: &mut Reader<'_, '_>) -> Option<AggregateProbe> {
    let mut table = reader.table("aggregate")?;
    let quorum = match (table.number("at_least"), table.number("at_least_percent")) {
        (Some(count), None) => Quorum::AtLeast(count),
        (None, Some(share)) => Quorum::AtLeastPercent(share),
        (Some(_), Some(_)) => {
            let message = "\"at_least\" and \"at_least_percent\" cannot be combined";
            table.complain("at_least_percent", message, None);
            return None;
        }
        (None, None) => {
            if !table.has("at_least") && !table.has("at_least_percent") {
                table.complain("at_least", "\"at_least\" is missing", Some("write at_least = 2"));
            }
            return None;
        }
    };
    Some(AggregateProbe { check: table.name("check")?, quorum })
}

pub(super) fn alert(reader: &mut Reader<'_, '_>) -> Option<AlertProbe> {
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

pub(super) fn plugin(reader: &mut Reader<'_, '_>) -> Option<PluginProbe> {
    let facts = reader.texts("facts");
    let facts =
        FactKind::WORDS.iter().filter(|(word, _)| facts.contains(word)).map(|(_, kind)| *kind);
    let (argv, settings) = (argv(reader)?, settings(reader));
    Some(PluginProbe { argv, settings, facts: facts.collect() })
}
