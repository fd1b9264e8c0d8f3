//! Simulated services. They break, and need time to start after a repair or a boot.

use super::state::World;
use crate::{invariants::AttemptKey, scenario::BadChange};
use protocol::{
    record::operator_command::{Action, Approval},
    types::{
        id::{IncidentId, Name, PeerId},
        report::CheckDetails,
        service_status::ServiceStatus,
        shared_change::EditId,
        verdict::Verdict,
    },
};
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Default)]
pub(super) struct Services {
    /// The attempt that has repaired each service, and when. A new fault removes the entry.
    pub(super) repaired: BTreeMap<(PeerId, Name), (AttemptKey, Duration)>,
    /// The state of each broken service that has been given one, and since when.
    statuses: BTreeMap<(PeerId, Name), (ServiceStatus, Duration)>,
    /// The change that has broken each service.
    changes: BTreeMap<(PeerId, Name), BadChange>,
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
        self.services.changes.remove(&service);
        self.broken.insert(service, verdict);
    }

    /// Only a check with `service` can tell a stop or a start from a failure.
    pub(super) fn set_status(&mut self, service: (PeerId, Name), status: ServiceStatus) {
        if status == ServiceStatus::Serving {
            self.broken.remove(&service);
            return;
        }
        let check = self.raft.truth.check_for(service.0, &service.1);
        let knows = check.is_some_and(|check| check.service.is_some());
        self.break_service(service.clone(), if knows { status.verdict() } else { Verdict::Fail });
        self.services.statuses.insert(service, (status, self.time));
    }

    pub(super) fn make_bad_change(&mut self, service: (PeerId, Name), change: &BadChange) {
        let (peer, name) = (service.0, &change.name);
        let host = &self.hosts[&peer];
        let holds = host
            .process
            .as_ref()
            .map(|it| it.agent.own_holds(host.now(self.time)))
            .unwrap_or_default();
        if change.is_package && holds.iter().any(|it| it.packages.contains_key(name.as_str())) {
            return self.note(peer, &format!("the package {name} is left out"));
        }
        self.note(peer, &format!("{name} breaks {}", service.1));
        self.set_status(service.clone(), ServiceStatus::AnswersWrongly);
        self.services.changes.insert(service, change.clone());
    }

    /// The approval that the message about this incident prints.
    pub(super) fn approval_of_undo(&self, id: IncidentId) -> Option<Action> {
        let ledger = &self.raft.truth;
        let (incident, (_, edit)) = (ledger.incidents().get(&id)?, ledger.undo_question(id)?);
        let asked = incident.asked.filter(|_| incident.asks_for_undo())?;
        Some(Action::ApproveStep(Approval {
            incident: id,
            runbook: incident.plan.as_ref()?.name.clone(),
            host: ledger.roster().name(incident.peer),
            step: asked.step,
            until: asked.until,
            reason: String::new(),
            change: Some(edit.to_string()),
        }))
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
        let change =
            self.services.changes.get(service).filter(|_| self.broken.contains_key(service));
        let package =
            change.filter(|it| it.is_package).map(|it| (it.name.to_string(), "2".to_owned()));
        CheckDetails {
            can_undo: change.is_some(),
            is_plain_edit: change.is_some_and(|it| !it.is_package),
            edit: change.map(|it| EditId::of(&it.name)),
            packages: package.into_iter().collect(),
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
