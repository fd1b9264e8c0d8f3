//! Ladders: an escalation pattern that brings a whole environment back in the right order.
//!
//! Each check belongs to the level that repairs it. When checks fail, the leader first waits until
//! all failures are known. Then it runs the highest level needed and all levels below it, each with
//! its own runbook. The lower levels depend on the higher ones, so they have to be repaired after
//! them. The same ladder can build a new environment from nothing.

use crate::{By, Mode, OnUnknown, Runbook, Selector, Step, runbook::Level};
use protocol_types::{
    id::{Name, PeerId},
    silence::Silence,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Maximum number of steps in one run of a ladder, over all hosts.
pub const PLAN_STEPS_MAX: usize = 2_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ladder {
    pub name: Name,
    pub selector: Selector,
    pub quiesce: Duration,
    pub tries: u32,
    /// Level 1 is the highest and comes first.
    pub levels: Vec<LadderLevel>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LadderLevel {
    pub name: Name,
    pub scope: Scope,
    pub runbook: Name,
    pub checks: BTreeSet<Name>,
    pub host: Option<Silence>,
}

/// How often a level runs: once for the mesh, once per value of a label, or once per host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    Mesh,
    /// Once for each value of this label.
    Group(String),
    Peer,
}

impl Scope {
    /// The scope as operators write it: `mesh`, `group:zone`, `host`.
    pub fn text(&self) -> String {
        match self {
            Self::Mesh => "mesh".to_owned(),
            Self::Group(label) => format!("group:{label}"),
            Self::Peer => "host".to_owned(),
        }
    }
}

impl Ladder {
    /// The number of the level that a check belongs to. Level 1 is the highest.
    pub fn level_of(&self, check: &Name) -> Option<u32> {
        let place = self.levels.iter().position(|level| level.checks.contains(check))?;
        u32::try_from(place).ok()?.checked_add(1)
    }

    /// The number of the level that a silent host needs. A level for the exact kind of silence wins
    /// over a general one.
    pub fn level_of_silence(&self, silence: Silence) -> Option<u32> {
        let place_of =
            |wanted: Silence| self.levels.iter().position(|level| level.host == Some(wanted));
        let place = place_of(silence).or_else(|| place_of(Silence::Silent))?;
        u32::try_from(place).ok()?.checked_add(1)
    }

    pub fn level(&self, number: u32) -> Option<&LadderLevel> {
        self.levels.get(usize::try_from(number).ok()?.checked_sub(1)?)
    }

    /// Builds one runbook from the steps of a level and all levels below it, for these targets.
    ///
    /// Returns `None` if a runbook is missing, if there are no steps, or if there are more than
    /// [`PLAN_STEPS_MAX`].
    pub fn plan(
        &self,
        from: u32,
        targets: &BTreeMap<u32, Vec<PeerId>>,
        runbook: impl Fn(&Name) -> Option<Runbook>,
    ) -> Option<Runbook> {
        let mut plan: Option<Runbook> = None;
        for (number, level) in (1_u32..).zip(&self.levels).filter(|(number, _)| *number >= from) {
            let of_level = runbook(&level.runbook)?;
            let plan = plan.get_or_insert_with(|| Runbook {
                name: self.name.clone(),
                steps: Vec::new(),
                selector: self.selector.clone(),
                sequence: false,
                mode: Mode::Auto,
                ..of_level.clone()
            });
            // The strictest mode of all runbooks applies to the whole run.
            plan.mode = stricter(plan.mode, of_level.mode);
            if of_level.on_unknown == OnUnknown::Ask {
                plan.on_unknown = OnUnknown::Ask;
            }
            plan.cooldown = plan.cooldown.max(of_level.cooldown);
            for target in targets.get(&number).into_iter().flatten() {
                for step in &of_level.steps {
                    plan.steps.push(on_level(step, number, level, &of_level.name, *target));
                }
            }
            if plan.steps.len() > PLAN_STEPS_MAX {
                return None;
            }
        }
        plan.filter(|plan| !plan.steps.is_empty())
    }
}

fn on_level(step: &Step, number: u32, level: &LadderLevel, runbook: &Name, target: PeerId) -> Step {
    let by = match (&level.scope, step.by) {
        // A level for several hosts has no single affected host, so the leader runs its steps.
        (Scope::Mesh | Scope::Group(_), By::Affected) => By::Leader,
        (_, by) => by,
    };
    let level =
        Level { number, name: level.name.clone(), runbook: runbook.clone(), target: Some(target) };
    Step { by, level: Some(level), ..step.clone() }
}

const fn stricter(left: Mode, right: Mode) -> Mode {
    match (left, right) {
        (Mode::Shadow, _) | (_, Mode::Shadow) => Mode::Shadow,
        (Mode::Ask, _) | (_, Mode::Ask) => Mode::Ask,
        (Mode::Auto, Mode::Auto) => Mode::Auto,
    }
}

/// Whether a plan only contains steps from the runbooks of the ladder's levels. This makes sure
/// that only commands written by an operator run.
pub fn is_made_of(
    plan: &Runbook,
    ladder: &Ladder,
    runbook: impl Fn(&Name) -> Option<Runbook>,
) -> bool {
    let runbooks =
        BTreeMap::from_iter(ladder.levels.iter().map(|it| (&it.runbook, runbook(&it.runbook))));
    let written = |name: &Name| runbooks.get(name)?.as_ref();
    let first = plan.steps.first().and_then(|step| step.level.as_ref());
    let collected = first.and_then(|level| written(&level.runbook));
    let evidence = collected.is_some_and(|runbook| runbook.evidence == plan.evidence);
    evidence
        && plan.name == ladder.name
        && plan.steps.iter().all(|step| {
            let Some(level) = &step.level else { return false };
            let meant = ladder.level(level.number);
            meant.is_some_and(|meant| meant.runbook == level.runbook && meant.name == level.name)
                && written(&level.runbook).is_some_and(|runbook| {
                    runbook.steps.iter().any(|own| {
                        let (by, level) = (step.by, step.level.clone());
                        Step { by, level, ..own.clone() } == *step
                    })
                })
        })
}
