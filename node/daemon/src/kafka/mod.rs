//! Reads alerts from the Kafka topics that documents define. Only the leader reads them.
//!
//! The ledger stores the next offset of each partition together with the events. So a new leader
//! continues at the right message, and a late batch from the old leader is refused because of its
//! offset.
//!
//! Partitions are read independently, one batch at a time. If a batch cannot be committed, only its
//! partition has to wait.

mod batch;
mod client;
mod connection;
mod messages;
mod partition;
pub(crate) mod problem;
mod record_batches;
mod report;
mod troubleshooting;

use crate::{
    cluster::raft_status::RaftView, kafka::problem::Troubles, monitoring::problem_board::Problems,
};
use client::Client;
use consensus::Consensus;
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_events::json_mapping::Mapping;
use node_system::secrets::Secrets;
use protocol::{
    agent::alarms::state::Alarm,
    document::Stream,
    types::id::{Name, PeerId},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::watch, task::JoinSet};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

/// How often to check whether this host is the leader, and which streams exist.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// How often to look for new partitions.
const PARTITIONS_EVERY: Duration = Duration::from_secs(30);

/// How often to look for a topic that doesn't exist yet.
const TOPIC_EVERY: Duration = Duration::from_secs(2);

/// The shortest and the longest wait before a retry.
const AGAIN: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(30));

/// Reads the Kafka topics while this host leads.
pub(crate) struct StreamReader {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) me: PeerId,
    pub(crate) raft: RaftView,
    pub(crate) problems: Problems,
    pub(crate) consensus: Consensus,
    pub(crate) secrets: Secrets,
    pub(crate) troubles: Arc<Troubles>,
    pub(crate) applied: watch::Sender<u64>,
}

/// Reads all streams while this host is the leader, until the agent stops.
pub(crate) async fn run(task: Arc<StreamReader>) {
    let mut readers: BTreeMap<Name, (Stream, AbortOnDropHandle<()>)> = BTreeMap::new();
    let mut group = task.consensus.status();
    loop {
        let waiting = async {
            if readers.is_empty() {
                // After an error, the store has stopped, and no stream is wanted.
                drop(group.wait_for(|group| group.is_leader).await);
            }
            // The agent wakes up for its own tick anyway.
            task.clock
                .tick(if readers.is_empty() { protocol::agent::TICK } else { LOOK_EVERY })
                .await;
        };
        if task.stop.run_until_cancelled(waiting).await.is_none() {
            return;
        }
        let leads = task.raft.status().leads;
        if !leads {
            task.agent.lock().hand_over_alarm(Alarm::StreamStuck);
        }
        // Only a leader with a quorum reads streams.
        let wanted = if leads { streams(&task) } else { BTreeMap::new() };
        readers.retain(|name, (stream, _)| {
            let goes_on = wanted.get(name) == Some(stream);
            if !goes_on {
                tracing::info!(stream = %name, "this host has stopped reading the stream");
                task.troubles.forget(name);
            }
            goes_on
        });
        task.troubles.report(&task);
        for (name, stream) in wanted {
            readers.entry(name).or_insert_with_key(|name| {
                tracing::info!(stream = %name, topic = %stream.topic, "this host leads and reads the stream");
                let reading = tokio::spawn(read(Arc::clone(&task), stream.clone()));
                (stream, AbortOnDropHandle::new(reading))
            });
        }
    }
}

fn streams(task: &StreamReader) -> BTreeMap<Name, Stream> {
    let agent = task.agent.lock();
    let streams = agent.ledger().documents().streams();
    streams.map(|stream| (stream.name.clone(), stream.clone())).collect()
}

struct Reading {
    task: Arc<StreamReader>,
    stream: Stream,
    mapping: Mapping,
}

/// Reads a stream until the task is aborted.
async fn read(task: Arc<StreamReader>, stream: Stream) {
    let mapping = Mapping::from(&stream);
    let reading = Arc::new(Reading { task, stream, mapping });
    let mut wait = Wait::default();
    loop {
        let began = Instant::now();
        let Err(why) = follow(&reading).await;
        reading.task.troubles.note(reading.task.agent.log_now(), &reading.stream.name, None, why);
        wait.after(began).await;
    }
}

/// Reads all partitions of a topic, each in its own task. Returns why it cannot continue.
async fn follow(reading: &Arc<Reading>) -> Result<std::convert::Infallible, String> {
    let (task, stream) = (&reading.task, &reading.stream);
    let client = Arc::new(Client::new(Arc::clone(task), stream.clone()));
    // Dropping the set ends all tasks.
    let mut parts = JoinSet::new();
    let mut known = BTreeSet::new();
    let mut was_missing = false;
    loop {
        // An error here doesn't stop the partitions that are already being read.
        let found = match client.leaders().await {
            Ok(Some(found)) => found,
            Ok(None) => {
                was_missing = known.is_empty();
                // A broker hides a topic from users without permission.
                let hidden = stream.login.as_ref().map_or_else(String::new, |(_, login)| {
                    format!(", or user \"{}\" may not describe and read it", login.user)
                });
                let why = format!("there is no topic \"{}\"{hidden}", stream.topic);
                look_again(reading, why).await;
                continue;
            }
            Err(why) if known.is_empty() && !was_missing => return Err(why),
            Err(why) => {
                look_again(reading, why).await;
                continue;
            }
        };
        task.troubles.over(&stream.name, None);
        // If the topic exists when it is first read, the document says where to start. Topics and
        // partitions that are created later are read from their first message, because all of their
        // messages are new.
        let is_new = !was_missing && !begun(reading);
        for partition in found.into_keys() {
            if known.insert(partition) {
                let (reading, client) = (Arc::clone(reading), Arc::clone(&client));
                parts.spawn(partition::keep(reading, client, partition, is_new));
            }
        }
        tokio::select! {
            () = tokio::time::sleep(PARTITIONS_EVERY) => {}
            Some(Err(error)) = parts.join_next() => {
                return Err(format!("the reader of a partition has failed: {error}"));
            }
        }
    }
}

/// Records why the partitions cannot be listed, and waits before the next attempt.
async fn look_again(reading: &Reading, why: String) {
    reading.task.troubles.note(reading.task.agent.log_now(), &reading.stream.name, None, why);
    tokio::time::sleep(TOPIC_EVERY).await;
}

/// Whether the ledger has an offset in this topic.
fn begun(reading: &Reading) -> bool {
    let agent = reading.task.agent.lock();
    let (stream, whole) = (&reading.stream, agent.ledger().whole());
    whole.is_some_and(|whole| whole.streams().of(&stream.name, &stream.topic).next().is_some())
}

/// Exponential backoff. The wait is short again after an attempt that worked for long enough.
struct Wait(Duration);

impl Default for Wait {
    fn default() -> Self {
        Self(AGAIN.0)
    }
}

impl Wait {
    /// Waits after an attempt that started at `began`.
    async fn after(&mut self, began: Instant) {
        if began.elapsed() > AGAIN.1 {
            self.0 = AGAIN.0;
        }
        tokio::time::sleep(self.0).await;
        self.0 = (self.0 * 2).min(AGAIN.1);
    }
}
