//! Simulated stream topics and their readers. Each agent that believes it leads reads all
//! partitions from the position in its own ledger, and proposes the messages for the log.
//!
//! This is the worst possible reader. It never waits for answers and proposes a batch before the
//! previous one is committed. After a pause, it proposes old batches. The ledger must reject
//! everything that is proposed twice.

use super::{
    event_queue::Event,
    host::{Daemon, EPOCH},
    raft::Client,
    state::World,
};
use crate::invariants::observation::whole;
use crate::invariants::{Flow, MESSAGE};
use protocol::{
    document::Begin,
    fault_injection::{self, InjectedBug},
    record::{Entry, Record},
    types::{
        alert::{Alert, AlertEvent},
        id::{Labels, Name},
        stream_batch::Batch,
    },
};
use std::time::Duration;

const PARTITIONS: u32 = 3;

const LOOKS_EVERY: Duration = Duration::from_millis(250);

/// The maximum time between reading and proposing.
const BRINGS_WITHIN: Duration = Duration::from_millis(150);

/// The pause before a paused reader is checked again.
const HALTED_FOR: Duration = Duration::from_millis(100);

const BATCH_MAX: u64 = 3;

/// The maximum number of batches per read.
const BATCHES_MAX: usize = 2;

impl World<'_> {
    /// Messages start to arrive in a stream's topic at this interval. `None` stops them.
    pub(super) fn messages(&mut self, stream: &Name, every: Option<Duration>) {
        if !self.topics.contains_key(stream) {
            for partition in 0..PARTITIONS {
                self.flows.push(Flow::new(stream.clone(), partition));
            }
            self.after(Duration::ZERO, Event::StreamIsLookedAt(stream.clone()));
        }
        // Messages from before the last start are dropped.
        let began = self.topics.get(stream).map_or(1, |(_, began)| began + 1);
        self.topics.insert(stream.clone(), (every, began));
        if every.is_some() {
            self.after(Duration::ZERO, Event::MessageComes(stream.clone(), began));
        }
        let how = if every.is_some() { "begin to come" } else { "come no more" };
        self.tell("", &format!("messages {how} to stream {stream}"));
    }

    /// A message arrives, and the next one is scheduled. After the faults have ended, there are no
    /// more messages.
    pub(super) fn message_comes(&mut self, stream: Name, began: u32) {
        let topic = self.topics.get(&stream).filter(|topic| topic.1 == began && !self.healed);
        let Some(every) = topic.and_then(|topic| topic.0) else { return };
        let partition = self.random.below(u64::from(PARTITIONS));
        let partition = u32::try_from(partition).unwrap_or(0);
        if let Some(flow) = self.flow(&stream, partition) {
            flow.end += 1;
        }
        self.after(every, Event::MessageComes(stream, began));
    }

    fn flow(&mut self, stream: &Name, partition: u32) -> Option<&mut Flow> {
        self.flows.iter_mut().find(|flow| flow.stream == *stream && flow.partition == partition)
    }

    /// Every agent that believes it leads reads new messages.
    pub(super) fn stream_is_looked_at(&mut self, stream: Name) {
        for peer in self.order.clone() {
            let host = &self.hosts[&peer];
            let leads = host.process.as_ref().is_some_and(|one| one.agent.raft_status().leads);
            if leads && host.is_active() {
                let reader = host.daemon();
                for partition in 0..PARTITIONS {
                    self.read_partition(reader, &stream, partition);
                }
            }
        }
        self.after(LOOKS_EVERY, Event::StreamIsLookedAt(stream));
    }

    fn read_partition(&mut self, reader: Daemon, stream: &Name, partition: u32) {
        let Some(end) = self.flow(stream, partition).map(|flow| flow.end) else { return };
        let Some(process) = &self.hosts[&reader.peer].process else { return };
        let ledger = process.agent.ledger();
        let Some(document) = ledger.documents().stream(stream) else { return };
        let topic = document.topic.clone();
        let place = |next| Batch::place(stream.clone(), topic.clone(), partition, next);
        let held = whole(ledger).streams().place(stream, &topic, partition).map(|place| place.next);
        let batches = match held {
            None => vec![place(match document.begin {
                Begin::Earliest => 0,
                Begin::Latest => end,
            })],
            Some(mut from) => {
                let mut batches = Vec::new();
                while from < end && batches.len() < BATCHES_MAX {
                    let next = end.min(from + 1 + self.random.below(BATCH_MAX));
                    let words =
                        (from..next).filter_map(|offset| word(stream, partition, offset)).collect();
                    batches.push(Batch { from: Some(from), words, ..place(next) });
                    from = next;
                }
                batches
            }
        };
        if !batches.is_empty() {
            let takes = self.random.between(Duration::from_millis(1), BRINGS_WITHIN);
            self.after(takes, Event::StreamWasRead(reader, batches));
        }
    }

    /// Proposes the messages that an agent has read. If the agent is paused, this happens later.
    pub(super) fn stream_was_read(&mut self, reader: Daemon, batches: Vec<Batch>) {
        if !self.is_up(reader) {
            return;
        }
        let host = &self.hosts[&reader.peer];
        if !host.is_active() {
            return self.after(HALTED_FOR, Event::StreamWasRead(reader, batches));
        }
        let term = host.process.as_ref().map_or(0, |process| process.agent.raft_status().term);
        let at = host.log_now(self.time);
        for batch in batches {
            for record in brought(batch) {
                let entry = Entry { at, by: reader.peer, term, record };
                self.propose(reader.peer, entry, Client::Operator);
            }
        }
    }

    /// Called when the log has accepted a batch. The first batch of a partition sets its start.
    pub(crate) fn see_batch(&mut self, batch: &Batch) {
        if batch.from.is_none()
            && let Some(flow) = self.flow(&batch.stream, batch.partition)
        {
            flow.begins = Some(batch.next);
        }
        self.see_words(&batch.words);
    }

    /// Records which stream messages the log has accepted.
    pub(crate) fn see_words(&mut self, words: &[AlertEvent]) {
        if self.flows.is_empty() {
            return;
        }
        for word in words {
            if let Some((stream, partition, offset)) = message(word)
                && let Some(flow) = self.flow(&stream, partition)
            {
                flow.taken.push(offset);
            }
        }
    }
}

