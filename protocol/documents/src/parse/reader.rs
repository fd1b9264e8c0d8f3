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
pub(super) struct TomlTable<'a> {
    pub(super) entries: &'a DeTable<'a>,
    pub(super) offset: usize,
}

impl<'a> TomlTable<'a> {
    pub(super) fn of(value: &'a Spanned<DeValue<'a>>) -> Option<Self> {
        let entries = value.get_ref().as_table()?;
        Some(Self { entries, offset: value.span().start })
    }

    pub(super) fn has(self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    /// The byte where the key's value begins, or else where the table begins.
    pub(super) fn offset_of(self, key: &str) -> usize {
        self.entries.get(key).map_or(self.offset, |value| value.span().start)
    }

    /// What the table is called in messages: `step "restart"`, or `step 2` if it has no name.
    pub(super) fn title(self, word: &str, number: usize) -> String {
        match self.entries.get("name").and_then(|value| value.get_ref().as_str()) {
            Some(name) => format!("{word} {}", quoted(name)),
            None => format!("{word} {number}"),
        }
    }
}

pub(super) struct Reader<'a, 'r> {
    table: TomlTable<'a>,
    schema: &'static Table,
    title: String,
    report: &'r mut Report,
}

impl<'a, 'r> Reader<'a, 'r> {
    pub(super) const fn new(
        schema: &'static Table,
        table: TomlTable<'a>,
        title: String,
        report: &'r mut Report,
    ) -> Self {
        Self { table, schema, title, report }
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.table.has(key)
    }

    pub(super) const fn offset(&self) -> usize {
        self.table.offset
    }

    pub(super) fn offset_of(&self, key: &str) -> usize {
        self.table.offset_of(key)
    }

    /// Reports a problem that the description of the keys cannot express.
    pub(super) fn complain(&mut self, key: &str, message: &str, hint: Option<&str>) {
        let message = format!("{}: {message}", self.title);
        self.report.add(self.offset_of(key), Some(key), message, hint.map(str::to_owned));
    }

    /// Marks a key that formats 4 and 5 can't read. A mesh that still has them refuses the document.
    pub(super) const fn note_newer_unless(&mut self, is_known: bool, key: &'static str) {
        if !is_known {
            self.report.newer_key = Some(key);
        }
    }

    /// Whether one of these keys is written. Formats 4 and 5 know none of them.
    pub(super) fn has_newer(&mut self, keys: &[&'static str]) -> bool {
        let written = keys.iter().copied().find(|key| self.has(key));
        self.report.newer_key = written.or(self.report.newer_key);
        written.is_some()
    }

    /// Whether the file has a problem so far.
    pub(super) fn has_problems(&self) -> bool {
        !self.report.is_empty()
    }

    /// The keys and values as they are written, and their description.
    pub(super) const fn raw(&self) -> (&'a DeTable<'a>, &'static Table) {
        (self.table.entries, self.schema)
    }

    /// Validates a table that was derived from this one. Its problems are reported under this title.
    pub(super) fn derived<'d>(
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
    pub(super) fn value(&self, name: &str) -> Option<&'a DeValue<'a>> {
        let key = self.key(name);
        self.table.entries.get(name).filter(|value| is_valid(key, value)).map(Spanned::get_ref)
    }

    /// The text, or the default if the key is missing.
    pub(super) fn text(&self, key: &str) -> Option<&'a str> {
        if !self.has(key) {
            return Some(self.key(key).default).filter(|default| !default.is_empty());
        }
        self.value(key)?.as_str()
    }

    pub(super) fn string(&self, key: &str) -> Option<String> {
        self.text(key).map(str::to_owned)
    }

    pub(super) fn name(&self, key: &str) -> Option<Name> {
        Name::parse(self.text(key)?).ok()
    }

    pub(super) fn pattern(&self, key: &str) -> Option<Pattern> {
        Pattern::compile(self.text(key)?).ok()
    }

