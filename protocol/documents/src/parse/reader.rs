//! Reads the values of a table that [`check_table`](super::table::check_table) has looked through.
//!
//! A value that is not valid reads as missing. It has been reported, so the document is rejected in
//! any case, and the code that reads it can leave with `?`.

use super::{
    selector::condition,
    table::{check_table, decimal_text, hundredths, is_valid, number},
};
use crate::{
    Pattern, Selector,
    command::Command,
    problem::{Report, quoted},
    schema::{Key, Table},
};
use protocol_types::{
    feature::Feature,
    format::Format,
    id::{Labels, Name, parse_label},
    time::parse_span,
};
use std::{collections::BTreeMap, time::Duration};
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

/// A table and the byte of the text where it begins.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TomlTable<'a> {
    pub(crate) entries: &'a DeTable<'a>,
    pub(crate) offset: usize,
}

impl<'a> TomlTable<'a> {
    pub(crate) fn of(value: &'a Spanned<DeValue<'a>>) -> Option<Self> {
        let entries = value.get_ref().as_table()?;
        Some(Self { entries, offset: value.span().start })
    }

    pub(crate) fn has(self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    /// The byte where the key's value begins, or else where the table begins.
    pub(crate) fn offset_of(self, key: &str) -> usize {
        self.entries.get(key).map_or(self.offset, |value| value.span().start)
    }

    /// What the table is called in messages: `step "restart"`, or `step 2` if it has no name.
    pub(crate) fn title(self, word: &str, number: usize) -> String {
        match self.entries.get("name").and_then(|value| value.get_ref().as_str()) {
            Some(name) => format!("{word} {}", quoted(name)),
            None => format!("{word} {number}"),
        }
    }
}

pub(crate) struct Reader<'a, 'r> {
    table: TomlTable<'a>,
    schema: &'static Table,
    title: String,
    report: &'r mut Report,
}

impl<'a, 'r> Reader<'a, 'r> {
    pub(crate) const fn new(
        schema: &'static Table,
        table: TomlTable<'a>,
        title: String,
        report: &'r mut Report,
    ) -> Self {
        Self { table, schema, title, report }
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.table.has(key)
    }

    pub(crate) const fn offset(&self) -> usize {
        self.table.offset
    }

    pub(crate) fn offset_of(&self, key: &str) -> usize {
        self.table.offset_of(key)
    }

    /// Reports a problem that the description of the keys cannot express.
    pub(crate) fn complain(&mut self, key: &str, message: &str, hint: Option<&str>) {
        let message = format!("{}: {message}", self.title);
        self.report.add(self.offset_of(key), Some(key), message, hint.map(str::to_owned));
    }

    /// Says that releases before this format can't read the key, or not with this value. A mesh
    /// that still has them refuses the document. For a new key, write `since` in its row instead.
    pub(crate) fn needs_format(&mut self, since: u32, key: &'static str) {
        if Format(since).has(Feature::MoreForms) {
            self.report.newer_key = Some(key);
        }
        if let Some(format) = self.report.format.filter(|it| it.lacks_keys_of(Format(since))) {
            let message =
                format!("\"{key}\" does not exist in format {format}, which the mesh uses");
            self.complain(key, &message, Some("upgrade all hosts first, or leave the key out"));
        }
    }

    /// Gives a closure in `table!` its types.
    pub(crate) fn with<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        read(self)
    }