fn word(stream: &Name, partition: u32, offset: u64) -> Option<AlertEvent> {
    let labels = [("alertname", stream.to_string()), (MESSAGE, format!("{partition}/{offset}"))];
    let labels: Labels = labels.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
    Alert::new(labels, "", EPOCH, None).ok().map(AlertEvent::Fires)
}

/// Returns the stream, partition and offset of an alert event that comes from a stream message.
fn message(word: &AlertEvent) -> Option<(Name, u32, u64)> {
    let AlertEvent::Fires(alert) = word else { return None };
    let (partition, offset) = alert.labels.get(MESSAGE)?.split_once('/')?;
    let stream = Name::parse(alert.labels.get("alertname")?).ok()?;
    Some((stream, partition.parse().ok()?, offset.parse().ok()?))
}

/// Returns the records to propose for a batch. Without an injected bug, this is a single record.
fn brought(batch: Batch) -> Vec<Record> {
    let apart = |batch: Batch| {
        let words = Record::AlertEventsReceived { words: batch.words.clone() };
        (Record::Streamed { batch: Batch { words: Vec::new(), ..batch } }, words)
    };
    if batch.words.is_empty() {
        vec![Record::Streamed { batch }]
    } else if fault_injection::is_active(InjectedBug::OffsetBeforeWords) {
        let (offset, words) = apart(batch);
        vec![offset, words]
    } else if fault_injection::is_active(InjectedBug::OffsetAfterWords) {
        let (offset, words) = apart(batch);
        vec![words, offset]
    } else {
        vec![Record::Streamed { batch }]
    }
}
