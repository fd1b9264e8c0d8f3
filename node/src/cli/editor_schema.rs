//! `hearten schema`: a JSON Schema of the documents, for completion and checks in editors.

use super::reference::word_of;
use protocol::document::{
    parse::ALL_TABLES,
    schema::{Key, Table, Value},
};
use serde_json::{Map, Value as Json, json};

pub(super) fn schema() -> Json {
    let kinds = ALL_TABLES.iter().copied().map(|table| {
        let schema = of_table(table);
        let is_list = table.header.starts_with("[[");
        let schema = if is_list { json!({ "type": "array", "items": schema }) } else { schema };
        (word_of(table).to_owned(), schema)
    });
    json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Hearten documents",
        "type": "object",
        "properties": kinds.collect::<Map<_, _>>(),
        "additionalProperties": false,
    })
}

fn of_table(table: &Table) -> Json {
    let required: Vec<&str> =
        table.keys.iter().filter(|key| key.required).map(|key| key.name).collect();
    let keys = table.keys.iter().map(|key| (key.name.to_owned(), of_key(key)));
    let mut schema = json!({
        "type": "object",
        "description": one_line(table.doc),
        "properties": keys.collect::<Map<_, _>>(),
        "required": required,
        "additionalProperties": false,
    });
    if !table.one_of.is_empty() {
        let choices = table.one_of.iter().map(|key| json!({ "required": [key] }));
        schema["oneOf"] = choices.collect();
    }
    schema
}

fn of_key(key: &Key) -> Json {
    let mut schema = of_value(&key.value);
    let mut description = one_line(key.doc);
    if !key.default.is_empty() {
        description.push_str(&format!(" Default: {}", key.value.to_toml(key.default)));
    }
    schema["description"] = description.into();
    schema
}

fn of_value(value: &Value) -> Json {
    match value {
        Value::Text(_) => json!({ "type": "string" }),
        Value::Choice(words) => json!({ "enum": words }),
        Value::Number { min, max: u32::MAX } => json!({ "type": "integer", "minimum": min }),
        Value::Number { min, max } => json!({ "type": "integer", "minimum": min, "maximum": max }),
        Value::Decimal => json!({ "type": "number", "exclusiveMinimum": 0 }),
        Value::Duration { .. } => {
            json!({ "type": "string", "pattern": "^([0-9]+(ms|s|m|h|d))+$" })
        }
        Value::Boolean => json!({ "type": "boolean" }),
        Value::True => json!({ "const": true }),
        Value::Command => json!({ "anyOf": [
            { "type": "string" },
            { "type": "array", "items": { "type": "string" }, "minItems": 1 },
        ]}),
        Value::Selector => json!({ "type": "object" }),
        Value::List(item, max) => {
            json!({ "type": "array", "items": of_value(item), "minItems": 1, "maxItems": max })
        }
        Value::OneOrMore(item) => json!({ "anyOf": [
            of_value(item),
            { "type": "array", "items": of_value(item), "minItems": 1 },
        ]}),
        Value::Table(table) => of_table(table),
        Value::Tables(table, _) => json!({ "type": "array", "items": of_table(table) }),
        Value::Map(item) => json!({ "type": "object", "additionalProperties": of_value(item) }),
        Value::Either(short, long) => json!({ "anyOf": [of_value(short), of_value(long)] }),
        Value::Any(_) => json!({}),
    }
}

fn one_line(doc: &str) -> String {
    doc.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a value matches a schema, for the keywords that this file writes.
    fn matches(schema: &Json, value: &Json) -> bool {
        let Json::Object(rules) = schema else { return *schema == json!(true) };
        let list = |rule: &Json| rule.as_array().unwrap().clone();
        let items = value.as_array().map_or(0, Vec::len);
        rules.iter().all(|(keyword, rule)| match keyword.as_str() {
            "$schema" | "title" | "description" => true,
            "type" => match rule.as_str().unwrap() {
                "string" => value.is_string(),
                "integer" => value.is_i64(),
                "number" => value.is_number(),
                "boolean" => value.is_boolean(),
                "array" => value.is_array(),
                kind => kind == "object" && value.is_object(),
            },
            "const" => value == rule,
            "enum" => list(rule).contains(value),
            "minimum" => value.as_f64() >= rule.as_f64(),
            "maximum" => value.as_f64() <= rule.as_f64(),
            "exclusiveMinimum" => value.as_f64() > rule.as_f64(),
            "pattern" => regex::Regex::new(rule.as_str().unwrap())
                .unwrap()
                .is_match(value.as_str().unwrap_or_default()),
            "minItems" => items >= rule.as_u64().unwrap().try_into().unwrap(),
            "maxItems" => items <= rule.as_u64().unwrap().try_into().unwrap(),
            "items" => value.as_array().into_iter().flatten().all(|item| matches(rule, item)),
            "anyOf" => list(rule).iter().any(|schema| matches(schema, value)),
            "oneOf" => list(rule).iter().filter(|schema| matches(schema, value)).count() == 1,
            "required" => list(rule).iter().all(|key| value.get(key.as_str().unwrap()).is_some()),
            "properties" => rule
                .as_object()
                .unwrap()
                .iter()
                .all(|(key, schema)| value.get(key).is_none_or(|value| matches(schema, value))),
            "additionalProperties" => {
                value.as_object().into_iter().flatten().all(|(key, value)| {
                    rules.get("properties").is_some_and(|known| known.get(key).is_some())
                        || matches(rule, value)
                })
            }
            other => panic!("{other} is not a known keyword"),
        })
    }

    fn is_valid(toml: &str) -> bool {
        matches(
            &schema(),
            &serde_json::to_value(toml::from_str::<toml::Table>(toml).unwrap()).unwrap(),
        )
    }

    #[test]
    fn the_shipped_documents_match_the_schema() {
        let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("documents");
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let text = std::fs::read_to_string(&path).unwrap();
            assert!(is_valid(&text), "{}", path.display());
        }
    }

    #[test]
    fn schema_rejects_invalid_documents() {
        for wrong in [
            "[[check]]\nname = \"c\"\n",
            "[[check]]\nname = \"c\"\ntcp = \"a:1\"\nevry = \"1s\"\n",
            "[[check]]\nname = \"c\"\ntcp = \"a:1\"\nevery = 5\n",
            "[limits]\nat_once = 0\n",
        ] {
            assert!(!is_valid(wrong), "{wrong}");
        }
    }
}