    /// Those of the keys that are written.
    pub(crate) fn written(&self, keys: &[&'static str]) -> Vec<&'static str> {
        keys.iter().copied().filter(|key| self.has(key)).collect()
    }

    /// Whether the file has a problem so far.
    pub(crate) fn has_problems(&self) -> bool {
        !self.report.is_empty()
    }

    /// The keys and values as they are written, and their description.
    pub(crate) const fn raw(&self) -> (&'a DeTable<'a>, &'static Table) {
        (self.table.entries, self.schema)
    }

    /// Validates a table that was derived from this one. Its problems are reported under this title.
    pub(crate) fn derived<'d>(
        &mut self,
        entries: &'d DeTable<'d>,
        schema: &'static Table,
    ) -> Reader<'d, '_> {
        let table = TomlTable { entries, offset: self.offset() };
        check_table(schema, table, &self.title, self.report);
        Reader::new(schema, table, self.title.clone(), self.report)
    }

    fn key(&self, name: &str) -> &'static Key {
        let key = self.schema.key(name);
        key.unwrap_or_else(|| unreachable!("{} describes \"{name}\"", self.schema.header))
    }

    /// The value if it is valid.
    pub(crate) fn value(&self, name: &str) -> Option<&'a DeValue<'a>> {
        let key = self.key(name);
        self.table.entries.get(name).filter(|value| is_valid(key, value)).map(Spanned::get_ref)
    }

