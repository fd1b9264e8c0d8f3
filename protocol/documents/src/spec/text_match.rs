//! Keys that have a text or a pattern.

use crate::{
    TextMatch,
    parse::{
        forms::{PATTERN, no_reason},
        reader::Reader,
    },
    schema::{Form, Value, table},
    spec::field::Field,
};

/// The longest text that an answer is searched for.
const BODY_TEXT_BYTES_MAX: usize = 1_024;

pub(crate) const BODY_TEXT: Value = Value::Text(&Form::new("a text of 1 to 1024 bytes", |text| {
    no_reason((1..=BODY_TEXT_BYTES_MAX).contains(&text.len()))
}));

pub(crate) const TEXT_OR_PATTERN: Value = Value::Either(&BODY_TEXT, &Value::Table(&BODY));

table! {
    /// A pattern instead of a text.
    BODY = "body";
    /// The pattern that must match.
    matches: PATTERN, required = true, example = "^ok";
}

impl Field for TextMatch {
    fn read(reader: &mut Reader<'_, '_>, key: &str) -> Option<Self> {
        match reader.table(key) {
            None => reader.string(key).map(Self::Contains),
            Some(table) => table.pattern("matches").map(Self::Matches),
        }
    }
}
