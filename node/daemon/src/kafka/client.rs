//! A Kafka client: lists the partitions of a topic, finds offsets in them, and fetches the messages
//! of committed transactions.

use super::{
    connection::Connection,
    messages::{Batches, Cluster, Fetch, ListOffsets, Metadata, Request},
    record_batches::{self, Messages},
    troubleshooting::{BrokerError, Fault},
};
use crate::kafka::StreamReader;
use parking_lot::Mutex;
use protocol::{document::Stream, types::time::Timestamp};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The time limit for each request to a broker.
const WITHIN: Duration = Duration::from_secs(10);

/// A broker answers one request of a connection at a time, so the partitions share several.
const CONNECTIONS_PER_BROKER: u32 = 8;

/// Why messages were not read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unread {
    /// The offset doesn't exist: the message was deleted, or has never been written.
    #[error("the broker has nothing at this offset")]
    OutOfRange,
    #[error("{0}")]
    Failed(String),
}

/// The address of each partition's leader, if it has one.
pub(super) type Leaders = BTreeMap<u32, Option<String>>;

type Slot = Arc<tokio::sync::Mutex<Option<Connection>>>;

pub(super) struct Client {
    task: Arc<StreamReader>,
    stream: Stream,
    /// By broker and number. Requests for metadata have their own, without a number.
    connections: Mutex<BTreeMap<(String, Option<u32>), Slot>>,
    /// The brokers of the last metadata, with the one that sent it first.
    brokers: Mutex<Vec<String>>,
}

impl Client {
    pub(super) fn new(task: Arc<StreamReader>, stream: Stream) -> Self {
        Self { task, stream, connections: Mutex::default(), brokers: Mutex::default() }
    }

    /// Asks the first broker that answers. Returns `None` if the topic doesn't exist.
    pub(super) async fn leaders(&self) -> Result<Option<Leaders>, String> {
        let mut seen = BTreeSet::new();
        let mut brokers = [self.brokers.lock().clone(), self.stream.brokers.clone()].concat();
        brokers.retain(|broker| seen.insert(broker.clone()));
        let mut first_error = None;
        for broker in brokers {
            match self.leaders_from(&broker).await {
                Ok(leaders) => return Ok(leaders),
                Err(fault) => {
                    first_error
                        .get_or_insert(fault.explained(&self.stream, &format!("asking {broker}")));
                }
            }
        }
        Err(first_error.unwrap_or_default())
    }

    async fn leaders_from(&self, broker: &str) -> Result<Option<Leaders>, Fault> {
        let Cluster { brokers, leaders } =
            self.call((broker, None), &Metadata(&self.stream.topic)).await?;
        *self.brokers.lock() =
            [broker.to_owned()].into_iter().chain(brokers.values().cloned()).collect();
        let leaders = leaders.into_iter().filter_map(|(number, leader)| {
            Some((u32::try_from(number).ok()?, brokers.get(&leader).cloned()))
        });
        Ok(Some(leaders.collect::<Leaders>()).filter(|leaders| !leaders.is_empty()))
    }

