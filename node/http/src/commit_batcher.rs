//! Group commit: writes the events of many requests into one log entry.
//!
//! While an entry is on its way to the leader and back, new events wait for the next one. So a
//! thousand requests per second don't need a thousand entries. Each request gets its own result: a
//! rejected event doesn't fail the other requests in its batch.
//!
//! Alerts are few and are committed immediately. But ten thousand jobs may check in every minute,
//! so entries with pings are half a second apart.

use crate::{
    backend::Backend,
    client::Sender,
    client_quota::{ClientQuota, Share},
    error::ApiError,
};
use parking_lot::Mutex;
use protocol::{
    codec,
    ledger::{alerts, jobs, outcome::Effect},
    record::Record,
    types::{alert, job, refusal::Refusal},
};
use serde::Serialize;
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};

/// How long the leader may take to commit an entry.
const COMMITTED_WITHIN: Duration = Duration::from_secs(5);

/// How many events may wait. Each client has a share of this, and is rejected if it sends more.
const WAITING_MAX: usize = 20_000;

/// What is said if too many wait.
const WAIT: &str = "events wait for the leader";

/// The largest entry. The log accepts much larger ones, but this size is transferred quickly.
const ENTRY_BYTES_MAX: usize = 256 << 10;

/// How long to collect pings for the next entry.
const PINGS_FOR: Duration = Duration::from_millis(500);

/// A type of event that is committed in batches.
pub(crate) trait Gathered: Clone + Serialize + Send + 'static {
    const MOST: usize;

    /// The shortest time between the starts of two entries.
    const APART: Duration;

    /// Removes the events that would change nothing.
    fn news(backend: &dyn Backend, words: Vec<Self>) -> Vec<Self>;

    fn record(words: Vec<Self>) -> Record;
}

impl Gathered for alert::AlertEvent {
    const MOST: usize = alerts::WORDS_MAX;
    const APART: Duration = Duration::ZERO;

    fn news(backend: &dyn Backend, words: Vec<Self>) -> Vec<Self> {
        crate::known_alerts::news(backend, words)
    }

    fn record(words: Vec<Self>) -> Record {
        Record::AlertEventsReceived { words }
    }
}

impl Gathered for job::JobEvent {
    const MOST: usize = jobs::WORDS_MAX;
    const APART: Duration = PINGS_FOR;

    fn news(_backend: &dyn Backend, words: Vec<Self>) -> Vec<Self> {
        words
    }

    fn record(words: Vec<Self>) -> Record {
        Record::JobEventsReceived { words, nonce: Some(rand::random()) }
    }
}

/// The events of a request that waits for its result.
struct Waiting<W> {
    words: Vec<W>,
    bytes: usize,
    share: Share,
    answer: oneshot::Sender<Result<(), ApiError>>,
}

pub(crate) struct CommitBatcher<W> {
    waiting: Mutex<VecDeque<Waiting<W>>>,
    room: ClientQuota,
    more: Notify,
}

impl<W> Default for CommitBatcher<W> {
    fn default() -> Self {
        Self { waiting: Mutex::default(), room: ClientQuota::new(WAITING_MAX), more: Notify::new() }
    }
}

impl<W: Gathered> CommitBatcher<W> {
    /// Commits a client's events, in as many entries as they need. Returns when all are committed.
    /// After an error, the events before the failed entry are committed.
    pub(crate) async fn commit(&self, sender: &Sender, words: Vec<W>) -> Result<(), ApiError> {
        for (piece, bytes) in pieces(words) {
            self.commit_piece(sender, piece, bytes).await?;
        }
        Ok(())
    }

    async fn commit_piece(
        &self,
        sender: &Sender,
        words: Vec<W>,
        bytes: usize,
    ) -> Result<(), ApiError> {
        let (answer, answered) = oneshot::channel();
        let share = self.room.take(sender, words.len());
        let share = share.map_err(|why| ApiError::too_many(WAIT, &why))?;
        self.waiting.lock().push_back(Waiting { words, bytes, share, answer });
        self.more.notify_one();
        let stopping = |_gone| ApiError::uncommitted("the agent is stopping");
        answered.await.map_err(stopping)?
    }

