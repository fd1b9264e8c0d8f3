//! Reads a partition, starting at the offset in the ledger.

use super::{
    Reading, Wait,
    batch::cut,
    client::{Client, Fetched, Partition, Unread},
};
use consensus::ProposeError;
use protocol::{
    document::Begin,
    ledger::stream_offsets::Place,
    record::{Entry, Record},
    types::{refusal::Refusal, stream_batch::Batch},
};
use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};

/// The shortest time between the starts of two entries, unless there is a backlog. So a topic with
/// occasional messages doesn't fill the log.
const APART: Duration = Duration::from_millis(200);

/// A transaction that is open for longer is a problem. By default, a broker aborts it after about
/// 70 seconds.
const TRANSACTION_MAX: Duration = Duration::from_secs(120);

/// How long to wait for the ledger after a batch that may not be committed.
const LOG_AGAIN: Duration = Duration::from_millis(50);

/// Reads a partition until the task is aborted. `is_new` means that the topic is read for the first
/// time.
pub(super) async fn keep(reading: Arc<Reading>, client: Arc<Client>, number: u32, is_new: bool) {
    let mut wait = Wait::default();
    loop {
        let began = Instant::now();
        let Err(why) = follow(&reading, &client, number, is_new).await;
        let troubles = &reading.task.troubles;
        troubles.note(reading.task.agent.log_now(), &reading.stream.name, Some(number), why);
        wait.after(began).await;
    }
}

async fn follow(
    reading: &Reading,
    client: &Client,
    number: u32,
    is_new: bool,
) -> Result<Infallible, String> {
    let (task, stream) = (&reading.task, &reading.stream);
    let partition = client.partition(number).await?;
    let mut blocked_since = None;
    loop {
        let began = Instant::now();
        let Some(from) = place(reading, number).map(|place| place.next) else {
            let next = match stream.begin {
                Begin::Latest if is_new => partition.latest().await?,
                Begin::Latest | Begin::Earliest => partition.earliest().await?,
            };
            let first = Batch::place(stream.name.clone(), stream.topic.clone(), number, next);
            bring(reading, first).await?;
            continue;
        };
        let batches = match partition.fetch(from).await {
            Ok(Fetched { messages, has_committed, has_open_transaction }) => {
                let is_stuck = messages.next == from;
                if is_stuck && has_committed {
                    return Err(format!(
                        "the broker has messages from offset {from} on, but sends none"
                    ));
                }
                blocked_since =
                    (is_stuck && has_open_transaction).then(|| blocked_since.unwrap_or(began));
                cut(reading.empty(number, from), &reading.mapping, messages, || {
                    task.agent.log_now()
                })
            }
            Err(Unread::OutOfRange) => vec![gone(reading, &partition, number).await?],
            Err(Unread::Failed(why)) => return Err(why),
        };
        let is_much = batches.len() > 1;
        for batch in batches {
            if !bring(reading, batch).await? {
                // The ledger has a different offset, so it would refuse the next batches too.
                break;
            }
        }
        if blocked_since.is_some_and(|since| since.elapsed() > TRANSACTION_MAX) {
            let why = format!(
                "an open transaction at offset {from} holds back all later messages: check its producer"
            );
            task.troubles.note(task.agent.log_now(), &stream.name, Some(number), why);
        } else {
            task.troubles.over(&stream.name, Some(number));
        }
        if !is_much {
            tokio::time::sleep(APART.saturating_sub(began.elapsed())).await;
        }
    }
}

fn place(reading: &Reading, number: u32) -> Option<Place> {
    let agent = reading.task.agent.lock();
    agent
        .ledger()
        .whole()?
        .streams()
        .place(&reading.stream.name, &reading.stream.topic, number)
        .cloned()
}

/// Finds where to continue if the broker doesn't have the offset.
///
/// If old messages were deleted, that is the oldest one. If the log is shorter than it was, it was
/// truncated or created again. Then only the messages are new that were written after the last read.
async fn gone(reading: &Reading, partition: &Partition<'_>, number: u32) -> Result<Batch, String> {
    let Place { next: from, read_at, .. } = place(reading, number).unwrap_or_default();
    let (earliest, latest) = (partition.earliest().await?, partition.latest().await?);
    let next = if from < earliest {
        earliest
    } else if from > latest {
        partition
            .first_after(read_at)
            .await?
            .unwrap_or(latest)
            .clamp(earliest, latest.max(earliest))
    } else {
        return Err(format!("the broker has offset {from}, but does not send it"));
    };
    tracing::warn!(
        stream = %reading.stream.name, partition = number, from, next,
        "the broker no longer has this offset; reading continues at the next new message"
    );
    Ok(Batch { next, out_of_range: true, ..reading.empty(number, from) })
}

impl Reading {
    /// An empty batch that starts at `from`.
    pub(super) fn empty(&self, number: u32, from: u64) -> Batch {
        let (name, topic) = (self.stream.name.clone(), self.stream.topic.clone());
        let timed = self.stream.mapping.time.is_some();
        Batch { from: Some(from), timed, ..Batch::place(name, topic, number, from) }
    }
}

/// Commits a batch, and returns whether the log accepted it. If this is unknown, reading continues
/// at the offset in the ledger.
async fn bring(reading: &Reading, batch: Batch) -> Result<bool, String> {
    let task = &reading.task;
    if let Some(why) = &batch.reason {
        tracing::warn!(
            stream = %batch.stream, partition = batch.partition, skipped = batch.skipped, %why,
            "skipped messages that are not valid"
        );
    }
    let term = task.raft.status().term;
    let entry =
        Entry { at: task.agent.log_now(), by: task.me, term, record: Record::Streamed { batch } };
    match task.consensus.propose(entry).await {
        Ok((position, Ok(_))) => {
            crate::control::commit::wait_until(&task.agent, task.applied.subscribe(), position)
                .await;
            Ok(true)
        }
        Ok((position, Err(Refusal::OffsetMoved { .. } | Refusal::StaleTerm { .. }))) => {
            crate::control::commit::wait_until(&task.agent, task.applied.subscribe(), position)
                .await;
            Ok(false)
        }
        Ok((_, Err(refusal))) => Err(refusal.to_string()),
        Err(
            error @ (ProposeError::NotLeader { .. }
            | ProposeError::NoQuorum
            | ProposeError::Unknown { .. }),
        ) => {
            tracing::debug!(%error, "a batch may not be committed");
            tokio::time::sleep(LOG_AGAIN).await;
            Ok(false)
        }
        Err(error @ (ProposeError::TooLarge { .. } | ProposeError::Fatal(_))) => {
            Err(error.to_string())
        }
    }
}
