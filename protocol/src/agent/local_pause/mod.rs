//! The pauses of this host. They hold its own steps at once, and all others when the log has them.

pub mod holders;
pub(crate) mod state;

use super::{Agent, Output, PendingFact, context::AgentContext};
use crate::{
    ledger::{
        hold_back::{HoldBack, HostHold},
        incident::Incident,
        pauses::rules::paused_at,
    },
    record::{
        Record,
        pause::{Pause, PauseSource},
    },
    types::{
        id::PeerId,
        refusal::{Prohibition, Refusal},
        time::{Now, Timestamp},
    },
};
use std::time::Duration;

/// How many changes wait for a quorum. Older ones are missing in the audit log.
const UNLOGGED_MAX: usize = 32;

/// A pause that begins during an outage hides it only until it is this old.
const HIDDEN_FOR: Duration = Duration::from_secs(180);

impl Agent {
    /// Starts, changes or ends a pause of this host. `left` is the part of it that is not over yet.
    pub fn pause(&mut self, now: Now, pause: Pause, left: Duration) -> Result<(), Refusal> {
        self.context.ledger.check_local_pause()?;
        pause.validate().map_err(|why| Refusal::Forbidden { why: Prohibition::of(why) })?;
        if pause.source == PauseSource::Operator {
            return Err(Refusal::Forbidden { why: Prohibition::UnsignedPause });
        }
        let until = self.context.clock.now(now).plus(left.min(pause.lasts));
        let pauses = &mut self.context.pauses;
        let end = now.mono + left.min(pause.lasts);
        if end > now.mono
            || pauses.active.get(&pause.source).is_some_and(|(_, old)| *old > now.mono)
        {
            pauses.latest.insert(pause.source, (pause.clone(), until));
        }
        pauses.count += 1;
        if pauses.unlogged.len() >= UNLOGGED_MAX {
            pauses.unlogged.pop_front();
        }
        pauses.unlogged.push_back((pauses.count, (pause.clone(), end)));
        pauses.active.insert(pause.source, (pause, end));
        Ok(())
    }

    /// Says whether the manual pause also holds the messages about the services of this host.
    pub const fn set_quiet(&mut self, is_quiet: bool) {
        self.context.pauses.is_quiet = is_quiet;
    }

    /// Whether the log has all pauses of this host.
    pub fn has_logged_pauses(&self) -> bool {
        self.context.pauses.unlogged.is_empty()
    }

    /// The active pauses of a host, with their ends. For this host, the log is not needed.
    pub fn pauses_of(&self, peer: PeerId, now: Now) -> Vec<(&Pause, Timestamp)> {
        if peer == self.context.info.id {
            self.context.own_pauses(now).collect()
        } else {
            self.context.ledger.pauses_of(peer, self.log_now(now)).collect()
        }
    }

    /// The hold-backs of this host. The log may lack its latest pause, or the end of one.
    pub fn hold_backs(&self, now: Now) -> Vec<HostHold> {
        let logged = self.context.ledger.hold_backs(self.context.info.id, self.log_now(now));
        let own = self.context.own_pauses(now).map(HostHold::of_pause);
        logged.filter(|it| it.by != HoldBack::Pause).chain(own).collect()
    }

    /// Sends changes to the log, and runs the checks when a pause ends. Their results may be from
    /// before the work was done.
    pub(super) fn follow_pauses(&mut self, now: Now, out: &mut Vec<Output>) {
        let active = &mut self.context.pauses.active;
        if active.extract_if(.., |_, (_, end)| *end <= now.mono).count() > 0 {
            self.checks.run_failed_now(now.mono);
        }
        self.recheck_in_pause(now);
        self.recheck_after_pause(now);
        if self.context.view.is_quiet(self.context.info.id) != self.context.pauses.is_quiet {
            self.tell(now, out);
        }
        let Some((count, (pause, end))) = self.context.pauses.unlogged.front().cloned() else {
            return;
        };
        let (peer, number) = (self.context.info.id, (self.context.info.generation, count));
        let record = Record::HostPaused { peer, number, pause, left: end.saturating_sub(now.mono) };
        self.forward(now, PendingFact::Pause(count), record, out);
    }
}

impl AgentContext {
    /// Whether a quiet pause holds the messages about this incident, or did so within the time `after`.
    pub(super) fn is_kept_quiet(
        &self,
        incident: &Incident,
        at: Timestamp,
        after: Duration,
    ) -> bool {
        let peer = incident.peer;
        let is_overdue = || {
            let mut calls = incident.notices.iter().filter(|it| it.news.is_call()).peekable();
            let is_reported = calls.peek().is_some() && calls.all(|it| it.done.is_some());
            !is_reported
                && paused_at(&self.ledger, peer) > Some(incident.opened_at)
                && at.since(incident.opened_at) >= HIDDEN_FOR
        };
        self.view.is_quiet(peer)
            && !is_overdue()
            && self.ledger.pauses_of(peer, Timestamp::default()).any(|(pause, end)| {
                pause.source == PauseSource::Manual
                    && at < end.plus(after)
                    && self.ledger.check_pause(incident, peer, (pause, end)).is_err()
            })
    }

    fn own_pauses(&self, now: Now) -> impl Iterator<Item = (&Pause, Timestamp)> {
        let active = self.pauses.active.values().filter(move |(_, end)| now.mono < *end);
        let at = self.clock.now(now);
        let ordered = self
            .ledger
            .pauses_of(self.info.id, at)
            .filter(|(pause, _)| pause.source == PauseSource::Operator);
        active.map(move |(pause, end)| (pause, at.plus(*end - now.mono))).chain(ordered)
    }

    /// The latest pauses of a host that are over, with their ends.
    pub(super) fn ended_pauses(
        &self,
        peer: PeerId,
        at: Timestamp,
    ) -> impl Iterator<Item = (&Pause, Timestamp)> {
        let own = self.pauses.latest.values().filter(move |_| peer == self.info.id);
        let logged = self.ledger.pauses_of(peer, Timestamp::default());
        own.map(|(pause, end)| (pause, *end)).chain(logged).filter(move |(_, end)| *end <= at)
    }

    pub(super) fn check_not_paused(&self, incident: &Incident, now: Now) -> Result<(), Refusal> {
        self.own_pauses(now)
            .try_for_each(|pause| self.ledger.check_pause(incident, self.info.id, pause))
    }
}
