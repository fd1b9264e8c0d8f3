//! `[runbook.params.NAME]`: values that the commands of a runbook receive as variables.

use super::{
    forms::{SHORT_TEXT, TEXT},
    reader::Reader,
};
use crate::{
    Param, ParamKind, ParamSource, SignalField,
    params::{check_value, pattern},
    schema::{Form, Value, table},
};

const SOURCE: Value = Value::Text(&Form::new("a source", |text| {
    let reason = "write \"label:NAME\", \"alert:NAME\", \"job:NAME\", \"trigger:check\", \
                  \"trigger:verdict\" or \"trigger:summary\"";
    parse_source(text).map(drop).ok_or_else(|| reason.to_owned())
}));

const PATTERN: Value =
    Value::Text(&Form::new("a regular expression", |text| pattern(text).map(drop)));

table! {
    /// A value that commands receive as `HEARTEN_PARAM_<NAME>`. It never becomes part of a script.
    PARAM = "[runbook.params.NAME]";
    /// Where the value comes from: a label of the affected host, alert or job, or the trigger.
    from: SOURCE, example = "label:shard";
    /// The type of the value.
    type: Value::Choice(&["text", "number", "boolean"]), default = "text";
    /// The accepted values.
    one_of: Value::List(&SHORT_TEXT, 100), example = "[\"a\", \"b\"]";
    /// A pattern that the whole value must match.
    pattern: PATTERN, example = "[0-9]+";
    /// The value if the source has none.
    default: TEXT, example = "0";
}

pub(super) fn params(runbook: &mut Reader<'_, '_>) -> Vec<Param> {
    let params = runbook.each("params", param);
    params.into_iter().flatten().collect()
}

fn param(name: &str, reader: &mut Reader<'_, '_>) -> Option<Param> {
    let is_name = (1..=32).contains(&name.len())
        && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_');
    if !is_name {
        let message = "the name of a parameter must be 1 to 32 of the characters a-z, 0-9 and _";
        reader.complain("params", message, None);
    }
    if reader.has("type") && reader.has("one_of") {
        reader.complain("one_of", "\"type\" and \"one_of\" cannot be combined", None);
    }
    let words: Vec<String> = reader.texts("one_of").into_iter().map(str::to_owned).collect();
    let kind = match reader.text("type")? {
        _ if !words.is_empty() => ParamKind::OneOf(words),
        "number" => ParamKind::Number,
        "boolean" => ParamKind::Boolean,
        _ => ParamKind::Text,
    };
    let from = reader.text("from").and_then(parse_source).unwrap_or(ParamSource::Document);
    let (default, pattern) = (reader.string("default"), reader.string("pattern"));
    if !reader.has("from") && default.is_none() {
        let hint = "write from = \"label:NAME\" or default = \"…\"";
        reader.complain("default", "\"from\" or \"default\" is missing", Some(hint));
    }
    let param = Param { name: name.to_owned(), kind, from, default, pattern };
    if let Some(default) = &param.default
        && let Err(why) = check_value(&param, default)
    {
        reader.complain("default", &format!("\"default\" {why}"), None);
    }
    Some(param)
}

fn parse_source(text: &str) -> Option<ParamSource> {
    let (kind, name) = text.split_once(':')?;
    let label = (!name.is_empty()).then(|| name.to_owned());
    match (kind, name) {
        ("label", _) => label.map(ParamSource::Label),
        ("alert", _) => label.map(ParamSource::Alert),
        ("job", _) => label.map(ParamSource::Job),
        ("trigger", "check") => Some(ParamSource::Signal(SignalField::Check)),
        ("trigger", "verdict") => Some(ParamSource::Signal(SignalField::Verdict)),
        ("trigger", "summary") => Some(ParamSource::Signal(SignalField::Summary)),
        _ => None,
    }
}
