//! The way back from a change, or why there is none, and the way out of a shortage.

use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Remedy {
    Undo(Offer),
    /// No undo is offered. `why` can be empty if the step says it all.
    Manual {
        why: String,
        step: Option<ManualStep>,
    },
    /// Against a full disk, a leak or a flood.
    Relief(Offer),
}

/// An approval covers only what its question has shown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    /// All that it would touch, such as `restore /etc/a and remove /etc/b`.
    pub action: String,
    /// Set if it takes back the change of this one path or container, and touches nothing else.
    pub only: Option<String>,
    /// Sentences about what would return or open. No message cuts them, and only a key approves them.
    pub risks: Vec<String>,
    /// Sentences about what else it would touch. No message cuts them either.
    pub effects: Vec<String>,
    /// Sentences that only pages and commands show.
    pub details: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ManualStep {
    /// `hearten undo` can take back this path, if root decides so.
    Decide(String),
    /// No copy is kept.
    Correct,
    /// With what to do, such as ``run `npm ci` ``.
    GoBack(String),
}

impl Remedy {
    pub const fn is_offer_without_risk(&self) -> bool {
        matches!(self, Self::Undo(offer) | Self::Relief(offer) if offer.risks.is_empty())
    }

    pub(crate) fn texts(&mut self, items_max: usize) -> Vec<&mut String> {
        match self {
            Self::Undo(offer) | Self::Relief(offer) => {
                let Offer { action, only, risks, effects, details } = offer;
                details.truncate(items_max);
                effects.truncate(items_max);
                // No risk may get lost, so further ones join the last.
                if risks.len() > items_max {
                    let rest = risks.split_off(items_max - 1).join(". ");
                    risks.push(rest);
                }
                [action]
                    .into_iter()
                    .chain(only)
                    .chain(risks)
                    .chain(effects)
                    .chain(details)
                    .collect()
            }
            Self::Manual {
                why,
                step: Some(ManualStep::Decide(text) | ManualStep::GoBack(text)),
            } => {
                vec![why, text]
            }
            Self::Manual { why, step: Some(ManualStep::Correct) | None } => vec![why],
        }
    }
}

impl ManualStep {
    /// `None` if its command would not be safe to paste.
    pub(crate) fn sentence(&self, place: &str) -> Option<String> {
        Some(match self {
            Self::Decide(path) if !crate::words::is_plain(path) => return None,
            Self::Decide(path) => {
                format!("To decide yourself, run `hearten undo {path} --show` as root on {place}")
            }
            Self::Correct => "Correct it by hand, or restore it from a backup".to_owned(),
            Self::GoBack(advice) => format!("To go back, {advice}"),
        })
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = match self {
            Self::Undo(Offer { action, risks, effects, details, .. }) => {
                [&[format!("An undo would {action}")][..], risks, effects, details].concat()
            }
            Self::Relief(Offer { action, risks, effects, .. }) => {
                [&[format!("Hearten can {action}")][..], risks, effects].concat()
            }
            Self::Manual { why, step } => {
                let why = (!why.is_empty()).then(|| format!("No undo is offered, because {why}"));
                why.into_iter()
                    .chain(step.as_ref().and_then(|it| it.sentence("that host")))
                    .collect()
            }
        };
        f.write_str(&all.join(". "))
    }
}
