//! Sends one message about each new weakness.
//!
//! All hosts that gossip follow the weaknesses, and the leader sends. So a new leader repeats nothing. Neither does
//! a restarted agent, because it takes what it finds as known.

use super::WeaknessKind;
use crate::{
    agent::{context::AgentContext, leader::notification_facts::Content, notes::Notes},
    ledger::incident::NotificationKind,
    types::time::Now,
};
use std::{collections::BTreeMap, time::Duration};

const LOOKS_EVERY: Duration = Duration::from_secs(1);

/// A host that restarts takes a moment to report again what it lacks.
const OVER_AFTER: Duration = Duration::from_secs(60);

/// Gossip may never report a host that is down.
const REPORTS_WITHIN: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct ProtectionWatch {
    next_look: Duration,
    first_try: Option<Duration>,
    has_looked: bool,
    known: BTreeMap<WeaknessKind, Seen>,
}

#[derive(Debug, Clone)]
struct Seen {
    /// `None` if people know of it.
    message_at: Option<Duration>,
    latest: Duration,
}

/// How long it has to last. An operator may be about to give the vote to another host.
const fn grace(kind: &WeaknessKind) -> Duration {
    Duration::from_secs(match kind {
        WeaknessKind::Voters | WeaknessKind::Paths => 60,
        WeaknessKind::Secret(_) => 5,
    })
}

impl ProtectionWatch {
    pub(in crate::agent) fn look(&mut self, context: &AgentContext, now: Now, notes: &mut Notes) {
        if now.mono < self.next_look {
            return;
        }
        self.next_look = now.mono + LOOKS_EVERY;
        if !context.has_quorum() || !(self.has_looked || self.is_informed(context, now)) {
            return;
        }
        let weaknesses = context.weaknesses(context.clock.now(now));
        self.known.retain(|kind, seen| {
            weaknesses.iter().any(|one| one.kind == *kind)
                || (seen.message_at.is_none() && now.mono < seen.latest + OVER_AFTER)
        });
        for weakness in weaknesses {
            let message_at = self.has_looked.then(|| now.mono + grace(&weakness.kind));
            let seen = self
                .known
                .entry(weakness.kind.clone())
                .or_insert(Seen { message_at, latest: now.mono });
            seen.latest = now.mono;
            if seen.message_at.take_if(|at| now.mono >= *at).is_some() && context.raft_status.leads
            {
                let title = "the mesh is less protected".to_owned();
                let problem = match &weakness.kind {
                    WeaknessKind::Voters => "protection/voters".to_owned(),
                    WeaknessKind::Paths => "protection/paths".to_owned(),
                    WeaknessKind::Secret(notifier) => format!("protection/secret/{notifier}"),
                };
                let content = Content {
                    lines: None,
                    number: 0,
                    news: NotificationKind::Called,
                    about: "protection",
                    problem,
                    text: format!("{title}: {weakness}."),
                    title,
                    explain: "hearten doctor".to_owned(),
                };
                notes.add(context, now, &content.text, &content);
            }
        }
        self.has_looked = true;
    }

    fn is_informed(&mut self, context: &AgentContext, now: Now) -> bool {
        now.mono >= *self.first_try.get_or_insert(now.mono) + REPORTS_WITHIN
            || context
                .gossiping_members()
                .iter()
                .all(|(peer, _)| context.view.report(*peer).is_some())
    }
}
