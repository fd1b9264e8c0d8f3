//! Steps down as Raft leader when this host hears fewer than half of the hosts.
//!
//! Such a leader may still reach a majority of the few voters, so Raft keeps it. But it cannot
//! judge which hosts are down, and another voter may see more. While this lasts, it opens no
//! incidents about silent hosts, and it lets another voter try. If the next leader also hears only
//! a minority, the hosts or the network are really down. Each leader therefore steps down once and
//! then stays leader for a while.
//!
//! A leader also steps down for a voter that reaches more hosts, because it can't repair those that it misses.

use crate::{
    agent::{Output, context::AgentContext, failure_detector::suspicion::SuspicionTracker},
    types::time::Now,
};
use std::time::Duration;

/// How long the minority must last. Elections and waves of restarts are shorter.
const LASTS: Duration = Duration::from_secs(2);

/// How long a leader does not step down again.
const NOT_AGAIN: Duration = Duration::from_secs(300);

const MAKES_WAY_PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// The smallest mesh for which this rule applies.
const PEERS_MIN: usize = 3;

/// Since when this leader has heard only a minority, and when it last stepped down.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::agent) struct Minority {
    pub(crate) since: Option<Duration>,
    pub(crate) stepped_down: Option<Duration>,
    /// When it may next step down for a better voter, and how often it has done so.
    makes_way: (Duration, u32),
}

impl Minority {
    /// Resets the state when this host is not the leader, but keeps the time at which it last
    /// stepped down.
    pub(crate) const fn rest(&mut self) {
        self.since = None;
    }

    /// The pauses grow, because the better voter may never win.
    fn make_way(&mut self, context: &AgentContext, now: Now, out: &mut Vec<Output>) {
        let (due, times) = &mut self.makes_way;
        if now.mono < *due {
            return;
        }
        // After a calm hour, this is a new matter.
        *times *= u32::from(now.mono < *due + MAKES_WAY_PAUSE_MAX);
        *due = now.mono + LASTS;
        if let Some(better) = context.better_leader() {
            *times += 1;
            *due = now.mono + (LASTS * 2_u32.saturating_pow(*times)).min(MAKES_WAY_PAUSE_MAX);
            let why = format!("{} reaches more hosts", context.ledger.roster().name(better));
            out.push(Output::StepDown { why });
        }
    }

    /// Steps down after leading only a minority for [`LASTS`].
    pub(crate) fn step_down(
        &mut self,
        suspicions: &SuspicionTracker,
        context: &mut AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        if !suspicions.is_in_minority(context) {
            self.since = None;
            return self.make_way(context, now, out);
        }
        let since = *self.since.get_or_insert(now.mono);
        let lasted = now.mono >= since + LASTS;
        let again = self.stepped_down.is_none_or(|at| now.mono >= at + NOT_AGAIN);
        let others_vote = context.raft_status.voters.len() > 1;
        if lasted && again && others_vote {
            self.stepped_down = Some(now.mono);
            let (heard, all) = suspicions.reach(context);
            let why = format!("it hears only {heard} of {all} hosts");
            context.self_health.begin(now.mono, why.clone());
            out.push(Output::StepDown { why });
        }
    }
}

impl SuspicionTracker {
    /// Returns how many running hosts this one hears, including itself, and how many there are.
    pub(in crate::agent) fn reach(&self, context: &AgentContext) -> (usize, usize) {
        let roster = context.ledger.roster();
        let running = context.expected().count;
        // A host that has just joined counts as heard, because nothing is known about it yet.
        let in_question = self.in_question(context);
        let unheard = in_question
            .iter()
            .filter(|peer| roster.is_running(**peer) && self.is_suspected(context, **peer));
        (running - unheard.count(), running)
    }

    /// Whether this host hears fewer than half of the running hosts.
    pub(in crate::agent) fn is_in_minority(&self, context: &AgentContext) -> bool {
        let (heard, all) = self.reach(context);
        all >= PEERS_MIN && heard * 2 < all
    }
}
