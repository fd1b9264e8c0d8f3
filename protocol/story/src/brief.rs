//! An incident in a list: what has failed, why, and what has ended it.

use crate::{Recovery, Stage, Story, words::shortened};

/// Two lines of a terminal.
const CAUSE_CHARACTERS_MAX: usize = 150;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Brief {
    /// Empty if the problem belongs to no host.
    pub who: String,
    /// Such as `shop is down`, or `shop was down` once it is over.
    pub what: String,
    /// Both together.
    pub title: String,
    /// It can be empty.
    pub cause: String,
    /// `None` while the incident is open.
    pub cure: Option<String>,
}

impl Story {
    pub fn brief(&self) -> Brief {
        let cure = match &self.stage {
            Stage::Open => None,
            Stage::Over { recovery: Recovery::Unwatched, .. } => {
                Some("no longer watched".to_owned())
            }
            Stage::Over { credit, .. } | Stage::Recurring { credit, .. } => Some(credit.cure()),
            Stage::Closed { .. } => Some("closed by an operator".to_owned()),
        };
        let problem = &self.effect.problem;
        let what = if cure.is_some() { problem.past_words() } else { problem.words() };
        let cause = self.best_facts().first().map(|it| it.sentence(true, true));
        Brief {
            who: self.effect.host.clone(),
            title: self.effect.title(&what, problem.leads_title()),
            what,
            cause: shortened(&cause.unwrap_or_default(), CAUSE_CHARACTERS_MAX),
            cure,
        }
    }
}
