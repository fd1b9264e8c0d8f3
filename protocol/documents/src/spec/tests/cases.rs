//! Writes documents with and without each key, from the descriptions of the keys alone.

use crate::{
    parse::ALL_TABLES,
    schema::{Key, Table, Value},
};

/// What else a table needs to be valid: with one key (`TABLE.KEY`), or with all others (`TABLE.*`).
const CONTEXT: &str = include_str!("context.toml");

pub(super) struct Case {
    /// Such as `check.disk.mounted`.
    pub(super) path: String,
    pub(super) key: &'static Key,
    pub(super) without: String,
    /// Each value, and the document that has it. Some may not be valid.
    pub(super) with: Vec<(toml::Value, String)>,
}

/// Puts a table into its place, and returns the text of the whole document.
type Place<'a> = &'a dyn Fn(toml::Table) -> String;

pub(super) fn all() -> Vec<Case> {
    let mut cases = Cases { context: CONTEXT.parse().unwrap(), all: Vec::new() };
    for table in ALL_TABLES {
        let word = table.header.trim_matches(['[', ']']);
        cases.add(word, table, &|keys| {
            let keys = toml::Value::from(keys);
            if table.header.starts_with("[[") {
                format!("{word} = [{keys}]")
            } else {
                format!("{word} = {keys}")
            }
        });
    }
    cases.all
}

struct Cases {
    context: toml::Table,
    all: Vec<Case>,
}

impl Cases {
    fn add(&mut self, parent: &str, table: &'static Table, place: Place<'_>) {
        for key in table.keys {
            let path = format!("{parent}.{}", key.name);
            let mut others = self.around(parent, table, key);
            let given = others.remove(key.name);
            let [before, after] = ["before", "after"].map(|side| {
                let tables =
                    self.context.get(&format!("{side} {path}")).and_then(toml::Value::as_array);
                tables.cloned().unwrap_or_default()
            });
            let with = |value: toml::Value| {
                place(others.clone().into_iter().chain([(key.name.to_owned(), value)]).collect())
            };
            if let Some(inner) = key.value.table() {
                self.add(&path, inner, &|keys| {
                    let mut value = holding(&key.value, keys);
                    // The context can have more tables of the list, such as an earlier step.
                    if let Some(list) = value.as_array_mut() {
                        *list = [&before[..], list, &after].concat();
                    }
                    with(value)
                });
            }
            let mut values: Vec<toml::Value> = given.into_iter().collect();
            let texts = [key.example, key.default].into_iter().filter(|text| !text.is_empty());
            values.extend(texts.filter_map(|text| value_of(key, text)));
            values.extend(other_values(&key.value));
            if let Some(inner) = key.value.table() {
                values.push(holding(&key.value, self.around(&path, inner, &inner.keys[0])));
            }
            let with = values.into_iter().map(|value| (value.clone(), with(value))).collect();
            self.all.push(Case { path, key, without: place(others), with });
        }
    }

    /// The smallest table in which this key makes sense.
    fn around(&self, parent: &str, table: &Table, key: &Key) -> toml::Table {
        let context =
            |path: String| self.context.get(&path).and_then(toml::Value::as_table).cloned();
        let mut keys = context(format!("{parent}.{}", key.name))
            .or_else(|| context(format!("{parent}.*")))
            .unwrap_or_default();
        let mut wanted: Vec<&str> =
            table.keys.iter().filter(|it| it.required).map(|it| it.name).collect();
        let need = key.needs.split('|').next().unwrap();
        if need.contains('=') {
            keys = context(need.to_owned()).unwrap_or_else(|| panic!("no context for {need}"));
            keys.extend(context(format!("{parent}.{}", key.name)).unwrap_or_default());
        } else if !need.is_empty() {
            wanted.push(need);
        }
        if table.one_of.contains(&key.name) {
            wanted.push(key.name);
        } else if !table.one_of.iter().any(|one| wanted.contains(one) || keys.contains_key(*one)) {
            wanted.extend(table.one_of.first());
        }
        for key in wanted.into_iter().filter_map(|name| table.key(name)) {
            if let Some(example) = value_of(key, key.example) {
                keys.entry(key.name).or_insert(example);
            }
        }
        keys
    }
}

fn holding(value: &Value, keys: toml::Table) -> toml::Value {
    if let Value::Either(_, long) = value {
        holding(long, keys)
    } else if let Value::Tables(..) = value {
        vec![keys].into()
    } else if let Value::Map(_) = value {
        toml::Table::from_iter([("one".to_owned(), keys.into())]).into()
    } else {
        keys.into()
    }
}

pub(super) fn value_of(key: &Key, text: &str) -> Option<toml::Value> {
    key.value.to_toml(text).parse().ok()
}

fn other_values(value: &Value) -> Vec<toml::Value> {
    match value {
        Value::Choice(words) => words.iter().map(|word| (*word).into()).collect(),
        Value::Number { min, max } => vec![(*min).into(), (*max).into()],
        Value::Duration { .. } => ["0s", "7s", "17m", "7h"].map(Into::into).into(),
        Value::Boolean | Value::True => vec![true.into(), false.into()],
        Value::Either(short, long) => [other_values(short), other_values(long)].concat(),
        Value::Text(_)
        | Value::Decimal
        | Value::Command
        | Value::Selector
        | Value::List(..)
        | Value::OneOrMore(_)
        | Value::Table(_)
        | Value::Tables(..)
        | Value::Map(_)
        | Value::Any(_) => Vec::new(),
    }
}
