//! Why a step of `hearten repair` has not succeeded.

use node_system::HostError;
use protocol::{formats::attempts::Declined, types::outcome::Outcome};
use std::fmt::Display;

#[derive(Debug)]
pub(crate) enum StepError {
    /// It has changed nothing. `log` is what the service has logged when it failed.
    Declined {
        reason: String,
        log: Option<String>,
    },
    Failed(String),
    /// It has timed out, or the agent has stopped.
    Unfinished(Outcome, String),
}

impl StepError {
    pub(crate) fn declined(reason: impl Display) -> Self {
        Self::Declined { reason: reason.to_string(), log: None }
    }

    /// The outcome and the output of the step.
    pub(crate) fn into_report(self) -> (Outcome, String) {
        match self {
            Self::Declined { reason, log } => {
                (Outcome::Declined, Declined { reason: &reason, log: log.as_deref() }.output())
            }
            Self::Failed(why) => (Outcome::Failed, why),
            Self::Unfinished(outcome, why) => (outcome, why),
        }
    }
}

impl From<String> for StepError {
    fn from(why: String) -> Self {
        Self::Failed(why)
    }
}

impl From<HostError> for StepError {
    fn from(error: HostError) -> Self {
        Self::Failed(error.to_string())
    }
}
