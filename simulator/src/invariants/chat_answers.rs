//! An answer from a chat has an effect only if a trusted person has tapped that very button, and only once.

use super::Observed;
use crate::invariants::invariant::{AgentStep, Invariant};
use protocol::record::{Record, chat_answer::ChatAnswer};

#[derive(Debug, Default)]
pub(super) struct ChatAnswers {
    read: usize,
    accepted: Vec<ChatAnswer>,
}

impl Invariant for ChatAnswers {
    fn name(&self) -> &'static str {
        "a replayed, forged, late or foreign answer does nothing"
    }

    fn after(&mut self, world: &dyn Observed, _step: &AgentStep<'_>) -> Result<(), String> {
        while let Some(logged) = world.log().get(self.read) {
            self.read += 1;
            let record =
                logged.entry.as_ref().filter(|_| logged.effect.is_some()).map(|it| &it.record);
            let Some(Record::Answered(answer)) = record else { continue };
            if !world.genuine_answers().contains(answer) || self.accepted.contains(answer) {
                return Err(format!("the log has accepted {answer:?}"));
            }
            self.accepted.push((**answer).clone());
        }
        Ok(())
    }
}
