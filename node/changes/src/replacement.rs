//! Swaps a container of Docker for a new one with its name, together with its guests. Those use its network or
//! its processes, and know it by its ID.
//!
//! The old one is only removed when the new one is complete. A note in the store lets the next agent finish the swap, or
//! bring the old one back.

use crate::{
    engine::{act, ask, inspect, order},
    store::{REPLACING, Store},
};
use node_system::managers::engines::{
    answers::Details,
    definition::Definition,
    docker::{self, Order},
    injected,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, io};

#[derive(Debug, Serialize, Deserialize)]
struct Swap {
    name: String,
    old_id: String,
    old_has_run: bool,
    is_created: bool,
    #[serde(default)]
    stays_stopped: bool,
    #[serde(default)]
    guests: Vec<Self>,
}

/// One container, and the one that takes its place.
#[derive(Debug)]
pub(super) struct Replacement {
    pub(super) old: Details,
    pub(super) definition: Definition,
    /// The name or the ID of the new one's image.
    pub(super) image: String,
    /// The files that go from the old one into the new one.
    pub(super) injected: BTreeSet<String>,
    pub(super) stays_stopped: bool,
}

/// `keep` runs when the old ones have stopped, and can still refuse. This call blocks.
pub(super) fn replace(
    store: &Store,
    (owner, guests): (&Replacement, &[Replacement]),
    keep: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let mut swap = Swap { guests: guests.iter().map(Swap::of).collect(), ..Swap::of(owner) };
    store.save(REPLACING, &Some(&swap))?;
    let stopped = guests.iter().chain([owner]).try_for_each(|it| order(&it.old.id, Order::Stop));
    let created = stopped.and_then(|()| keep()).and_then(|()| {
        let id = owner.create(&owner.definition)?;
        for guest in guests {
            let is_replaced = |it: &str| it == owner.old.id || it == owner.old.name();
            let definition = guest.definition.clone();
            guest.create(&definition.with_owners(|_, it| is_replaced(it).then(|| id.clone())))?;
        }
        swap.is_created = true;
        store.save(REPLACING, &Some(&swap))
    });
    created.and(finish(store))
}

impl Replacement {
    /// Returns the ID of the new one.
    fn create(&self, definition: &Definition) -> io::Result<String> {
        let (name, old) = (self.old.name(), self.old.id.as_str());
        order(old, Order::Rename(&format!("{name}-undone-{old:.12}")))?;
        act(definition.create(name, &self.image, self.stays_stopped))?;
        let new = inspect(name)?.id;
        self.injected.iter().try_for_each(|path| act(injected::copy(path, [old, &new])))?;
        Ok(new)
    }
}

/// Ends the swap in the store, if there is one. This call blocks.
pub(super) fn finish(store: &Store) -> io::Result<()> {
    let Some(swap) = store.load::<Option<Swap>>(REPLACING) else { return Ok(()) };
    act(docker::wake())?;
    let end = if swap.is_created { Swap::start_new } else { Swap::bring_back };
    // A failure of one must not leave the others halfway.
    let ended = swap.guests.iter().map(end).fold(end(&swap), Result::and);
    ended.and(store.remove(REPLACING))
}

impl Swap {
    fn of(one: &Replacement) -> Self {
        Self {
            name: one.old.name().to_owned(),
            old_id: one.old.id.clone(),
            old_has_run: ["running", "restarting"].contains(&one.old.state.status.as_str()),
            is_created: false,
            stays_stopped: one.stays_stopped,
            guests: Vec::new(),
        }
    }

    fn start_new(&self) -> io::Result<()> {
        let removed = ask(docker::container(&self.old_id))
            .and_then(|old| old.map_or(Ok(()), |it| order(&it.id, Order::Remove)));
        if self.stays_stopped {
            return removed;
        }
        // A guest can't start while its owner is down. The undo of that owner starts it.
        let is_down = |owner: &str| inspect(owner).is_ok_and(|it| !it.runs());
        match order(&self.name, Order::Start) {
            Err(_) if inspect(&self.name)?.owners().any(is_down) => removed,
            started => started.and(removed),
        }
    }

    /// Its stop may still be under way.
    fn bring_back(&self) -> io::Result<()> {
        order(&self.old_id, Order::Stop)?;
        let holder = ask(docker::container(&self.name))?;
        if holder.as_ref().is_none_or(|it| it.id != self.old_id) {
            // One that has run is not ours: a person has deployed meanwhile.
            if let Some(new) = holder.filter(|it| it.state.status == "created") {
                order(&new.id, Order::Remove)?;
            }
            order(&self.old_id, Order::Rename(&self.name))?;
        }
        if self.old_has_run { order(&self.old_id, Order::Start) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn swap_of_release_0_5_0_is_finished_with_a_start() {
        let stored = r#"{"name":"app","old_id":"3f","old_has_run":true,"is_created":true}"#;
        let swap: Swap = serde_json::from_str(stored).unwrap();
        assert!(swap.is_created && !swap.stays_stopped && swap.guests.is_empty());
    }
}
