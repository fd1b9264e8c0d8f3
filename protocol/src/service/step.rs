//! The command `["hearten", "repair", ACTION, UNIT, PATH…]` in the steps of recipes.
//!
//! The agent carries it out itself. It has the history of the service, and the installed program may be
//! older than the agent. An agent that doesn't know the command fails the step, which does no harm.

use crate::document::{
    careful_steps::{REPAIR, is_built_in},
    command::Command,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceStep {
    pub action: ServiceAction,
    pub target: StepTarget,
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
}

impl ServiceStep {
    pub fn is_meant_by(command: &Command) -> bool {
        is_built_in(command)
    }

    /// Whether these words are `hearten repair undo`, which has no target.
    pub fn is_undo(words: &[String]) -> bool {
        words.iter().skip(REPAIR.len()).eq(["undo"])
    }

    /// Reads the words of such a command, after its variables are replaced.
    pub fn parse(words: &[String]) -> Result<Self, String> {
        let words: Vec<&str> = words.iter().skip(REPAIR.len()).map(String::as_str).collect();
        let (action, target) = match words[..] {
            ["start-container"] => (ServiceAction::Start, StepTarget::Container),
            [verb @ ("start" | "restart"), name, ref paths @ ..]
                if !name.contains(['*', '?', '['])
                    && paths.iter().all(|path| path.starts_with('/')) =>
            {
                let configuration = paths.iter().map(|path| (*path).to_owned()).collect();
                let action =
                    if verb == "start" { ServiceAction::Start } else { ServiceAction::Restart };
                (action, StepTarget::Unit { name: name.to_owned(), configuration })
            }
            _ => {
                return Err(format!(
                    "`hearten repair` can't use {words:?}: write start or restart, one unit, and absolute paths, or only undo; see `hearten help recipes`"
                ));
            }
        };
        Ok(Self { action, target })
    }
}
