//! Regular expressions in documents.
//!
//! A pattern is stored and sent as text, and every peer compiles it. All peers must get the same
//! result. So the engine runs in linear time, limits the size of compiled patterns, and has no
//! Unicode tables that differ between versions.

use regex_lite::{Regex, RegexBuilder};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::{
    fmt,
    sync::{Arc, OnceLock},
};

/// Why a text is no pattern.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    #[error("it has {0} bytes; at most {PATTERN_BYTES_MAX} fit")]
    TooLong(usize),
    #[error("{0}")]
    Invalid(String),
}

pub const PATTERN_BYTES_MAX: usize = 512;

/// Maximum size of a compiled pattern, in bytes. `[a-z]{1000}{1000}` would be far larger.
const COMPILED_BYTES_MAX: usize = 256 << 10;

/// A valid regular expression. It can match anywhere in a text, unless it is anchored with `^` and
/// `$`.
#[derive(Clone)]
pub struct Pattern {
    text: String,
    /// Compiled at first use. `None` if a pattern from the network doesn't compile. Such a pattern
    /// never matches.
    compiled: OnceLock<Option<Arc<Regex>>>,
}

impl Pattern {
    pub fn compile(text: &str) -> Result<Self, PatternError> {
        if text.len() > PATTERN_BYTES_MAX {
            return Err(PatternError::TooLong(text.len()));
        }
        let compiled = compile(text, COMPILED_BYTES_MAX)
            .map_err(|error| PatternError::Invalid(error.to_string()))?;
        let holder = OnceLock::new();
        holder.get_or_init(|| Some(Arc::new(compiled)));
        Ok(Self { text: text.to_owned(), compiled: holder })
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether the pattern matches the text or a part of it.
    pub fn fits(&self, text: &str) -> bool {
        self.regex().is_some_and(|regex| regex.is_match(text))
    }

    /// Returns the first group of the match, or the whole match if the pattern has no group.
    pub fn part<'t>(&self, text: &'t str) -> Option<&'t str> {
        let captures = self.regex()?.captures(text)?;
        let part = if captures.len() > 1 { captures.get(1) } else { captures.get(0) };
        part.map(|part| part.as_str())
    }

    /// Whether the pattern is valid, and this small when it is compiled.
    pub fn compiles_within(&self, bytes: usize) -> bool {
        compile(&self.text, bytes).is_ok()
    }

    fn regex(&self) -> Option<&Regex> {
        let compiled = self
            .compiled
            .get_or_init(|| compile(&self.text, COMPILED_BYTES_MAX).ok().map(Arc::new));
        compiled.as_deref()
    }
}

fn compile(text: &str, bytes_max: usize) -> Result<Regex, regex_lite::Error> {
    RegexBuilder::new(text).size_limit(bytes_max).nest_limit(32).build()
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.text)
    }
}

impl fmt::Debug for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Pattern").field(&self.text).finish()
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Pattern {}

impl Serialize for Pattern {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl<'de> Deserialize<'de> for Pattern {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Not compiled here: committed documents must stay readable, even if a later engine rejects
        // the pattern.
        let text = String::deserialize(deserializer)?;
        Ok(Self { text, compiled: OnceLock::new() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_types::codec;

    #[test]
    fn pattern_matches_anywhere_unless_anchored() {
        let fits = |pattern: &str, text: &str| Pattern::compile(pattern).unwrap().fits(text);
        assert!(fits("b-[0-9]", "db-12"));
        assert!(!fits("^b-[0-9]", "db-12"));
        assert!(fits("^db-[0-9]+$", "db-12") && !fits("^db-[0-9]+$", "db-12x"));
    }

    #[test]
    fn invalid_or_oversized_pattern_is_rejected() {
        for text in ["(", "a{2,1}", "[z-a]", "(?<=x)y", "[a-z]{1000}{1000}", &"a".repeat(600)] {
            assert!(Pattern::compile(text).is_err(), "{text}");
        }
        assert!(Pattern::compile(&"(".repeat(400)).is_err());
    }

    #[test]
    fn pattern_is_encoded_as_text_and_an_invalid_one_matches_nothing() {
        let pattern = Pattern::compile("^a+$").unwrap();
        let travelled: Pattern = codec::decode(&codec::encode(&pattern)).unwrap();
        assert!(travelled == pattern && travelled.fits("aaa") && !travelled.fits("ab"));
        let broken: Pattern = codec::decode(&codec::encode(&"(".to_owned())).unwrap();
        assert!(!broken.fits("("));
    }
}
