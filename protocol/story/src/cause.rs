//! The facts that can explain a failure, and how much each one says.

use crate::{
    remedy::Remedy,
    words::{capitalized, short_name, shortened},
};
use protocol_types::{text::counted, word_enum};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Release 0.5.0 cuts a text at 800 bytes, and the list of an undo follows the hints.
const HINTS_BYTES_MAX: usize = 370;
const CAUSES_CHARACTERS_MAX: usize = 480;

/// Another host can send any number.
const ITEMS_MAX: usize = 12;

/// What the affected host has found. It leaves that host, so all its texts are redacted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostFindings {
    pub causes: Vec<Cause>,
    pub remedy: Option<Remedy>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// Words that come finished: from the log of the mesh, or from a host of an older release.
    Text(String),
    /// A change that the failure points to.
    Change(NamedChange),
    /// What a server on another host says about itself.
    OnHost {
        host: String,
        event: String,
    },
    /// What takes the space, the port or the memory.
    Shortage(String),
    /// A server on another host has a problem. Without a service, that host is silent.
    Server {
        host: String,
        service: Option<String>,
        is_stopped: bool,
    },
    /// A service that this one needs doesn't run. With its last words.
    Down {
        service: String,
        line: Option<String>,
    },
    /// With the program that had it, if that belonged to no service.
    ClosedPort {
        port: u16,
        former: Option<Program>,
    },
    /// What its workers wait for, or which job has stopped it.
    Waiting(String),
    /// A new line of a log. Without a service, it is from that of the failing one.
    Logged {
        service: Option<String>,
        line: String,
    },
    /// The output of a step that has failed.
    StepOutput(String),
    /// The result of the check. With a subject, the text continues it.
    Symptom {
        subject: Option<String>,
        text: String,
    },
    /// A recent change that nothing points to.
    Unproven(NamedChange),
    /// The service has never worked here, and its settings differ from those on a host where it does.
    Differs {
        host: String,
        first: String,
        more: usize,
    },
    /// How many recent changes the host has. Nothing points to them.
    Unrelated(usize),
    NoGoodState,
    /// Folders in which a change could have gone unnoticed.
    Unrecorded(Vec<String>),
    /// All hints and the way back, from a host of an older release.
    Hint(String),
    /// A log can't be quoted, because this file is too large to search for passwords.
    Unquoted(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedChange {
    /// A path, a container, or a part of the host.
    pub name: String,
    pub kind: ChangeKind,
    /// Such as `3m before`.
    pub when: Option<String>,
    pub author: Option<String>,
    /// Such as `listen 80 → 81`. It can be empty.
    pub summary: String,
    /// The files that have come with it.
    pub with: Option<String>,
    pub further_changes: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    pub name: String,
    pub user: String,
    /// Its working directory.
    pub folder: String,
}

word_enum! {
    pub enum ChangeKind {
        Changed = "changed",
        Created = "was created",
        Removed = "was removed",
        Renamed = "was renamed",
        Deploy = "deploy",
    }
}

fn framed(before: &str, part: Option<&String>) -> String {
    part.filter(|it| !it.is_empty()).map(|it| format!("{before}{it}")).unwrap_or_default()
}

impl NamedChange {
    /// Without the parts that a tight message can spare.
    fn brief(&self) -> Self {
        Self { author: None, further_changes: 0, ..self.clone() }
    }
}

impl fmt::Display for NamedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, kind, summary, .. } = self;
        let when = framed(" ", self.when.as_ref()) + &framed(", by ", self.author.as_ref());
        let with = framed(", with ", self.with.as_ref());
        match kind {
            ChangeKind::Deploy => write!(f, "deploy{when}: {summary} in {name}{with}"),
            ChangeKind::Changed
            | ChangeKind::Created
            | ChangeKind::Removed
            | ChangeKind::Renamed => {
                write!(f, "{name} {}{when}{with}{}", kind.as_str(), framed(": ", Some(summary)))
            }
        }?;
        match self.further_changes {
            0 => Ok(()),
            more => write!(f, " (and {})", counted(more, "more change")),
        }
    }
}

