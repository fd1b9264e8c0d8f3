//! Finds the stopped services whose clients fail.
//!
//! Any other stop is left alone for ten minutes. For these, people are woken anyway, so that message offers the start.

use super::{check_incidents::failure, shared_causes::has_port};
use crate::{
    agent::context::AgentContext,
    record::Trigger,
    types::{
        health_report::CheckState,
        id::{Name, PeerId},
        member::Member,
        report::{CheckDetails, Server, SharedCause},
        verdict::Verdict,
    },
};
use std::{cell::LazyCell, collections::BTreeSet};

impl AgentContext {
    /// The servers on other hosts that failing checks have lost.
    pub(super) fn missed_servers(&self) -> BTreeSet<Server> {
        let peers = self.view.failing_peers().map(|(peer, ..)| peer);
        peers.flat_map(|peer| self.failures_on(peer)).filter_map(|it| it.server).collect()
    }

    /// The trigger for a check that finds its service stopped, if a client misses that service.
    pub(super) fn missed_stop(
        &self,
        member: &Member,
        (name, state): (&Name, &CheckState),
        missed: &LazyCell<BTreeSet<Server>, impl FnOnce() -> BTreeSet<Server>>,
    ) -> Option<Trigger> {
        let is_plain =
            state.verdict == Verdict::Warn && state.muted_by.is_none() && !state.flapping;
        let peer = member.info().id;
        let details =
            is_plain.then(|| self.view.details(peer, name)).filter(CheckDetails::is_stopped)?;
        let is_missed = self.has_local_client(peer, &details.service)
            || missed.iter().any(|it| self.is_host(peer, &it.host) && has_port(&details, it.port));
        if !is_missed || details.lacks_container {
            return None;
        }
        // It speaks for an outage, so it is as urgent as one. Its runbook must also be that of the warning.
        let documents = self.ledger.documents_for(peer);
        let trigger = failure(name, &CheckState { verdict: Verdict::Fail, ..state.clone() });
        let runbook = documents.runbook_for(&trigger, &member.labels)?;
        (runbook.answers(Verdict::Warn) && runbook.acts() && runbook.respects_stops())
            .then_some(trigger)
    }

    /// Whether its stop breaks another service of its host, whose own message offers no repair.
    fn has_local_client(&self, peer: PeerId, service: &str) -> bool {
        let cause = Some(SharedCause::Service(service.to_owned()));
        let all = Vec::from_iter(self.failures_on(peer).filter(|it| it.shared_cause == cause));
        let may_offer = |it: &CheckDetails| {
            it.service == service
                || it.restart_of == service
                || it.can_undo
                || it.is_searching
                || it.outage.is_some_and(|it| it.awaits_backend)
        };
        !all.is_empty() && !all.iter().any(may_offer)
    }

    fn failures_on(&self, peer: PeerId) -> impl Iterator<Item = CheckDetails> {
        let checks = self.view.report(peer).into_iter().flat_map(|report| &report.checks);
        let failing = checks.filter(|(_, state)| state.verdict == Verdict::Fail);
        failing.map(move |(check, _)| self.details_with_server(peer, check))
    }
}
