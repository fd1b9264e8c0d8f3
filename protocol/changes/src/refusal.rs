//! Why a change doesn't go back: it can't, or it must not.

use crate::{
    change::{Change, shortened},
    plan::Obstacle,
};
use protocol_story::{ManualStep, Remedy};
use std::fmt;

const PATH_CHARACTERS_MAX: usize = 120;
const REASON_CHARACTERS_MAX: usize = 400;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refusal {
    /// A path, a package or a container.
    pub(crate) name: String,
    pub(crate) why: Why,
    /// How a person can go back, such as ``run `npm ci` ``.
    pub(crate) advice: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Why {
    Cannot(Cannot),
    MustNot(MustNot),
}

/// The host has no exact way back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Cannot {
    NoCopy,
    NotRecorded,
    NotExactly,
    ReleaseIsGone,
    RemovedImage,
    Dependencies,
    /// The firewall, the mounts, or packages that no service has.
    OfHost,
    /// With the reason that a tool has given.
    Tool(String),
}

/// The undo could do harm that no second undo takes back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MustNot {
    MayBeData,
    /// Likewise, on a host without fanotify.
    UnknownWriter,
    /// With the path.
    LoseData(String),
    OlderProgram,
    /// The service would load this edit, which can't go back.
    LoadEdit(String),
    HasNotHelped,
    /// The service has worked with the change, or has failed before it.
    NoSuspect,
}

impl From<Cannot> for Why {
    fn from(why: Cannot) -> Self {
        Self::Cannot(why)
    }
}

impl From<MustNot> for Why {
    fn from(why: MustNot) -> Self {
        Self::MustNot(why)
    }
}

impl From<Obstacle> for Why {
    fn from(obstacle: Obstacle) -> Self {
        match obstacle {
            Obstacle::Data(path) => MustNot::LoseData(path).into(),
            Obstacle::HasNotHelped => MustNot::HasNotHelped.into(),
            Obstacle::Inexact(why) => Cannot::Tool(why).into(),
            Obstacle::RemovedImage => Cannot::RemovedImage.into(),
        }
    }
}

fn short(path: &str) -> String {
    shortened(path, PATH_CHARACTERS_MAX)
}

impl Refusal {
    pub(crate) fn of(name: String, why: impl Into<Why>) -> Self {
        Self { name, why: why.into(), advice: None }
    }

    /// A message that names a change always says why it offers no undo.
    pub(crate) fn without_suspect(change: &Change) -> Self {
        match change.subject.path() {
            Some(_) => Self::of(change.name(), MustNot::NoSuspect),
            None => Self::of(change.name(), Cannot::OfHost),
        }
    }

    /// Whether nothing says that it is a setting or code.
    pub(crate) const fn is_about_data(&self) -> bool {
        matches!(
            self.why,
            Why::MustNot(MustNot::MayBeData | MustNot::UnknownWriter)
                | Why::Cannot(Cannot::NoCopy | Cannot::NotRecorded)
        )
    }

    pub(crate) fn remedy(&self) -> Remedy {
        let has_command = self.name.starts_with('/') && self.name.len() <= PATH_CHARACTERS_MAX;
        let step = match &self.why {
            _ if let Some(advice) = &self.advice => Some(ManualStep::GoBack(advice.clone())),
            Why::MustNot(
                MustNot::MayBeData
                | MustNot::UnknownWriter
                | MustNot::LoadEdit(_)
                | MustNot::NoSuspect,
            ) => has_command.then(|| ManualStep::Decide(self.name.clone())),
            Why::Cannot(Cannot::NoCopy | Cannot::NotRecorded | Cannot::NotExactly) => {
                Some(ManualStep::Correct)
            }
            Why::Cannot(_) | Why::MustNot(_) => None,
        };
        Remedy::Manual { why: self.to_string(), step }
    }

    /// For root, who sees no message with a next step.
    pub(crate) fn with_advice(&self) -> String {
        self.advice
            .as_ref()
            .map_or_else(|| self.to_string(), |it| format!("{self}; to go back, {it}"))
    }
}

/// The end of a sentence with "because".
impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = short(&self.name);
        match &self.why {
            Why::Cannot(why) => match why {
                Cannot::NoCopy => write!(f, "the host keeps no copy of {name}, which is no text"),
                Cannot::NotRecorded => write!(f, "the host keeps no versions of {name}"),
                Cannot::NotExactly => write!(f, "{name} can't be put back exactly as it was"),
                Cannot::ReleaseIsGone => write!(f, "the earlier release of {name} is gone"),
                Cannot::RemovedImage => {
                    write!(f, "{name} can't go back safely: {}", Obstacle::RemovedImage)
                }
                Cannot::Dependencies => {
                    write!(f, "only their installer can bring back the dependencies in {name}")
                }
                Cannot::OfHost => write!(f, "an undo doesn't restore {name}"),
                Cannot::Tool(why) => write!(f, "{name} can't go back safely: {}", short(why)),
            },
            Why::MustNot(why) => match why {
                MustNot::MayBeData => write!(f, "{name} may be data"),
                MustNot::UnknownWriter => {
                    write!(f, "{name} may be data: without fanotify, its writer is not known")
                }
                MustNot::LoseData(path) => {
                    Obstacle::Data(shortened(path, REASON_CHARACTERS_MAX)).fmt(f)
                }
                MustNot::OlderProgram => {
                    write!(f, "an older program can damage the data of {name}")
                }
                MustNot::LoadEdit(other) => {
                    write!(f, "it would also load the edit of {}", short(other))
                }
                MustNot::HasNotHelped => Obstacle::HasNotHelped.fmt(f),
                MustNot::NoSuspect => {
                    write!(f, "the service has worked with {name}, or had failed before its change")
                }
            },
        }
    }
}
