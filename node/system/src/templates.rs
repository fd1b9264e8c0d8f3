//! Fills variables and secrets into the texts of a step or a check.

use crate::{environment::Environment, escaping::Escaping};
use std::collections::BTreeSet;

/// Adds the headers and the body of a step or a check.
pub fn with_content(
    mut built: reqwest::RequestBuilder,
    headers: &std::collections::BTreeMap<String, String>,
    body: Option<&str>,
    environment: &Environment,
) -> Result<reqwest::RequestBuilder, String> {
    if body.is_some() && !headers.contains_key("content-type") {
        built = built.header("content-type", "application/json");
    }
    for (name, value) in headers {
        built = built.header(name, filled(value, environment, Escaping::None)?);
    }
    if let Some(body) = body {
        let escaping = Escaping::of_body(headers.get("content-type").map(String::as_str));
        built = built.body(filled(body, environment, escaping)?);
    }
    Ok(built)
}

/// The names in `${secret:NAME}`.
pub fn secrets_in_texts<'a>(texts: impl Iterator<Item = &'a String>) -> BTreeSet<String> {
    texts
        .flat_map(|text| text.split("${secret:").skip(1))
        .filter_map(|rest| rest.split_once('}').map(|(name, _)| name.to_owned()))
        .collect()
}

/// Replaces each `${HEARTEN_…}` and `${secret:…}` by its value. Values are escaped, so that they
/// cannot change the structure of the request.
pub fn filled(
    template: &str,
    environment: &Environment,
    escaping: Escaping,
) -> Result<String, String> {
    let mut text = String::with_capacity(template.len());
    let mut rest = template;
    while let Some((before, after)) = rest.split_once("${") {
        text.push_str(before);
        if !after.starts_with("HEARTEN_") && !after.starts_with("secret:") {
            text.push_str("${");
            rest = after;
            continue;
        }
        let (variable, after) =
            after.split_once('}').ok_or_else(|| "\"${\" is never closed".to_owned())?;
        let value =
            environment.get(variable).ok_or_else(|| format!("{variable} is not set here"))?;
        text.push_str(&escaping.apply(value));
        rest = after;
    }
    text.push_str(rest);
    Ok(text)
}
