//! Repairs this host while the mesh has no quorum, within its [budgets](crate::ledger::budgets).
//!
//! - `budgets`: requests, renews and returns budgets, with the journals of those that were used.
//! - `request_pace`: when a host of a large mesh asks for a new budget.
//! - `rules`: whether a step may start, and the explanation if it may not.
//! - `steps`: collects evidence, runs the steps, and looks at the check after each one.
//!
//! The attempts have the ID of their budget. So the worker records their starts on disk and collects
//! their reports as for any other incident, also after a restart.

mod budgets;
mod request_pace;
mod rules;
mod steps;

use crate::{
    ledger::{budgets::Budget, incident::Incident},
    record::budget::Journal,
    types::id::IncidentId,
};
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Clone, Default)]
pub(super) struct LocalRepairs {
    /// A host runs one repair at a time.
    repair: Option<Repair>,
    /// The budgets that this host has used or given up, until the log knows it.
    returning: BTreeMap<IncidentId, Option<Box<Journal>>>,
    no_quorum_since: Option<Duration>,
    next_request: Duration,
    pace: request_pace::RequestPace,
}

#[derive(Debug, Clone)]
struct Repair {
    /// Its next step is the current one.
    incident: Incident,
    phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Evidence {
        until: Duration,
    },
    Ready,
    /// The start of the step is being written to disk.
    Recording,
    Running,
    Verifying,
}

impl LocalRepairs {
    pub(super) fn is_returning(&self) -> bool {
        !self.returning.is_empty()
    }

    fn uses(&self, budget: &Budget) -> bool {
        self.repair.as_ref().is_some_and(|repair| budget.ids().any(|id| id == repair.incident.id))
    }

    fn has_spent(&self, budget: &Budget) -> bool {
        budget.ids().any(|id| self.returning.contains_key(&id))
    }
}
