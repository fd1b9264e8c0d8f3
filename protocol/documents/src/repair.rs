//! The built-in repairs. A step names one as `["hearten", "repair", VERB, ARGUMENT…]`, and that text is signed.
//!
//! Releases have stored such steps without reading them. So a repair is known by its verb alone, and
//! [`RepairCommand::checked`] decides separately whether it can run.

use crate::{
    Step,
    careful_steps::{REPAIR, START_WITH},
    command::Command,
    problem::did_you_mean,
};
use protocol_types::healing::RepairKind;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repair {
    Start,
    Restart,
    StartContainer,
    /// Runs a program that starts a service without a manager.
    StartWith,
    Undo,
    /// Like `Start`. It also starts what an update or a boot has left down.
    Revive,
    /// Like `Restart`. It also restarts what serves no one. Without a unit, it means the service that its check points to.
    Heal,
}

const VERBS: [(&str, Repair); 7] = [
    ("start", Repair::Start),
    ("restart", Repair::Restart),
    ("start-container", Repair::StartContainer),
    (START_WITH[2], Repair::StartWith),
    ("undo", Repair::Undo),
    ("revive", Repair::Revive),
    ("heal", Repair::Heal),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RepairCommand<'a> {
    verb: &'a str,
    pub arguments: &'a [String],
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RepairError {
    #[error("`hearten repair` has no action {0:?}")]
    UnknownVerb(String),
    #[error("`hearten repair {verb}` can't use the arguments {arguments:?}")]
    Arguments { repair: Repair, verb: String, arguments: Vec<String> },
}

impl<'a> RepairCommand<'a> {
    /// `None` for any other command.
    pub fn of(command: &'a Command) -> Option<Self> {
        let Command::Argv(words) = command else { return None };
        words.iter().take(REPAIR.len()).eq(REPAIR).then(|| Self::of_words(words))
    }

    /// The words must begin with `hearten repair`.
    pub fn of_words(words: &'a [String]) -> Self {
        Self {
            verb: words.get(REPAIR.len()).map_or("", String::as_str),
            arguments: words.get(REPAIR.len() + 1..).unwrap_or_default(),
        }
    }

    pub fn repair(self) -> Option<Repair> {
        VERBS.iter().find(|(verb, _)| *verb == self.verb).map(|(_, repair)| *repair)
    }

    /// For a command whose variables are replaced.
    pub fn checked(self) -> Result<Repair, RepairError> {
        self.with_paths(|word| word.starts_with('/'))
    }

    /// Why it can't run, whatever the values of its variables are.
    pub(crate) fn mistake(self) -> Option<RepairError> {
        let is_variable = |word: &str| word.starts_with("$HEARTEN_");
        let found = self.with_paths(|word| word.starts_with('/') || is_variable(word));
        found.err().filter(|_| !is_variable(self.verb))
    }

    fn with_paths(self, is_path: impl Fn(&str) -> bool) -> Result<Repair, RepairError> {
        let (verb, arguments) = (self.verb.to_owned(), self.arguments);
        let Some(repair) = self.repair() else { return Err(RepairError::UnknownVerb(verb)) };
        let fits = match repair {
            Repair::Heal if arguments.is_empty() => true,
            Repair::Start | Repair::Restart | Repair::Revive | Repair::Heal => {
                arguments.split_first().is_some_and(|(unit, paths)| {
                    !unit.contains(['*', '?', '[']) && paths.iter().all(|path| is_path(path))
                })
            }
            Repair::StartWith => !arguments.is_empty(),
            Repair::StartContainer | Repair::Undo => arguments.is_empty(),
        };
        if fits {
            Ok(repair)
        } else {
            Err(RepairError::Arguments { repair, verb, arguments: arguments.to_vec() })
        }
    }
}

impl RepairError {
    pub fn hint(&self) -> String {
        let verbs = VERBS.map(|(verb, _)| verb);
        match self {
            Self::UnknownVerb(verb) => did_you_mean(verb, verbs)
                .unwrap_or_else(|| format!("write one of {}", verbs.join(", "))),
            Self::Arguments { repair, .. } => match repair {
                Repair::Start | Repair::Restart | Repair::Revive | Repair::Heal => {
                    "name one unit, and then only absolute paths"
                }
                Repair::StartWith => "name the program that starts the service",
                Repair::StartContainer | Repair::Undo => "it takes none",
            }
            .to_owned(),
        }
    }
}

/// Whether it is `hearten repair heal`, and asks no one.
pub fn heals_unasked(step: &Step) -> bool {
    step.repair() == Some(Repair::Heal) && step.approve.is_none()
}

/// Whether it is `hearten repair heal` without a unit.
pub fn is_for_backend(step: &Step) -> bool {
    let command = step.action.command().and_then(RepairCommand::of);
    command.is_some_and(|it| it.repair() == Some(Repair::Heal) && it.arguments.is_empty())
}

/// Whether it can only act if its host has found a change or a backend.
pub fn needs_finding(step: &Step) -> bool {
    step.is_undo() || is_for_backend(step)
}

/// `None` unless it asks for a built-in repair. A question for certain people is always theirs.
pub fn repair_kind(step: &Step) -> Option<RepairKind> {
    step.approve.as_ref().filter(|it| it.by.is_empty() && step.is_built_in_repair())?;
    Some(if step.is_undo() { RepairKind::Undo } else { RepairKind::Restart })
}

/// Whether it is `hearten repair revive` with a question. That also moves a file aside which a boot has left in its way.
pub fn moves_leftover(step: &Step) -> bool {
    step.repair() == Some(Repair::Revive) && step.approve.is_some()
}
