//! The kernel's report about a path: who has changed it, and which services have opened it since.
//!
//! A touch also tells of a path whose versions are not kept. Such a change can be named, but not undone.

use crate::version::State;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// Stored on the host as JSON.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Author {
    /// The user who has logged in, also after `sudo`.
    User(String),
    Unit(String),
}

/// The beginning of the names of the units in which an undo runs its tools.
pub const UNDO_UNIT: &str = "hearten-undo-";

impl Author {
    pub(crate) fn is_hearten(&self) -> bool {
        matches!(self, Self::Unit(name) if name == "hearten.service" || name.starts_with(UNDO_UNIT))
    }
}

impl fmt::Display for Author {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(name) => write!(f, "the user {name}"),
            Self::Unit(name) => f.write_str(name),
        }
    }
}

/// Tells two terminals or logins of one user apart. Stored on the host as JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Seat {
    /// The kernel's number of its login.
    pub login: Option<u32>,
    /// The terminals of the process and of its ancestors. `sudo` opens a further one.
    pub terminals: BTreeSet<i32>,
}

impl Seat {
    pub(crate) fn is_apart_from(&self, other: &Self) -> bool {
        let have_terminals = !self.terminals.is_empty() && !other.terminals.is_empty();
        self.login.zip(other.login).is_some_and(|(a, b)| a != b)
            || (have_terminals && self.terminals.is_disjoint(&other.terminals))
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TouchKind {
    Created,
    #[default]
    Written,
    /// A change of the owner, the mode or the attributes.
    Access,
    Removed,
}

impl TouchKind {
    /// The sum of two touches. `None` for a temporary file.
    pub const fn then(self, next: Self) -> Option<Self> {
        match (self, next) {
            (Self::Created, Self::Removed) => None,
            (_, Self::Removed) | (Self::Access, Self::Access) => Some(next),
            (Self::Created, _) => Some(self),
            _ => Some(Self::Written),
        }
    }
}

/// The latest change of a path by anyone but its own service. Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Touch {
    pub at: Timestamp,
    pub kind: TouchKind,
    /// `None` if the process had ended before the agent looked.
    pub author: Option<Author>,
    #[serde(skip_serializing_if = "protocol_types::numbered::is_default")]
    pub seat: Seat,
    /// The owner and the mode afterward.
    pub state: Option<State>,
    /// When each service has first opened it since.
    pub read_by: BTreeMap<String, Timestamp>,
    /// How many earlier touches it has replaced.
    pub repeats: u32,
}

impl Touch {
    /// A job writes it again and again.
    pub const fn is_routine(&self) -> bool {
        self.repeats > 2
    }
}
