//! What the state of a service means for incidents and steps.
//!
//! A stopped service only warns, and people hear of it if that lasts. A runbook that could start it
//! without an approval doesn't run at all. The same goes for a service of another manager.

use super::context::AgentContext;
use crate::{
    document::Step,
    ledger::incident::Incident,
    types::{
        id::{Name, PeerId},
        refusal::Refusal,
        report::{CheckDetails, Server},
        service_status::ServiceStatus,
        silence::Silence,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::time::Duration;

/// Two services that can't start also pass for a moment, and must not use up each other's tries.
const RECOVERED_FOR: Duration = Duration::from_secs(5);

impl AgentContext {
    pub(super) fn details_of(&self, incident: &Incident) -> CheckDetails {
        let check = incident.trigger.check();
        check.map(|check| self.details_with_server(incident.peer, check)).unwrap_or_default()
    }

    /// Returns the details that the host has reported, and adds a lost server that the service uses.
    pub(super) fn details_with_server(&self, peer: PeerId, check: &Name) -> CheckDetails {
        let mut details = self.view.details(peer, check);
        let is_unexplained = details.status.is_some_and(ServiceStatus::fails_while_it_runs)
            && details.server.is_none()
            && !details.can_undo;
        if is_unexplained && let Some(server) = self.lost_server_of(peer, &details) {
            (details.server, details.restart_of) = (Some(server), String::new());
        }
        details
    }

    /// A client may only wait for its server, or log an error that doesn't name it.
    fn lost_server_of(&self, peer: PeerId, details: &CheckDetails) -> Option<Server> {
        let own = self.view.all_details(peer).filter(|(_, it)| {
            !it.service.is_empty() && [&details.service, &details.restart_of].contains(&&it.service)
        });
        let is_gone = |server: &&Server| {
            self.ledger.open_incidents().any(|it| {
                it.trigger.silence() == Some(Silence::Unreachable)
                    && self.is_host(it.peer, &server.host)
            })
        };
        let is_stopped = |server: &&Server| {
            let mut others = self.view.failing_peers().map(|(other, ..)| other);
            let host = others.find(|it| *it != peer && self.is_host(*it, &server.host));
            host.zip(server.port).is_some_and(|(host, port)| {
                self.view
                    .all_details(host)
                    .any(|(_, it)| it.is_stopped() && it.ports.contains(&port))
            })
        };
        own.flat_map(|(_, it)| &it.used_servers).find(|it| is_gone(it) || is_stopped(it)).cloned()
    }

    /// The worker asks this right before a step, because the stop may be newer than the assignment.
    pub(super) fn check_not_left_to_others(
        &self,
        incident: &Incident,
        step: &Step,
    ) -> Result<(), Refusal> {
        let details = self.details_of(incident);
        let is_careful = incident.plan.as_ref().is_some_and(|plan| plan.is_careful(step));
        // A sequence may stop the service itself.
        if is_careful || !incident.may_clear() || !details.is_left_to_others() {
            return Ok(());
        }
        Err(Refusal::LocalPolicy { why: left_to_others(&details) })
    }

    /// Why the repair ends, if its next steps could undo the work of others.
    pub(super) fn yields_to_others(&self, incident: &Incident) -> Option<String> {
        let details = self.details_of(incident);
        let is_careless = incident.plan.as_ref().is_some_and(|plan| !plan.respects_stops());
        (is_careless && details.is_left_to_others())
            .then(|| format!("the repair ends, because {}", left_to_others(&details)))
    }

    pub(super) fn is_start_due(&self, incident: &Incident, at: Timestamp) -> bool {
        // Nothing but the check tells whether a start program has worked.
        (self.details_of(incident).has_failed_start
            || incident.step(0).is_some_and(Step::has_start_program))
            && self
                .ledger
                .next_start_at(incident, self.has_other_check_recovered(incident, at))
                .is_some_and(|due| due <= at)
    }

    /// Whether a check of the same host, such as that of its disk, passes again since the latest step.
    fn has_other_check_recovered(&self, incident: &Incident, at: Timestamp) -> bool {
        let ended_at = incident.last_attempt().and_then(|last| last.ended_at);
        let Some((ended_at, report)) = ended_at.zip(self.view.report(incident.peer)) else {
            return false;
        };
        report.checks.values().any(|state| {
            state.verdict == Verdict::Pass
                && !state.flapping
                && state.since > ended_at
                && at.since(state.since) >= RECOVERED_FOR
        })
    }
}

fn left_to_others(details: &CheckDetails) -> String {
    if details.is_stopped() {
        format!("someone has stopped {}", details.service)
    } else {
        format!("{} is a job, or has another manager", details.service)
    }
}
