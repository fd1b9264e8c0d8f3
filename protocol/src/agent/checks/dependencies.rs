//! Check dependencies: a failing parent check mutes its children, so that one cause opens one
//! incident. The checks of one service depend on each other without `depends_on`. Among these, one
//! without a runbook mutes none that has one, and a runbook without an undo hides no offer of one.
//!
//! Each host evaluates this itself, because only it knows when each of its checks ran. When a child
//! turns bad, its parents run immediately, and the child stays muted until all of them have a
//! result. Otherwise the child could open an incident only because it ran first. When a parent
//! recovers, its children run immediately, and their old results stay muted until then.

use super::{CheckScheduler, ScheduledCheck};
use crate::{
    document::Probe,
    types::{id::Name, verdict::Verdict},
};
use std::{collections::BTreeMap, time::Duration};

/// How soon a parent runs again if it has begun to fail, has no new verdict yet, and a child waits
/// for it.
const ASK_AGAIN: Duration = Duration::from_secs(1);

/// What the documents do if a check fails.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Remedies {
    pub(super) has_repair: bool,
    pub(super) has_undo: bool,
}

impl CheckScheduler {
    /// Records which checks a runbook or a ladder answers. Returns whether that changes what is muted.
    pub(super) fn set_remedies(&mut self, of: impl Fn(&Name) -> Remedies) -> bool {
        self.tracked.iter_mut().for_each(|(name, tracked)| tracked.remedies = of(name));
        self.mute()
    }

    /// Schedules the checks whose results are needed now: the parents of a child that turned bad,
    /// and the children of a parent that recovered.
    pub(super) fn ask_around(&mut self, mono: Duration) {
        let mut needed: BTreeMap<Name, Duration> = BTreeMap::new();
        let family = Family::of(&self.tracked);
        for child in &family.children {
            for parent in family.parents(child) {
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
        let family = Family::of(&self.tracked);
        let is_news = |(child, by): &(&ScheduledCheck, Option<Name>)| {
            child.state.as_ref().is_some_and(|it| it.muted_by != *by)
        };
        let all = family.children.iter().map(|child| (*child, child.muted_by(&family)));
        let muted =
            Vec::from_iter(all.filter(is_news).map(|(child, by)| (child.check.name.clone(), by)));
        for (name, by) in &muted {
            if let Some(state) = self.tracked.get_mut(name).and_then(|child| child.state.as_mut()) {
                state.muted_by.clone_from(by);
            }
        }
        !muted.is_empty()
    }
}

/// Finds the parents of a thousand failing sites without a search for each.
struct Family<'a> {
    all: &'a BTreeMap<Name, ScheduledCheck>,
    /// The checks that are bad or muted.
    children: Vec<&'a ScheduledCheck>,
    /// The checks of their services. A site is no parent.
    by_service: BTreeMap<&'a str, Vec<&'a ScheduledCheck>>,
}

impl<'a> Family<'a> {
    fn of(all: &'a BTreeMap<Name, ScheduledCheck>) -> Self {
        let is_muted =
            |one: &ScheduledCheck| one.state.as_ref().is_some_and(|it| it.muted_by.is_some());
        let children =
            Vec::from_iter(all.values().filter(|one| one.bad_from.is_some() || is_muted(one)));
        let services = children.iter().map(|child| child.details.service.as_str());
        let mut by_service: BTreeMap<_, _> =
            services.filter(|it| !it.is_empty()).map(|it| (it, Vec::new())).collect();
        let others = (!by_service.is_empty()).then(|| all.values()).into_iter().flatten();
        for other in others.filter(|other| !matches!(other.check.probe, Probe::Site(_))) {
            by_service.entry(other.details.service.as_str()).and_modify(|own| own.push(other));
        }
        Self { all, children, by_service }
    }

    fn parents(&self, child: &ScheduledCheck) -> impl Iterator<Item = &'a ScheduledCheck> {
        let others = self.by_service.get(child.details.service.as_str()).into_iter().flatten();
        let below = others
            .copied()
            .filter(|other| other.layer() < child.layer() && !other.would_block_repair_of(child));
        child.check.depends_on.iter().filter_map(|name| self.all.get(name)).chain(below)
    }
}

impl ScheduledCheck {
    /// Among the checks of one service, a lower layer explains a higher one: the unit or container, its
    /// ports, its answers, and its sites and work.
    fn layer(&self) -> u8 {
        let probe = &self.check.probe;
        if matches!(probe, Probe::Unit(_) | Probe::Container(_)) {
            0
        } else if matches!(probe, Probe::Listener(_)) {
            1
        } else {
            2 + u8::from(matches!(probe, Probe::Site(_) | Probe::Work(_)))
        }
    }

    fn would_block_repair_of(&self, child: &Self) -> bool {
        let (own, other) = (self.remedies, child.remedies);
        // Two repairs of one service would disturb each other, but an undo waits for a person.
        let hides_undo = other.has_undo && !own.has_undo && !other.has_repair;
        self.fails() && if own.has_repair { hides_undo } else { other.has_repair }
    }

    fn muted_by(&self, family: &Family<'_>) -> Option<Name> {
        self.bad_from?;
        let explains = |parent: &&Self| {
            let is_down = parent.details.is_starting || parent.details.is_stopped();
            is_down || parent.fails() || self.waits_for(parent) || self.is_outdated_by(parent)
        };
        family.parents(self).find(explains).map(|parent| parent.check.name.clone())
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
