//! Fuzz targets for messages between agents and for their files. Normally only agents write these
//! bytes, but an attacker could, too.

use super::fixture::{Fixture, operation, operator};
use crate::intakes::input::says_why;
use node_actions::evidence::store::{self, TEXT_MAX_BYTES};
use node_setup::join_messages::{JoinAnswer, JoinRequest};
use protocol::{
    anomaly::CheckModels,
    codec,
    document::bundle::SignedBundle,
    formats::report::SignedReport,
    ledger::Ledger,
    record::{
        Entry, Record,
        operator_command::{Order, SignedOrder},
    },
    types::{health_report::REPORT_BYTES_MAX, time::Timestamp},
};
use serde::{Serialize, de::DeserializeOwned};
use std::fmt::Debug;

/// The time at which the entries in the seeds start.
const TIME: Timestamp = Timestamp::from_millis(60_000);

/// Asserts that a decoded value survives encoding and decoding. Returns whether the bytes are
/// valid.
fn travels<T: Serialize + DeserializeOwned + PartialEq + Debug>(bytes: &[u8]) -> bool {
    match codec::decode::<T>(bytes) {
        Ok(value) => {
            let written = codec::encode(&value);
            assert_eq!(codec::decode::<T>(&written).as_ref(), Ok(&value), "it reads back");
            true
        }
        Err(why) => {
            says_why(&why);
            false
        }
    }
}

/// Asserts that decoding and encoding the result a second time changes nothing. Returns whether the
/// bytes are valid.
fn settles(bytes: &[u8], again: impl Fn(&[u8]) -> Option<Vec<u8>>) -> bool {
    let Some(written) = again(bytes) else { return false };
    let twice = again(&written);
    assert!(twice.as_ref() == Some(&written), "what was written is read and written the same");
    true
}

/// A signed report of a peer. Its signature must not be valid for another key.
pub(super) fn report(bytes: &[u8]) -> bool {
    match SignedReport::decode(bytes) {
        Ok(signed) => {
            assert!(u64::try_from(bytes.len()).is_ok_and(|length| length <= REPORT_BYTES_MAX + 1));
            assert_eq!(SignedReport::decode(&signed.encode()).as_ref(), Ok(&signed));
            assert!(!signed.is_by(&[4; 32]), "nobody can sign for this key");
            assert!(!signed.report.is_newer_than(&signed.report));
            let worst = signed.report.worst();
            assert_eq!(worst.is_none(), signed.report.checks.is_empty());
            true
        }
        Err(why) => {
            says_why(&why);
            false
        }
    }
}

/// A gossip message. Whatever it unpacks to, the filter passes on no more than it has received.
pub(super) fn gossip(bytes: &[u8]) -> bool {
    node_daemon::filter_gossip(bytes)
        .inspect(|accepted| assert!(accepted.len() <= bytes.len()))
        .is_some()
}

/// A request to join the mesh, or the answer to it.
pub(super) fn join(bytes: &[u8]) -> bool {
    let request = JoinRequest::decode(bytes).inspect(|request| {
        assert_eq!(JoinRequest::decode(&request.encode()).as_ref(), Ok(request));
    });
    let answer = JoinAnswer::decode(bytes).inspect(|answer| {
        assert_eq!(JoinAnswer::decode(&answer.encode()).as_ref(), Ok(answer));
    });
    request.is_ok() || answer.is_ok()
}

/// Requests between agents, replicated log entries, and learned check models.
pub(super) fn peers(bytes: &[u8]) -> bool {
    let read = node_daemon::MESSAGES.map(|again| settles(bytes, again));
    let check_models = settles(bytes, |bytes| {
        codec::decode::<CheckModels>(bytes).ok().map(|check_models| codec::encode(&check_models))
    });
    read.contains(&true) || check_models
}

/// Messages between Raft members, and their stored state.
pub(super) fn raft(bytes: &[u8]) -> bool {
    consensus::MESSAGES.map(|again| settles(bytes, again)).contains(&true)
}

/// A list of log entries. Orders and documents are signed here, because the log only accepts signed
/// ones.
pub(super) fn log(bytes: &[u8]) -> bool {
    let entries: Vec<Entry> = match codec::decode(bytes) {
        Ok(entries) => entries,
        Err(why) => {
            says_why(&why);
            return false;
        }
    };
    let mut fixture = Fixture::new();
    let mut taken = false;
    for entry in entries.into_iter().take(crate::intakes::input::REQUESTS_MAX) {
        let at = dated(entry.at, &fixture);
        let record = signed(entry.record, &fixture);
        // Limits the term to 1, so that most entries are in the leader's term.
        let entry = Entry { at, term: entry.term.min(1), record, by: entry.by };
        taken |= fixture.apply(&entry).is_ok();
    }
    for incident in fixture.ledger.incidents().values() {
        for (place, attempt) in (1..).zip(&incident.attempts) {
            assert_eq!(attempt.number, place, "attempts are numbered without a gap");
        }
        let scenario = protocol::explain::signal(&fixture.ledger, incident.peer, &incident.trigger);
        assert!(!scenario.is_empty());
        for line in &incident.timeline {
            assert!(!protocol::explain::line(&fixture.ledger, incident, line).is_empty());
        }
    }
    fixture.reads_back();
    taken
}

/// Shifts a past time to the clock of this mesh. Keeps a time in its future.
fn dated(at: Timestamp, fixture: &Fixture) -> Timestamp {
    if at < fixture.now { fixture.now.plus(at.since(TIME)) } else { at }
}

fn signed(record: Record, fixture: &Fixture) -> Record {
    if let Record::Ordered { order: SignedOrder { order, .. } } = record {
        let expires = dated(order.expires, fixture);
        let order = Order { mesh: fixture.mesh_id(), expires, ..order };
        return Record::Ordered { order: order.sign(&operator()) };
    }
    if let Record::DocumentsApplied { bundle: SignedBundle { bundle, .. } } = record {
        let documents = fixture.ledger.documents();
        let mut next = documents.next_bundle(fixture.mesh_id(), bundle.sources);
        next.revision = bundle.revision.clamp(documents.revision(), next.revision);
        return Record::DocumentsApplied { bundle: next.sign(&operator()) };
    }
    record
}

/// A snapshot of the ledger, as sent by a voter or read from disk.
pub(super) fn snapshot(bytes: &[u8]) -> bool {
    travels::<Ledger>(bytes)
}

/// An evidence bundle from another peer. The size of its text is limited.
pub(super) fn evidence(bytes: &[u8]) -> bool {
    let hash = operation(7);
    assert!(store::Bundle::claimed(hash, bytes.to_vec()).is_err(), "it has another hash");
    let bundle = store::Bundle { hash, bytes: bytes.to_vec() };
    assert!(bundle.attachments().iter().flatten().all(|file| file.parts.len() <= 32));
    match bundle.text() {
        Ok(text) => {
            // Each invalid byte becomes a replacement character of three bytes.
            assert!(text.len() <= 3 * TEXT_MAX_BYTES);
            !text.is_empty()
        }
        Err(why) => {
            says_why(&why);
            false
        }
    }
}
