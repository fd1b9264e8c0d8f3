//! Which steps leave a service alone that someone has stopped.

use crate::{
    Action, By, Mode, Power, Runbook, Step,
    command::Command,
    repair::{Repair, RepairAction, RepairCommand, Scope},
};
use std::time::Duration;

/// The agent carries out a command that begins like this. It looks at the service first.
pub const REPAIR: [&str; 2] = ["hearten", "repair"];

/// A program follows, which starts a service that has no manager. It only runs while the check still fails.
pub const START_WITH: [&str; 3] = [REPAIR[0], REPAIR[1], "start-with"];

/// The program and its arguments, if this command begins with [`START_WITH`].
pub fn start_program(command: &Command) -> Option<&[String]> {
    let command = RepairCommand::of(command)
        .filter(|it| it.repair().is_some_and(|it| it.scope == Scope::Program))?;
    Some(command.arguments).filter(|program| !program.is_empty())
}

/// Whether the agent carries it out with the manager of the service, which knows who has ended it.
pub fn is_built_in(command: &Command) -> bool {
    RepairCommand::of(command).is_some() && start_program(command).is_none()
}

impl Step {
    /// Whether it is `hearten repair` for a unit or a container.
    pub fn is_built_in_repair(&self) -> bool {
        self.action.command().is_some_and(is_built_in)
    }

    /// Whether it is `hearten repair undo`.
    pub fn is_undo(&self) -> bool {
        self.has_action(RepairAction::Undo)
    }

    pub fn has_action(&self, action: RepairAction) -> bool {
        self.repair().is_some_and(|it| it.action == action)
    }

    /// Whether it only does what its host has offered, so that an approval must name that offer.
    pub fn names_offer(&self) -> bool {
        self.is_undo()
            || self.has_action(RepairAction::Block)
            || (self.has_action(RepairAction::Cleanup) && self.approve.is_some())
    }

    /// Whether it is `hearten repair restart` or `heal`.
    pub fn is_restart(&self) -> bool {
        self.has_action(RepairAction::Restart)
    }

    /// Whether all that it does is to make its host boot.
    pub fn only_boots_host(&self) -> bool {
        let boots = matches!(&self.action, Action::Fence(fence) if fence.power != Power::Off)
            || matches!(self.action, Action::Wake(_))
            || (matches!(self.action, Action::Http(_)) && self.reboot);
        boots && self.verify.is_none() && self.undo.is_none()
    }

    pub fn repair(&self) -> Option<Repair> {
        RepairCommand::of(self.action.command()?)?.repair()
    }

    pub fn has_start_program(&self) -> bool {
        self.action.command().and_then(start_program).is_some()
    }
}

impl Runbook {
    /// Whether this step can't undo a stop unless a person agrees.
    pub fn is_careful(&self, step: &Step) -> bool {
        self.mode != Mode::Auto
            || step.approve.is_some()
            || step.tells().is_some()
            || step.is_built_in_repair()
    }

    /// Whether its first step starts a crashed service on the affected host, and needs no approval.
    pub fn starts_after_a_crash(&self) -> bool {
        let Some(step) = self.steps.first() else { return false };
        let is_plain =
            step.approve.is_none() && step.verify.is_none() && step.undo.is_none() && !step.reboot;
        let is_own = step.by == By::Affected && step.selector.0.is_empty() && !step.without_quorum;
        let is_start = step
            .repair()
            .is_some_and(|it| it.action == RepairAction::Start && it.scope != Scope::Program);
        (is_start || step.has_start_program())
            && is_plain
            && is_own
            && self.mode == Mode::Auto
            && !self.sequence
    }

    /// Whether the wait between two starts begins short. A cooldown other than the default always holds.
    pub fn has_growing_cooldown(&self) -> bool {
        self.cooldown == Duration::from_secs(60) && self.starts_after_a_crash()
    }

    /// Whether it does more than notify people, or record what it would do.
    pub fn acts(&self) -> bool {
        self.mode != Mode::Shadow && self.steps.iter().any(|step| step.tells().is_none())
    }

    pub fn respects_stops(&self) -> bool {
        self.steps.iter().all(|step| self.is_careful(step))
    }
}
