//! The command `["hearten", "repair", ACTION, UNIT, PATH…]` in the steps of recipes.
//!
//! The agent carries it out itself. It has the history of the service, and the installed program may be
//! older than the agent. An agent that doesn't know the command fails the step, which does no harm.

use crate::{
    careful_steps::is_built_in,
    command::Command,
    repair::{Repair, RepairCommand},
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceStep {
    pub action: ServiceAction,
    pub target: StepTarget,
    /// It is `revive` or `heal`.
    pub heals: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceAction {
    Start,
    Restart,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepTarget {
    /// With the files and folders of its configuration.
    Unit { name: String, configuration: Vec<String> },
    /// The container of the incident's check.
    Container,
    /// The service behind the site of the incident's check, or the one that has taken the memory.
    Backend,
}

impl ServiceStep {
    pub fn is_meant_by(command: &Command) -> bool {
        is_built_in(command)
    }

    /// Whether these words are `hearten repair undo`, which has no target.
    pub fn is_undo(words: &[String]) -> bool {
        RepairCommand::of_words(words).checked() == Ok(Repair::Undo)
    }

    /// Reads the words of such a command, after its variables are replaced.
    pub fn parse(words: &[String]) -> Result<Self, String> {
        let command = RepairCommand::of_words(words);
        let refusal = |why| format!("{why}; see `hearten help recipes`");
        let heals = matches!(command.repair(), Some(Repair::Revive | Repair::Heal));
        let action = match command.checked() {
            Ok(Repair::Start | Repair::Revive | Repair::StartContainer) => ServiceAction::Start,
            Ok(Repair::Restart | Repair::Heal) => ServiceAction::Restart,
            Ok(Repair::StartWith | Repair::Undo) => {
                return Err(refusal(format!("{words:?} names no unit or container")));
            }
            Err(error) => return Err(refusal(format!("{error} ({})", error.hint()))),
        };
        let unnamed = if heals { StepTarget::Backend } else { StepTarget::Container };
        let target = command.arguments.split_first().map_or(unnamed, |(name, paths)| {
            StepTarget::Unit { name: name.clone(), configuration: paths.to_vec() }
        });
        Ok(Self { action, target, heals })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_names_one_unit_and_absolute_paths() {
        let parse = |line: &str| {
            ServiceStep::parse(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
        };
        let target =
            StepTarget::Unit { name: "a".to_owned(), configuration: vec!["/etc/a".to_owned()] };
        assert_eq!(
            parse("hearten repair restart a /etc/a"),
            Ok(ServiceStep { action: ServiceAction::Restart, target, heals: false })
        );
        for wrong in ["start", "stop a", "start a b", "start a*"] {
            assert!(
                parse(&format!("hearten repair {wrong}"))
                    .unwrap_err()
                    .contains("hearten help recipes")
            );
        }
    }
}
