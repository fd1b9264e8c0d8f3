//! What was tried, and what has helped.

use crate::words::capitalized;
use protocol_types::time::format_span;
use serde::{Deserialize, Serialize};
use std::{fmt, time::Duration};

/// The steps of a recipe are known by what they do. A user's runbook keeps its names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepName {
    #[default]
    Start,
    Restart,
    Undo,
    Own(String),
    /// The cleanup that asks no one.
    Caches,
    Cleanup,
    Block,
}

impl fmt::Display for StepName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start => f.write_str("a start"),
            Self::Restart => f.write_str("a restart"),
            Self::Undo => f.write_str("the undo"),
            Self::Caches => f.write_str("the cleanup of caches"),
            Self::Cleanup => f.write_str("the cleanup"),
            Self::Block => f.write_str("the block"),
            Self::Own(name) => write!(f, "step \"{name}\""),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tried {
    pub step: StepName,
    /// The host that has run it, unless that is the affected one.
    pub worker: Option<String>,
    pub result: TriedResult,
    pub times: usize,
}

/// The texts can be empty.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TriedResult {
    DidNotHelp,
    /// In a workflow, only all steps together solve the problem.
    Succeeded,
    Failed(String),
    TimedOut(Duration),
    Refused(String),
    Unknown,
    Skipped(String),
    /// It has looked at the service, and has done nothing.
    Declined(String),
}

impl Tried {
    /// `quoted` is the output that the message has shown already.
    pub(crate) fn sentence(&self, quoted: Option<&str>) -> String {
        let times = if self.times > 1 { format!(" ({} times)", self.times) } else { String::new() };
        let with = |words: &str, why: &str| match why {
            why if why.is_empty() || quoted == Some(why) => format!("{words}{times}"),
            why => format!("{words}{times}: {why}"),
        };
        let result = match &self.result {
            TriedResult::DidNotHelp => with("did not help", ""),
            TriedResult::Succeeded => with("succeeded", ""),
            TriedResult::Failed(output) => with("failed", output),
            TriedResult::TimedOut(limit) => {
                with(&format!("took longer than {}", format_span(*limit)), "")
            }
            TriedResult::Refused(why) => with("was refused", why),
            TriedResult::Unknown => with("has an unknown outcome", ""),
            TriedResult::Skipped(why) => with("was skipped", why),
            TriedResult::Declined(why) if matches!(self.step, StepName::Own(_)) => {
                return match why.as_str() {
                    "" => "Hearten has left it alone".to_owned(),
                    why => format!("Hearten has left it alone, because {why}"),
                };
            }
            TriedResult::Declined(why) => with("did nothing", why),
        };
        let worker = self.worker.as_ref().map(|it| format!(" on {it}")).unwrap_or_default();
        capitalized(&format!("{}{worker} {result}", self.step))
    }
}

/// What has ended a problem. Only a successful step gets credit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Credit {
    /// A person who knows of the problem may have solved it.
    #[default]
    Unknown,
    Itself,
    Step(StepName),
    Either(StepName, StepName),
    Boot,
    StepFailed(StepName),
    StepUnknown(StepName),
    StepWasLate(StepName),
}

impl Credit {
    /// It follows the words of the recovery, such as `passes again`.
    pub fn clause(&self) -> String {
        match self {
            Self::Unknown => String::new(),
            Self::Itself => " by itself".to_owned(),
            Self::Step(step) => format!(" after {step}"),
            Self::Either(first, last) => {
                format!(" after {first} and {last}; either may have helped")
            }
            Self::Boot => " after a boot of its host".to_owned(),
            Self::StepFailed(step) => format!(", but not because of {step}, which had failed"),
            Self::StepUnknown(step) => format!("; the outcome of {step} is unknown"),
            Self::StepWasLate(step) => format!("; {step} had not helped in time"),
        }
    }

    /// In a few words, for a list.
    pub fn cure(&self) -> String {
        match self {
            Self::Itself => "ended by itself".to_owned(),
            Self::Step(step) => format!("ended by {step}"),
            Self::Either(first, last) => format!("ended by {first} or {last}"),
            Self::Boot => "ended by a boot".to_owned(),
            Self::Unknown | Self::StepFailed(_) | Self::StepWasLate(_) => {
                "ended, but not by Hearten".to_owned()
            }
            Self::StepUnknown(_) => "ended".to_owned(),
        }
    }
}
