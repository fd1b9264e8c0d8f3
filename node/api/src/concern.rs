//! Something about the mesh, an agent or a service that needs a look. `hearten status`, `hearten doctor` and the pages show the same ones.

use serde::{Deserialize, Serialize};
use std::{fmt::Display, path::Path};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Area {
    Settings,
    Permissions,
    Disks,
    Ports,
    Certificates,
    Agent,
    Clocks,
    Versions,
    Notifiers,
    Services,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    Ok,
    Skipped,
    Warning,
    /// It does no harm yet.
    Risk,
    Problem,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Concern {
    pub area: Area,
    pub level: Level,
    pub summary: String,
    /// An error message. It can quote a file or a server, so the bundle leaves it out.
    pub detail: String,
    /// A shell command that solves the problem, or shows its cause.
    pub command: String,
    /// Its words in `hearten status`.
    #[serde(skip)]
    pub headline: String,
}

impl Area {
    pub fn problem(self, summary: impl Display, command: impl Display) -> Concern {
        let (summary, command) = (summary.to_string(), command.to_string());
        Concern {
            area: self,
            level: Level::Problem,
            summary,
            detail: String::new(),
            command,
            headline: String::new(),
        }
    }

    pub fn warning(self, summary: impl Display, command: impl Display) -> Concern {
        Concern { level: Level::Warning, ..self.problem(summary, command) }
    }

    pub fn skipped(self, why: &str) -> Concern {
        Concern { level: Level::Skipped, ..self.problem(why, "") }
    }

    /// It is only shown if the area has no other finding.
    pub fn ok(self, summary: impl Display) -> Concern {
        Concern { level: Level::Ok, ..self.problem(summary, "") }
    }
}

impl Concern {
    pub fn in_status(self, headline: impl Display) -> Self {
        Self { headline: headline.to_string(), ..self }
    }

    pub fn because(self, detail: impl Display) -> Self {
        Self { detail: detail.to_string(), ..self }
    }
}

/// A path or a text as one word of a shell command.
pub fn word(path: impl AsRef<Path>) -> String {
    let text = path.as_ref().display().to_string();
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-:".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

pub fn edit(path: impl AsRef<Path>) -> String {
    format!("${{EDITOR:-vi}} {}", word(path))
}
