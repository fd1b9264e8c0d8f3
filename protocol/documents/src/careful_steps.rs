//! Which steps leave a service alone that someone has stopped.

use crate::{By, Mode, Runbook, Step, command::Command};

/// The agent carries out a command that begins like this. It looks at the service first.
pub const REPAIR: [&str; 2] = ["hearten", "repair"];

impl Step {
    /// Whether it is `hearten repair`.
    #[doc(hidden)]
    pub fn is_built_in_repair(&self) -> bool {
        matches!(self.action.command(), Some(Command::Argv(words)) if words.iter().take(REPAIR.len()).eq(REPAIR))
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
        step.is_built_in_repair()
            && verb.is_some_and(|verb| ["start", "start-container"].contains(&verb.as_str()))
            && is_plain
            && is_own
            && self.mode == Mode::Auto
            && !self.sequence
    }

    #[doc(hidden)]
    pub fn respects_stops(&self) -> bool {
        self.steps.iter().all(|step| self.is_careful(step))
    }
}