/// The whole fact, for `hearten incident explain`.
impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text)
            | Self::Shortage(text)
            | Self::Waiting(text)
            | Self::StepOutput(text)
            | Self::Hint(text)
            | Self::Logged { service: None, line: text }
            | Self::Symptom { subject: None, text } => f.write_str(text),
            Self::Symptom { subject: Some(subject), text } => write!(f, "{subject} {text}"),
            Self::Change(change) | Self::Unproven(change) => change.fmt(f),
            Self::OnHost { host, event } => write!(f, "on {host}, {event}"),
            Self::Server { host, service: None, .. } => {
                write!(f, "it needs {host}, which is silent")
            }
            Self::Server { host, service: Some(service), is_stopped } => {
                let state = if *is_stopped { "was stopped" } else { "fails too" };
                write!(f, "it needs {service} on {host}, which {state}")
            }
            Self::Down { service, line } => {
                write!(f, "{service} doesn't run{}", framed(": ", line.as_ref()))
            }
            Self::ClosedPort { port, former: None } => write!(f, "nothing listens on port {port}"),
            Self::ClosedPort { port, former: Some(Program { name, user, folder }) } => {
                write!(f, "nothing listens on port {port}, where {user} ran {name} in {folder}")
            }
            Self::Logged { service: Some(service), line } => write!(f, "{service} logs: {line}"),
            Self::Differs { host, first, more: 0 } => {
                write!(f, "It works on {host}, which differs: {first}")
            }
            Self::Differs { host, first, more } => {
                let more = counted(*more, "more difference");
                write!(f, "It works on {host}, which differs: {first} (and {more})")
            }
            Self::Unrelated(0) => f.write_str("The host has recorded no recent change"),
            Self::Unrelated(1) => f.write_str(
                "Nothing points to the only recent change of this host: see `hearten changes`",
            ),
            Self::Unrelated(count) => write!(
                f,
                "Nothing points to the {count} recent changes of this host: see `hearten changes`"
            ),
            Self::Unquoted(path) => {
                write!(
                    f,
                    "the log is not quoted, because {path} is too large to search for passwords"
                )
            }
            Self::NoGoodState => f.write_str("No working state of this service is recorded"),
            Self::Unrecorded(folders) => {
                write!(f, "Not all files in {} are recorded", folders.join(" and "))
            }
        }
    }
}

impl Cause {
    /// Whether it only says what is known besides the cause.
    pub const fn is_hint(&self) -> bool {
        matches!(
            self,
            Self::Unproven(_)
                | Self::Differs { .. }
                | Self::Unrelated(_)
                | Self::NoGoodState
                | Self::Unrecorded(_)
                | Self::Hint(_)
        )
    }

    /// Whether it says what the services wait for or log.
    pub const fn is_of_services(&self) -> bool {
        matches!(
            self,
            Self::ClosedPort { .. }
                | Self::Waiting(_)
                | Self::Down { .. }
                | Self::Logged { .. }
                | Self::Unquoted(_)
        )
    }

    /// The lowest says most. `None` for facts that a message leaves out.
    pub(crate) const fn rank(&self) -> Option<u8> {
        Some(match self {
            Self::Text(_) | Self::Change(_) | Self::OnHost { .. } => 0,
            Self::Shortage(_) | Self::Server { .. } => 1,
            Self::Down { .. } => 2,
            Self::ClosedPort { .. } | Self::Waiting(_) => 3,
            Self::Logged { .. } => 4,
            Self::StepOutput(_) => 5,
            Self::Symptom { .. } | Self::Unquoted(_) => 6,
            Self::Differs { .. } | Self::Unproven(_) | Self::Hint(_) => 7,
            Self::Unrelated(_) | Self::NoGoodState | Self::Unrecorded(_) => return None,
        })
    }

    /// As a sentence of a message. Only the first one can call the failing service "it".
    pub(crate) fn sentence(&self, is_first: bool, is_tight: bool) -> String {
        let short = |service: &String| short_name(service).to_owned();
        match self {
            Self::Change(change) => {
                let text = if is_tight { change.brief().to_string() } else { change.to_string() };
                // Any name but a path is one of ours, such as `the firewall`.
                let begins = is_first || change.kind == ChangeKind::Deploy;
                if begins { capitalized(&text) } else { text }
            }
            Self::Unproven(change) => format!("Last change: {}", change.brief()),
            Self::Logged { service: None, line } => format!("Log: {line}"),
            Self::Logged { service: Some(service), line } => {
                Self::Logged { service: Some(short(service)), line: line.clone() }.to_string()
            }
            Self::Down { service, line } => {
                Self::Down { service: short(service), line: line.clone() }.to_string()
            }
            Self::Server { host, service, is_stopped } => {
                let (host, service) = (host.clone(), service.as_ref().map(short));
                capitalized(&Self::Server { host, service, is_stopped: *is_stopped }.to_string())
            }
            Self::Symptom { subject: Some(_), text } if is_first => format!("It {text}"),
            Self::Symptom { subject: Some(subject), text } => format!("{} {text}", short(subject)),
            Self::OnHost { .. } | Self::ClosedPort { .. } | Self::Unquoted(_) => {
                capitalized(&self.to_string())
            }
            Self::Text(_)
            | Self::Shortage(_)
            | Self::Waiting(_)
            | Self::StepOutput(_)
            | Self::Symptom { subject: None, .. }
            | Self::Differs { .. }
            | Self::Unrelated(_)
            | Self::NoGoodState
            | Self::Unrecorded(_)
            | Self::Hint(_) => self.to_string(),
        }
    }

