//! Keeps the answers of hosts for open pages.

use futures::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use node_api::Failure;
use parking_lot::Mutex;
use protocol::{
    history::{Excerpt, Period},
    types::id::{Name, PeerId},
};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

/// How often a page that stays open asks a host.
const PAGE_KEPT_FOR: Duration = Duration::from_secs(5);

/// Bounds the memory for pages, however many are open.
const KEPT_MAX: usize = 128;

pub(crate) type Question = (PeerId, Option<Name>, Period);

type Fetched<A> = Arc<Result<A, Failure>>;

struct Kept<A> {
    asked: Instant,
    answer: Shared<BoxFuture<'static, Fetched<A>>>,
    /// It is shown until the new answer is there.
    earlier: Option<Fetched<A>>,
}

/// The answers for pages, which are rendered every second while they are open.
pub(crate) struct PageCache<Q = Question, A = Vec<Excerpt>>(Mutex<BTreeMap<Q, Kept<A>>>);

impl<Q, A> Default for PageCache<Q, A> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<Q: Ord + Clone, A: Send + Sync + 'static> PageCache<Q, A> {
    /// `None` if the host takes longer than `within`. It is still asked, for the next update of the page.
    pub(crate) async fn answer(
        &self,
        question: Q,
        asking: impl Future<Output = Result<A, Failure>> + Send + 'static,
        within: Duration,
    ) -> Option<Fetched<A>> {
        let (answer, earlier) = {
            let mut all = self.0.lock();
            all.retain(|_, kept| kept.asked.elapsed() < PAGE_KEPT_FOR * 3);
            if all.len() >= KEPT_MAX && !all.contains_key(&question) {
                all.pop_first();
            }
            if all.get(&question).is_none_or(|kept| kept.asked.elapsed() >= PAGE_KEPT_FOR) {
                let earlier =
                    all.get(&question).and_then(|kept| kept.answer.clone().now_or_never());
                let answer = tokio::spawn(asking).map(|asked| {
                    Arc::new(
                        asked.unwrap_or_else(|error| Err(Failure::unavailable(error.to_string()))),
                    )
                });
                all.insert(
                    question.clone(),
                    Kept { asked: Instant::now(), answer: answer.boxed().shared(), earlier },
                );
            }
            all.get(&question).map(|kept| (kept.answer.clone(), kept.earlier.clone()))?
        };
        tokio::time::timeout(within, answer).await.ok().or(earlier)
    }
}
