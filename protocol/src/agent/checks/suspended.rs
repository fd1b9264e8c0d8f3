//! The checks that are outside their service hours.

use crate::{
    agent::context::AgentContext,
    document::Probe,
    types::{id::Name, time::Now},
};
use std::{collections::BTreeSet, time::Duration};

/// How often the service hours are evaluated.
const HOURS_EVERY: Duration = Duration::from_secs(1);

/// The checks that this host doesn't run now, because of their service hours.
#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct SuspendedChecks {
    pub(super) names: BTreeSet<Name>,
    pub(super) due: Duration,
}

impl SuspendedChecks {
    /// Returns whether a check was suspended or resumed.
    pub(super) fn update(&mut self, context: &AgentContext, now: Now) -> bool {
        self.due = now.mono + HOURS_EVERY;
        let (me, at) = (context.info.id, context.clock.now(now));
        let names = context
            .ledger
            .documents_for(me)
            .checks()
            .filter(|check| check.service_hours.is_some() && !matches!(check.probe, Probe::Job(_)))
            .filter(|check| context.ledger.suspends(check, Some(me), at))
            .map(|check| check.name.clone());
        std::mem::replace(&mut self.names, names.collect()) != self.names
    }
}