    /// The text, or the default if the key is missing.
    pub(crate) fn text(&self, key: &str) -> Option<&'a str> {
        if !self.has(key) {
            return Some(self.key(key).default).filter(|default| !default.is_empty());
        }
        self.value(key)?.as_str()
    }

    pub(crate) fn string(&self, key: &str) -> Option<String> {
        self.text(key).map(str::to_owned)
    }

    pub(crate) fn name(&self, key: &str) -> Option<Name> {
        Name::parse(self.text(key)?).ok()
    }

    pub(crate) fn pattern(&self, key: &str) -> Option<Pattern> {
        Pattern::compile(self.text(key)?).ok()
    }

    /// The name of a secret, written as `secret:NAME`.
    pub(crate) fn secret(&self, key: &str) -> Option<Name> {
        Name::parse(self.text(key)?.strip_prefix("secret:")?).ok()
    }

    pub(crate) fn sha256(&self, key: &str) -> Option<[u8; 32]> {
        let text = self.text(key)?.as_bytes();
        data_encoding::HEXLOWER_PERMISSIVE.decode(text).ok()?.try_into().ok()
    }

    pub(crate) fn number(&self, key: &str) -> Option<u32> {
        if !self.has(key) {
            return self.key(key).default.parse().ok();
        }
        number(self.value(key)?.as_integer()?)
    }

    /// A decimal number in hundredths.
    pub(crate) fn hundredths(&self, key: &str) -> Option<u32> {
        hundredths(decimal_text(self.value(key)?)?)
    }

    pub(crate) fn duration(&self, key: &str) -> Option<Duration> {
        parse_span(self.text(key)?).ok()
    }

    pub(crate) fn millis(&self, key: &str) -> Option<u32> {
        Some(u32::try_from(self.duration(key)?.as_millis()).unwrap_or(u32::MAX))
    }

    pub(crate) fn boolean(&self, key: &str) -> bool {
        let default = self.key(key).default == "true";
        self.value(key).and_then(DeValue::as_bool).unwrap_or(default)
    }

    pub(crate) fn choice<T: Copy>(&self, key: &str, words: &[(&'static str, T)]) -> Option<T> {
        let text = self.text(key)?;
        words.iter().find(|(word, _)| *word == text).map(|(_, choice)| *choice)
    }

    /// The strings of a list; a single string is a list of one.
    pub(crate) fn texts(&self, key: &str) -> Vec<&'a str> {
        match self.value(key) {
            Some(DeValue::Array(items)) => {
                items.iter().filter_map(|item| item.get_ref().as_str()).collect()
            }
            Some(value) => value.as_str().into_iter().collect(),
            None => Vec::new(),
        }
    }

    pub(crate) fn names<C: FromIterator<Name>>(&self, key: &str) -> C {
        self.texts(key).into_iter().filter_map(|text| Name::parse(text).ok()).collect()
    }

    pub(crate) fn command(&self, key: &str) -> Option<Command> {
        let value = self.value(key)?;
        Some(match value.as_str() {
            Some(script) => Command::Script(script.to_owned()),
            None => Command::Argv(self.texts(key).into_iter().map(str::to_owned).collect()),
        })
    }

    pub(crate) fn selector(&self, key: &str) -> Selector {
        let conditions = self
            .entries(key)
            .filter_map(|(label, value)| Some((label.to_owned(), condition(label, value).ok()?)));
        Selector(conditions.collect())
    }

    pub(crate) fn labels(&self, key: &str) -> Labels {
        let label = |(key, value): (&str, &DeValue<'_>)| {
            parse_label(&format!("{key}={}", value.as_str()?)).ok()
        };
        self.entries(key).filter_map(label).collect()
    }

    pub(crate) fn strings(&self, key: &str) -> BTreeMap<String, String> {
        let pairs = self.entries(key);
        pairs
            .filter_map(|(key, value)| Some((key.to_owned(), value.as_str()?.to_owned())))
            .collect()
    }

    /// The entries of a table whose keys the operator chooses.
    pub(crate) fn entries(&self, key: &str) -> impl Iterator<Item = (&'a str, &'a DeValue<'a>)> {
        let entries = self.table.entries.get(key).and_then(|value| value.get_ref().as_table());
        let entries = entries.into_iter().flatten();
        entries.map(|(key, value)| (key.get_ref().as_ref(), value.get_ref()))
    }

    /// The table below a key, if it is written as a table.
    pub(crate) fn table(&mut self, key: &str) -> Option<Reader<'a, '_>> {
        let table = TomlTable::of(self.table.entries.get(key)?)?;
        let title = format!("{}, {key}", self.title);
        Some(Reader::new(self.key(key).value.table()?, table, title, self.report))
    }

    /// Reads the table below a key, even if it is written in its short form.
    pub(crate) fn long_form<T>(
        &mut self,
        key: &str,
        read: impl FnOnce(&mut Reader<'_, '_>) -> Option<T>,
    ) -> Option<T> {
        if let Some(mut table) = self.table(key) {
            return read(&mut table);
        }
        self.value(key)?;
        let schema = self.key(key).value.table()?;
        let entries = long_form(self.table.entries.get(key)?.clone(), Some(schema));
        let table = TomlTable { entries: &entries, offset: self.offset_of(key) };
        read(&mut Reader::new(schema, table, self.title.clone(), self.report))
    }

    /// Reads each table of a list, or of a table of tables, with its name or number.
    pub(crate) fn each<T>(
        &mut self,
        key: &str,
        mut read: impl FnMut(&'a str, &mut Reader<'a, '_>) -> T,
    ) -> Vec<T> {
        let Some(schema) = self.key(key).value.table() else { return Vec::new() };
        let mut all = Vec::new();
        match self.table.entries.get(key).map(Spanned::get_ref) {
            Some(DeValue::Array(items)) => {
                for (number, item) in (1_usize..).zip(items.iter()) {
                    let Some(table) = TomlTable::of(item) else { continue };
                    let title = format!("{}, {}", self.title, table.title(key, number));
                    all.push(read("", &mut Reader::new(schema, table, title, self.report)));
                }
            }
            Some(DeValue::Table(entries)) => {
                for (name, value) in entries {
                    let Some(table) = TomlTable::of(value) else { continue };
                    let title = format!("{}, {key} {}", self.title, quoted(name.get_ref()));
                    let mut reader = Reader::new(schema, table, title, self.report);
                    all.push(read(name.get_ref(), &mut reader));
                }
            }
            Some(_) | None => {}
        }
        all
    }
}

/// A short form stands for the first key of its table: `disk = "/"` is `disk = { path = "/" }`.
pub(super) fn long_form<'a>(value: Spanned<DeValue<'a>>, schema: Option<&Table>) -> DeTable<'a> {
    if let DeValue::Table(table) = value.get_ref() {
        return table.clone();
    }
    let first = schema.and_then(|schema| schema.keys.first());
    first.map(|key| (Spanned::new(value.span(), key.name.into()), value)).into_iter().collect()
}
