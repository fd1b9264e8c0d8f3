//! All that an undo would change or remove. Each kind of undo only computes that, and one rule judges it.

use crate::{
    change::shortened,
    diagnosis::{Difference, Undo},
    service::Services,
};
use std::{collections::BTreeSet, fmt, path::Path};

const NAMED_MAX: usize = 3;
const NAME_CHARACTERS_MAX: usize = 40;
const LINES_MAX: usize = 49;

/// Computes the plan of a whole undo on the host.
pub type PlanOnHost<'a> = &'a dyn Fn(&[Undo]) -> Result<Plan, Obstacle>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    Remove,
    Change,
    Add,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PathEffect {
    pub operation: Operation,
    pub path: String,
    /// The present content was written here, and has not come with the release.
    pub is_data: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The paths are relative to this folder of the host. It is empty for a container.
    pub folder: String,
    pub effects: BTreeSet<PathEffect>,
    /// Where the replaced version stays, such as `the branch a`, if that is not obvious.
    pub kept_in: Option<String>,
    /// The containers that a failed `up` has stopped, and has not started again.
    pub starts: BTreeSet<String>,
    /// The containers that share the network or the processes of a replaced one, and so are replaced too.
    pub guests: BTreeSet<String>,
    /// The replaced containers that someone has stopped. They are not started.
    pub stopped: BTreeSet<String>,
    /// The files in which an earlier password or key would return.
    pub passwords: BTreeSet<String>,
}

/// Why an undo is declined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// With the path.
    Data(String),
    HasNotHelped,
    /// The tool can't bring back all of it. With the reason.
    Inexact(String),
    RemovedImage,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Data(path) => write!(f, "{path} may be data, and would be lost"),
            Self::HasNotHelped => f.write_str("the same undo has not helped"),
            Self::Inexact(why) => f.write_str(why),
            Self::RemovedImage => f.write_str("its earlier image was removed"),
        }
    }
}

impl std::error::Error for Obstacle {}

impl From<std::io::Error> for Obstacle {
    fn from(error: std::io::Error) -> Self {
        error.downcast().unwrap_or_else(|other| Self::Inexact(other.to_string()))
    }
}

impl Plan {
    pub fn in_folder(folder: &Path) -> Self {
        Self { folder: folder.to_string_lossy().into_owned(), ..Self::default() }
    }

    pub fn add(&mut self, operation: Operation, path: &str, is_data: bool) {
        self.effects.insert(PathEffect { operation, path: path.to_owned(), is_data });
    }

    /// Refuses to touch data. A file is also data if a service writes such files there, because a pull can bring
    /// those of another host.
    pub fn without_loss(self, services: &Services) -> Result<Self, Obstacle> {
        let written = services.values().flat_map(|it| &it.written).map(Path::new);
        let written = Vec::from_iter(written.filter(|_| !self.folder.is_empty()));
        let lost = self.effects.iter().find_map(|effect| {
            let path = Path::new(&self.folder).join(&effect.path);
            let is_alike = |other: &&Path| {
                **other == path
                    || ((other.parent(), other.extension()) == (path.parent(), path.extension())
                        && effect.path.contains('/'))
            };
            let is_written = effect.operation != Operation::Add && written.iter().any(is_alike);
            (effect.is_data || is_written).then(|| path.to_string_lossy().into_owned())
        });
        lost.map_or(Ok(self), |path| Err(Obstacle::Data(path)))
    }

    /// A sentence about its files, and one for each kind of further container that it touches.
    pub(crate) fn effect_sentences(&self) -> Vec<String> {
        let containers = [
            ("It also starts ", &self.starts, ", which stopped with that `up`"),
            ("It also replaces ", &self.guests, ", for the shared network or processes"),
            ("It leaves ", &self.stopped, " stopped"),
        ];
        let containers =
            containers.into_iter().filter(|it| !it.1.is_empty()).map(|(begin, all, end)| {
                format!("{begin}{}{end}", Vec::from_iter(all.iter().cloned()).join(", "))
            });
        self.summary().map(|it| format!("That {it}")).into_iter().chain(containers).collect()
    }

    pub(crate) fn place_sentence(&self) -> Option<String> {
        self.kept_in.as_ref().map(|it| format!("The present version stays in {it}"))
    }

    /// Adds the plan of another part of the same undo.
    pub fn merge(&mut self, other: Self) {
        self.effects.extend(other.effects);
        self.starts.extend(other.starts);
        self.guests.extend(other.guests);
        self.stopped.extend(other.stopped);
        self.passwords.extend(other.passwords);
        self.kept_in = self.kept_in.take().or(other.kept_in);
    }

    /// Such as `removes new.py, and changes app.py`. `None` without any effect.
    pub(crate) fn summary(&self) -> Option<String> {
        let parts = [Operation::Remove, Operation::Change, Operation::Add].map(|operation| {
            let mut all = self.effects.iter().filter(|it| it.operation == operation);
            let named = all.by_ref().take(NAMED_MAX);
            let named = Vec::from_iter(named.map(|it| shortened(&it.path, NAME_CHARACTERS_MAX)));
            let more = Some(all.count()).filter(|it| *it > 0).map(|it| format!(" and {it} more"));
            let text = format!("{operation} {}{}", named.join(", "), more.unwrap_or_default());
            (!named.is_empty()).then_some(text)
        });
        (!self.effects.is_empty())
            .then(|| Vec::from_iter(parts.into_iter().flatten()).join(", and "))
    }

    /// The longer list, for a plan that doesn't fit into a message.
    pub(crate) fn listing(&self) -> Option<Difference> {
        let lines = self.effects.iter().take(LINES_MAX).map(|it| {
            let sign = if it.operation == Operation::Remove { '-' } else { '+' };
            format!("{sign} {} {}", it.operation, it.path)
        });
        let more = self.effects.len().checked_sub(LINES_MAX + 1);
        (self.effects.len() > NAMED_MAX).then(|| Difference {
            title: format!("the undo touches {} files", self.effects.len()),
            lines: lines.chain(more.map(|it| format!("+ and {} more", it + 1))).collect(),
            is_undone: true,
        })
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Remove => "removes",
            Self::Change => "changes",
            Self::Add => "adds",
        })
    }
}
