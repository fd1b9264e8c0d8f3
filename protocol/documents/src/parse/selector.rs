//! Conditions on labels: by value, by list, by exclusion or by pattern.

use super::table::type_of;
use crate::{
    Condition, Pattern,
    problem::{did_you_mean, quoted, shown},
};
use protocol_types::id::{NameError, parse_label};
use std::collections::BTreeSet;
use toml::de::{DeTable, DeValue};

const WORDS: [&str; 2] = ["not", "matches"];

/// What is wrong, and what to write.
type Fault = (String, Option<String>);

pub(super) fn condition(label: &str, value: &DeValue<'_>) -> Result<Condition, Fault> {
    if let Some(table) = value.as_table() {
        return within(label, table);
    }
    match values(label, value)? {
        Some(values) => Ok(Condition::OneOf(values)),
        None => {
            let message = format!(
                "label {} must be a string, a list of strings, {{ not = … }} or {{ matches = … }}, not {}",
                quoted(label),
                type_of(value)
            );
            Err((message, None))
        }
    }
}

fn within(label: &str, table: &DeTable<'_>) -> Result<Condition, Fault> {
    let example = || Some(format!("write {label} = {{ not = \"…\" }} or {{ matches = \"…\" }}"));
    let (Some((word, value)), 1) = (table.iter().next(), table.len()) else {
        return Err((format!("label {} must have one condition", quoted(label)), example()));
    };
    let value = value.get_ref();
    let wrong_type = |wanted: &str| {
        let (label, found) = (quoted(label), type_of(value));
        (format!("label {label}: {} must be {wanted}, not {found}", quoted(word.get_ref())), None)
    };
    match word.get_ref().as_ref() {
        "not" => match values(label, value)? {
            Some(values) => Ok(Condition::NoneOf(values)),
            None => Err(wrong_type("a string or a list of strings")),
        },
        "matches" => {
            one_value(label, "x")?;
            let text = value.as_str().ok_or_else(|| wrong_type("a string"))?;
            Pattern::compile(text).map(Condition::Matches).map_err(|fault| {
                let message = format!(
                    "label {}: {} is not a regular expression: {fault}",
                    quoted(label),
                    quoted(text)
                );
                (message, Some("write a pattern such as \"^db-[0-9]+$\"".to_owned()))
            })
        }
        other => {
            let message = format!("label {}: unknown condition {}", quoted(label), quoted(other));
            Err((message, did_you_mean(other, WORDS).or_else(example)))
        }
    }
}

/// One or several values; nothing if the value has another type.
fn values(label: &str, value: &DeValue<'_>) -> Result<Option<BTreeSet<String>>, Fault> {
    if let Some(text) = value.as_str() {
        return one_value(label, text).map(|value| Some(BTreeSet::from([value])));
    }
    let Some(items) = value.as_array() else { return Ok(None) };
    if items.is_empty() {
        return Err((format!("label {}: the list is empty", quoted(label)), None));
    }
    let mut found = BTreeSet::new();
    for item in items.iter().map(|item| item.get_ref()) {
        let Some(text) = item.as_str() else {
            let message = format!(
                "label {}: the list must hold strings, not {}",
                quoted(label),
                type_of(item)
            );
            return Err((message, None));
        };
        found.insert(one_value(label, text)?);
    }
    Ok(Some(found))
}

fn one_value(label: &str, text: &str) -> Result<String, Fault> {
    let joined = format!("{label}={text}");
    match parse_label(&joined) {
        // A key that contains "=" would be split at another place.
        Ok((key, value)) if key == label => Ok(value),
        Ok(_) | Err(_) => Err((NameError::Label { text: shown(&joined) }.to_string(), None)),
    }
}