    /// Finds the current leader of a partition.
    pub(super) async fn partition(&self, number: u32) -> Result<Partition<'_>, String> {
        let leader = self.leaders().await?.and_then(|mut leaders| leaders.remove(&number));
        let leader = leader.ok_or("the partition does not exist any more")?;
        let leader = leader.ok_or("the partition has no leader")?;
        let index = i32::try_from(number).map_err(|error| error.to_string())?;
        Ok(Partition { client: self, leader, index, slot: number % CONNECTIONS_PER_BROKER })
    }

    async fn call<R: Request>(
        &self,
        (broker, slot): (&str, Option<u32>),
        request: &R,
    ) -> Result<R::Answer, Fault> {
        let slot =
            Arc::clone(self.connections.lock().entry((broker.to_owned(), slot)).or_default());
        let mut slot = slot.lock().await;
        let exchange = async {
            loop {
                let (mut connection, is_old) = match slot.take() {
                    Some(connection) => (connection, true),
                    None => (self.connect(broker).await?, false),
                };
                match connection.call(request).await {
                    // Brokers close idle connections, and those whose login has expired.
                    Err(fault) if is_old && fault.is_closed() => {}
                    Err(fault) => return Err(fault),
                    Ok(answer) => {
                        *slot = Some(connection);
                        return Ok(answer);
                    }
                }
            }
        };
        let late = |_elapsed| Err(Fault::other(format!("no answer within {WITHIN:?}")));
        tokio::time::timeout(WITHIN, exchange).await.unwrap_or_else(late)
    }

    async fn connect(&self, broker: &str) -> Result<Connection, Fault> {
        let mut connection = Connection::open(broker, self.stream.tls.as_ref()).await?;
        if let Some((mechanism, login)) = &self.stream.login {
            let me = self.task.agent.lock().info().name.to_string();
            let none =
                |error| Fault::other(format!("secret \"{}\" on {me}: {error}", login.password));
            let secrets = self.task.secrets.load().map_err(none)?;
            let password = secrets.value(&me, &login.password).map_err(none)?;
            connection.log_in(*mechanism, &login.user, password).await?;
        }
        Ok(connection)
    }
}

/// One partition at its leader. After an error, find its leader again.
pub(super) struct Partition<'a> {
    client: &'a Client,
    leader: String,
    index: i32,
    slot: u32,
}

pub(super) struct Fetched {
    pub(super) messages: Messages,
    /// Whether the broker has committed messages at or after the requested offset.
    pub(super) has_committed: bool,
    /// Whether an open transaction holds messages back.
    pub(super) has_open_transaction: bool,
}

impl Partition<'_> {
    /// The offset of the oldest message that still exists.
    pub(super) async fn earliest(&self) -> Result<u64, String> {
        self.offset(-2).await?.ok_or_else(|| "the broker names no first offset".to_owned())
    }

    /// The offset of the next message, or of the first one in an open transaction.
    pub(super) async fn latest(&self) -> Result<u64, String> {
        self.offset(-1).await?.ok_or_else(|| "the broker names no last offset".to_owned())
    }

    /// The offset of the first message that was written after this time, if there is one.
    pub(super) async fn first_after(&self, time: Timestamp) -> Result<Option<u64>, String> {
        self.offset(i64::try_from(time.millis() + 1).unwrap_or(i64::MAX)).await
    }

    async fn offset(&self, time: i64) -> Result<Option<u64>, String> {
        let Self { client, leader, index, slot } = self;
        let request = ListOffsets { partition: (&client.stream.topic, *index), time };
        let answer = client.call((leader, Some(*slot)), &request).await;
        answer.map_err(|fault| fault.explained(&client.stream, "asking for an offset"))
    }

    /// Fetches messages, starting at an offset. Waits for a while if there are none.
    pub(super) async fn fetch(&self, from: u64) -> Result<Fetched, Unread> {
        let from = i64::try_from(from).map_err(|_large| Unread::OutOfRange)?;
        self.fetch_from(from).await.map_err(|fault| {
            if matches!(fault, Fault::Broker(BrokerError::OUT_OF_RANGE)) {
                Unread::OutOfRange
            } else {
                Unread::Failed(
                    fault.explained(&self.client.stream, &format!("reading offset {from}")),
                )
            }
        })
    }

    async fn fetch_from(&self, from: i64) -> Result<Fetched, Fault> {
        let Self { client, leader, index, slot } = self;
        let request = Fetch { partition: (&client.stream.topic, *index), offset: from };
        let Batches { high_watermark, last_stable, aborted, bytes } =
            client.call((leader, Some(*slot)), &request).await?;
        let messages =
            node_disk::blocking::run_blocking(move || record_batches::read(bytes, from, aborted));
        Ok(Fetched {
            messages: messages.await.map_err(Fault::other)?.map_err(Fault::Other)?,
            has_committed: from < last_stable,
            has_open_transaction: (0..high_watermark).contains(&last_stable),
        })
    }
}
