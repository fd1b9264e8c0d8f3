//! Finds values in a JSON answer, and compares them with those of an `http` check.

use protocol::document::spec::JsonSpec;
use serde_json::Value;

/// A longer value goes to the end of the summary, where it may be cut.
const SHORT_VALUE_BYTES: usize = 60;

/// Describes the first value that doesn't fit.
pub(super) fn fault(test: &JsonSpec, text: &str) -> Option<String> {
    match serde_json::from_str(text) {
        Ok(document) => fault_below(test, &document, "", &test.at),
        Err(error) => Some(format!("the body is no JSON: {error}")),
    }
}

/// `at` is the pointer to this value, and `rest` leads on from it.
fn fault_below(test: &JsonSpec, value: &Value, at: &str, rest: &str) -> Option<String> {
    let Some(parts) = rest.strip_prefix('/') else { return compare(test, value, at) };
    let (part, later) = parts.split_at(parts.find('/').unwrap_or(parts.len()));
    let found = select(value, part);
    if found.is_empty() {
        return Some(format!("the body has no {at}{rest}"));
    }
    found.iter().find_map(|(name, item)| fault_below(test, item, &format!("{at}/{name}"), later))
}

/// The values that a part of a pointer stands for, each with its name.
fn select<'a>(value: &'a Value, part: &str) -> Vec<(String, &'a Value)> {
    if let Some(only) = value.pointer(&format!("/{part}")) {
        return vec![(part.to_owned(), only)];
    }
    let items = value.as_array().into_iter().flatten();
    if part == "*" {
        let fields =
            value.as_object().into_iter().flatten().map(|(name, item)| (name.clone(), item));
        return items
            .enumerate()
            .map(|(place, item)| (place.to_string(), item))
            .chain(fields)
            .collect();
    }
    let decoded = part.replace("~1", "/").replace("~0", "~");
    let Some((key, wanted)) = decoded.split_once('=') else { return Vec::new() };
    let named = items.filter(|item| item.get(key).is_some_and(|field| as_text(field) == wanted));
    named.map(|item| (part.to_owned(), item)).collect()
}

fn as_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn compare(test: &JsonSpec, value: &Value, at: &str) -> Option<String> {
    let found = as_text(value);
    let number = found.parse::<f64>().ok();
    let is_equal =
        |wanted: &String| *wanted == found || (value.is_number() && wanted.parse().ok() == number);
    let wanted = if !test.is.is_empty() && !test.is.iter().any(is_equal) {
        test.is.join(" or ")
    } else if let Some(min) = test.min.filter(|min| !number.is_some_and(|number| number >= min.0)) {
        format!("at least {}", min.0)
    } else {
        format!(
            "at most {}",
            test.max.filter(|max| !number.is_some_and(|number| number <= max.0))?.0
        )
    };
    Some(if found.len() <= SHORT_VALUE_BYTES {
        format!("{at} is {found}, not {wanted}")
    } else {
        format!("{at} is not {wanted}, but {found}")
    })
}
