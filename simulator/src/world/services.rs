//! Simulated services. They break, and need time to start after a repair or a boot.

use super::state::World;
use crate::invariants::AttemptKey;
use protocol::types::{
    id::{Name, PeerId},
    internal::{report::CheckDetails, service_status::ServiceStatus},
    verdict::Verdict,
};
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Default)]
pub(super) struct Services {
    /// The attempt that has repaired each service, and when. A new fault removes the entry.
    pub(super) repaired: BTreeMap<(PeerId, Name), (AttemptKey, Duration)>,
    /// The state of each broken service that has been given one, and since when.
    statuses: BTreeMap<(PeerId, Name), (ServiceStatus, Duration)>,
    /// When each host was last powered on.
    pub(super) booted: BTreeMap<PeerId, Duration>,
}

impl World<'_> {
    /// The current verdict of a check.
    pub(super) fn verdict_of(&self, service: &(PeerId, Name)) -> Verdict {
        let repaired = self.services.repaired.get(service).map(|(_, at)| *at);
        let started = repaired.max(self.services.booted.get(&service.0).copied());
        let is_starting = started.is_some_and(|at| self.time < at + self.scenario.start_time);
        let otherwise = if is_starting { Verdict::Fail } else { Verdict::Pass };
        self.broken.get(service).copied().unwrap_or(otherwise)
    }

    pub(super) fn break_service(&mut self, service: (PeerId, Name), verdict: Verdict) {
        self.services.repaired.remove(&service);
        self.services.statuses.remove(&service);
        self.broken.insert(service, verdict);
    }

    /// Only a check with `service` can tell a stop or a start from a failure.
    pub(super) fn set_status(&mut self, service: (PeerId, Name), status: ServiceStatus) {
        if status == ServiceStatus::Serving {
            self.broken.remove(&service);
            return;
        }
        let check = self.raft.truth.check_spec_for(service.0, &service.1);
        let knows = check.is_some_and(|check| check.service.is_some());
        self.break_service(service.clone(), if knows { status.verdict() } else { Verdict::Fail });
        self.services.statuses.insert(service, (status, self.time));
    }

    pub(super) fn given_status(
        &self,
        service: &(PeerId, Name),
    ) -> Option<(ServiceStatus, Duration)> {
        self.services.statuses.get(service).copied().filter(|_| self.broken.contains_key(service))
    }

    /// What a check with `service` reports besides its verdict.
    pub(super) fn details_of(&self, service: &(PeerId, Name), name: &str) -> CheckDetails {
        let status = match (self.given_status(service), self.verdict_of(service)) {
            (Some((status, _)), _) => status,
            (None, Verdict::Fail) => ServiceStatus::Crashed,
            (None, Verdict::Pass | Verdict::Warn | Verdict::Unknown) => ServiceStatus::Serving,
        };
        CheckDetails {
            is_starting: status == ServiceStatus::Starting,
            status: Some(status),
            service: name.to_owned(),
            ..CheckDetails::default()
        }
    }

    pub(super) fn restart_service(&mut self, service: (PeerId, Name), by: AttemptKey) {
        self.broken.remove(&service);
        self.services.repaired.insert(service, (by, self.time));
    }
}
