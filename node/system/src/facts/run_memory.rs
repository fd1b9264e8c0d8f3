//! The state that a check keeps from one run to the next, such as its place in a log.

use crate::{HostError, HostResult};
use parking_lot::Mutex;
use protocol::document::Check;
use std::{any::Any, collections::BTreeMap, sync::Arc, time::Instant};
use tokio::sync::{OwnedMutexGuard, Semaphore};

/// A thousand checks can wait for one mount. They must leave half of the threads for the log and the repairs.
static THREADS: Semaphore = Semaphore::const_new(256);

#[derive(Debug, Default)]
pub struct RunMemory {
    slots: Mutex<BTreeMap<String, Slot>>,
    /// No slot expires before this time.
    first_end: Mutex<Option<Instant>>,
}

#[derive(Debug)]
struct Slot {
    value: Arc<dyn Any + Send + Sync>,
    until: Instant,
}

impl RunMemory {
    /// Waits until no other run of this check uses the value. A changed check starts anew.
    pub async fn lock<T: Default + Send + 'static>(&self, check: &Check) -> OwnedMutexGuard<T> {
        let value = {
            let mut slots = self.slots.lock();
            let key = format!("{} {} {:?}", check.name, std::any::type_name::<T>(), check.probe);
            let known = slots.remove(&key).and_then(|slot| slot.value.downcast().ok());
            let value: Arc<tokio::sync::Mutex<T>> = known.unwrap_or_default();
            let (until, mut first_end) =
                (Instant::now() + check.stale_after, self.first_end.lock());
            *first_end = Some(first_end.map_or(until, |end| end.min(until)));
            slots.insert(key, Slot { value: value.clone(), until });
            value
        };
        value.lock_owned().await
    }

    /// Runs blocking work with the value. If the kernel hangs, later runs wait without a thread.
    pub async fn blocking<T: Default + Send + 'static, R: Send + 'static>(
        &self,
        check: &Check,
        work: impl FnOnce(&mut T) -> HostResult<R> + Send + 'static,
    ) -> HostResult<R> {
        let mut value = self.lock::<T>(check).await;
        let permit = THREADS.acquire().await.map_err(|_closed| HostError::Stopping)?;
        let done = node_disk::blocking::run_blocking(move || (work(&mut value), permit)).await;
        done?.0
    }

    /// Forgets the checks that no longer run.
    pub fn expire(&self) {
        let now = Instant::now();
        let (mut slots, mut first_end) = (self.slots.lock(), self.first_end.lock());
        if first_end.is_some_and(|end| end <= now) {
            slots.retain(|_, slot| now < slot.until);
            *first_end = slots.values().map(|slot| slot.until).min();
        }
    }
}
