//! Check dependencies: a failing parent check mutes its children, so that one cause opens one
//! incident. The checks of one service depend on each other without `depends_on`.
//!
//! Each host evaluates this itself, because only it knows when each of its checks ran. When a child
//! turns bad, its parents run immediately, and the child stays muted until all of them have a
//! result. Otherwise the child could open an incident only because it ran first. When a parent
//! recovers, its children run immediately, and their old results stay muted until then.

use super::{CheckScheduler, ScheduledCheck};
use crate::{
    document::spec::ProbeSpec,
    types::{id::Name, verdict::Verdict},
};
use std::{collections::BTreeMap, time::Duration};

/// How soon a parent runs again if it has begun to fail, has no new verdict yet, and a child waits
/// for it.
const ASK_AGAIN: Duration = Duration::from_secs(1);

impl CheckScheduler {
    /// Schedules the checks whose results are needed now: the parents of a child that turned bad,
    /// and the children of a parent that recovered.
    pub(super) fn ask_around(&mut self, mono: Duration) {
        let mut needed: BTreeMap<Name, Duration> = BTreeMap::new();
        for child in self.tracked.values() {
            for parent in child.parents(&self.tracked) {
                if child.waits_for(parent) {
                    // The parent has begun to fail: wait a moment before it runs again.
                    let undecided = parent.began.is_some_and(|began| Some(began) >= child.bad_from);
                    let pause = ASK_AGAIN.min(parent.check.every);
                    let due = if undecided { parent.heard_at + pause } else { mono };
                    let soonest = needed.entry(parent.check.name.clone()).or_insert(due);
                    *soonest = due.min(*soonest);
                }
                if child.is_outdated_by(parent) {
                    needed.insert(child.check.name.clone(), mono);
                }
            }
        }
        for (name, due) in needed {
            if let Some(tracked) = self.tracked.get_mut(&name) {
                tracked.due = tracked.due.min(due);
            }
        }
    }

    /// Updates which check is muted by which parent. Returns whether anything changed.
    pub(super) fn mute(&mut self) -> bool {
        let muted: Vec<(Name, Option<Name>)> = self
            .tracked
            .iter()
            .map(|(name, child)| (name.clone(), child.muted_by(&self.tracked)))
            .collect();
        let mut changed = false;
        for (name, by) in muted {
            if let Some(state) = self.tracked.get_mut(&name).and_then(|child| child.state.as_mut())
                && state.muted_by != by
            {
                state.muted_by = by;
                changed = true;
            }
        }
        changed
    }
}

impl ScheduledCheck {
    fn parents<'a>(&self, all: &'a BTreeMap<Name, Self>) -> impl Iterator<Item = &'a Self> {
        let (service, layer) = (self.details.service.clone(), self.layer());
        let others = (self.bad_from.is_some() && !service.is_empty()).then(|| all.values());
        let below = others
            .into_iter()
            .flatten()
            .filter(move |other| other.details.service == service && other.layer() < layer);
        self.check.depends_on.iter().filter_map(|name| all.get(name)).chain(below)
    }

    /// Among the checks of one service, a lower layer explains a higher one: the unit or container, its
    /// ports, its answers, and its sites.
    fn layer(&self) -> u8 {
        let probe = &self.check.probe;
        if matches!(probe, ProbeSpec::Unit(_) | ProbeSpec::Container(_)) {
            0
        } else if matches!(probe, ProbeSpec::Listener(_)) {
            1
        } else {
            2 + u8::from(matches!(probe, ProbeSpec::Site(_)))
        }
    }

    fn muted_by(&self, all: &BTreeMap<Name, Self>) -> Option<Name> {
        self.bad_from?;
        let explains = |parent: &&Self| {
            let is_down = parent.details.is_starting || parent.details.is_stopped();
            is_down || parent.fails() || self.waits_for(parent) || self.is_outdated_by(parent)
        };
        self.parents(all).find(explains).map(|parent| parent.check.name.clone())
    }

    pub(super) fn fails(&self) -> bool {
        self.state.as_ref().is_some_and(|state| state.verdict == Verdict::Fail)
    }

    /// Whether this check is bad and the parent has had no conclusive result since.
    fn waits_for(&self, parent: &Self) -> bool {
        self.bad_from
            .is_some_and(|bad_from| parent.settled.is_none_or(|settled| settled < bad_from))
    }

    /// Whether this check is bad and has not run since the parent recovered.
    fn is_outdated_by(&self, parent: &Self) -> bool {
        let began = self.began.unwrap_or(Duration::ZERO);
        self.bad_from.is_some() && parent.recovered.is_some_and(|recovered| began < recovered)
    }
}
