//! Builds the input of a plugin: one JSON object on standard input.

use crate::{checks::tools::Tools, plugins::phase::Phase};
use protocol::document::{Check, Setting, spec::PluginSpec};
use serde_json::{Map, Value, json};

const SCHEMA: u32 = 1;

pub(super) async fn of(phase: Phase, check: &Check, probe: &PluginSpec, tools: &Tools) -> Vec<u8> {
    let mut facts = Map::new();
    for kind in &probe.facts {
        facts.insert(kind.as_str().to_owned(), tools.facts.as_json(*kind).await);
    }
    let settings: Map<String, Value> =
        probe.settings.iter().map(|(key, setting)| (key.clone(), value(setting))).collect();
    let host = &tools.host;
    let reported = json!({
        "schema": SCHEMA,
        "phase": phase.as_str(),
        "check": check.name.as_str(),
        "host": { "name": host.name, "address": host.address, "labels": host.labels },
        "facts": facts,
        "settings": settings,
        "earlier": tools.plugins.earlier(&check.name, phase),
    });
    let mut line = reported.to_string().into_bytes();
    line.push(b'\n');
    line
}

fn value(setting: &Setting) -> Value {
    match setting {
        Setting::Text(text) => Value::String(text.clone()),
        Setting::Integer(number) => Value::from(*number),
        // This is a valid JSON number, because it was checked when the document was parsed.
        Setting::Number(text) => serde_json::from_str(text).unwrap_or(Value::Null),
        Setting::Truth(truth) => Value::Bool(*truth),
        Setting::List(items) => Value::Array(items.iter().map(value).collect()),
        Setting::Table(entries) => Value::Object(
            entries.iter().map(|(key, setting)| (key.clone(), value(setting))).collect(),
        ),
    }
}
