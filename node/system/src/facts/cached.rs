//! A cache for a value that is expensive to collect. Concurrent callers share one collection.

use std::{sync::Arc, time::Duration};
use tokio::{sync::Mutex, task::JoinHandle, time::Instant};

/// The latest value and the task that collects a new one.
#[derive(Debug)]
pub(super) struct Shared<T>(Mutex<Slot<T>>);

#[derive(Debug)]
struct Slot<T> {
    known: Option<(Instant, Arc<T>)>,
    /// Stored here and not in the first caller, because that caller may time out.
    under_way: Option<(Instant, JoinHandle<T>)>,
}

impl<T> Default for Shared<T> {
    fn default() -> Self {
        Self(Mutex::new(Slot { known: None, under_way: None }))
    }
}

impl<T: Send + Sync + 'static> Shared<T> {
    /// Returns the cached value if its collection began less than `fresh` ago and not before
    /// `changed`. Otherwise waits for a collection that is running, or starts a new one. Returns
    /// `None` if the collection fails.
    pub(super) async fn get<F: Future<Output = T> + Send + 'static>(
        &self,
        fresh: Duration,
        changed: Option<Instant>,
        collect: impl FnOnce() -> F,
    ) -> Option<Arc<T>> {
        let mut slot = self.0.lock().await;
        let counts = |began: Instant| changed.is_none_or(|changed| began >= changed);
        if let Some((began, known)) = &slot.known
            && counts(*began)
            && began.elapsed() < fresh
        {
            return Some(Arc::clone(known));
        }
        if let Some(found) = slot.finish().await?
            && counts(found.0)
        {
            return Some(found.1);
        }
        slot.under_way = Some((Instant::now(), tokio::spawn(collect())));
        slot.finish().await?.map(|(_, known)| known)
    }
}

impl<T> Slot<T> {
    /// Waits for the running collection, if there is one.
    async fn finish(&mut self) -> Option<Option<(Instant, Arc<T>)>> {
        let Some((began, task)) = &mut self.under_way else { return Some(None) };
        let began = *began;
        let found = task.await;
        self.under_way = None;
        let known = Arc::new(found.ok()?);
        self.known = Some((began, Arc::clone(&known)));
        Some(Some((began, known)))
    }
}
