//! Templates for notifications: text with placeholders such as `{incident}`.
//!
//! A word in braces that is not a known placeholder is an error. All other braces are ordinary
//! text, so a template can be JSON.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub const TEMPLATE_BYTES_MAX: usize = 8 << 10;

/// Maximum size of the resulting text, in bytes. Longer texts are cut.
const FILLED_BYTES_MAX: usize = 32 << 10;

/// The values for a notification, by the names of their placeholders.
pub type Facts = BTreeMap<String, String>;

/// All placeholders with a description. A value that an incident doesn't have is empty. If you add
/// a trigger, add its values here and in the agent.
pub const PLACES: [(&str, &str); 31] = [
    ("mesh", "the mesh's name"),
    ("incident", "INC-42"),
    ("key", "identifies the notification, to detect duplicate deliveries"),
    ("event", "problem, approval, resolved, repaired, recurring or closed"),
    ("title", "the usual title"),
    ("text", "the usual text"),
    ("host", "the name of the affected host"),
    ("address", "its address"),
    ("check", "the check that fails"),
    ("verdict", "the check's verdict, or the kind of silence"),
    ("severity", "critical, warning or info"),
    ("why", "the trigger in one sentence"),
    ("runbook", "the runbook that handles the trigger"),
    ("step", "the current step, or the step that needs approval"),
    ("attempts", "the number of attempts"),
    ("ran", "the latest attempt: step, host and outcome"),
    ("explain", "the command that shows the whole incident"),
    ("link", "the page of the incident, if `web_url` is set"),
    ("jobid", "what the incident is about: a check, a ladder, `silence`, or the number of a job"),
    ("app", "the label `app` of the affected host or job"),
    ("component", "its label `component`"),
    ("owner", "the owner of the runbook or check, or else the label `owner`"),
    ("notify", "the notifier"),
    ("frequency", "how often the check runs"),
    ("last", "when the problem began"),
    ("since", "for how long"),
    ("began", "when the problem began, in seconds since 1970"),
    ("state", "OK if the incident is over, otherwise CRITICAL"),
    ("tags", "the tags of the job in quotes, for a JSON list"),
    ("checkins", "how often the job has checked in"),
    ("srv", "the host that tells"),
];

/// Prefix of the placeholders for the affected host's labels: `{label.rack}`.
pub const LABEL: &str = "label.";

/// Prefix of the placeholders for the job's labels: `{job.check}`.
pub const JOB: &str = "job.";

/// Prefix of the placeholders for the alert's labels: `{alert.device}`.
pub const ALERT: &str = "alert.";

/// The fact that tells apart two meshes with the same name. Like the next ones, it is no placeholder.
pub const MESH_ID: &str = "mesh id";

/// The fact that is the same in all notifications about one problem, and in no others.
pub const PROBLEM: &str = "problem key";

/// The fact with the lines of a failed step or of the journal that explain the problem.
pub const CAUSE: &str = "quoted cause";

/// Prefix of the facts with the lines of the story: `story cause`.
pub const STORY: &str = "story ";

/// The facts with the title and the text before the notifier's templates were applied.
pub const USUAL_TITLE: &str = "usual title";
pub const USUAL_TEXT: &str = "usual text";

