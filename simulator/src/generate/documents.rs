//! Draws documents from the descriptions of their keys. So every key can occur, also a new one.
//!
//! Validation names the lines that it rejects, and these are removed. The rest is one of all the
//! combinations that it accepts.

use crate::rng::Random;
use protocol::{
    document::{
        Document,
        bundle::{Bundle, Source},
        parse::ALL_TABLES,
        schema::{Key, Table, Value},
        validate::read_bundle,
    },
    types::{document_key::DocumentKey, time::format_span},
};
use std::{collections::BTreeMap, time::Duration};

/// How many documents of each kind are drawn: at least, and at most. Ladders come first, because
/// each of their levels needs a runbook.
const KINDS: [(&str, u64, u64); 7] = [
    ("ladder", 0, 1),
    ("check", 1, 5),
    ("runbook", 0, 4),
    ("notifier", 1, 3),
    ("maintenance", 0, 1),
    ("limits", 0, 1),
    ("mesh", 0, 1),
];

/// Durations that matter in a run of some minutes.
const SECONDS: [u64; 7] = [1, 2, 5, 10, 20, 40, 90];

/// The documents of a seed, as text and as validation reads them.
pub(super) struct Drawn {
    pub(super) text: String,
    pub(super) documents: BTreeMap<DocumentKey, Document>,
}

pub(super) fn draw(random: &mut Random) -> Drawn {
    let mut names = BTreeMap::new();
    for (kind, least, most) in KINDS {
        let count = least + random.below(most - least + 1);
        let all = (1..=count).map(|number| format!("{kind}-{number}"));
        names.insert(kind, all.collect::<Vec<String>>());
    }
    let density = 5 + random.below(30);
    let mut writer = Writer { random, names, density, lines: Vec::new(), for_ladder: Vec::new() };
    for (kind, ..) in KINDS {
        let table =
            ALL_TABLES.iter().copied().find(|table| table.header.trim_matches(['[', ']']) == kind);
        let Some(table) = table else { unreachable!("there is no table {kind}") };
        let names = writer.names[kind].clone();
        names.iter().for_each(|name| writer.table(table, name, writer.density));
        if kind == "runbook" {
            for (name, _) in writer.for_ladder.clone() {
                writer.table(table, &name, writer.density);
            }
        }
    }
    without_mistakes(writer.lines)
}

/// Removes the lines that validation rejects.
fn without_mistakes(mut lines: Vec<String>) -> Drawn {
    loop {
        let text = lines.iter().map(|line| format!("{line}\n")).collect::<String>();
        let source = Source { file: String::new(), text: text.clone() };
        let bundle = Bundle::new([0; 32], 1, vec![source]);
        let problems = match read_bundle(&bundle, &BTreeMap::new()) {
            Ok(documents) => return Drawn { text, documents },
            Err(problems) => problems,
        };
        // From the last to the first, because the places of the earlier ones must not change.
        let mut places: Vec<usize> = problems.list().iter().map(|one| one.line - 1).collect();
        places.sort_unstable();
        places.dedup();
        for place in places.into_iter().rev() {
            if place < lines.len() {
                lines.drain(place..end_of(&lines, place));
            }
        }
    }
}

/// Returns where the table that begins in this line ends, with the tables below it. A key ends in
/// its own line.
pub(super) fn end_of<T: AsRef<str>>(lines: &[T], place: usize) -> usize {
    let header = lines[place].as_ref();
    if !header.starts_with('[') {
        return place + 1;
    }
    let below = format!("{}.", header.trim_end_matches(']'));
    let is_other = |line: &T| line.as_ref().starts_with('[') && !line.as_ref().starts_with(&below);
    let rest = lines[place + 1..].iter().position(is_other);
    rest.map_or(lines.len(), |rest| place + 1 + rest)
}

struct Writer<'r> {
    random: &'r mut Random,
    /// The names of the documents, by kind.
    names: BTreeMap<&'static str, Vec<String>>,
    /// How many of 100 optional keys are written.
    density: u64,
    lines: Vec<String>,
    /// The runbooks that belong to the levels of a ladder.
    for_ladder: Vec<(String, String)>,
}