    /// Takes the next requests from the queue, as many as fit into one entry.
    fn next(&self) -> Vec<Waiting<W>> {
        let mut waiting = self.waiting.lock();
        let mut taken: Vec<Waiting<W>> = Vec::new();
        let (mut count, mut bytes) = (0, 0);
        while let Some(first) = waiting.front() {
            count += first.words.len();
            bytes += first.bytes;
            if (count > W::MOST || bytes > ENTRY_BYTES_MAX) && !taken.is_empty() {
                break;
            }
            taken.extend(waiting.pop_front());
        }
        taken
    }

    /// Sends the waiting events to the leader, entry by entry, until the agent stops.
    pub(super) async fn carry(self: Arc<Self>, backend: Arc<dyn Backend>) {
        loop {
            let next = self.next();
            if next.is_empty() {
                tokio::select! {
                    () = backend.stop().cancelled() => return,
                    () = self.more.notified() => continue,
                }
            }
            let began = Instant::now();
            // If a client sends the same event to several hosts, another host may have committed it
            // already.
            let words: Vec<W> = next.iter().flat_map(|one| one.words.iter().cloned()).collect();
            let result = to_log(&*backend, W::news(&*backend, words)).await;
            answer(next, &result);
            // Even a timer that is due waits for the next millisecond.
            if W::APART.is_zero() {
                continue;
            }
            tokio::select! {
                () = backend.stop().cancelled() => return,
                () = tokio::time::sleep_until(began + W::APART) => {}
            }
        }
    }
}

/// Sends each request its own result: the first refusal of its events, or success.
fn answer<W>(asked: Vec<Waiting<W>>, result: &Result<Vec<(u32, Refusal)>, ApiError>) {
    let mut from = 0;
    for one in asked {
        let upto = from + one.words.len();
        let own = |place: u32| usize::try_from(place).is_ok_and(|at| (from..upto).contains(&at));
        let result = match result {
            Err(why) => Err(why.clone()),
            Ok(refused) => match refused.iter().find(|(place, _)| own(*place)) {
                Some((_, refusal)) => Err(refusal.clone().into()),
                None => Ok(()),
            },
        };
        // Free the quota before the answer, so that the client can send its next request
        // immediately.
        drop(one.share);
        drop(one.answer.send(result));
        from = upto;
    }
}

/// Splits events into pieces that fit into one entry each, and returns the pieces with their sizes
/// in bytes. Keeps the order.
fn pieces<W: Gathered>(words: Vec<W>) -> Vec<(Vec<W>, usize)> {
    let mut pieces: Vec<(Vec<W>, usize)> = Vec::new();
    for word in words {
        let size = codec::encode(&word).len();
        match pieces.last_mut() {
            Some((piece, bytes)) if piece.len() < W::MOST && *bytes + size <= ENTRY_BYTES_MAX => {
                piece.push(word);
                *bytes += size;
            }
            Some(_) | None => pieces.push((vec![word], size)),
        }
    }
    pieces
}

