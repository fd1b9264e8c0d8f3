//! Escapes values for the place where a template puts them, so that text stays text.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986.
pub(super) const ESCAPED_IN_URLS: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// How a value is escaped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Escaping {
    None,
    /// For a part of a URL or a form.
    Percent,
    /// For use inside a JSON string.
    Json,
    Xml,
}

impl Escaping {
    /// For a body with this `Content-Type`. Strings in YAML and GraphQL have the escapes of JSON, so that
    /// is the default.
    pub(super) fn of_body(content_type: Option<&str>) -> Self {
        let kind = content_type.and_then(|text| text.split(';').next()).unwrap_or("json");
        let kind = kind.trim().to_ascii_lowercase();
        if kind == "text/plain" {
            Self::None
        } else if kind.ends_with("x-www-form-urlencoded") {
            Self::Percent
        } else if kind.ends_with("xml") || kind.ends_with("html") {
            Self::Xml
        } else {
            Self::Json
        }
    }

    pub fn apply(self, value: &str) -> String {
        match self {
            Self::None => value.to_owned(),
            Self::Percent => utf8_percent_encode(value, ESCAPED_IN_URLS).collect(),
            Self::Json => within_json(value),
            Self::Xml => maud::html! { (value) }.into_string().replace('\'', "&#39;"),
        }
    }
}

fn within_json(value: &str) -> String {
    let quoted = serde_json::Value::from(value).to_string();
    let inside = quoted.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    inside.unwrap_or_default().to_owned()
}
