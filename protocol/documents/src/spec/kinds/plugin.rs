//! `plugin`: an executable that scans, analyzes and heals.

use crate::{
    FactKind, Setting,
    command::Command,
    parse::reader::Reader,
    probe::SETTINGS_DEPTH_MAX,
    schema::{Table, Value, table, words},
    spec::kind::{Kind, Secrets},
};
use std::collections::{BTreeMap, BTreeSet};
use toml::de::DeValue;

table! {
    KEYS = "[[check]]" => PluginSpec {
        argv: Vec<String> = argv,
        settings: BTreeMap<String, Setting> = |check| Some(settings(check)),
        facts: BTreeSet<FactKind> = |check| Some(facts(&check.texts("facts"))),
    };
    /// The path of a plugin, or a list with the path and its arguments.
    plugin: Value::Command, example = "/usr/local/lib/hearten/stuck-files";
    /// Settings that the plugin receives as JSON.
    settings: Value::Map(&Value::Any("any value")), needs = "plugin", example = "{ folder = \"/var/spool\" }";
    /// Facts about the host that the plugin receives.
    facts: Value::List(&Value::Choice(&words(&FactKind::WORDS)), 16), needs = "plugin", example = "[\"processes\"]";
}

impl Kind for PluginSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }
}

/// The path of the plugin and its arguments. Scripts are not possible, because a plugin is a file that its
/// author can test.
fn argv(reader: &mut Reader<'_, '_>) -> Option<Vec<String>> {
    let argv = match reader.command("plugin")? {
        Command::Script(path) => vec![path],
        Command::Argv(argv) => argv,
    };
    if argv.first().is_none_or(|program| !program.starts_with('/')) {
        let hint = "write plugin = \"/PATH\" or plugin = [\"/PATH\", \"ARGUMENT\"]";
        reader.complain("plugin", "\"plugin\" must begin with an absolute path", Some(hint));
        return None;
    }
    Some(argv)
}

fn settings(reader: &mut Reader<'_, '_>) -> BTreeMap<String, Setting> {
    let read = |(name, value): (&str, &DeValue<'_>)| {
        Ok((name.to_owned(), setting(value, SETTINGS_DEPTH_MAX)?))
    };
    let settings: Result<_, &str> = reader.entries("settings").map(read).collect();
    settings.unwrap_or_else(|fault| {
        reader.complain("settings", &format!("\"settings\" {fault}"), None);
        BTreeMap::new()
    })
}

fn setting(value: &DeValue<'_>, depth: usize) -> Result<Setting, &'static str> {
    if depth == 0 {
        return Err("are nested too deeply");
    }
    Ok(match value {
        DeValue::String(text) => Setting::Text(text.to_string()),
        DeValue::Datetime(moment) => Setting::Text(moment.to_string()),
        DeValue::Boolean(truth) => Setting::Truth(*truth),
        DeValue::Integer(digits) => {
            let number = i64::from_str_radix(digits.as_str(), digits.radix());
            Setting::Integer(number.map_err(|_too_large| "contain a number beyond 64 bits")?)
        }
        DeValue::Float(digits) => {
            let text = digits.as_str().replace('_', "");
            let text = text.strip_prefix('+').unwrap_or(&text);
            if !text.parse::<f64>().is_ok_and(f64::is_finite) {
                return Err("contain a number that JSON cannot express");
            }
            Setting::Number(text.to_owned())
        }
        DeValue::Array(items) => {
            let items = items.iter().map(|item| setting(item.get_ref(), depth - 1));
            Setting::List(items.collect::<Result<_, _>>()?)
        }
        DeValue::Table(entries) => {
            let mut table = BTreeMap::new();
            for (key, value) in entries {
                table.insert(key.get_ref().to_string(), setting(value.get_ref(), depth - 1)?);
            }
            Setting::Table(table)
        }
    })
}

fn facts(written: &[&str]) -> BTreeSet<FactKind> {
    FactKind::WORDS
        .iter()
        .filter(|(word, _)| written.contains(word))
        .map(|(_, kind)| *kind)
        .collect()
}
