//! Validates the values of runbook parameters before a command gets them.
//!
//! Commands get values as environment variables or as single arguments, never as part of a script's
//! text. So a label or the output of a check cannot inject a command.

use crate::{Param, ParamKind};
use regex_lite::Regex;

/// Why a value does not fit its parameter.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParamError {
    #[error("must be printable text of up to {VALUE_BYTES_MAX} bytes")]
    NotPrintable,
    #[error("must be a whole number")]
    NoNumber,
    #[error("must be true or false")]
    NoBoolean,
    #[error("must be one of {}", .0.join(", "))]
    NotListed(Vec<String>),
    #[error("must match {0}")]
    NoMatch(String),
    #[error("cannot be checked, because its pattern is invalid: {0}")]
    InvalidPattern(String),
}

pub const VALUE_BYTES_MAX: usize = 1_000;

/// Compiles a pattern that has to match a whole value.
pub fn pattern(text: &str) -> Result<Regex, String> {
    if text.len() > VALUE_BYTES_MAX {
        return Err(format!("it has {} bytes; at most {VALUE_BYTES_MAX} fit", text.len()));
    }
    regex_lite::RegexBuilder::new(&format!("^(?:{text})$"))
        .size_limit(1 << 18)
        .build()
        .map_err(|error| error.to_string())
}

/// Checks whether a value is valid for its parameter.
pub fn check_value(param: &Param, value: &str) -> Result<(), ParamError> {
    if value.len() > VALUE_BYTES_MAX || value.chars().any(char::is_control) {
        return Err(ParamError::NotPrintable);
    }
    match &param.kind {
        ParamKind::Text => {}
        ParamKind::Number if value.parse::<i64>().is_err() => {
            return Err(ParamError::NoNumber);
        }
        ParamKind::Boolean if !matches!(value, "true" | "false") => {
            return Err(ParamError::NoBoolean);
        }
        ParamKind::OneOf(words) if !words.iter().any(|word| word == value) => {
            return Err(ParamError::NotListed(words.clone()));
        }
        ParamKind::Number | ParamKind::Boolean | ParamKind::OneOf(_) => {}
    }
    match param.pattern.as_deref().map(pattern) {
        Some(Ok(pattern)) if !pattern.is_match(value) => {
            Err(ParamError::NoMatch(param.pattern.clone().unwrap_or_default()))
        }
        Some(Err(why)) => Err(ParamError::InvalidPattern(why)),
        Some(Ok(_)) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ParamSource;

    fn param(kind: ParamKind, pattern: Option<&str>) -> Param {
        Param {
            name: "p".to_owned(),
            kind,
            from: ParamSource::Label("p".to_owned()),
            default: None,
            pattern: pattern.map(str::to_owned),
        }
    }

    #[test]
    fn value_must_match_the_type_and_pattern_of_its_parameter() {
        let number = param(ParamKind::Number, None);
        assert!(check_value(&number, "-5").is_ok());
        assert!(check_value(&number, "5; reboot").is_err());
        let text = param(ParamKind::Text, Some("[a-z]+"));
        assert!(check_value(&text, "disk").is_ok());
        assert!(
            check_value(&text, "disk; reboot").is_err(),
            "a pattern must match the whole value"
        );
        assert!(check_value(&param(ParamKind::Text, None), "two\nlines").is_err());
        let words = param(ParamKind::OneOf(vec!["a".to_owned()]), None);
        assert!(check_value(&words, "b").is_err());
        assert!(check_value(&param(ParamKind::Boolean, None), "yes").is_err());
    }
}
