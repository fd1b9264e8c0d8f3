//! Problems in documents: what is wrong, where, and what to write instead.
//!
//! Operators want to see all problems at once, so parsing doesn't stop at the first one. Only the
//! first [`PROBLEMS_KEPT`] are kept, because the text can be malicious. The others are only
//! counted.

use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// Maximum number of problems that are kept. They fit on one screen. Further problems are only
/// counted.
pub const PROBLEMS_KEPT: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    pub file: String,
    /// Starts at 1.
    pub line: usize,
    /// In characters, starting at 1.
    pub column: usize,
    pub key: Option<String>,
    /// What is wrong, and in which document.
    pub message: String,
    pub hint: Option<String>,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.file, self.line, self.message)?;
        match &self.hint {
            Some(hint) => write!(f, "; {hint}"),
            None => Ok(()),
        }
    }
}

/// All problems in some documents, in the order of the text. There is at least one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problems {
    kept: Vec<Problem>,
    more: usize,
}

impl Problems {
    /// The first [`PROBLEMS_KEPT`] problems.
    pub fn list(&self) -> &[Problem] {
        &self.kept
    }

    pub const fn more(&self) -> usize {
        self.more
    }

    pub fn one(problem: Problem) -> Self {
        Self { kept: vec![problem], more: 0 }
    }

    /// Returns `None` if there are no problems.
    pub fn of(found: Vec<Problem>) -> Option<Self> {
        let more = found.len().saturating_sub(PROBLEMS_KEPT);
        let kept: Vec<Problem> = found.into_iter().take(PROBLEMS_KEPT).collect();
        if kept.is_empty() { None } else { Some(Self { kept, more }) }
    }

    pub(super) fn append(&mut self, later: Self) {
        self.kept.extend(later.kept);
        let over = self.kept.len().saturating_sub(PROBLEMS_KEPT);
        self.kept.truncate(PROBLEMS_KEPT);
        self.more = self.more.saturating_add(later.more).saturating_add(over);
    }
}

impl fmt::Display for Problems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, problem) in self.kept.iter().enumerate() {
            if place > 0 {
                f.write_str("\n")?;
            }
            problem.fmt(f)?;
        }
        if self.more > 0 { write!(f, "\n… and {} more", self.more) } else { Ok(()) }
    }
}

impl std::error::Error for Problems {}

/// Collects the problems of one text, with their byte offsets.
///
/// The parser goes through tables and keys, not from top to bottom. The report sorts the problems
/// by their position in the text.
#[derive(Debug, Default)]
pub(super) struct Report {
    kept: BTreeMap<(usize, usize), Finding>,
    found: usize,
    /// The format of the mesh that reads the text. Without one, all keys are accepted.
    pub(super) format: Option<protocol_types::format::Format>,
    /// A key of the current document that formats 4 and 5 can't read.
    pub(super) newer_key: Option<&'static str>,
    /// Where the current document has `${secret:…}` in a URL.
    pub(super) secret_in_url: Option<usize>,
}

#[derive(Debug)]
struct Finding {
    key: Option<String>,
    message: String,
    hint: Option<String>,
}

