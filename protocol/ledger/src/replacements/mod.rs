//! Hosts that a step installs anew.
//!
//! The worker of the step creates a token. It works once, for the name of the host. The new machine
//! takes over the incident, and the old key is no longer a member. Only admins give votes, so the new
//! machine has none.

pub(crate) mod rules;

use crate::incident::{Attempt, Incident};
use protocol_records::{Trigger, token::TokenId};
use protocol_types::{
    id::{IncidentId, PeerId},
    outcome::{self, Part},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long the new machine has to join after the step, unless `settle` is longer.
pub const JOINS_WITHIN: Duration = Duration::from_secs(15 * 60);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    incident: IncidentId,
    attempt: u32,
    pub(crate) token: TokenId,
    /// The key that verifies the signature of the new machine.
    pub verifying_key: [u8; 32],
    is_used: bool,
}

impl Incident {
    /// The end of the time in which the new machine of this attempt can join. `None` if the attempt
    /// replaces no host.
    fn joins_until(&self, attempt: &Attempt) -> Option<Timestamp> {
        let step = self.step(attempt.step).filter(|step| step.replaces_host)?;
        let end = attempt.ended_at.unwrap_or(attempt.until);
        (attempt.part == Part::Act)
            .then(|| end.plus(step.settle.unwrap_or_default().max(JOINS_WITHIN)))
    }

    /// Until when the latest target may be away, because the last step replaces it or has done so.
    pub fn awaits_host_until(&self) -> Option<Timestamp> {
        let is_going_well =
            |one: &&Attempt| matches!(one.outcome(), None | Some(outcome::Outcome::Succeeded));
        self.joins_until(self.last_attempt().filter(is_going_well)?)
    }

    /// Whether a step has successfully replaced a host.
    pub fn has_replaced_host(&self) -> bool {
        self.attempts.iter().any(|one| self.joins_until(one).is_some() && self.succeeded(one))
    }

    fn follow_host(&mut self, old: PeerId, new: PeerId) {
        let levels = self.plan.iter_mut().flat_map(|plan| &mut plan.steps);
        let mut hosts: Vec<&mut PeerId> =
            levels.filter_map(|step| step.level.as_mut()?.target.as_mut()).collect();
        if let Trigger::Ladder { failing, .. } = &mut self.trigger {
            hosts.extend(failing.iter_mut().map(|one| &mut one.peer));
        }
        hosts.into_iter().filter(|host| **host == old).for_each(|host| *host = new);
    }
}
