//! The one gate for all undos. It is passed before the question, after the approval, and before a tool runs.

use crate::{
    checkout, databases, exact_files, images, lookup::Lookup, owners, packages, release_link,
    renames, store::Store,
};
use node_system::facts::service_memory::wall_clock;
use protocol_changes::{Kind, Obstacle, Plan, Undo, other_path};
use std::collections::BTreeSet;

/// Computes all that would change or vanish, and fails if anything would be lost. This call blocks.
pub(super) fn plan(store: &Store, undo: &Undo) -> Result<Plan, Obstacle> {
    let plan = match undo.kind() {
        _ if other_path(undo).is_some() && renames::is_due(undo) => Plan::default(),
        _ if other_path(undo).is_some() => {
            return Err(Obstacle::Inexact(format!("{} has changed again", undo.path)));
        }
        Some(Kind::Package) => packages::plan(store, std::slice::from_ref(undo))?,
        Some(Kind::Image) => images::plan(store, undo)?,
        Some(Kind::Commit) => checkout::plan(undo)?.0,
        _ if !exact_files::is_possible(store, undo) => {
            return Err(Obstacle::Inexact(format!(
                "{} can't be put back exactly as it was",
                undo.path
            )));
        }
        _ => checkout::refuse_part_of_commit(undo).and_then(|()| release_link::plan(undo))?,
    };
    if plan.effects.is_empty() { Ok(plan) } else { plan.without_loss(&store.services()) }
}

/// The same for a whole undo. This call blocks.
pub(super) fn plan_all(store: &Store, all: &[Undo]) -> Result<Plan, Obstacle> {
    store.outdated_for(all)?;
    databases::check_room(store, &databases_of(store, all))?;
    all.iter().try_for_each(|undo| owners::refuse_guess(store, undo, all))?;
    let (packages, others): (Vec<Undo>, Vec<Undo>) =
        all.iter().cloned().partition(|it| it.kind() == Some(Kind::Package));
    let mut whole =
        if packages.is_empty() { Plan::default() } else { plan_packages(store, &packages)? };
    for undo in &others {
        whole.merge(plan(store, undo)?);
    }
    whole.passwords.extend(all.iter().flat_map(|it| store.found_passwords(it)));
    Ok(whole)
}

/// This call blocks.
pub(super) fn databases_of(store: &Store, all: &[Undo]) -> BTreeSet<String> {
    let services = store.services();
    protocol_changes::databases_of(all, &services, &Lookup(store, &services))
}

/// They need each other, so they only go back together. This call blocks.
pub(super) fn plan_packages(store: &Store, all: &[Undo]) -> Result<Plan, Obstacle> {
    packages::plan(store, all)?.without_loss(&store.services())
}

/// The same for a question. This call blocks.
pub(super) fn plan_offer(store: &Store, all: &[Undo]) -> Result<Plan, Obstacle> {
    if store.memory().ask(|it| it.is_useless(all, wall_clock())) {
        return Err(Obstacle::HasNotHelped);
    }
    plan_all(store, all).inspect_err(|why| tracing::info!(%why, "a change can't be taken back"))
}

/// Says why this undo must not run. This call blocks.
pub fn check_undo(store: &Store, all: &[Undo]) -> Result<(), Obstacle> {
    plan_all(store, all).map(drop)
}