/// Commits events in one entry. Returns the refused ones, by their position.
async fn to_log<W: Gathered>(
    backend: &dyn Backend,
    words: Vec<W>,
) -> Result<Vec<(u32, Refusal)>, ApiError> {
    if words.is_empty() {
        return Ok(Vec::new());
    }
    match backend.commit(W::record(words), COMMITTED_WITHIN).await {
        Ok((position, Ok(effect))) => {
            // The client may read the result from this host, or clear the alert next. So wait until
            // this host has applied the entry.
            backend.wait_applied(position).await;
            match effect {
                Effect::PassedOver(refused) => Ok(refused),
                Effect::Done | Effect::Revision(_) | Effect::Opened(_) => Ok(Vec::new()),
            }
        }
        Ok((_, Err(refusal))) => Err(refusal.into()),
        Err(error) => Err(ApiError::uncommitted(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client_quota::QuotaExceeded;
    use protocol::{
        ledger::alerts::WORDS_MAX,
        types::{
            alert::{Alert, AlertEvent},
            time::Timestamp,
        },
    };
    use std::collections::BTreeMap;

    fn words(count: usize) -> Vec<AlertEvent> {
        let one = |number: usize| {
            let labels = BTreeMap::from([("number".to_owned(), number.to_string())]);
            AlertEvent::Fires(Alert::new(labels, "", Timestamp::from_millis(1), None).unwrap())
        };
        (0..count).map(one).collect()
    }

    fn sender(number: u8) -> Sender {
        Sender::at([10, 0, 0, number].into())
    }

    #[tokio::test]
    async fn batch_size_and_number_of_waiting_events_are_limited() {
        let gatherer = Arc::new(CommitBatcher::default());
        for count in [10, 20, WORDS_MAX] {
            let gatherer = Arc::clone(&gatherer);
            drop(tokio::spawn(async move { gatherer.commit(&sender(1), words(count)).await }));
            tokio::task::yield_now().await;
        }
        let refused = gatherer.commit_piece(&sender(2), words(WAITING_MAX), 1).await;
        let why = QuotaExceeded { client: sender(2), used: 0, total: WAITING_MAX };
        assert_eq!(refused, Err(ApiError::too_many(WAIT, &why)));
        let sizes = |taken: Vec<Waiting<AlertEvent>>| {
            taken.iter().map(|one| one.words.len()).collect::<Vec<_>>()
        };
        assert_eq!(sizes(gatherer.next()), [10, 20]);
        assert_eq!(sizes(gatherer.next()), [WORDS_MAX]);
    }

    #[tokio::test]
    async fn client_cannot_use_the_whole_queue() {
        let gatherer = Arc::new(CommitBatcher::default());
        let bring = |number: u8| {
            let gatherer = Arc::clone(&gatherer);
            tokio::spawn(async move { gatherer.commit(&sender(number), words(WORDS_MAX)).await })
        };
        let many: Vec<_> = (0..30).map(|_| bring(1)).collect();
        tokio::task::yield_now().await;
        let mut refused = Vec::new();
        for one in many {
            if one.is_finished() {
                refused.push(one.await.unwrap());
            }
        }
        let why = QuotaExceeded { client: sender(1), used: 10_000, total: WAITING_MAX };
        assert_eq!(refused, vec![Err(ApiError::too_many(WAIT, &why)); 20]);
        let other = bring(2);
        tokio::task::yield_now().await;
        assert!(!other.is_finished(), "it waits for the leader");
        // Answered requests free their quota.
        for _ in 0..10 {
            answer(gatherer.next(), &Ok(Vec::new()));
        }
        let again = bring(1);
        tokio::task::yield_now().await;
        assert!(!again.is_finished());
    }

    #[tokio::test]
    async fn each_request_gets_the_result_of_its_own_events() {
        let refused = |job: &str| Refusal::NoSuchJob { job: job.to_owned() };
        let reported = |result: Result<Vec<(u32, Refusal)>, ApiError>| {
            let (asked, answers): (Vec<_>, Vec<_>) = [1, 3, 2]
                .map(|count| {
                    let (answer, answered) = oneshot::channel();
                    let share = ClientQuota::new(10).take(&sender(1), count).unwrap();
                    (Waiting { words: words(count), bytes: 1, share, answer }, answered)
                })
                .into_iter()
                .unzip();
            answer(asked, &result);
            answers.into_iter().map(|mut one| one.try_recv().unwrap()).collect::<Vec<_>>()
        };
        let no = |job: &str| Err(ApiError::from(refused(job)));
        assert_eq!(reported(Ok(vec![])), [Ok(()), Ok(()), Ok(())]);
        assert_eq!(
            reported(Ok(vec![(2, refused("b")), (3, refused("c")), (5, refused("d"))])),
            [Ok(()), no("b"), no("d")]
        );
        assert_eq!(reported(Ok(vec![(0, refused("a"))])), [no("a"), Ok(()), Ok(())]);
        let lost = ApiError::uncommitted("no leader");
        assert_eq!(reported(Err(lost.clone())), [Err(lost.clone()), Err(lost.clone()), Err(lost)]);
    }

    #[test]
    fn events_too_large_for_one_entry_are_split() {
        let sizes = |words| pieces(words).iter().map(|(piece, _)| piece.len()).collect::<Vec<_>>();
        assert_eq!(sizes(words(2 * WORDS_MAX + 5)), [WORDS_MAX, WORDS_MAX, 5]);
        let large = |number: usize| {
            let labels = BTreeMap::from([
                ("number".to_owned(), number.to_string()),
                ("text".to_owned(), "x".repeat(4_000)),
            ]);
            AlertEvent::Fires(Alert::new(labels, "", Timestamp::from_millis(1), None).unwrap())
        };
        let cut = pieces((0..100).map(large).collect());
        assert!(cut.len() > 1 && cut.iter().all(|(_, bytes)| *bytes <= ENTRY_BYTES_MAX));
        assert_eq!(cut.iter().map(|(piece, _)| piece.len()).sum::<usize>(), 100);
    }
}
