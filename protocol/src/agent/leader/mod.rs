//! The leader's duties, which it works out again after each input from the ledger, the state of the
//! hosts and the time.
//!
//! Apart from pending proposals and timers, nothing depends on earlier inputs, so a new leader
//! continues where the old one stopped. Each incident runs one step at a time. The ledger refuses
//! decisions that no longer fit what was committed in the meantime.
//!
//! Each duty has its state in its own file, and takes the state of other duties as arguments.

mod agentless_hosts;
mod aggregate_checks;
mod announcing;
pub(super) mod appoint_voters;
mod attempt_timers;
pub(super) mod budget_expiry;
mod check_incidents;
mod check_recovery;
pub(super) mod dead_man_switch;
mod duties;
mod fencing;
mod hold_ends;
mod hold_timeouts;
mod incident_steps;
mod job_deadlines;
mod journal_quotes;
mod kept_stories;
mod ladders;
pub mod letter;
mod missed_stops;
pub(super) mod notification_facts;
pub mod notification_groups;
pub mod notification_queue;
mod notification_text;
mod notifications;
pub mod outages;
pub(super) mod proposals;
mod recovery;
pub(super) mod remote_checks;
mod replacing;
mod risk_messages;
mod shared_causes;
mod shared_changes;
mod side_effects;
mod test_message;
mod turns;
mod unhandled;
pub mod update_turns;
mod urgency;
mod verification;
mod worker_choice;

pub use aggregate_checks::Count;
pub(crate) use check_incidents::failure;
pub use job_deadlines::MISSED_AFTER;
pub use test_message::TestMessageError;

use crate::{
    agent::{
        context::AgentContext,
        failure_detector::{minority::Minority, storm_rounds::Storms, suspicion::SuspicionTracker},
        leader::{
            aggregate_checks::LeaderChecks, appoint_voters::VoterChanges,
            budget_expiry::BudgetTimers, dead_man_switch::DeadManSwitch, job_deadlines::Deadlines,
            ladders::FailingLadders, notification_queue::NotificationQueue,
            proposals::PendingProposals, unhandled::UnhandledTimer,
        },
    },
    types::id::PeerId,
};
use attempt_timers::Watch;
use std::time::Duration;

/// The state of the leader's duties. On other hosts, it contains only what `reset` keeps.
#[derive(Debug, Clone, Default)]
pub struct Leader {
    pub(super) suspicions: SuspicionTracker,
    pub(super) notification_queue: NotificationQueue,
    minority: Minority,
    pub(super) storms: Storms,
    pub(super) dead_man_switch: DeadManSwitch,
    job_deadlines: Deadlines,
    /// The timers of attempts and budgets are kept on all hosts, because any voter may become the leader.
    pub(super) watch: Watch,
    pub(super) budget_timers: BudgetTimers,
    pub(super) proposals: PendingProposals,
    leader_checks: LeaderChecks,
    pub(super) voter_changes: VoterChanges,
    failing_ladders: FailingLadders,
    unhandled_timer: UnhandledTimer,
    pub(super) leader_since: Option<Duration>,
    unreported_due: Duration,
    turns: turns::Turns,
    risk_messages: announcing::RiskMessages,
    letter: announcing::LetterTimer,
    pub(super) update_turns: update_turns::UpdateTurns,
}

impl Leader {
    /// Returns how many running hosts this one hears, including itself, and how many there are.
    pub fn reach(&self, context: &AgentContext) -> (usize, usize) {
        self.suspicions.reach(context)
    }

    /// Whether this host hears fewer than half of the running hosts.
    pub fn is_in_minority(&self, context: &AgentContext) -> bool {
        self.suspicions.is_in_minority(context)
    }

    /// Whether gossip or a monitoring host does not hear this host.
    pub fn is_suspected(&self, context: &AgentContext, peer: PeerId) -> bool {
        self.suspicions.is_suspected(context, peer)
    }

    /// Clears the state when this host is not the leader or the term has changed.
    pub(super) fn reset(&mut self) {
        self.suspicions.forget();
        self.minority.rest();
        self.notification_queue.forget();
        self.storms.forget();
        self.dead_man_switch.forget();
        self.job_deadlines.forget();
        self.proposals.under_way.clear();
        self.leader_checks.aggregates.clear();
        self.leader_checks.agentless_hosts.clear();
        self.failing_ladders.ladders.clear();
        self.leader_since = None;
        self.update_turns.forget();
        (self.risk_messages, self.letter) = Default::default();
        self.voter_changes.changing_members = false;
    }

    pub(super) fn next_due(&self) -> Option<Duration> {
        let proposals = self.proposals.under_way.values().map(|way| way.until).min();
        let own = [
            self.suspicions.next_due(),
            self.notification_queue.next_due(),
            self.storms.next_due(),
        ];
        own.into_iter().chain([self.dead_man_switch.next_due(), proposals]).flatten().min()
    }
}