    /// The name of a secret, written as `secret:NAME`.
    pub(super) fn secret(&self, key: &str) -> Option<Name> {
        Name::parse(self.text(key)?.strip_prefix("secret:")?).ok()
    }

    pub(super) fn sha256(&self, key: &str) -> Option<[u8; 32]> {
        let text = self.text(key)?.as_bytes();
        data_encoding::HEXLOWER_PERMISSIVE.decode(text).ok()?.try_into().ok()
    }

    pub(super) fn number(&self, key: &str) -> Option<u32> {
        if !self.has(key) {
            return self.key(key).default.parse().ok();
        }
        number(self.value(key)?.as_integer()?)
    }

    /// A decimal number in hundredths.
    pub(super) fn hundredths(&self, key: &str) -> Option<u32> {
        hundredths(decimal_text(self.value(key)?)?)
    }

    pub(super) fn duration(&self, key: &str) -> Option<Duration> {
        parse_span(self.text(key)?).ok()
    }

    pub(super) fn millis(&self, key: &str) -> Option<u32> {
        Some(u32::try_from(self.duration(key)?.as_millis()).unwrap_or(u32::MAX))
    }

    pub(super) fn boolean(&self, key: &str) -> bool {
        let default = self.key(key).default == "true";
        self.value(key).and_then(DeValue::as_bool).unwrap_or(default)
    }

    pub(super) fn choice<T: Copy>(&self, key: &str, words: &[(&'static str, T)]) -> Option<T> {
        let text = self.text(key)?;
        words.iter().find(|(word, _)| *word == text).map(|(_, choice)| *choice)
    }

    /// The strings of a list; a single string is a list of one.
    pub(super) fn texts(&self, key: &str) -> Vec<&'a str> {
        match self.value(key) {
            Some(DeValue::Array(items)) => {
                items.iter().filter_map(|item| item.get_ref().as_str()).collect()
            }
            Some(value) => value.as_str().into_iter().collect(),
            None => Vec::new(),
        }
    }

    pub(super) fn names<C: FromIterator<Name>>(&self, key: &str) -> C {
        self.texts(key).into_iter().filter_map(|text| Name::parse(text).ok()).collect()
    }

    pub(super) fn command(&self, key: &str) -> Option<Command> {
        let value = self.value(key)?;
        Some(match value.as_str() {
            Some(script) => Command::Script(script.to_owned()),
            None => Command::Argv(self.texts(key).into_iter().map(str::to_owned).collect()),
        })
    }

    pub(super) fn selector(&self, key: &str) -> Selector {
        let conditions = self
            .entries(key)
            .filter_map(|(label, value)| Some((label.to_owned(), condition(label, value).ok()?)));
        Selector(conditions.collect())
    }

    pub(super) fn labels(&self, key: &str) -> Labels {
        let label = |(key, value): (&str, &DeValue<'_>)| {
            parse_label(&format!("{key}={}", value.as_str()?)).ok()
        };
        self.entries(key).filter_map(label).collect()
    }

    pub(super) fn strings(&self, key: &str) -> BTreeMap<String, String> {
        let pairs = self.entries(key);
        pairs
            .filter_map(|(key, value)| Some((key.to_owned(), value.as_str()?.to_owned())))
            .collect()
    }

    /// The entries of a table whose keys the operator chooses.
    pub(super) fn entries(&self, key: &str) -> impl Iterator<Item = (&'a str, &'a DeValue<'a>)> {
        let entries = self.table.entries.get(key).and_then(|value| value.get_ref().as_table());
        let entries = entries.into_iter().flatten();
        entries.map(|(key, value)| (key.get_ref().as_ref(), value.get_ref()))
    }

    /// The table below a key, if it is written as a table.
    pub(super) fn table(&mut self, key: &str) -> Option<Reader<'a, '_>> {
        let table = TomlTable::of(self.table.entries.get(key)?)?;
        let title = format!("{}, {key}", self.title);
        Some(Reader::new(self.key(key).value.table()?, table, title, self.report))
    }

    /// Reads each table of a list, or of a table of tables, with its name or number.
    pub(super) fn each<T>(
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
