//! What only Hearten's own crates share. It can change in any release.

pub use crate::parse::standing_approval::StandingApproval;

use crate::{
    Step,
    repair::{Repair, RepairCommand},
};
use protocol_types::internal::healing::RepairKind;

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
