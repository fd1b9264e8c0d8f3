//! Sends one message for failures with the same cause that are not one outage, as on several hosts or on a full disk.
//! It also says how far a failure reaches.
//!
//! The other notifications only wait. So a problem that outlasts its cause, or that message, is still reported.

use crate::{
    agent::context::AgentContext,
    ledger::incident::{Incident, Notice, NotificationKind},
    record::Trigger,
    trigger::description::shortened,
    types::{
        id::{Name, PeerId},
        report::{CheckDetails, Server, SharedCause},
        service_status::ServiceStatus,
        silence::Silence,
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::{collections::BTreeSet, fmt::Display, time::Duration};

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

fn name_on(check: &Name, host: &dyn Display) -> String {
    format!("{} on {host}", check.item().unwrap_or(check.as_str()))
}

impl AgentContext {
    /// Whether an earlier notification for the same people has the same cause.
    pub(super) fn is_covered(&self, incident: &Incident, notice: &Notice, at: Timestamp) -> bool {
        let is_first = |one: &Incident, notice: &Notice| {
            let mut calls =
                one.notices.iter().filter(|it| it.notifier == notice.notifier && it.news.is_call());
            calls.next().is_some_and(|first| first.number == notice.number)
        };
        let CheckDetails { shared_cause: cause, server, .. } = self.details_of(incident);
        if notice.news == NotificationKind::Called && self.may_be_repaired_otherwise(incident, at) {
            return true;
        }
        if (cause.is_none() && server.is_none()) || !is_first(incident, notice) {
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
    fn dependents_of(&self, incident: &Incident) -> Vec<String> {
        let others = self.ledger.open_incidents().filter(|other| other.peer != incident.peer);
        let named = others.filter_map(|other| {
            self.details_of(other).server.filter(|server| self.is_about(incident, server))?;
            let (check, host) = (other.trigger.check()?, self.ledger.roster().name(other.peer));
            Some(name_on(check, &host))
        });
        named.collect()
    }

    /// The services on other hosts that use the one of this incident, and are not known to fail for it yet.
    fn users_of(&self, incident: &Incident) -> BTreeSet<String> {
        let others = self.ledger.roster().running().filter(|(peer, _)| *peer != incident.peer);
        // The settings of a server also name its clients.
        let lost = self.details_of(incident).server;
        let others = others
            .filter(|(peer, _)| lost.as_ref().is_none_or(|it| !self.is_host(*peer, &it.host)));
        let is_used = |server: &Server| self.is_about(incident, server);
        let named = others.flat_map(|(peer, member)| {
            let users = self.view.all_details(peer).filter(move |(_, details)| {
                !details.is_stopped() && details.used_servers.iter().any(is_used)
            });
            users.map(move |(check, _)| name_on(check, &member.info().name))
        });
        named.collect()
    }

    /// A sentence about a server on another host, if it has a problem.
    pub(in crate::agent) fn state_of_server(
        &self,
        own: PeerId,
        Server { host, port }: &Server,
    ) -> Option<String> {
        let mut others = self.ledger.roster().running().map(|(peer, _)| peer);
        let peer = others.find(|peer| *peer != own && self.is_host(*peer, host))?;
        let name = self.ledger.roster().name(peer);
        if self.ledger.incidents.is_silent(peer) {
            return Some(format!(" It needs {name}, which is silent."));
        }
        let mut checks =
            self.view.report(peer)?.checks.keys().map(|check| self.view.details(peer, check));
        let found = checks.find(|details| has_port(details, *port))?;
        let state = if found.is_stopped() { "was stopped" } else { "fails too" };
        Some(format!(" It needs {} on {name}, which {state}.", found.service))
    }

    /// Names the other failures with this cause, and says whether other hosts still serve. Each sentence begins with a space.
    pub(super) fn reach_of(&self, incident: &Incident) -> String {
        let (details, own) = (self.details_of(incident), incident.trigger.check());
        let server = details.server.as_ref();
        let mut text =
            server.and_then(|it| self.state_of_server(incident.peer, it)).unwrap_or_default();
        text.extend(self.lost_services(incident));
        text += &self.holds_of(incident);
        let checks = self.view.report(incident.peer).into_iter().flat_map(|report| &report.checks);
        let number = |it: &CheckDetails| it.outage.map(|it| it.number);
        // A stopped service is itself the cause.
        let stopped = details.is_stopped().then(|| SharedCause::Service(details.service.clone()));
        let cause = details.shared_cause.clone().or(stopped);
        let same = checks.filter(|(check, state)| {
            let other = self.view.details(incident.peer, check);
            let has_cause = cause.is_some() && other.shared_cause == cause;
            let is_part = details.outage.is_some() && number(&other) == number(&details);
            Some(*check) != own && state.verdict == Verdict::Fail && (has_cause || is_part)
        });
        let mut names = Vec::from_iter(
            same.map(|(check, _)| check.item().unwrap_or(check.as_str()).to_owned()),
        );
        names.retain(|name| Some(name.as_str()) != own.and_then(|own| own.item()));
        names.extend(self.dependents_of(incident));
        let mut users = self.users_of(incident);
        // Another site of this server may still be in its waiting time. This message would cover it.
        let unclear = self.view.all_details(incident.peer).filter(|(check, it)| {
            details.shared_cause.is_some()
                && it.is_starting
                && it.service == details.service
                && Some(*check) != own
        });
        let unclear = Vec::from_iter(
            unclear
                .filter_map(|(check, _)| check.item())
                .filter(|it| *it != details.service)
                .map(str::to_owned),
        );
        if self.is_simply_down(incident) || details.status == Some(ServiceStatus::Looping) {
            names.extend(unclear);
        } else {
            users.extend(unclear);
        }
        users.retain(|user| !names.contains(user));
        if !names.is_empty() {
            text += &format!(" This also affects {}.", shortened(names.into_iter()));
        }
        if !users.is_empty() {
            text += &format!(" It may affect {}.", shortened(users.into_iter()));
        }
        let Some(own) = own.filter(|_| !details.service.is_empty()) else { return text };
        let others = self.ledger.roster().running().filter(|(peer, _)| *peer != incident.peer);
        let verdicts = others.filter_map(|(peer, member)| {
            let state = self.view.check(peer, own)?;
            let is_heard = peer == self.info.id || self.view.is_alive(peer) != Some(false);
            Some((member.info().name.to_string(), state.verdict == Verdict::Pass && is_heard))
        });
        let (passing, failing): (Vec<_>, Vec<_>) = verdicts.partition(|(_, passes)| *passes);
        if !passing.is_empty() {
            text += &format!(
                " It still works on {}.",
                shortened(passing.into_iter().map(|(name, _)| name))
            );
        } else if !failing.is_empty() {
            text += " It works on no other host either.";
        }
        text
    }
}
