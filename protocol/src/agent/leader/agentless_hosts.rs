//! Agentless hosts: the leader evaluates their alert checks, and waits for their surgeons to fetch
//! the steps.

use super::check_incidents::failure;
use crate::{
    agent::{
        Output, Proposal,
        context::AgentContext,
        failure_detector::suspicion::SuspicionTracker,
        leader::{aggregate_checks::LeaderChecks, proposals::PendingProposals},
    },
    document::Probe,
    ledger::incident::Incident,
    record::Record,
    types::{
        health_report::CheckState,
        id::{Name, PeerId},
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::{collections::BTreeMap, time::Duration};

impl LeaderChecks {
    /// Evaluates each alert check for each agentless host that it selects, and opens incidents for
    /// those that fail.
    pub(super) fn look_after_agentless_hosts(
        &mut self,
        proposals: &mut PendingProposals,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        if context.ledger.roster().agentless_hosts().next().is_none() {
            self.agentless_hosts.clear();
            return;
        }
        let at = context.clock.now(now);
        let before = std::mem::take(&mut self.agentless_hosts);
        self.agentless_hosts = context.states_of_agentless_hosts(&before, at);
        let firing: Vec<(PeerId, Name, CheckState)> = self
            .agentless_hosts
            .iter()
            .filter(|(_, state)| state.verdict == Verdict::Fail)
            .map(|((agentless_host, check), state)| (*agentless_host, check.clone(), state.clone()))
            .collect();
        for (peer, check, state) in firing {
            let trigger = failure(&check, &state);
            if context.ledger.incidents.can_open(peer, &trigger).is_ok() {
                let record = Record::Opened { peer, trigger };
                proposals.propose(
                    context,
                    now,
                    Proposal::OpenAgentlessHost(peer, check),
                    record,
                    out,
                );
            }
        }
    }

    /// Withdraws a step that no surgeon has fetched in time, or that is no longer needed.
    pub(super) fn unclaimed(
        &self,
        suspicions: &SuspicionTracker,
        context: &AgentContext,
        incident: &Incident,
        at: Timestamp,
    ) -> Option<Record> {
        let attempt = incident.in_flight()?;
        if !context.ledger.whole()?.agentless_hosts().waits(incident.id, attempt.number) {
            return None;
        }
        let name = context.ledger.roster().name(attempt.worker);
        let reason = if at > attempt.start_by {
            format!("no surgeon of {name} fetched the step by {}", attempt.start_by)
        } else {
            let trigger = self.has_cleared(suspicions, context, incident, at)?;
            format!("no surgeon of {name} had fetched the step when {trigger}")
        };
        Some(Record::Withdrawn { incident: incident.id, attempt: attempt.number, reason })
    }
}

impl AgentContext {
    fn states_of_agentless_hosts(
        &self,
        before: &BTreeMap<(PeerId, Name), CheckState>,
        at: Timestamp,
    ) -> BTreeMap<(PeerId, Name), CheckState> {
        let mut states = BTreeMap::new();
        for check in self.ledger.documents().checks() {
            let Probe::Alert(probe) = &check.probe else { continue };
            for (agentless_host, member) in self.ledger.roster().agentless_hosts() {
                if !check.selector.fits(&member.labels)
                    || self.ledger.suspends(check, Some(agentless_host), at)
                {
                    continue;
                }
                let (verdict, summary, since) = self.alerts_about(member, probe, at);
                let key = (agentless_host, check.name.clone());
                let same = before.get(&key).filter(|state| state.verdict == verdict);
                let since = same.map_or(since, |state| state.since);
                let state = CheckState {
                    verdict,
                    since,
                    summary,
                    verified: None,
                    flapping: false,
                    muted_by: None,
                    unstable_since: None,
                };
                states.insert(key, state);
            }
        }
        states
    }

    /// How long a surgeon has to fetch a step for this agentless host; `None` for hosts with an
    /// agent.
    pub(super) fn claim_within(&self, worker: PeerId) -> Option<Duration> {
        let roster = self.ledger.roster();
        let member = roster.member(worker).filter(|_| roster.is_agentless(worker))?;
        let mut agentless_hosts = self.ledger.documents().agentless_hosts();
        let agentless_host =
            agentless_hosts.find(|agentless_host| agentless_host.name == member.info().name);
        agentless_host.map(|agentless_host| agentless_host.claim_within)
    }
}