/// The placeholder for a list. Its value becomes several quoted strings, separated by commas.
const TAGS: &str = "tags";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Template(String);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TemplateError {
    #[error("there is no placeholder {{{0}}}")]
    Unknown(String),
    #[error("it has more than {TEMPLATE_BYTES_MAX} bytes")]
    TooLong,
    #[error("it is empty")]
    Empty,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Piece<'a> {
    Words(&'a str),
    Place(&'a str),
}

impl Template {
    pub fn parse(text: &str) -> Result<Self, TemplateError> {
        if text.len() > TEMPLATE_BYTES_MAX {
            return Err(TemplateError::TooLong);
        }
        if text.trim().is_empty() {
            return Err(TemplateError::Empty);
        }
        for piece in pieces(text) {
            if let Piece::Place(name) = piece
                && !is_known(name)
            {
                return Err(TemplateError::Unknown(name.to_owned()));
            }
        }
        Ok(Self(text.to_owned()))
    }

    /// Replaces the placeholders by their values. `form` escapes each value for the format of the
    /// text.
    pub fn fill(&self, facts: &Facts, form: impl Fn(&str) -> String) -> String {
        let mut filled = self.join(facts, form, str::to_owned);
        filled.truncate(filled.floor_char_boundary(FILLED_BYTES_MAX));
        filled
    }

    /// Like [`Self::fill`], for a text with a structure: long values are cut, and not the result.
    /// `own` can change the words of the template itself.
    pub fn fill_body(
        &self,
        facts: &Facts,
        form: impl Fn(&str) -> String,
        own: impl Fn(&str) -> String,
    ) -> String {
        let whole = self.join(facts, &form, &own);
        if whole.len() <= FILLED_BYTES_MAX {
            return whole;
        }
        let places = pieces(&self.0).filter(|piece| matches!(piece, Piece::Place(_))).count();
        let share = FILLED_BYTES_MAX / places.max(1);
        self.join(facts, |value| form(&value[..value.floor_char_boundary(share)]), own)
    }

    fn join(
        &self,
        facts: &Facts,
        form: impl Fn(&str) -> String,
        own: impl Fn(&str) -> String,
    ) -> String {
        let mut filled = String::with_capacity(self.0.len());
        for piece in pieces(&self.0) {
            match piece {
                Piece::Words(words) => filled.push_str(&own(words)),
                Piece::Place(name) => {
                    let fact = facts.get(name).map_or("", String::as_str);
                    if name == TAGS {
                        let tags = fact.split(',').filter(|tag| !tag.is_empty());
                        let tags: Vec<String> =
                            tags.map(|tag| format!("\"{}\"", form(tag))).collect();
                        filled.push_str(&tags.join(", "));
                    } else {
                        filled.push_str(&form(fact));
                    }
                }
            }
        }

        filled
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

fn is_known(name: &str) -> bool {
    let label = [LABEL, JOB, ALERT].into_iter().find_map(|kind| name.strip_prefix(kind));
    label.is_some_and(|label| !label.is_empty()) || PLACES.iter().any(|(known, _)| *known == name)
}

/// Splits a text into plain text and placeholders. A placeholder is a word in braces that begins
/// with a lowercase letter. It consists of lowercase letters, digits, dots, hyphens and
/// underscores.
fn pieces(text: &str) -> impl Iterator<Item = Piece<'_>> {
    let mut rest = text;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        if let Some((name, after)) = place(rest) {
            rest = after;
            return Some(Piece::Place(name));
        }
        let places = rest.match_indices('{').map(|(at, _)| at);
        let end = places.filter(|at| *at > 0).find(|at| rest.get(*at..).and_then(place).is_some());
        let (words, after) = rest.split_at(end.unwrap_or(rest.len()));
        rest = after;
        Some(Piece::Words(words))
    })
}

/// Returns the name of the placeholder at the beginning of a text, and the rest of the text.
fn place(text: &str) -> Option<(&str, &str)> {
    let (name, after) = text.strip_prefix('{')?.split_once('}')?;
    let letters = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'.' | b'-' | b'_')
    };
    let fits = name.bytes().all(letters) && name.starts_with(|c: char| c.is_ascii_lowercase());
    fits.then_some((name, after))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn facts(pairs: &[(&str, &str)]) -> Facts {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    fn filled(text: &str, pairs: &[(&str, &str)]) -> String {
        Template::parse(text).unwrap().fill(&facts(pairs), str::to_owned)
    }

    #[test]
    fn placeholders_are_filled_and_other_braces_are_kept() {
        assert_eq!(filled("{host}: {why}", &[("host", "web-1"), ("why", "down")]), "web-1: down");
        assert_eq!(filled(r#"{"text": "{text}"}"#, &[("text", "x")]), r#"{"text": "x"}"#);
        assert_eq!(filled("{ {} {A} {host", &[]), "{ {} {A} {host");
        assert_eq!(filled("{{host}}", &[("host", "h")]), "{h}");
        assert_eq!(filled("{label.rack}|{check}|", &[("label.rack", "r1")]), "r1||");
        assert_eq!(filled("{job.check}|{job.x}|", &[("job.check", "a.b")]), "a.b||");
        assert_eq!(filled("[{tags}]", &[("tags", "a,b")]), r#"["a", "b"]"#);
        assert_eq!(filled("[{tags}]", &[]), "[]");
        let quoted = Template::parse("[{tags}]").unwrap();
        let escaped = quoted.fill(&facts(&[("tags", "a\"b")]), |text| text.replace('"', "\\\""));
        assert_eq!(escaped, r#"["a\"b"]"#);
        // Placeholders inside a value are not replaced.
        assert_eq!(filled("{why}", &[("why", "{host}"), ("host", "h")]), "{host}");
    }

    #[test]
    fn unknown_placeholder_is_named_in_the_error() {
        assert_eq!(
            Template::parse("{host} {hots}"),
            Err(TemplateError::Unknown("hots".to_owned()))
        );
        assert_eq!(Template::parse("{label.}"), Err(TemplateError::Unknown("label.".to_owned())));
        assert_eq!(Template::parse(" \n"), Err(TemplateError::Empty));
        assert_eq!(Template::parse(&"x".repeat(9_000)), Err(TemplateError::TooLong));
    }

    #[test]
    fn filled_template_has_a_maximum_length() {
        let long = "ä".repeat(FILLED_BYTES_MAX);
        let text = filled("{why}{why}", &[("why", &long)]);
        assert!(text.len() <= FILLED_BYTES_MAX && text.ends_with('ä'));
    }

    proptest! {
        #[test]
        fn template_pieces_join_back_to_the_original_text(text in "[{}a-z.\" ä]{0,40}") {
            let joined: String = pieces(&text).map(|piece| match piece {
                Piece::Words(words) => words.to_owned(),
                Piece::Place(name) => format!("{{{name}}}"),
            }).collect();
            prop_assert_eq!(joined, text);
        }
    }
}
