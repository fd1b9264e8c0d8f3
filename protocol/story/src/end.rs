//! Whether an outage is over, and how it has ended.

use crate::{attempts::Credit, effect::Problem};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    #[default]
    Open,
    /// A step has repaired it, but has to again and again. `repairs` is such as `3 repairs, every day`.
    Recurring {
        credit: Credit,
        repairs: String,
    },
    Over {
        recovery: Recovery,
        credit: Credit,
        lasted: Option<Duration>,
    },
    /// An operator has closed the incident.
    Closed {
        reason: String,
        persists: bool,
    },
}

/// An all-clear says only what was observed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Recovery {
    Works,
    /// Its processes are back, but another of its checks fails.
    Runs,
    /// Nothing shows that it works, as after a job has run or a service was removed.
    Unproven,
    Unwatched,
    NotRecovered,
    /// The reason in the log of the mesh.
    Logged(String),
}

impl Stage {
    /// The words of the title, and whether they read well before the host.
    pub fn words(&self, problem: &Problem) -> (String, bool) {
        let (subject, leads) = (problem.subject(), problem.leads_title());
        let words = match (self, problem) {
            (Self::Open, _) => problem.words(),
            (Self::Recurring { .. }, Problem::Service { .. }) => {
                format!("{subject} fails again and again")
            }
            (Self::Recurring { .. }, _) => format!("{} again and again", problem.words()),
            (Self::Closed { persists: true, .. }, _) => {
                return (
                    format!("{}, but an operator closed the incident", problem.words()),
                    false,
                );
            }
            (Self::Closed { .. }, _) => {
                let subject = if subject.is_empty() { problem.words() } else { subject };
                return (format!("{subject}: an operator closed the incident"), false);
            }
            (Self::Over { recovery, .. }, _) => match recovery {
                Recovery::Works => format!("{subject} {}", recovered(problem)),
                Recovery::Runs => format!("{subject} runs again"),
                Recovery::Unproven => format!("the incident of {subject} has ended"),
                Recovery::Unwatched => format!("{subject} is no longer watched"),
                Recovery::NotRecovered => {
                    format!("{subject} has not recovered, but its incident has ended")
                }
                Recovery::Logged(reason) => return (reason.clone(), false),
            },
        };
        (words, leads)
    }
}

fn recovered(problem: &Problem) -> &'static str {
    match problem {
        Problem::Service { .. } | Problem::Job { .. } | Problem::Address(_) => "works again",
        Problem::Part(part) => part.words().2,
        Problem::Check { .. } => "passes again",
        Problem::Statement { .. } | Problem::Other(_) | Problem::Host(_) => "is fine again",
    }
}
