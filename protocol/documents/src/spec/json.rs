//! `json`: the values that an answer must have.

use crate::{
    parse::{
        forms::JSON_POINTER,
        reader::Reader,
        table::{number, one_or_more},
    },
    schema::{Value, table},
};
use toml::de::DeValue;

const NUMBER: Value = Value::Any("a number");

table! {
    /// A field that the JSON answer must have.
    JSON = "json";
    /// Its place, as a JSON pointer. The part `*` stands for each item, and `KEY=VALUE` for the items of a list with
    /// that field. There must be at least one.
    at: JSON_POINTER, required = true, example = "/nodes/name=db/status";
    /// The value that it must have, or a list of them.
    is: Value::OneOrMore(&Value::Any("a string, a number, true or false")), example = "\"green\"";
    /// The lowest number that it may be.
    min: NUMBER, example = "1";
    /// The highest number that it may be.
    max: NUMBER, example = "1000";
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JsonSpec {
    pub at: String,
    /// The allowed values, as text. Empty allows all.
    pub is: Vec<String>,
    pub min: Option<Number>,
    pub max: Option<Number>,
}

/// A finite number.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd)]
pub struct Number(pub f64);

impl Eq for Number {}

impl JsonSpec {
    pub(super) fn read(mut table: Reader<'_, '_>) -> Option<Self> {
        let values = table.value("is").map(one_or_more).unwrap_or_default();
        if values.iter().any(|value| value.is_float()) {
            table.needs_format(7, "is");
        }
        let is: Option<Vec<String>> = values.into_iter().map(as_text).collect();
        if is.is_none() {
            table.complain("is", "\"is\" must be a string, a number, true or false", None);
        }
        let (min, max) = (limit(&mut table, "min"), limit(&mut table, "max"));
        if max.is_some() && min > max {
            table.complain("max", "\"max\" must not be less than \"min\"", None);
        }
        Some(Self { at: table.string("at")?, is: is?, min, max })
    }
}

fn as_text(value: &DeValue<'_>) -> Option<String> {
    if let Some(digits) = value.as_integer() {
        return Some(i64::from_str_radix(digits.as_str(), digits.radix()).ok()?.to_string());
    }
    let float = value.as_float().and_then(|float| float.as_str().parse::<f64>().ok());
    let float = float.filter(|float| float.is_finite()).map(|float| float.to_string());
    float.or(value.as_str().map(str::to_owned)).or(value.as_bool().map(|truth| truth.to_string()))
}

fn limit(table: &mut Reader<'_, '_>, key: &'static str) -> Option<Number> {
    let value = table.value(key)?;
    if value.as_integer().and_then(number).is_none() {
        table.needs_format(7, key);
    }
    let found = as_text(value).filter(|_| !value.is_str()).and_then(|text| text.parse().ok());
    if found.is_none() {
        let hint = format!("write {key} = 0.5");
        table.complain(key, &format!("\"{key}\" must be a finite number"), Some(&hint));
    }
    found.map(Number)
}
