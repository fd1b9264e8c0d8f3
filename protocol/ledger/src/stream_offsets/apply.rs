//! Applies batches of messages that were read from event streams.

use crate::{
    Ledger,
    apply::severity,
    outcome::{Context, Effect, Outcome},
    stream_offsets::{PARTITIONS_MAX, is_read},
};
use protocol_types::{
    fault_injection::{self, InjectedBug},
    refusal::Refusal,
    stream_batch::Batch,
};

/// Applies the events of a batch together with its new offset, or neither.
pub(crate) fn take_batch(ledger: &mut Ledger, context: &Context, batch: &Batch) -> Outcome {
    ledger.roster.known(context.by)?;
    let refused = |why: &str| {
        let why = why.to_owned();
        Refusal::BadBatch { stream: batch.stream.clone(), partition: batch.partition, why }
    };
    let document = ledger.documents.stream(&batch.stream);
    let document = document.ok_or_else(|| refused("there is no such stream any more"))?;
    if document.topic != batch.topic {
        return Err(refused("the stream has another topic now"));
    }
    let held = ledger.streams.place(&batch.stream, &batch.topic, batch.partition);
    let held = held.map(|place| place.next);
    if held != batch.from && !fault_injection::is_active(InjectedBug::OffsetNotCompared) {
        return Err(Refusal::OffsetMoved {
            stream: batch.stream.clone(),
            partition: batch.partition,
            held,
            read_from: batch.from,
        });
    }
    if let Some(why) = batch.fault() {
        return Err(refused(why));
    }
    let is_full = held.is_none() && ledger.streams.count(|_, _| true) >= PARTITIONS_MAX;
    if is_full
        && ledger.streams.count(|name, course| is_read(&ledger.documents, name, course))
            >= PARTITIONS_MAX
    {
        return Err(Refusal::TooManyPartitions { most: PARTITIONS_MAX });
    }
    ledger.alerts.take_read(&batch.words, batch.timed, context.at)?;
    severity::weigh_again(ledger, &batch.words, context.at);
    if is_full {
        let documents = &ledger.documents;
        ledger.streams.0.retain(|name, course| is_read(documents, name, course));
    }
    ledger.streams.take(batch, context.at);
    Ok(Effect::Done)
}
