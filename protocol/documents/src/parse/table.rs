//! Compares a TOML table with its description and reports every difference.
//!
//! All tables within it are checked too, so an operator sees all problems at once. The code that
//! reads a document afterwards only has to check what depends on several keys.

use super::{reader::TomlTable, selector::condition};
use crate::{
    problem::{Report, did_you_mean, nearest, quoted, shown},
    schema::{DURATION_MAX, Key, Table, Value},
};
use protocol_types::time::{format_span, parse_span};
use std::time::Duration;
use toml::{
    Spanned,
    de::{DeArray, DeInteger, DeValue},
};

/// The most known keys that a message lists.
const KEYS_LISTED_MAX: usize = 16;
/// A longer script belongs into a file on the host.
const SCRIPT_BYTES_MAX: usize = 64 << 10;
const ARGUMENTS_MAX: usize = 256;
/// With [`ARGUMENTS_MAX`], a command stays below the kernel's limit (2 MiB on Linux).
const ARGUMENT_BYTES_MAX: usize = 8 << 10;

/// Reports everything in `table` that differs from `schema`.
pub(crate) fn check_table(schema: &Table, table: TomlTable<'_>, title: &str, report: &mut Report) {
    let mut misspelled = Vec::new();
    for (key, value) in table.entries {
        let name = key.get_ref().as_ref();
        if let Some(known) = schema.key(name) {
            check(&mut Place { title, key: known, report }, &known.value, value);
            continue;
        }
        let known = || schema.keys.iter().map(|key| key.name);
        misspelled.push(nearest(name, known()));
        let hint = did_you_mean(name, known()).unwrap_or_else(|| {
            if schema.keys.len() > KEYS_LISTED_MAX {
                "`hearten help documents` lists all keys".to_owned()
            } else {
                format!("known keys are {}", known().collect::<Vec<_>>().join(", "))
            }
        });
        let message = format!("{title}: unknown key {}", quoted(name));
        report.add(key.span().start, Some(name), message, Some(hint));
    }
    for key in schema.keys {
        // A misspelled key has been reported, and that is enough.
        if key.required && !table.has(key.name) && !misspelled.contains(&Some(key.name)) {
            let message = format!("{title}: \"{}\" is missing", key.name);
            let hint = format!("write {} = {}", key.name, key.example_toml());
            report.add(table.offset, Some(key.name), message, Some(hint));
        }
        if table.has(key.name)
            && let Some(needed) = missing_need(key, table)
        {
            let message = format!("{title}: \"{}\" has no effect without {needed}", key.name);
            report.add(table.offset_of(key.name), Some(key.name), message, None);
        }
    }
    let written: Vec<&str> = schema.one_of.iter().copied().filter(|key| table.has(key)).collect();
    match written.as_slice() {
        [] if schema.one_of.is_empty() || !misspelled.is_empty() => {}
        [] => {
            let message =
                format!("{title}: one of these keys is missing: {}", schema.one_of.join(", "));
            let first = schema.one_of.first().and_then(|name| schema.key(name));
            let hint =
                first.map(|key| format!("for example {} = {}", key.name, key.example_toml()));
            report.add(table.offset, schema.one_of.first().copied(), message, hint);
        }
        [_] => {}
        [first, second, ..] => {
            let message = format!("{title}: \"{first}\" and \"{second}\" cannot be combined");
            let hint = schema
                .header
                .starts_with('[')
                .then(|| format!("write a {} for each", schema.header));
            report.add(table.offset_of(second), Some(second), message, hint);
        }
    }
}

/// The key that `key` depends on, if it is not written.
fn missing_need(key: &Key, table: TomlTable<'_>) -> Option<String> {
    match key.needs.split_once('=') {
        None if key.needs.is_empty() || key.needs.split('|').any(|other| table.has(other)) => None,
        None => Some(format!("\"{}\"", key.needs.replace('|', "\" or \""))),
        Some((other, words)) => {
            let found = table.entries.get(other).and_then(|value| value.get_ref().as_str());
            let fits = found.is_none_or(|found| words.split('|').any(|word| word == found));
            (!fits).then(|| format!("{other} = \"{}\"", words.replace('|', "\" or \"")))
        }
    }
}

/// Where a value stands.
struct Place<'p> {
    title: &'p str,
    key: &'p Key,
    report: &'p mut Report,
}

