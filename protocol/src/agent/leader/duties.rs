//! The leader's duties after each input, and how it proposes decisions to the log.

use crate::{
    agent::{
        Agent, Output, Proposal,
        context::AgentContext,
        failure_detector::suspicion::{Finding, SuspicionTracker},
        leader::{Leader, check_incidents, notifications, proposals::PendingProposals},
    },
    record::{Record, Trigger},
    types::{id::PeerId, member::RETURNS_WITHIN, silence::Silence, time::Now},
};
use std::time::Duration;

impl Agent {
    /// Performs all duties of the leader that are due now.
    pub(crate) fn lead(&mut self, now: Now, out: &mut Vec<Output>) {
        let applied = self.context.ledger.position().index;
        self.leader.proposals.expire(now.mono, applied);
        self.correct_clock(now, out);
        self.leader.suspect_unreported_hosts(&mut self.context, now);
        check_incidents::open_failing_checks(&mut self.leader.proposals, &self.context, now, out);
        self.leader.leader_checks.look_after_agentless_hosts(
            &mut self.leader.proposals,
            &self.context,
            now,
            out,
        );
        self.leader.leader_checks.count_aggregates(
            &mut self.leader.proposals,
            &self.context,
            now,
            out,
        );
        self.leader.leader_checks.compare_viewpoints(
            &mut self.leader.proposals,
            &self.context,
            now,
            out,
        );
        self.leader.failing_ladders.open_ladders(
            &mut self.leader.proposals,
            &self.leader.leader_checks,
            &self.context,
            now,
            out,
        );
        self.leader.job_deadlines.watch_jobs(
            &mut self.leader.proposals,
            self.leader.leader_since,
            &self.context,
            now,
            out,
        );
        attest_silence(
            &mut self.leader.suspicions,
            &mut self.leader.proposals,
            &self.context,
            now,
            out,
        );
        miss_stopped_hosts(
            &mut self.leader.proposals,
            self.leader.leader_since,
            &self.context,
            now,
            out,
        );
        self.leader.unhandled_timer.open_unhandled(
            &self.leader.suspicions,
            &mut self.leader.proposals,
            &self.context,
            now,
            out,
        );
        self.leader.minority.step_down(&self.leader.suspicions, &mut self.context, now, out);
        self.leader.watch_attempts(&self.context, now);
        self.leader.storms.watch_for_storms(
            &self.leader.suspicions,
            &mut self.leader.proposals,
            &self.context,
            now,
            out,
        );
        self.leader.budget_timers.expire_budgets(
            &mut self.leader.proposals,
            &self.context,
            now,
            out,
        );
        self.follow_updates(now, out);
        self.announce_risks(now, out);
        self.send_letter(now, out);
        self.report_slow_fencing(now);
        self.leader.step_incidents(&self.context, now, out);
        notifications::call_again(&mut self.leader.proposals, &self.context, now, out);
        self.send_notices(now, out);
        self.leader.dead_man_switch.ping_watchdog(&self.context, now, out);
        self.leader.voter_changes.appoint_voters(
            &self.leader.suspicions,
            &mut self.leader.proposals,
            &self.context,
            now,
            out,
        );
    }
}

impl Leader {
    /// Updates the timers of the running attempts.
    pub(crate) fn watch_attempts(&mut self, context: &AgentContext, now: Now) {
        let in_flight = context
            .ledger
            .open_incidents()
            .filter_map(|incident| Some((incident.id, incident.in_flight()?.number)));
        self.watch.see(in_flight, now.mono);
    }

    /// Marks hosts as unheard that gossip has not reported at all for [`REPORTED_WITHIN`]. This covers
    /// only hosts of the same shard, because gossip does not cover others.
    fn suspect_unreported_hosts(&mut self, context: &mut AgentContext, now: Now) {
        let since = *self.leader_since.get_or_insert(now.mono);
        if now.mono < self.unreported_due.max(since + REPORTED_WITHIN) {
            return;
        }
        if context.gossip_core().is_some() {
            self.unreported_due = now.mono + crate::uplink::HEARTBEAT_EVERY;
        }
        let at = context.clock.now(now);
        let has_had_time = |peer: &PeerId| {
            let member = context.ledger.roster().member(*peer);
            member.is_some_and(|member| at.since(member.since) >= REPORTED_WITHIN)
        };
        let expected = context.reporting_hosts().iter().copied();
        let undelivered: Vec<PeerId> = expected
            .filter(|peer| *peer != context.info.id && context.view.is_alive(*peer).is_none())
            .filter(has_had_time)
            .collect();
        for peer in undelivered {
            context.view.set_liveness(peer, false, at);
        }
    }
}

fn attest_silence(
    suspicions: &mut SuspicionTracker,
    proposals: &mut PendingProposals,
    context: &AgentContext,
    now: Now,
    out: &mut Vec<Output>,
) {
    for (peer, finding) in suspicions.look_for_silence(context, now, out) {
        match finding {
            Finding::Attested(_) if context.is_being_replaced(peer, now) => {}
            Finding::Attested(trigger) => {
                let record = Record::Opened { peer, trigger };
                proposals.propose(context, now, Proposal::OpenSilence(peer), record, out);
            }
            Finding::Answered => {
                // A running attempt has to end first. Until then, the host is probed again.
                let silence = context.ledger.incidents.silence_of(peer);
                let returned = silence.filter(|silence| silence.in_flight().is_none());
                if let Some(incident) = returned
                    .filter(|silence| silence.may_clear() && !context.must_stay_open(silence))
                    && let Some(reason) = context.returned(incident, now)
                {
                    let incident = incident.id;
                    let record = Record::Resolved { incident, reason };
                    proposals.propose(context, now, Proposal::Step(incident), record, out);
                }
            }
        }
    }
}

/// Opens an incident for each host that was shut down and does not return.
fn miss_stopped_hosts(
    proposals: &mut PendingProposals,
    leader_since: Option<Duration>,
    context: &AgentContext,
    now: Now,
    out: &mut Vec<Output>,
) {
    // If the whole mesh was shut down, the other hosts may still be booting.
    let leads_for = now.mono.saturating_sub(leader_since.unwrap_or(now.mono));
    if leads_for < RETURNS_WITHIN {
        return;
    }
    let at = context.clock.now(now);
    for peer in context.ledger.roster().topology().shut_down.iter().copied() {
        let member = context.ledger.roster().member(peer);
        let Some(member) = member.filter(|member| member.is_overdue(at)) else { continue };
        let (kind, since) = (Silence::Silent, member.since);
        let trigger = Trigger::Silent { kind, since, witnesses: Vec::new() };
        if context.ledger.incidents.can_open(peer, &trigger).is_ok()
            && !context.ledger.is_muted(peer, at)
            && !context.is_being_replaced(peer, now)
        {
            let record = Record::Opened { peer, trigger };
            proposals.propose(context, now, Proposal::OpenSilence(peer), record, out);
        }
    }
}

/// How long a new leader waits for gossip to report a host before the host counts as unheard. If
/// the host fell silent before this agent joined gossip, gossip never reports it.
const REPORTED_WITHIN: Duration = Duration::from_secs(15);