impl Writer<'_> {
    fn table(&mut self, table: &'static Table, name: &str, density: u64) {
        self.lines.push(table.header.to_owned());
        let keys = self.keys(table, density);
        let mut kind = String::new();
        for key in table.keys {
            // Some keys belong to one kind of notifier only, and most of them are required for it.
            let kinds = key.needs.strip_prefix("kind=");
            let is_wanted = match kinds {
                Some(kinds) => kinds.split('|').any(|one| kind.contains(one)),
                None => keys.contains(&key.name),
            };
            let value = match key.name {
                _ if !is_wanted => None,
                // It is written as tables, below.
                "evidence" => None,
                "name" => Some(format!("{name:?}")),
                "on" => self.trigger_of(name, key),
                "number" => name.rsplit('-').next().map(str::to_owned),
                // The name of the first step of the runbook.
                "needs" => name.rsplit_once('-').map(|(runbook, _)| format!("\"{runbook}-1\"")),
                "runbook" if table.header == "[[ladder.level]]" => Some(self.runbook_of(name)),
                _ => self.entry(key),
            };
            if let Some(value) = value {
                if key.name == "kind" {
                    kind.clone_from(&value);
                }
                self.lines.push(format!("{} = {value}", key.name));
            }
        }
        for key in table.keys {
            let (Value::Tables(below, _) | Value::Either(_, &Value::Tables(below, _))) = key.value
            else {
                continue;
            };
            let is_for_kind = key.needs.is_empty() || kind.contains("route");
            let is_optional = ["evidence", "override"].contains(&key.name);
            if !is_for_kind || (is_optional && !self.random.percent(density)) {
                continue;
            }
            let count = 1 + self.random.below(3);
            for number in 1..=count {
                // The last route has to match everything.
                let is_last_route = key.name == "route" && number == count;
                let density = if is_last_route { 0 } else { density };
                self.table(below, &format!("{name}-{number}"), density);
            }
        }
    }

    /// Draws the keys to write.
    fn keys(&mut self, table: &Table, density: u64) -> Vec<&'static str> {
        // The first of several alternatives is the most common one.
        let one = match table.one_of.first() {
            Some(first) if self.random.percent(50) => Some(*first),
            Some(_) | None => self.random.pick(table.one_of),
        };
        let keys = table.keys.iter().filter(|key| {
            let is_alternative = table.one_of.contains(&key.name);
            Some(key.name) == one
                || (!is_alternative && (key.required || self.random.percent(density)))
        });
        keys.map(|key| key.name).collect()
    }

    fn trigger_of(&mut self, runbook: &str, on: &Key) -> Option<String> {
        match self.for_ladder.iter().find(|(name, _)| name == runbook) {
            Some((_, ladder)) => Some(format!("{{ ladder = {ladder:?} }}")),
            None => self.entry(on),
        }
    }

    fn runbook_of(&mut self, level: &str) -> String {
        let name = format!("runbook-for-{level}");
        let ladder = level.rsplit_once('-').map_or(level, |(ladder, _)| ladder);
        self.for_ladder.push((name.clone(), ladder.to_owned()));
        format!("{name:?}")
    }

    fn inline(&mut self, table: &Table) -> String {
        let keys = self.keys(table, 50);
        let keys = table.keys.iter().filter(|key| keys.contains(&key.name));
        let entries: Vec<String> =
            keys.filter_map(|key| Some(format!("{} = {}", key.name, self.entry(key)?))).collect();
        format!("{{ {} }}", entries.join(", "))
    }

    /// Draws a value for a key, or takes the example from its description.
    fn entry(&mut self, key: &Key) -> Option<String> {
        let drawn = self.value(key, &key.value);
        let is_complete = |text: &String| !text.contains('…') && !text.contains("'''");
        drawn.or_else(|| Some(key.example_toml()).filter(is_complete))
    }

    fn value(&mut self, key: &Key, value: &Value) -> Option<String> {
        Some(match value {
            Value::Text(form) => format!("{:?}", self.text(key.name, form.what)?),
            Value::Choice(words) => format!("{:?}", self.random.pick(words)?),
            // Small numbers matter most, except for percentages.
            Value::Number { min, max } => {
                let range = if key.name.contains("percent") { 100 } else { 4 };
                (u64::from(*min) + self.random.below(range)).min(u64::from(*max)).to_string()
            }
            Value::Duration { min, max } => {
                let drawn = Duration::from_secs(self.random.pick(&SECONDS)?);
                format!("{:?}", format_span(drawn.clamp(*min, *max)))
            }
            Value::Boolean => self.random.percent(50).to_string(),
            Value::True => "true".to_owned(),
            Value::Command => "\"true\"".to_owned(),
            Value::Selector if ["alert", "job"].contains(&key.name) => return None,
            Value::Selector => {
                let all = ["role = \"web\"", "zone = \"a\"", "role = { not = \"db\" }"];
                format!("{{ {} }}", self.random.pick(&all)?)
            }
            Value::List(item, _) => format!("[{}]", self.value(key, item)?),
            Value::OneOrMore(item) => self.value(key, item)?,
            Value::Map(item) => format!("{{ role = {} }}", self.value(key, item)?),
            Value::Table(table) => self.inline(table),
            Value::Either(short, long) => {
                let drawn = if self.random.percent(50) { short } else { long };
                self.value(key, drawn)?
            }
            Value::Decimal | Value::Tables(..) | Value::Any(_) => return None,
        })
    }

    fn text(&mut self, key: &str, what: &str) -> Option<String> {
        let kind = match key {
            "check" | "checks" | "depends_on" => "check",
            "notify" | "to" => "notifier",
            "runbook" | "ladder" => key,
            _ => "",
        };
        if what == "a name" {
            let names = self.names.get(kind)?;
            let place = self.random.below(u64::try_from(names.len()).ok()?);
            return names.get(usize::try_from(place).ok()?).cloned();
        }
        let words: &[&str] = match (key, what) {
            ("cron", _) => &["* * * * *", "*/5 * * * *", "0 0 * * *"],
            ("host", _) => &["p1", "p2"],
            ("scope", _) => &["mesh", "zone", "group:role", "host"],
            (_, "a time in RFC 3339") => {
                &["2026-01-01T00:01:00Z", "2026-01-01T00:04:00Z", "2026-01-01T00:09:00Z"]
            }
            _ => return None,
        };
        self.random.pick(words).map(str::to_owned)
    }
}
