//! A change that may go back, and what speaks for that.

use crate::change::Change;

#[derive(Debug, Clone)]
pub(crate) struct Ranked {
    pub(crate) change: Change,
    /// The files of a release, or those in a removed folder. They go back with it.
    pub(crate) parts: Vec<Change>,
    /// The involved service that it belongs to.
    pub(crate) owner: Option<usize>,
    pub(crate) link: Link,
    pub(crate) word: Option<String>,
    /// An error has its path.
    pub(crate) has_path: bool,
    /// The check has passed with it.
    pub(crate) has_worked: bool,
    pub(crate) origin: Origin,
}

/// Who has chosen a change for an undo. The later ones know more about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    Failure,
    /// The command of a trial has made it.
    Command,
    /// Root has named its service or its folder, and sees its lines.
    Target,
    /// Root has named this very path.
    Path,
}

/// The connection between a change and the failure, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Link {
    /// The service has it, but has not loaded it, or has worked with it.
    Unproven,
    /// It has hidden a file right before the failure. The service may need that file.
    Near,
    Loaded,
    InLog,
    InError,
}
