//! Bounds the leader's work when thousands of incidents wait.
//!
//! Choosing a worker and checking the limits visits all hosts. So in a large mesh, incidents that wait for the same
//! runbook take turns. If a limit has room again, any of them can use it.

use crate::{
    ledger::incident::Incident,
    types::{
        id::{IncidentId, Name},
        refusal::Refusal,
    },
};
use std::mem::{Discriminant, discriminant};

/// How many incidents of one queue are looked at in a round.
const PER_ROUND: usize = 16;

#[derive(Debug, Clone, Default)]
pub(super) struct Turns(Vec<Queue>);

#[derive(Debug, Clone)]
struct Queue {
    /// The runbook, whether the repair has begun, and what holds it.
    kind: (Option<Name>, bool, Option<Discriminant<Refusal>>),
    last: Option<IncidentId>,
    used: usize,
}

impl Turns {
    /// Call it with the oldest incident first.
    pub(super) fn take(&mut self, incident: &Incident) -> bool {
        let kind = (
            incident.plan.as_ref().map(|plan| plan.name.clone()),
            !incident.attempts.is_empty(),
            incident.held.as_ref().map(discriminant),
        );
        let place = self.0.iter().position(|queue| queue.kind == kind).unwrap_or_else(|| {
            self.0.push(Queue { kind, last: None, used: 0 });
            self.0.len() - 1
        });
        let queue = &mut self.0[place];
        let is_its_turn = queue.used < PER_ROUND && queue.last < Some(incident.id);
        if is_its_turn {
            (queue.last, queue.used) = (Some(incident.id), queue.used + 1);
        }
        is_its_turn
    }

    /// A queue that has reached its end begins again.
    pub(super) fn end_round(&mut self) {
        self.0.retain_mut(|queue| std::mem::take(&mut queue.used) == PER_ROUND);
    }
}