impl Place<'_> {
    fn add(&mut self, offset: usize, fault: &str, hint: Option<String>) {
        let message = format!("{}: \"{}\" {fault}", self.title, self.key.name);
        self.report.add(offset, Some(self.key.name), message, hint);
    }

    /// Reports a value of another type.
    fn wrong_type(&mut self, wanted: &Value, value: &Spanned<DeValue<'_>>) {
        let fault = format!("must be {}, not {}", wanted.description(), type_of(value.get_ref()));
        let hint = match value.get_ref().as_datetime() {
            Some(date) => format!("put the date in quotes: \"{date}\""),
            None => format!("write {} = {}", self.key.name, self.key.example_toml()),
        };
        self.add(value.span().start, &fault, Some(hint));
    }
}

/// Whether a value is what its key asks for. Tables within it are not looked at.
pub(crate) fn is_valid(key: &Key, value: &Spanned<DeValue<'_>>) -> bool {
    let mut report = Report::default();
    check(&mut Place { title: "", key, report: &mut report }, &key.value, value);
    report.is_empty()
}

fn check(place: &mut Place<'_>, wanted: &Value, value: &Spanned<DeValue<'_>>) {
    let offset = value.span().start;
    let found = value.get_ref();
    match wanted {
        Value::Any(_) => {}
        Value::Text(form) => match found.as_str() {
            None => place.wrong_type(wanted, value),
            Some(text) => {
                if matches!(place.key.name, "url" | "http" | "web_url" | "title" | "text")
                    && text.contains("${secret:")
                {
                    place.report.secret_in_url = Some(offset);
                }
                if let Err(why) = (form.check)(text) {
                    let why = if why.is_empty() { why } else { format!(": {why}") };
                    let found = if form.is_secret {
                        String::new()
                    } else {
                        format!(", not {}", quoted(text))
                    };
                    let fault = format!("must be {}{found}{why}", form.what);
                    let example = place.key.example;
                    let hint = (!example.is_empty()).then(|| {
                        format!("write {} = {}", place.key.name, place.key.example_toml())
                    });
                    place.add(offset, &fault, hint);
                }
            }
        },
        Value::Choice(words) => match found.as_str() {
            None => place.wrong_type(wanted, value),
            Some(text) if words.contains(&text) => {}
            Some(text) => {
                let fault = format!("must be {}, not {}", wanted.description(), quoted(text));
                place.add(offset, &fault, did_you_mean(text, words.iter().copied()));
            }
        },
        Value::Number { min, max } => match found.as_integer() {
            None => place.wrong_type(wanted, value),
            Some(digits) => {
                if !number(digits).is_some_and(|number| (*min..=*max).contains(&number)) {
                    let found = shown(&digits.to_string());
                    place.add(
                        offset,
                        &format!("must be {}, not {found}", wanted.description()),
                        None,
                    );
                }
            }
        },
        Value::Decimal => match decimal_text(found) {
            None => place.wrong_type(wanted, value),
            Some(text) => {
                if hundredths(text).is_none() {
                    let fault = format!("must be {}, not {}", wanted.description(), shown(text));
                    place.add(offset, &fault, None);
                }
            }
        },
        Value::Duration { min, max } => check_duration(place, wanted, value, (*min, *max)),
        Value::Boolean => {
            if found.as_bool().is_none() {
                place.wrong_type(wanted, value);
            }
        }
        Value::True => match found.as_bool() {
            None => place.wrong_type(wanted, value),
            Some(true) => {}
            Some(false) => {
                place.add(offset, "is true or not written at all", Some("leave it out".to_owned()));
            }
        },
        Value::Command => check_command(place, wanted, value),
        Value::Selector => match found.as_table() {
            None => place.wrong_type(wanted, value),
            Some(labels) => {
                for (label, value) in labels {
                    if let Err((fault, hint)) = condition(label.get_ref(), value.get_ref()) {
                        let message = format!("{}, {}: {fault}", place.title, place.key.name);
                        place.report.add(value.span().start, Some(place.key.name), message, hint);
                    }
                }
            }
        },
        Value::List(item, max) => match found.as_array() {
            None => place.wrong_type(wanted, value),
            Some(items) if items.is_empty() || items.len() > *max => {
                let fault = format!("must have 1 to {max} items, not {}", items.len());
                let hint = format!("write {} = {}", place.key.name, place.key.example_toml());
                place.add(offset, &fault, Some(hint));
            }
            Some(items) => items.iter().for_each(|value| check(place, item, value)),
        },
        Value::OneOrMore(item) => match found.as_array() {
            Some(_) => check(place, &Value::List(item, 256), value),
            None => check(place, item, value),
        },
        Value::Table(schema) => match TomlTable::of(value) {
            None => place.wrong_type(wanted, value),
            Some(table) => {
                let title = format!("{}, {}", place.title, place.key.name);
                check_table(schema, table, &title, place.report);
            }
        },
        Value::Tables(schema, max) => check_tables(place, schema, *max, value),
        Value::Map(item) => match found.as_table() {
            None => place.wrong_type(wanted, value),
            Some(entries) => {
                for (name, value) in entries {
                    let title =
                        format!("{}, {} {}", place.title, place.key.name, quoted(name.get_ref()));
                    if let (Value::Table(schema), Some(table)) = (item, TomlTable::of(value)) {
                        check_table(schema, table, &title, place.report);
                    } else {
                        check(
                            &mut Place { title: &title, key: place.key, report: place.report },
                            item,
                            value,
                        );
                    }
                }
            }
        },
        // `check_tables` has the best hint for a header with single brackets.
        Value::Either(short, long @ Value::Tables(..)) => {
            check(place, if found.is_str() { short } else { long }, value);
        }
        Value::Either(short, long @ (Value::True | Value::OneOrMore(_))) => {
            let is_short =
                has_type(short, found) || (matches!(long, Value::True) && !found.is_bool());
            check(place, if is_short { short } else { long }, value);
        }
        Value::Either(short, long) => {
            let is_list = matches!(long, Value::List(..));
            let is_long = if is_list { found.is_array() } else { found.is_table() };
            match (is_long, found) {
                (true, _) => check(place, long, value),
                (false, DeValue::Table(_) | DeValue::Array(_)) => place.wrong_type(wanted, value),
                (false, _) if has_type(short, found) => check(place, short, value),
                (false, _) => place.wrong_type(wanted, value),
            }
        }
    }
}

