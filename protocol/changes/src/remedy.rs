//! Says what a way back would do, or why there is none.

use crate::{
    change::shortened,
    diagnosis::Undo,
    offer::LIST_BYTES_MAX,
    plan::{Obstacle, Plan},
    way_back::{Objection, WayBack},
};
use protocol_story::{ManualStep, Remedy, UndoOffer};

const PATH_CHARACTERS_MAX: usize = 120;

fn short(path: &str) -> String {
    shortened(path, PATH_CHARACTERS_MAX)
}

impl WayBack {
    pub(crate) fn remedy(&self) -> Option<Remedy> {
        Some(match self {
            Self::None => return None,
            Self::Offered(offer) => Remedy::Undo(offer.into()),
            Self::Release(all, services, plan) => Remedy::Undo(of_release(all, services, plan)),
            Self::Containers(recreation) => Remedy::Undo(recreation.offer()),
            Self::ByHand(advice) => Remedy::Manual {
                why: String::new(),
                step: Some(ManualStep::GoBack(advice.clone())),
            },
            Self::Left(path, objection) => {
                Remedy::Manual { why: objection.reason(path), step: objection.step(path) }
            }
        })
    }
}

fn of_release(all: &[Undo], services: &[String], plan: &Plan) -> UndoOffer {
    let mut action = all.first().and_then(Undo::release_text).unwrap_or_default();
    if let [_, siblings @ ..] = all
        && !siblings.is_empty()
    {
        let siblings = Vec::from_iter(siblings.iter().map(|it| it.path.as_str()));
        action += &format!(", with {}", siblings.join(", "));
    }
    if !services.is_empty() {
        action += &format!(", and restart {}", short(&services.join(", ")));
    }
    let details = plan.effect_sentences().into_iter().chain(plan.place_sentence());
    UndoOffer {
        action,
        only: if let [one] = all {
            Some(one.path.trim_end_matches("/.git").to_owned())
        } else {
            None
        },
        risks: Vec::new(),
        effects: Vec::new(),
        details: details.chain(["Data and migrations stay as they are".to_owned()]).collect(),
    }
}

impl Objection {
    pub(crate) fn reason(&self, path: &str) -> String {
        let path = short(path);
        match self {
            Self::Data => format!("{path} may be data"),
            Self::UnknownWriter => {
                format!("{path} may be data: without fanotify, its writer is not known")
            }
            Self::NoCopy => {
                format!("the host keeps no copy of {path}, which has a key or is no text")
            }
            Self::Credentials => {
                format!("{path} may have got another password, key or list of users")
            }
            Self::Rival(other) => format!("both {path} and {} have changed", short(other)),
            Self::Removal => {
                format!("the removal from {path} may be intended, and no error names it")
            }
            Self::OtherEdit(other) => format!("it would also load the edit of {}", short(other)),
            Self::CannotBeKept => format!("{path} can't be put back exactly as it was"),
            Self::NotRecorded => format!("the host keeps no versions of {path}"),
            Self::ReleaseIsGone => format!("the earlier release of {path} is gone"),
            Self::Declined(why @ (Obstacle::Inexact(_) | Obstacle::RemovedImage)) => {
                format!("{path} can't go back safely: {}", short(&why.to_string()))
            }
            Self::Declined(obstacle) => shortened(&obstacle.to_string(), LIST_BYTES_MAX),
            Self::Dependencies => {
                format!("only their installer can bring back the dependencies in {path}")
            }
            Self::OtherCause => format!("{path} may not be the cause"),
            Self::OfHost => format!("this step doesn't restore {path}"),
            Self::TooMany => format!("too many files have changed with {path}"),
        }
    }

    fn step(&self, path: &str) -> Option<ManualStep> {
        match self {
            Self::Data
            | Self::UnknownWriter
            | Self::Credentials
            | Self::Rival(_)
            | Self::Removal
            | Self::OtherEdit(_)
            | Self::TooMany
            | Self::OtherCause => (path.starts_with('/') && path.len() <= PATH_CHARACTERS_MAX)
                .then(|| ManualStep::Decide(path.to_owned())),
            Self::NoCopy | Self::NotRecorded | Self::CannotBeKept => Some(ManualStep::Correct),
            Self::ReleaseIsGone | Self::Declined(_) | Self::Dependencies | Self::OfHost => None,
        }
    }
}
