//! What a table of a file becomes: a document, a removal, or a test.

use crate::{Document, problem::Problem};
use std::{collections::BTreeMap, sync::Arc};

/// A document, and where it stands in the text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parsed {
    pub document: Document,
    pub spelling: Spelling,
    pub file: Arc<str>,
    /// The line of its header, counted from 1.
    pub line: usize,
    /// The column of its header in characters, counted from 1.
    pub column: usize,
    pub(crate) parts: BTreeMap<Part, (usize, usize)>,
}

/// Which keys a text has, even if they only repeat a default. The stored form of its document depends on that.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Spelling {
    /// The options of a request, a connection or a process.
    pub has_options: bool,
    pub has_status_list: bool,
    /// `quotes`, `alerts_expire_after`, or a list in `web_url`.
    pub has_later_settings: bool,
    pub overrides: Vec<Self>,
}

impl Parsed {
    /// Whether the document is a check that says in which time zone its job runs.
    pub fn has_time_zone(&self) -> bool {
        self.parts.contains_key(&Part::TimeZone)
    }

    /// Reports `${secret:…}` in a URL or a message, where it would be sent as it is. Formats 4 and 5 accept that, so
    /// the parser must still read it.
    pub fn secret_in_url(&self) -> Option<Problem> {
        let (line, column) = *self.parts.get(&Part::SecretInUrl)?;
        Some(Problem {
            file: self.file.to_string(),
            line,
            column,
            key: None,
            message: format!(
                "{}: a secret is not replaced in a URL or a message, which others can read",
                self.document.key()
            ),
            hint: Some("secrets work in the headers and the body of an http step or check, in basic_auth, and in the body of a webhook".to_owned()),
        })
    }

    pub fn newer_key(&self) -> Option<&'static str> {
        self.parts
            .keys()
            .find_map(|part| if let Part::Newer(key) = part { Some(*key) } else { None })
    }

    /// Line and column of a part; where the document begins when the part is not written.
    pub fn place_of(&self, part: Part) -> (usize, usize) {
        self.parts.get(&part).copied().unwrap_or((self.line, self.column))
    }
}

/// A part of a document that refers to another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    On,
    /// The step at this place, counted from 0.
    Step(usize),
    /// The level at this place, counted from 0.
    Level(usize),
    /// The checks that a check depends on.
    DependsOn,
    Aggregate,
    Uuid,
    TimeZone,
    SecretInUrl,
    /// A key that formats 4 and 5 can't read, or can't read with this value.
    Newer(&'static str),
    FailAfter,
}