    /// A quote need not repeat the folders of the file that the message has named.
    pub(crate) fn without_folders_of(&self, path: &str) -> Self {
        let file = path.rsplit_once('/').map_or(path, |(_, file)| file);
        let mut short = self.clone();
        if let Self::Logged { line, .. } | Self::Down { line: Some(line), .. } = &mut short {
            let is_in_path = |c: char| c.is_alphanumeric() || "/._-@".contains(c);
            let words = line.split_inclusive(|c| !is_in_path(c)).map(|word| {
                let found = word.trim_end_matches(|c| !is_in_path(c));
                match found.strip_suffix(file).filter(|it| it.starts_with('/') && it.ends_with('/'))
                {
                    Some(folders) => &word[folders.len()..],
                    None => word,
                }
            });
            *line = words.collect();
        }
        short
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            Self::Text(text)
            | Self::Shortage(text)
            | Self::Waiting(text)
            | Self::StepOutput(text)
            | Self::Hint(text)
            | Self::Unquoted(text) => vec![text],
            Self::Change(change) | Self::Unproven(change) => {
                let NamedChange { name, when, author, summary, with, .. } = change;
                [name, summary].into_iter().chain(when).chain(author).chain(with).collect()
            }
            Self::OnHost { host, event: text } | Self::Differs { host, first: text, .. } => {
                vec![host, text]
            }
            Self::Server { host: text, service: other, .. }
            | Self::Down { service: text, line: other }
            | Self::Logged { service: other, line: text }
            | Self::Symptom { subject: other, text } => [text].into_iter().chain(other).collect(),
            Self::Unrecorded(folders) => {
                folders.truncate(ITEMS_MAX);
                folders.iter_mut().collect()
            }
            Self::ClosedPort { former: Some(Program { name, user, folder }), .. } => {
                vec![name, user, folder]
            }
            Self::ClosedPort { former: None, .. } | Self::Unrelated(_) | Self::NoGoodState => {
                Vec::new()
            }
        }
    }
}

impl HostFindings {
    pub fn of(cause: Cause) -> Self {
        Self { causes: vec![cause], remedy: None }
    }

    pub const fn is_empty(&self) -> bool {
        self.causes.is_empty() && self.remedy.is_none()
    }

    /// All findings that the failure itself points to.
    pub fn cause_text(&self) -> String {
        let all = self.causes.iter().filter(|it| !it.is_hint()).map(Cause::to_string);
        shortened(&Vec::from_iter(all).join("; "), CAUSES_CHARACTERS_MAX)
    }

    /// What is known besides, and then the way back.
    pub fn hint_text(&self) -> String {
        let hints = self.causes.iter().filter(|it| it.is_hint()).map(Cause::to_string);
        let mut hints = Vec::from_iter(hints).join(". ");
        if self.remedy.is_some() {
            hints.truncate(hints.floor_char_boundary(HINTS_BYTES_MAX));
        }
        joined([hints, self.remedy.as_ref().map(Remedy::to_string).unwrap_or_default()])
    }

    pub fn text(&self) -> String {
        joined([self.cause_text(), self.hint_text()])
    }

    /// Passes each text through `change`, such as a mask.
    pub fn change_texts(&mut self, change: impl Fn(String) -> String) {
        self.causes.truncate(ITEMS_MAX);
        let of_remedy = self.remedy.iter_mut().flat_map(|it| it.texts(ITEMS_MAX));
        for text in self.causes.iter_mut().flat_map(Cause::texts).chain(of_remedy) {
            *text = change(std::mem::take(text));
        }
    }
}

fn joined(parts: [String; 2]) -> String {
    Vec::from_iter(parts.into_iter().filter(|it| !it.is_empty())).join(". ")
}
