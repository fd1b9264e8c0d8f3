//! Collects the documents and the notes of an import.

use crate::passwords;
use protocol::{
    document::{bundle::Source, parse::parse},
    types::id::{Labels, Name},
};
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    rc::Rc,
};
use toml_edit::{InlineTable, Value};

/// Leaves room for a number within the 63 bytes of a name.
const NAME_BYTES_MAX: usize = 56;

/// The shipped recipes. The names of their documents begin with these. A test of `hearten import` compares them.
const RECIPES: &str = "agent apache applications caddy certificate chrony containers cron disks drive \
    failed-units haproxy lockout mariadb memcached memory nginx php-fpm postfix postgresql programs \
    rabbitmq redis rolling sites sshd timer timesyncd updates work";

#[derive(Debug, Clone, Default, Serialize)]
pub struct Import {
    /// TOML.
    pub documents: String,
    pub notes: Vec<Note>,
    /// The number of tests, jobs or commands in the files.
    pub found: usize,
    /// The number of translated tests, including approximations.
    pub translated: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Note {
    pub file: String,
    pub line: usize,
    pub kind: NoteKind,
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum NoteKind {
    Approximated,
    Skipped,
    /// The other program would refuse it, too.
    Mistake,
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            NoteKind::Approximated => "approximated",
            NoteKind::Skipped => "skipped",
            NoteKind::Mistake => "mistake",
        };
        write!(f, "{}:{}: {kind}: {}", self.file, self.line, self.text)
    }
}

/// A line of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) file: Rc<str>,
    pub(crate) line: usize,
}

pub(crate) type Keys = Vec<(&'static str, Value)>;

#[derive(Debug, Default)]
pub(crate) struct Output {
    pub(crate) import: Import,
    /// The hosts of all checks that run on a host.
    labels: Labels,
    names: BTreeSet<String>,
    /// The latest number of each name. Thousands of jobs can run one program.
    numbers: BTreeMap<String, usize>,
    /// Only `claim` hands these out.
    reserved: BTreeSet<String>,
    noted: BTreeSet<String>,
}

impl Output {
    pub(crate) fn for_hosts(labels: &Labels) -> Self {
        Self { labels: labels.clone(), ..Self::default() }
    }

    pub(crate) fn note(&mut self, at: &Place, kind: NoteKind, text: impl Into<String>) {
        let note = Note { file: at.file.to_string(), line: at.line, kind, text: text.into() };
        // A template is included many times.
        if self.noted.insert(note.to_string()) {
            self.import.notes.push(note);
        }
    }

    /// A valid name that no other check and no recipe has.
    pub(crate) fn name(&mut self, wanted: &str) -> String {
        let name = self.unique_name(wanted);
        self.apart_from_recipes(&name)
    }

    /// A document would replace that of a recipe if it had the same name.
    pub(crate) fn apart_from_recipes(&mut self, name: &str) -> String {
        let mut endings = RECIPES.split(' ').filter_map(|recipe| name.strip_prefix(recipe));
        if endings.any(|ending| ending.is_empty() || ending.starts_with('-')) {
            self.unique_name(&format!("imported-{name}"))
        } else {
            name.to_owned()
        }
    }

    /// A valid name that this import has not used yet.
    pub(crate) fn unique_name(&mut self, wanted: &str) -> String {
        let words = wanted.split(|c: char| !c.is_ascii_alphanumeric() && !"._".contains(c));
        let mut base = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
        if base.len() > NAME_BYTES_MAX {
            // Two long names from different files may differ only at their ends.
            let digest = format!("-{:08x}", crc32fast::hash(base.as_bytes()));
            base.replace_range(NAME_BYTES_MAX - digest.len().., &digest);
        }
        let base = Some(base.trim_start_matches(['.', '_', '-'])).filter(|base| !base.is_empty());
        let base = base.unwrap_or("check");
        let number = self.numbers.entry(base.to_owned()).or_default();
        loop {
            *number += 1;
            let name = if *number == 1 { base.to_owned() } else { format!("{base}-{number}") };
            if !self.reserved.contains(&name) && self.names.insert(name.clone()) {
                return name;
            }
        }
    }

    pub(crate) fn reserve(&mut self, name: String) {
        self.reserved.insert(name);
    }

    /// A reserved name, or one with a number if it is claimed again.
    pub(crate) fn claim(&mut self, name: &str) -> String {
        self.reserved.remove(name);
        // It may have the greatest length and a number already.
        if Name::parse(name).is_ok() && self.names.insert(name.to_owned()) {
            return name.to_owned();
        }
        self.unique_name(name)
    }

    /// # Errors
    /// Why the mesh would refuse these documents, or must not get them.
    pub(crate) fn validate(text: &str) -> Result<(), String> {
        // A problem may quote the password.
        if passwords::is_in_documents(text) {
            return Err(passwords::ADVICE.to_owned());
        }
        parse(&Source { file: String::new(), text: text.to_owned() }).map(drop).map_err(
            |problems| problems.list().first().map_or("", |problem| &problem.message).to_owned(),
        )
    }

    pub(crate) fn check(&self, name: &str, mut keys: Keys) -> String {
        keys.insert(0, ("name", name.into()));
        if !self.labels.is_empty() {
            keys.push(("where", InlineTable::from_iter(&self.labels).into()));
        }
        table("[[check]]", &keys)
    }

    /// Adds documents with a comment that says where they come from.
    ///
    /// # Errors
    /// See [`Output::validate`].
    pub(crate) fn add(
        &mut self,
        at: &Place,
        comments: &[&str],
        text: String,
    ) -> Result<(), String> {
        Self::validate(&text)?;
        let origin = format!("From {}:{}", at.file, at.line);
        for comment in [origin.as_str()].iter().chain(comments) {
            let comment = comment.replace(|c: char| c.is_control() && c != '\t', " ");
            self.import.documents.push_str(&format!("# {comment}\n"));
        }
        self.import.documents.push_str(&text);
        Ok(())
    }

    pub(crate) fn finish(mut self) -> Import {
        self.import
            .notes
            .sort_by(|one, other| (&one.file, one.line).cmp(&(&other.file, other.line)));
        self.import
    }
}

/// A table with aligned values, and an empty line after it.
pub(crate) fn table(header: &str, keys: &Keys) -> String {
    let width = keys.iter().map(|(key, _)| key.len()).max().unwrap_or(0);
    let lines: String =
        keys.iter().map(|(key, value)| format!("{key:width$} = {value}\n")).collect();
    format!("{header}\n{lines}\n")
}

pub(crate) fn inline(keys: Keys) -> Value {
    InlineTable::from_iter(keys).into()
}
