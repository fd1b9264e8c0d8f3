//! Kafka topics as JSON: how far they have been read, and what went wrong.

use crate::{stream_problem::StreamProblem, views::envelope::SCHEMA};
use protocol::{
    agent::Agent,
    document::Stream,
    types::{id::Name, time::Timestamp},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StreamsView {
    pub schema: u32,
    pub streams: Vec<StreamRow>,
    /// The leader.
    pub reader: Option<String>,
    pub reader_answers: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StreamRow {
    pub name: Name,
    pub kind: String,
    pub brokers: Vec<String>,
    pub topic: String,
    pub error: Option<StreamErrorView>,
    pub partitions: Vec<PartitionRow>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct PartitionRow {
    pub partition: u32,
    /// The next one to read.
    pub offset: Option<u64>,
    pub taken: u64,
    pub skipped: u64,
    /// Messages that the broker had deleted before they were read.
    pub lost: u64,
    /// Offset and reason.
    pub last_skipped: Option<String>,
    pub read_at: Option<Timestamp>,
    pub error: Option<StreamErrorView>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StreamErrorView {
    pub since: Timestamp,
    pub why: String,
}

/// Combines the offsets in the ledger with the problems that the leader, which reads the topics,
/// reported. `None` if it didn't answer.
pub fn streams(agent: &Agent, reader: Option<String>, problems: Option<&[StreamProblem]>) -> Value {
    let ledger = agent.ledger();
    let row = |stream: &Stream| {
        // The problem of the whole stream has no partition.
        let problems = problems.unwrap_or_default().iter().filter(|one| one.stream == stream.name);
        let problems: BTreeMap<_, _> = problems
            .map(|one| (one.partition, StreamErrorView { since: one.since, why: one.why.clone() }))
            .collect();
        let offsets = ledger.whole().into_iter().map(|whole| whole.streams());
        let places = offsets.flat_map(|all| all.of(&stream.name, &stream.topic)).map(
            |(partition, place)| {
                let row = PartitionRow {
                    partition,
                    offset: Some(place.next),
                    taken: place.taken,
                    skipped: place.skipped,
                    lost: place.lost,
                    last_skipped: place.reason.clone(),
                    read_at: Some(place.read_at),
                    error: None,
                };
                (partition, row)
            },
        );
        let mut partitions: BTreeMap<_, _> = places.collect();
        for partition in problems.keys().copied().flatten() {
            // A partition that could never be read has a problem, but no offset in the ledger.
            let unread = PartitionRow { partition, ..PartitionRow::default() };
            partitions.entry(partition).or_insert(unread).error =
                problems.get(&Some(partition)).cloned();
        }
        StreamRow {
            name: stream.name.clone(),
            kind: "kafka".to_owned(),
            brokers: stream.brokers.clone(),
            topic: stream.topic.clone(),
            error: problems.get(&None).cloned(),
            partitions: partitions.into_values().collect(),
        }
    };
    let streams = ledger.documents().streams().map(row).collect();
    json!(StreamsView { schema: SCHEMA, streams, reader, reader_answers: problems.is_some() })
}
