//! Swaps a container of Docker for a new one with its name.
//!
//! The old one is only removed when the new one is complete. A note in the store lets the next agent finish the swap, or
//! bring the old one back.

use super::{
    access::Writer,
    store::{REPLACING, Store},
};
use crate::managers::engines::{ContainerError, answers::Details, definition::Definition};
use serde::{Deserialize, Serialize};
use std::{io, time::Duration};

const ASK_SECONDS: u32 = 20;
const ACT_SECONDS: u32 = 300;

#[derive(Debug, Serialize, Deserialize)]
struct Swap {
    name: String,
    old_id: String,
    old_has_run: bool,
    is_created: bool,
}

/// This call blocks.
pub(super) fn docker(words: &[&str]) -> io::Result<String> {
    Writer::Agent.output(ASK_SECONDS, &[&["docker"], words].concat())
}

pub(super) fn act(words: &[&str]) -> io::Result<()> {
    Writer::Agent.output(ACT_SECONDS, &[&["docker"], words].concat()).map(drop)
}

/// Only for a thread of `run_blocking`.
pub(super) fn wait_for<T>(
    request: impl Future<Output = Result<T, ContainerError>>,
) -> io::Result<T> {
    let runtime = tokio::runtime::Handle::try_current().map_err(io::Error::other)?;
    let limited =
        async { tokio::time::timeout(Duration::from_secs(ACT_SECONDS.into()), request).await };
    runtime.block_on(limited)?.map_err(io::Error::other)
}

/// This call blocks.
pub(super) fn commit(id: &str, image: &str) -> io::Result<()> {
    act(&["commit", id, image])
}

/// `keep` runs when the old one has stopped, and can still refuse. This call blocks.
pub(super) fn replace(
    store: &Store,
    (name, old): (&str, &Details),
    keep: impl FnOnce() -> io::Result<()>,
    (definition, image): (&Definition, &str),
) -> io::Result<()> {
    let old_has_run = ["running", "restarting"].contains(&old.state.status.as_str());
    let mut swap =
        Swap { name: name.to_owned(), old_id: old.id.clone(), old_has_run, is_created: false };
    store.save(REPLACING, &Some(&swap))?;
    let created = act(&["stop", &old.id]).and_then(|()| keep()).and_then(|()| {
        docker(&["rename", &old.id, &format!("{name}-undone-{:.12}", old.id)])?;
        wait_for(definition.create(name, image))?;
        swap.is_created = true;
        store.save(REPLACING, &Some(&swap))
    });
    created.and(finish(store))
}

/// Ends the swap in the store, if there is one. This call blocks.
pub(super) fn finish(store: &Store) -> io::Result<()> {
    let Some(swap) = store.load::<Option<Swap>>(REPLACING) else { return Ok(()) };
    let ended = if swap.is_created { swap.start_new() } else { swap.bring_back() };
    ended.and(store.remove(REPLACING))
}

/// `None` if there is no such container.
fn field(container: &str, name: &str) -> Option<String> {
    let found = docker(&["container", "inspect", &format!("--format={{{{.{name}}}}}"), container]);
    Some(found.ok()?.trim().to_owned())
}

impl Swap {
    fn start_new(&self) -> io::Result<()> {
        let removed = field(&self.old_id, "Id").map_or(Ok(()), |id| act(&["rm", &id]));
        act(&["start", &self.name]).and(removed)
    }

    /// Its stop may still be under way.
    fn bring_back(&self) -> io::Result<()> {
        act(&["stop", &self.old_id])?;
        let holder = field(&self.name, "Id");
        if holder.as_ref() != Some(&self.old_id) {
            // One that has run is not ours: a person has deployed meanwhile.
            if let Some(new) =
                holder.filter(|it| field(it, "State.Status").as_deref() == Some("created"))
            {
                act(&["rm", &new])?;
            }
            docker(&["rename", &self.old_id, &self.name])?;
        }
        if self.old_has_run { act(&["start", &self.old_id]) } else { Ok(()) }
    }
}
