//! The built-in repairs. A step names one as `["hearten", "repair", VERB, ARGUMENT…]`, and that text is signed.
//!
//! The agent carries it out itself. It has the history of the service, and the installed program may be older than the agent.
//!
//! Releases have stored such steps without reading them. So a repair is known by its verb alone, and
//! [`RepairCommand::checked`] decides separately whether it can run.

use crate::{
    Step,
    careful_steps::{REPAIR, START_WITH},
    command::Command,
    problem::did_you_mean,
};
use RepairAction::{Block, Cleanup, Restart, Start, Undo};
use protocol_types::healing::RepairKind;

/// The meaning of a verb.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Repair {
    pub action: RepairAction,
    pub scope: Scope,
    /// It also starts what an update or a boot has left down, or restarts what serves no one.
    pub heals: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepairAction {
    Start,
    Restart,
    Undo,
    /// Without an approval, it only frees caches.
    Cleanup,
    /// Drops the packets of a flood for a while.
    Block,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The service in its arguments. The paths of its settings may follow.
    Named,
    /// The container of the incident, or the service that the search for the cause points to.
    Found,
    /// Its arguments are a program that starts a service without a manager.
    Program,
}

const VERBS: [(&str, RepairAction, Scope, bool); 9] = [
    ("start", Start, Scope::Named, false),
    ("restart", Restart, Scope::Named, false),
    ("start-container", Start, Scope::Found, false),
    (START_WITH[2], Start, Scope::Program, false),
    ("undo", Undo, Scope::Found, false),
    ("revive", Start, Scope::Named, true),
    ("heal", Restart, Scope::Named, true),
    ("clean", Cleanup, Scope::Found, false),
    ("block", Block, Scope::Found, false),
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
        let &(_, action, scope, heals) = VERBS.iter().find(|it| it.0 == self.verb)?;
        let is_unnamed_heal = heals && action == Restart && self.arguments.is_empty();
        Some(Repair { action, scope: if is_unnamed_heal { Scope::Found } else { scope }, heals })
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
        let fits = match repair.scope {
            Scope::Named => arguments.split_first().is_some_and(|(unit, paths)| {
                !unit.contains(['*', '?', '[']) && paths.iter().all(|path| is_path(path))
            }),
            Scope::Program => !arguments.is_empty(),
            Scope::Found => arguments.is_empty(),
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
        let verbs = VERBS.map(|(verb, ..)| verb);
        match self {
            Self::UnknownVerb(verb) => did_you_mean(verb, verbs)
                .unwrap_or_else(|| format!("write one of {}", verbs.join(", "))),
            Self::Arguments { repair, .. } => match repair.scope {
                Scope::Named => "name one unit, and then only absolute paths",
                Scope::Program => "name the program that starts the service",
                Scope::Found => "it takes none",
            }
            .to_owned(),
        }
    }
}

/// Whether it is `hearten repair heal`, and asks no one.
pub fn heals_unasked(step: &Step) -> bool {
    step.repair().is_some_and(|it| it.heals && it.action == Restart) && step.approve.is_none()
}

/// Whether it is `hearten repair heal` without a unit.
pub fn is_for_backend(step: &Step) -> bool {
    step.repair().is_some_and(|it| it.heals && it.scope == Scope::Found)
}

/// Whether it can only act if its host has found a change, a backend or a flood.
pub fn needs_finding(step: &Step) -> bool {
    step.is_undo() || is_for_backend(step) || step.has_action(Block)
}

/// `None` unless it asks for a built-in repair. A question for certain people is always theirs.
pub fn repair_kind(step: &Step) -> Option<RepairKind> {
    step.approve.as_ref().filter(|it| it.by.is_empty() && step.is_built_in_repair())?;
    match step.repair().map(|it| it.action) {
        Some(Undo) => Some(RepairKind::Undo),
        Some(Cleanup) => Some(RepairKind::Cleanup),
        // An address may be that of a whole office.
        Some(Block) => None,
        Some(Start | Restart) | None => Some(RepairKind::Restart),
    }
}

/// Whether it is `hearten repair revive` with a question. That also moves a file aside which a boot has left in its way.
pub fn moves_leftover(step: &Step) -> bool {
    step.repair().is_some_and(|it| it.heals && it.action == Start) && step.approve.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verb_and_arguments_give_the_action_and_the_scope() {
        let meaning = |line: &str| {
            let words =
                Vec::from_iter(REPAIR.into_iter().chain(line.split(' ')).map(str::to_owned));
            RepairCommand::of_words(&words).checked().ok().map(|it| (it.action, it.scope, it.heals))
        };
        assert_eq!(meaning("restart a /etc/a"), Some((Restart, Scope::Named, false)));
        assert_eq!(meaning("heal a"), Some((Restart, Scope::Named, true)));
        assert_eq!(meaning("heal"), Some((Restart, Scope::Found, true)));
        for wrong in ["start", "revive", "stop a", "start a b", "start a*", "undo a", "start-with"]
        {
            assert_eq!(meaning(wrong), None, "{wrong}");
        }
    }
}
