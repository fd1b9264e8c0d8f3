//! Says what the guards of a host may do: hold packages, wait for a turn, and take back a lockout.

use super::{
    Agent,
    leader::{
        notification_facts::Content,
        update_turns::{Turn, TurnRequest},
    },
};
use crate::{
    document::spec::guard::Guard,
    ledger::{
        hold_back::HostHold,
        incident::NotificationKind,
        package_holds::{HOLD_LASTS, PackageHold, rules::review_of},
    },
    record::updates::HoldStage,
    types::{id::PeerId, rendezvous_hash, time::Now},
};
use std::{cmp::Reverse, time::Duration};

/// The clock of the log may lag behind that of the leader.
const CLOCK_MARGIN: Duration = Duration::from_secs(60);

impl Agent {
    /// Whether operators have signed this guard for this host, and its own policy allows it.
    pub fn has_guard(&self, guard: Guard) -> bool {
        let check = self.ledger().guard_of(self.info().id, guard);
        !self.context.policy.observe_only
            && check.is_some_and(|it| self.context.is_signed_check(self.info().id, it))
    }

    /// The holds that this host obeys.
    pub fn own_holds(&self, now: Now) -> Vec<&PackageHold> {
        let at = self.log_now(now);
        let obeys = |hold: &&PackageHold| {
            let is_for_me = match review_of(self.ledger(), hold) {
                Some(review) => review.stage != HoldStage::Retry || hold.peer != self.info().id,
                None => hold.until.since(at) <= HOLD_LASTS + CLOCK_MARGIN,
            };
            is_for_me
                && self.has_guard(Guard::Updates)
                && self.context.services_of(self.info().id).contains(&hold.service)
        };
        self.ledger().package_holds(at).filter(obeys).collect()
    }

    /// `None` unless this host leads.
    pub fn take_turn(&mut self, now: Now, peer: PeerId, request: TurnRequest) -> Option<Turn> {
        let (at, context) = (self.log_now(now), &self.context);
        let leads_for = now.mono.saturating_sub(self.leader.leader_since.unwrap_or(now.mono));
        context.raft_status.leads.then(|| match context.ledger.guard_of(peer, Guard::Updates) {
            Some(_) => self.leader.update_turns.take(context, peer, request, at, leads_for),
            None => Turn::default(),
        })
    }

    /// Whether a person has held the repairs of this host within this time. A lockout may then be a quarantine.
    pub fn is_held_by_person(&self, now: Now, within: Duration) -> bool {
        let (me, at) = (self.info().id, self.log_now(now));
        let ended = self.context.ended_pauses(me, at).filter(|(_, end)| at.since(*end) <= within);
        self.hold_backs(now)
            .into_iter()
            .chain(ended.map(HostHold::of_pause))
            .any(|it| it.is_by_person)
    }

    /// The other hosts, in the order in which they are asked whether they reach this one.
    pub fn neighbors_to_ask(&self) -> Vec<PeerId> {
        let me = self.info().id;
        let mut all = Vec::from_iter(
            self.ledger().roster().running().map(|(peer, _)| peer).filter(|it| *it != me),
        );
        all.sort_by_cached_key(|it| {
            let is_lost =
                self.view().is_alive(*it) == Some(false) || self.context.are_apart(me, *it);
            (is_lost, Reverse(rendezvous_hash::weight(me.bits(), *it)))
        });
        all
    }

    /// Only notifiers that want quotes get the `lines`.
    pub fn tell_of_lockout(&mut self, now: Now, title: &str, text: &str, lines: &str) {
        let (context, host) = (&self.context, &self.context.info.name);
        let documents = context.ledger.documents();
        for notifier in documents.for_the_mesh(&context.labels()) {
            let lines = if documents.quotes(&notifier) { lines } else { "" };
            let content = Content {
                lines: None,
                number: 0,
                news: NotificationKind::Recurring,
                about: "lockout",
                problem: format!("{host}/lockout"),
                title: format!("{host}: {title}"),
                text: format!("{host}: {title}. {text}{lines}"),
                explain: "hearten help lockouts".to_owned(),
            };
            let key = format!("{notifier} {text}");
            self.notes.add_for([notifier].into(), context, now, &key, &content);
        }
    }
}