impl Report {
    /// Adds a problem at this byte offset.
    pub(super) fn add(
        &mut self,
        offset: usize,
        key: Option<&str>,
        message: String,
        hint: Option<String>,
    ) {
        let finding = Finding { key: key.map(shown), message, hint };
        self.kept.insert((offset, self.found), finding);
        self.found = self.found.saturating_add(1);
        if self.kept.len() > PROBLEMS_KEPT {
            self.kept.pop_last();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    /// Converts the byte offsets to lines and columns. Returns `None` if there are no problems.
    pub(super) fn finish(self, file: &str, lines: &Lines) -> Option<Problems> {
        let more = self.found.saturating_sub(self.kept.len());
        let kept: Vec<Problem> = self
            .kept
            .into_iter()
            .map(|((offset, _), finding)| {
                let Finding { key, message, hint } = finding;
                let (line, column) = lines.place(offset);
                Problem { file: file.to_owned(), line, column, key, message, hint }
            })
            .collect();
        if kept.is_empty() { None } else { Some(Problems { kept, more }) }
    }
}

/// Converts byte offsets of a text to lines and columns.
#[derive(Debug)]
pub(super) struct Lines {
    starts: Vec<usize>,
    /// Offsets of UTF-8 continuation bytes, which are needed to count columns in characters.
    /// Counting again for each problem would take quadratic time if a malicious text has only one
    /// line.
    continuations: Vec<usize>,
}

impl Lines {
    pub(super) fn of(text: &str) -> Self {
        let mut starts = vec![0];
        let mut continuations = Vec::new();
        for (offset, byte) in text.bytes().enumerate() {
            match byte {
                b'\n' => starts.push(offset + 1),
                0x80..=0xbf => continuations.push(offset),
                _ => {}
            }
        }
        Self { starts, continuations }
    }

    /// Returns the line and column of a byte offset, both starting at 1.
    pub(super) fn place(&self, offset: usize) -> (usize, usize) {
        let line = self.starts.partition_point(|start| *start <= offset).max(1);
        let start = self.starts[line - 1];
        let before = |limit: usize| self.continuations.partition_point(|byte| *byte < limit);
        let column = offset - start - (before(offset) - before(start)) + 1;
        (line, column)
    }
}

/// Makes an operator's text safe for a message: short and without control characters.
pub(super) fn shown(text: &str) -> String {
    const CHARACTERS: usize = 80;
    let mut short: String = text.chars().take(CHARACTERS).collect();
    if short.len() < text.len() {
        short.push('…');
    }
    let quoted = format!("{short:?}");
    quoted.get(1..quoted.len() - 1).unwrap_or_default().to_owned()
}

/// A user's text in quotes, shortened and without control characters.
pub fn quoted(text: &str) -> String {
    format!("\"{}\"", shown(text))
}

/// Returns the most similar known word, if one is similar enough.
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // The comparison takes time proportional to the product of the lengths. No known word is longer
    // than this.
    let word: String = word.chars().take(80).flat_map(char::to_lowercase).collect();
    known
        .into_iter()
        .map(|candidate| (strsim::damerau_levenshtein(&word, &candidate.to_lowercase()), candidate))
        .filter(|(distance, candidate)| {
            *distance <= (word.chars().count().max(candidate.len()) / 3).max(1)
        })
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

/// `did you mean "cooldown"?`, if a known word is near enough.
pub fn did_you_mean<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    nearest(word, known).map(|known| format!("did you mean {known:?}?"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_count_lines_and_characters_from_one() {
        let text = "a\nbä c\n\nd";
        let lines = Lines::of(text);
        let place = |needle: &str| lines.place(text.find(needle).expect("it is there"));
        assert_eq!(place("a"), (1, 1));
        assert_eq!(place("b"), (2, 1));
        assert_eq!(place("c"), (2, 4), "ä is one character");
        assert_eq!(place("d"), (4, 1));
        assert_eq!(lines.place(text.len()), (4, 2), "the end of the text");
        assert_eq!(Lines::of("").place(0), (1, 1));
    }

    #[test]
    fn only_the_first_problems_are_listed_and_the_rest_are_counted() {
        let mut report = Report::default();
        for offset in (0..50).rev() {
            report.add(offset, None, format!("at {offset}"), None);
        }
        let problems = report.finish("f", &Lines::of(&"\n".repeat(50))).expect("problems");
        assert_eq!(problems.list().len(), PROBLEMS_KEPT);
        assert_eq!(problems.list()[0].to_string(), "f:1: at 0");
        assert_eq!(problems.more(), 30);
        assert!(problems.to_string().ends_with("f:20: at 19\n… and 30 more"));
        let mut both = problems.clone();
        both.append(problems);
        assert_eq!((both.list().len(), both.more()), (PROBLEMS_KEPT, 80));
    }

    #[test]
    fn only_a_similar_known_word_is_suggested() {
        let known = ["cooldown", "where", "on", "step"];
        assert_eq!(nearest("cooldwn", known), Some("cooldown"));
        assert_eq!(nearest("Steps", known), Some("step"));
        assert_eq!(nearest("no", known), Some("on"));
        assert_eq!(nearest("interval", known), None);
        assert_eq!(nearest(&"x".repeat(1 << 20), known), None);
    }

    #[test]
    fn displayed_text_is_shortened_and_control_characters_are_escaped() {
        assert_eq!(shown("a\u{1b}[2Jb"), "a\\u{1b}[2Jb");
        assert_eq!(shown(&"ä".repeat(100)).chars().count(), 81);
    }
}
