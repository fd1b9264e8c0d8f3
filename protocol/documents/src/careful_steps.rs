//! Which steps leave a service alone that someone has stopped.

use crate::{By, Mode, Runbook, Step, command::Command};
use std::time::Duration;

/// The agent carries out a command that begins like this. It looks at the service first.
pub const REPAIR: [&str; 2] = ["hearten", "repair"];

/// A program follows, which starts a service that has no manager. It only runs while the check still fails.
#[doc(hidden)]
pub const START_WITH: [&str; 3] = [REPAIR[0], REPAIR[1], "start-with"];

/// The program and its arguments, if this command begins with [`START_WITH`].
#[doc(hidden)]
pub fn start_program(command: &Command) -> Option<&[String]> {
    let Command::Argv(words) = command else { return None };
    let (prefix, program) = words.split_at_checked(START_WITH.len())?;
    (prefix == START_WITH && !program.is_empty()).then_some(program)
}

/// Whether the agent carries it out with the manager of the service, which knows who has ended it.
#[doc(hidden)]
pub fn is_built_in(command: &Command) -> bool {
    matches!(command, Command::Argv(words) if words.iter().take(REPAIR.len()).eq(REPAIR))
        && start_program(command).is_none()
}

impl Step {
    /// Whether it is `hearten repair` for a unit or a container.
    #[doc(hidden)]
    pub fn is_built_in_repair(&self) -> bool {
        self.action.command().is_some_and(is_built_in)
    }

    /// Whether it is `hearten repair undo`.
    #[doc(hidden)]
    pub fn is_undo(&self) -> bool {
        self.is_repair("undo")
    }

    /// Whether it is `hearten repair restart`.
    #[doc(hidden)]
    pub fn is_restart(&self) -> bool {
        self.is_repair("restart")
    }

    fn is_repair(&self, verb: &str) -> bool {
        let has_verb =
            |command: &Command| command.texts().nth(REPAIR.len()).is_some_and(|it| it == verb);
        self.is_built_in_repair() && self.action.command().is_some_and(has_verb)
    }

    #[doc(hidden)]
    pub fn has_start_program(&self) -> bool {
        self.action.command().and_then(start_program).is_some()
    }
}

impl Runbook {
    /// Whether this step can't undo a stop unless a person agrees.
    #[doc(hidden)]
    pub fn is_careful(&self, step: &Step) -> bool {
        self.mode != Mode::Auto
            || step.approve.is_some()
            || step.tells().is_some()
            || step.is_built_in_repair()
    }

    /// Whether its first step starts a crashed service on the affected host, and needs no approval.
    #[doc(hidden)]
    pub fn starts_after_a_crash(&self) -> bool {
        let Some(step) = self.steps.first() else { return false };
        let verb = step.action.command().and_then(|command| command.texts().nth(REPAIR.len()));
        let is_plain =
            step.approve.is_none() && step.verify.is_none() && step.undo.is_none() && !step.reboot;
        let is_own = step.by == By::Affected && step.selector.0.is_empty() && !step.without_quorum;
        let is_start = step.is_built_in_repair()
            && verb.is_some_and(|verb| ["start", "start-container"].contains(&verb.as_str()));
        (is_start || step.has_start_program())
            && is_plain
            && is_own
            && self.mode == Mode::Auto
            && !self.sequence
    }

    /// Whether the wait between two starts begins short. A cooldown other than the default always holds.
    #[doc(hidden)]
    pub fn has_growing_cooldown(&self) -> bool {
        self.cooldown == Duration::from_secs(60) && self.starts_after_a_crash()
    }

    #[doc(hidden)]
    pub fn respects_stops(&self) -> bool {
        self.steps.iter().all(|step| self.is_careful(step))
    }
}
