//! Writes a case as a `[[test]]`.

use crate::mesh::{Host, Mesh, Vote};
use protocol::{
    document::{bundle::Source, parse::parse_tests, test::Test},
    types::{
        id::Name,
        time::{Timestamp, format_span},
    },
};
use std::time::Duration;
use toml::Value;

/// The keys and values of an inline table, in order.
pub(crate) type Row = Vec<(&'static str, Value)>;

macro_rules! row {
    ($($key:literal = $value:expr),* $(,)?) => { vec![$(($key, toml::Value::from($value))),*] };
}
pub(crate) use row;

pub(crate) fn names<'a>(all: impl IntoIterator<Item = &'a Name>) -> Value {
    let mut all: Vec<Value> = all.into_iter().map(|name| name.as_str().into()).collect();
    if all.len() == 1 { all.remove(0) } else { all.into() }
}

/// Durations in documents have whole milliseconds.
pub(crate) fn span(span: Duration) -> String {
    format_span(Duration::new(span.as_secs(), span.subsec_millis() * 1_000_000))
}

/// A check or one of its items has this verdict on some hosts.
pub(crate) fn check_says(check: &Name, hosts: Value, verdict: &str) -> Row {
    let mut row = row!["host" = hosts, "check" = check.base().as_str()];
    row.extend(check.item().map(|item| ("item", item.into())));
    row.push(("says", verdict.into()));
    row
}

#[derive(Debug, Clone)]
pub(crate) struct Script {
    pub(crate) name: String,
    pub(crate) mesh: Mesh,
    pub(crate) starts: Timestamp,
    pub(crate) given: Vec<(Duration, Row)>,
    pub(crate) steps: Vec<Row>,
    /// The rows of `expect`, `expect_no` or `finally`.
    pub(crate) expectations: Vec<(&'static str, Vec<Row>)>,
    pub(crate) lasts: Duration,
}

impl Script {
    pub(crate) fn new(name: String, mesh: Mesh, starts: Timestamp) -> Self {
        let expectations = vec![("expect", vec![row!["incident" = "opened"]])];
        Self {
            name,
            mesh,
            starts,
            given: Vec::new(),
            steps: Vec::new(),
            expectations,
            lasts: Duration::ZERO,
        }
    }

    pub(crate) fn text(&self) -> String {
        let inline = |row: &Row| {
            format!(
                "{{ {} }}",
                row.iter()
                    .map(|(key, value)| format!("{key} = {value}"))
                    .collect::<Vec<_>>()
                    .join(", ")
            )
        };
        let list = |key: &str, rows: &[Row]| match rows {
            [] => String::new(),
            [only] => format!("{key} = [{}]\n", inline(only)),
            all => format!(
                "{key} = [\n{}]\n",
                all.iter().map(|row| format!("    {},\n", inline(row))).collect::<String>()
            ),
        };
        let mut by_vote: Vec<&Host> = self.mesh.hosts.iter().collect();
        by_vote.sort_by_key(|host| host.vote);
        let with_vote = |key: &str, has: fn(&Host) -> bool| {
            let all: Vec<Value> = by_vote
                .iter()
                .filter(|host| has(host))
                .map(|host| host.name.as_str().into())
                .collect();
            if all.is_empty() { String::new() } else { format!("{key} = {}\n", Value::from(all)) }
        };
        let mut given = self.given.clone();
        given.sort_by_key(|(at, _)| *at);
        let given: Vec<Row> =
            given.into_iter().map(|(at, row)| [row!["at" = span(at)], row].concat()).collect();
        let hosts = self.mesh.hosts.iter().map(|host| {
            let labels =
                host.labels.iter().map(|(key, value)| (key.clone(), value.as_str().into()));
            (host.name.to_string(), Value::Table(labels.collect()))
        });
        let hosts = hosts.map(|(name, labels)| {
            format!("{} = {labels}\n", if name.contains('.') { format!("{name:?}") } else { name })
        });
        format!(
            "[[test]]\nname = {}\n{}{}sign_labels = false\nstarts = \"{}\"\nlasts = \"{}\"\n{}{}{}\n[test.hosts]\n{}",
            Value::from(self.name.chars().take(100).collect::<String>()),
            with_vote("voters", Host::votes),
            with_vote("spares", |host| host.vote == Vote::Spare),
            self.starts,
            span(self.lasts),
            list("given", &given),
            list("steps", &self.steps),
            self.expectations.iter().map(|(key, rows)| list(key, rows)).collect::<String>(),
            hosts.collect::<String>(),
        )
    }

    pub(crate) fn test(&self) -> Result<Test, String> {
        let source = Source { file: "test".to_owned(), text: self.text() };
        let mut tests = parse_tests(&source).map_err(|problems| problems.to_string())?;
        tests.pop().ok_or_else(|| "it has no test".to_owned())
    }
}
