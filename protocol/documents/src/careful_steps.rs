//! Which steps leave a service alone that someone has stopped.

use crate::{Mode, Runbook, Step, command::Command};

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

    #[doc(hidden)]
    pub fn respects_stops(&self) -> bool {
        self.steps.iter().all(|step| self.is_careful(step))
    }
}
