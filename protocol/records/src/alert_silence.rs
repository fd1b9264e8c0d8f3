//! Silences in the sense of Alertmanager: a period, and conditions for labels.

use protocol_documents::{Pattern, regex::PatternError};
use protocol_types::{
    codec,
    id::{Labels, Name},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Why no mesh accepts a silence.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SilenceError {
    #[error("the silence has more than {SILENCE_BYTES_MAX} bytes: shorten it")]
    TooLarge,
    #[error("a silence can have at most {PATTERNS_MAX} regular expressions")]
    TooManyPatterns,
    #[error("a regular expression is too complex: use fewer repetitions")]
    TooComplex,
    #[error("at least one matcher must require a label, such as host=web-1")]
    MatchesAll,
    #[error("a silence needs an author and a comment")]
    Anonymous,
    #[error("a matcher needs the name of a label")]
    NoLabel,
    #[error("the regular expression for {label:.64} is invalid: {source}")]
    Pattern { label: String, source: PatternError },
}

const SILENCE_BYTES_MAX: usize = 2 << 10;

/// Every host compiles the patterns of all silences. These two limits bound that memory.
const PATTERNS_MAX: usize = 4;
const COMPILED_BYTES_MAX: usize = 16 << 10;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertSilence {
    /// It is also the name of its maintenance window.
    pub id: Name,
    pub matchers: Vec<Matcher>,
    pub starts_at: Timestamp,
    pub ends_at: Timestamp,
    /// The client chooses this name, so it proves nothing.
    pub created_by: String,
    pub comment: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matcher {
    pub name: String,
    pub is_equal: bool,
    value: MatcherValue,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum MatcherValue {
    Exact(String),
    Anchored(Pattern),
}

impl AlertSilence {
    /// Each call, and each byte that a regular expression reads, uses up one unit of `budget`. Nothing
    /// matches without a budget.
    pub fn matches(&self, labels: &Labels, budget: &mut usize) -> bool {
        let mut spend = |units: usize| {
            *budget = budget.saturating_sub(units + 1);
            *budget > 0
        };
        let those = |is_regex| self.matchers.iter().filter(move |one| one.is_regex() == is_regex);
        spend(0)
            && those(false).all(|one| one.matches(labels))
            && those(true).all(|one| {
                spend(labels.get(&one.name).map_or(0, String::len)) && one.matches(labels)
            })
    }

    pub fn is_active(&self, at: Timestamp) -> bool {
        self.starts_at <= at && at < self.ends_at
    }

    /// The matchers as `amtool` shows them.
    pub fn conditions(&self) -> String {
        self.matchers.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
    }

    /// The reason of its maintenance window, without control characters.
    pub fn reason(&self) -> String {
        format!("{} (silenced by {})", self.comment, self.created_by).replace(char::is_control, " ")
    }

    /// # Errors
    /// Why no mesh accepts this silence.
    pub fn check(&self) -> Result<(), SilenceError> {
        let patterns = self.matchers.iter().filter_map(Matcher::pattern);
        if codec::encode(self).len() > SILENCE_BYTES_MAX {
            Err(SilenceError::TooLarge)
        } else if patterns.clone().count() > PATTERNS_MAX {
            Err(SilenceError::TooManyPatterns)
        } else if !patterns.clone().all(|pattern| pattern.compiles_within(COMPILED_BYTES_MAX)) {
            Err(SilenceError::TooComplex)
        } else if self.matchers.iter().all(|matcher| matcher.matches(&Labels::new())) {
            Err(SilenceError::MatchesAll)
        } else if self.created_by.trim().is_empty() || self.comment.trim().is_empty() {
            Err(SilenceError::Anonymous)
        } else {
            Ok(())
        }
    }
}

impl Matcher {
    /// A regular expression has to match the whole value of the label.
    ///
    /// # Errors
    /// What is wrong with the name or the regular expression.
    pub fn try_new(
        name: &str,
        value: &str,
        is_regex: bool,
        is_equal: bool,
    ) -> Result<Self, SilenceError> {
        if name.is_empty() {
            return Err(SilenceError::NoLabel);
        }
        let value = if is_regex {
            // The first test refuses `a)|(b`, which would escape the anchors.
            let pattern =
                Pattern::compile(value).and_then(|_| Pattern::compile(&format!("^(?:{value})$")));
            MatcherValue::Anchored(
                pattern
                    .map_err(|source| SilenceError::Pattern { label: name.to_owned(), source })?,
            )
        } else {
            MatcherValue::Exact(value.to_owned())
        };
        Ok(Self { name: name.to_owned(), is_equal, value })
    }

    /// A missing label counts as an empty one.
    pub fn matches(&self, labels: &Labels) -> bool {
        let found = labels.get(&self.name).map_or("", String::as_str);
        self.is_equal == self.pattern().map_or_else(|| found == self.value(), |it| it.fits(found))
    }

    pub const fn is_regex(&self) -> bool {
        self.pattern().is_some()
    }

    /// The value as the client wrote it.
    pub fn value(&self) -> &str {
        match &self.value {
            MatcherValue::Exact(text) => text,
            MatcherValue::Anchored(pattern) => {
                let text = pattern.as_str();
                text.strip_prefix("^(?:").and_then(|rest| rest.strip_suffix(")$")).unwrap_or(text)
            }
        }
    }

    const fn pattern(&self) -> Option<&Pattern> {
        if let MatcherValue::Anchored(pattern) = &self.value { Some(pattern) } else { None }
    }
}

impl fmt::Display for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operator = match (self.is_equal, self.is_regex()) {
            (true, false) => "=",
            (false, false) => "!=",
            (true, true) => "=~",
            (false, true) => "!~",
        };
        write!(f, "{}{operator}{:?}", self.name.escape_debug(), self.value())
    }
}