/// Whether a value has the type that the short form of a key has.
fn has_type(wanted: &Value, found: &DeValue<'_>) -> bool {
    if matches!(wanted, Value::Boolean | Value::True) {
        found.is_bool()
    } else if matches!(wanted, Value::Number { .. }) {
        found.is_integer()
    } else {
        // An integer is a common mistake for a duration, and has a message of its own.
        found.is_str() || (matches!(wanted, Value::Duration { .. }) && found.is_integer())
    }
}

fn check_tables(place: &mut Place<'_>, schema: &Table, max: usize, value: &Spanned<DeValue<'_>>) {
    let offset = value.span().start;
    let header = schema.header;
    let Some(items) = value.get_ref().as_array() else {
        let fault = format!("must be a list of tables, not {}", type_of(value.get_ref()));
        let hint = format!("write {header}, with two brackets on each side");
        return place.add(offset, &fault, Some(hint));
    };
    if items.len() > max {
        place.add(offset, &format!("has {} tables; the limit is {max}", items.len()), None);
        return;
    }
    for (number, item) in (1_usize..).zip(items.iter()) {
        match TomlTable::of(item) {
            Some(table) => {
                let title = format!("{}, {}", place.title, table.title(place.key.name, number));
                check_table(schema, table, &title, place.report);
            }
            None => {
                let fault = format!("must hold tables, not {}", type_of(item.get_ref()));
                place.add(item.span().start, &fault, Some(format!("write {header}")));
            }
        }
    }
}

fn check_duration(
    place: &mut Place<'_>,
    wanted: &Value,
    value: &Spanned<DeValue<'_>>,
    (min, max): (Duration, Duration),
) {
    let key = place.key.name;
    let offset = value.span().start;
    let Some(text) = value.get_ref().as_str() else {
        let Some(digits) = value.get_ref().as_integer().filter(|digits| digits.as_str().len() < 10)
        else {
            return place.wrong_type(wanted, value);
        };
        let hint = format!("write {key} = \"{}s\"", digits.as_str());
        return place.add(offset, "must be a duration, not an integer", Some(hint));
    };
    let fault = match parse_span(text) {
        Ok(span) if span.is_zero() && !min.is_zero() => "must be longer than zero".to_owned(),
        Ok(span) if span < min => {
            format!("must be at least {}, not {}", format_span(min), quoted(text))
        }
        Ok(span) if span > max.min(DURATION_MAX) => {
            format!("must be at most {}, not {}", format_span(max.min(DURATION_MAX)), quoted(text))
        }
        Ok(_) => return,
        Err(_) if text.starts_with('-') => format!("must not be negative: {}", quoted(text)),
        Err(_) => {
            let hint = Some("write \"90s\", \"5m\", \"2h30m\", \"200ms\" or \"1d\"".to_owned());
            return place.add(offset, &format!("must be a duration, not {}", quoted(text)), hint);
        }
    };
    place.add(offset, &fault, None);
}

