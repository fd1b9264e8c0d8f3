//! Sends one message for failures with the same cause that are not one outage, as on several hosts or on a full disk.
//!
//! The other notifications only wait. So a problem that outlasts its cause, or that message, is still reported.

use crate::{
    agent::context::AgentContext,
    ledger::incident::{Fact, Incident, Notice, NotificationKind, Subject},
    record::Trigger,
    story::Cause,
    types::{
        id::{Name, PeerId},
        refusal::Refusal,
        report::{CheckDetails, Server, SharedCause},
        service_status::ServiceStatus,
        silence::Silence,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::time::Duration;

/// How long a message covers the other failures with its cause.
const COVERS_FOR: Duration = Duration::from_secs(600);

/// The steps for a server may take this long before its users are reported.
const CALLS_WITHIN: Duration = Duration::from_secs(60);

/// The first message about an incident is due within this time.
const JUST_OPENED: Duration = Duration::from_secs(10);

/// The other failures get this long to recover after the first incident has ended.
pub(super) const RECOVER_WITHIN: Duration = Duration::from_secs(90);

pub(super) fn has_port(details: &CheckDetails, port: Option<u16>) -> bool {
    details.ports.iter().any(|own| port.is_none_or(|port| *own == port))
}

impl AgentContext {
    /// Whether an earlier notification for the same people has the same cause.
    pub(super) fn is_covered(&self, incident: &Incident, notice: &Notice, at: Timestamp) -> bool {
        let is_first = |one: &Incident, notice: &Notice| {
            let mut calls =
                one.notices.iter().filter(|it| it.notifier == notice.notifier && it.news.is_call());
            calls.next().is_some_and(|first| first.number == notice.number)
        };
        // Only its own question can offer the cleanup.
        if self.is_about_disk(incident) && incident.asks_about_offer() {
            return false;
        }
        if notice.news.is_call() && self.is_left_to_disk(incident, notice, at) {
            return true;
        }
        let CheckDetails { shared_cause: cause, server, can_undo, .. } = self.details_of(incident);
        // After a boot, the host has to find its change again. Until then, the question could not show it.
        let lacks_change = incident.asks_for_undo() && !can_undo;
        if notice.news == NotificationKind::Called && self.may_be_repaired_otherwise(incident, at) {
            return true;
        }
        if (cause.is_none() && server.is_none() && !lacks_change) || !is_first(incident, notice) {
            return false;
        }
        // A question must not hide behind a message that offers nothing. On a full disk, no step can help.
        let needs_question =
            notice.news == NotificationKind::Asked && !matches!(cause, Some(SharedCause::Disk(_)));
        // A server leads, even if its users have failed first. Two servers must not wait for each other.
        let is_missed_stop = |other: &Incident| {
            let details = self.details_of(other);
            (other.peer == incident.peer && other.id != incident.id && details.is_stopped())
                && cause == Some(SharedCause::Service(details.service))
        };
        let leads = |other: &Incident| {
            is_missed_stop(other)
                || self.is_disk_of(other, incident)
                || (other.peer != incident.peer && self.details_of(other).server.is_none())
        };
        let is_about_to_call = |other: &Incident| {
            leads(other)
                && other.notices.is_empty()
                && at.since(other.opened_at) < CALLS_WITHIN
                && !incident.asks_for_undo()
        };
        let covers = |other: &Incident, earlier: &Notice| {
            earlier.notifier == notice.notifier
                && is_first(other, earlier)
                && (!self.is_disk_of(incident, other) || earlier.done.is_some())
                && (leads(other) || (earlier.due_at, other.id) < (notice.due_at, incident.id))
                && at.since(earlier.due_at) < COVERS_FOR
                && earlier.done.as_ref().is_none_or(|(_, delivered, _)| delivered.may_be())
                && (earlier.news == NotificationKind::Asked
                    || !needs_question
                    || other.peer != incident.peer)
                && (other.asks_for_undo() || other.has_approved_undo() || !incident.asks_for_undo())
        };
        let same = self.ledger.open_incidents().filter(|other| {
            let has_cause = if other.peer == incident.peer {
                is_missed_stop(other)
                    || lacks_change
                    || (cause.is_some()
                        && self.details_of(other).shared_cause == cause
                        && !self.is_one_outage(incident, other))
            } else {
                server.as_ref().is_some_and(|server| self.is_about(other, server))
                    && !self.is_kept_quiet(other, at, Duration::ZERO)
            };
            has_cause && (other.severity, &other.owner) == (incident.severity, &incident.owner)
        });
        same.into_iter().any(|other| {
            is_about_to_call(other) || other.notices.iter().any(|earlier| covers(other, earlier))
        })
    }

    /// Whether these people know of its full disk. Once that has room, the service gets its time to start.
    fn is_left_to_disk(&self, incident: &Incident, notice: &Notice, at: Timestamp) -> bool {
        let is_known = |disk: &Incident| {
            disk.notices.iter().any(|it| {
                it.news.is_call()
                    && it.notifier == notice.notifier
                    && at.since(it.due_at) < COVERS_FOR
                    && it.done.as_ref().is_none_or(|(_, delivered, _)| delivered.may_be())
            }) && (disk.severity, &disk.owner) == (incident.severity, &incident.owner)
        };
        let has_waited = || {
            incident
                .timeline
                .iter()
                .any(|it| matches!(it.fact, Fact::Held(Refusal::LocalPolicy { .. })))
        };
        let checks = self.view.report(incident.peer).into_iter().flat_map(|it| it.checks.keys());
        let mut latest = checks.filter_map(|check| {
            self.ledger.incidents.latest_about(incident.peer, Subject::Check(check.clone()))
        });
        latest.any(|disk| match disk.closed_at {
            None => self.is_disk_of(disk, incident) && is_known(disk),
            Some(end) => at.since(end) < JUST_OPENED && self.is_about_disk(disk) && has_waited(),
        })
    }

    /// Whether a service has just crashed, and only another one of its checks has a repair.
    fn may_be_repaired_otherwise(&self, incident: &Incident, at: Timestamp) -> bool {
        let (peer, details) = (incident.peer, self.details_of(incident));
        let has_repair = |check: &Name| {
            let host = self.ledger.roster().member(peer);
            host.is_some_and(|it| self.ledger.documents_for(peer).has_repair(check, &it.labels))
        };
        details.status == Some(ServiceStatus::Crashed)
            && at.since(incident.opened_at) < JUST_OPENED
            && !incident.trigger.check().is_some_and(has_repair)
            && self
                .view
                .all_details(peer)
                .any(|(check, it)| it.service == details.service && has_repair(check))
    }

    /// Whether this name or address stands for the host.
    pub(in crate::agent) fn is_host(&self, peer: PeerId, name: &str) -> bool {
        self.ledger.roster().member(peer).map(|member| member.info()).is_some_and(|info| {
            [Some(name), name.split('.').next()].contains(&Some(info.name.as_str()))
                || name.parse() == Ok(info.address.ip())
        })
    }

    /// Whether this incident explains why a server is of no use.
    fn is_about(&self, incident: &Incident, Server { host, port }: &Server) -> bool {
        let is_gone =
            matches!(incident.trigger, Trigger::Silent { kind: Silence::Unreachable, .. });
        // Only a failure names the ports. An undo interrupts it, and so does a restart of the agent.
        let state = incident.trigger.check().and_then(|it| self.view.check(incident.peer, it));
        let is_between = (incident.asks_for_undo() || incident.has_approved_undo())
            && state.is_none_or(|it| it.verdict != Verdict::Fail);
        self.is_host(incident.peer, host)
            && (is_gone || is_between || has_port(&self.details_of(incident), *port))
    }

    /// The failures on other hosts that this incident explains.
    pub(in crate::agent) fn dependents_of(
        &self,
        incident: &Incident,
    ) -> impl Iterator<Item = &Incident> {
        self.ledger.open_incidents().filter(|other| {
            other.peer != incident.peer
                && self
                    .details_of(other)
                    .server
                    .is_some_and(|server| self.is_about(incident, &server))
        })
    }

    /// `None` unless this server on another host has a problem.
    pub(in crate::agent) fn state_of_server(
        &self,
        own: PeerId,
        Server { host, port }: &Server,
    ) -> Option<Cause> {
        let mut others = self.ledger.roster().running().map(|(peer, _)| peer);
        let peer = others.find(|peer| *peer != own && self.is_host(*peer, host))?;
        let host = self.ledger.roster().name(peer);
        if self.ledger.incidents.is_silent(peer) {
            return Some(Cause::Server { host, service: None, is_stopped: false });
        }
        let mut checks =
            self.view.report(peer)?.checks.keys().map(|check| self.view.details(peer, check));
        let found = checks.find(|details| has_port(details, *port))?;
        Some(Cause::Server { host, is_stopped: found.is_stopped(), service: Some(found.service) })
    }
}