fn check_command(place: &mut Place<'_>, wanted: &Value, value: &Spanned<DeValue<'_>>) {
    let offset = value.span().start;
    if let Some(items) = value.get_ref().as_array() {
        return check_arguments(place, offset, items);
    }
    let Some(script) = value.get_ref().as_str() else { return place.wrong_type(wanted, value) };
    let fault = if script.trim().is_empty() {
        "is empty".to_owned()
    } else if script.len() > SCRIPT_BYTES_MAX {
        format!("has {} bytes; the limit is {SCRIPT_BYTES_MAX}", script.len())
    } else if script.contains('\0') {
        "contains a NUL character".to_owned()
    } else {
        return;
    };
    place.add(offset, &fault, None);
}

fn check_arguments(place: &mut Place<'_>, offset: usize, items: &DeArray<'_>) {
    if items.len() > ARGUMENTS_MAX {
        let fault = format!("has {} arguments; the limit is {ARGUMENTS_MAX}", items.len());
        return place.add(offset, &fault, None);
    }
    if items.first().is_none_or(|first| first.get_ref().as_str() == Some("")) {
        let hint = format!("write {} = [\"PROGRAM\", \"ARGUMENT\"]", place.key.name);
        return place.add(offset, "names no program", Some(hint));
    }
    for (number, item) in (1_usize..).zip(items.iter()) {
        let fault = match item.get_ref().as_str() {
            None => format!("must be a string, not {}", type_of(item.get_ref())),
            Some(text) if text.len() > ARGUMENT_BYTES_MAX => {
                format!("has {} bytes; the limit is {ARGUMENT_BYTES_MAX}", text.len())
            }
            Some(text) if text.contains('\0') => "contains a NUL character".to_owned(),
            Some(_) => continue,
        };
        let message = format!("{}: item {number} of \"{}\" {fault}", place.title, place.key.name);
        place.report.add(item.span().start, Some(place.key.name), message, None);
    }
}

pub(crate) fn number(digits: &DeInteger<'_>) -> Option<u32> {
    i64::from_str_radix(digits.as_str(), digits.radix()).ok()?.try_into().ok()
}

pub(crate) fn one_or_more<'a>(value: &'a DeValue<'a>) -> Vec<&'a DeValue<'a>> {
    value
        .as_array()
        .map_or_else(|| vec![value], |items| items.iter().map(|item| item.get_ref()).collect())
}

/// The digits of a decimal number as they are written.
pub(crate) fn decimal_text<'a>(value: &'a DeValue<'_>) -> Option<&'a str> {
    match (value.as_integer(), value.as_float()) {
        (Some(integer), _) if integer.radix() == 10 => Some(integer.as_str()),
        (_, Some(float)) => Some(float.as_str()),
        (Some(_) | None, None) => None,
    }
}

/// A number with at most two decimal places, in hundredths, without rounding.
pub(crate) fn hundredths(text: &str) -> Option<u32> {
    let text = text.replace('_', "");
    let (whole, rest) = text.split_once('.').unwrap_or((&text, ""));
    if rest.len() > 2 || !rest.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let rest: u32 = format!("{rest:0<2}").parse().ok()?;
    let number = whole.parse::<u32>().ok()?.checked_mul(100)?.checked_add(rest)?;
    (1..=1_000_000).contains(&number).then_some(number)
}

/// The type of a value, with its article.
pub(crate) const fn type_of(value: &DeValue<'_>) -> &'static str {
    match value {
        DeValue::String(_) => "a string",
        DeValue::Integer(_) => "an integer",
        DeValue::Float(_) => "a float",
        DeValue::Boolean(_) => "a boolean",
        DeValue::Datetime(_) => "a date",
        DeValue::Array(_) => "an array",
        DeValue::Table(_) => "a table",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_parsed_in_hundredths_without_rounding() {
        for (text, number) in
            [("2", 200), ("2.0", 200), ("0.5", 50), ("1.25", 125), ("1_0.01", 1001)]
        {
            assert_eq!(hundredths(text), Some(number), "{text}");
        }
        for text in ["0.001", "-1.0", "1e3", "inf", "", "0", "99999999999"] {
            assert_eq!(hundredths(text), None, "{text}");
        }
    }
}
