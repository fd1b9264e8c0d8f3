//! The maximum size of each field of a record that a member sends to the leader.
//!
//! Every host stores the log. Without these limits, one faulty or compromised member could fill the
//! memory and the disks of all others. Honest members check the same limits before they send.

use crate::{alerts, incident::CANDIDATES_MAX, jobs};
use protocol_documents::{
    LOCAL_STEPS_MAX,
    bundle::{BUNDLE_BYTES_MAX, MESSAGE_BYTES_MAX, SignedBundle},
};
use protocol_records::{
    Author, Entry, Record,
    budget::{JOURNAL_OUTPUT_BYTES_MAX, Journal},
    local_start::LocalStart,
    proposal::Proposal,
};
use protocol_types::{
    alert::{self, AlertEvent},
    codec,
    health_report::SUMMARY_BYTES_MAX,
    id::{LABEL_BYTES_MAX, LABELS_MAX, PeerId},
    peer_info::PeerInfo,
    refusal::{Refusal, Violation},
};
use std::fmt;

/// Why a record must not be stored.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LimitError {
    #[error("{what} has {found} {unit}, but at most {most} are allowed")]
    TooLarge { what: String, found: usize, unit: &'static str, most: usize },
    #[error("{0}")]
    Invalid(String),
}

/// The maximum length of the version that a host reports.
pub const VERSION_BYTES_MAX: usize = 64;

const CLIENT_BYTES_MAX: usize = 200;

/// The size of an Ed25519 signature.
const SIGNATURE_BYTES: usize = 64;

/// The maximum size of an operator's order. An order for maintenance can name thousands of hosts.
pub const ORDER_BYTES_MAX: usize = 64 << 10;

/// The maximum size of a trust document. It is enough for hundreds of voters and operators.
pub const TRUST_BYTES_MAX: usize = 32 << 10;

/// The maximum number of signatures of documents. Every host verifies all of them.
pub const SIGNATURES_MAX: usize = 64;

/// Checks the size of each field. Records that only the leader writes are not limited here.
///
/// # Errors
/// Which field is too large, its size, and the maximum.
pub fn check_limits(record: &Record) -> Result<(), LimitError> {
    match record {
        Record::PeerStarted { peer } | Record::PeerReplaced { peer, .. } => check_host(peer),
        Record::HostPaused { pause, .. } => {
            pause.validate().map_err(|why| LimitError::Invalid(why.to_string()))
        }
        Record::PeerJoined { peer, vote, .. } => {
            limit("the signature", vote.as_ref().map_or(0, Vec::len), "bytes", 64)?;
            check_host(peer)
        }
        Record::HostRebooted { boot_id, .. } => {
            limit("the boot ID", boot_id.len(), "bytes", BOOT_ID_BYTES_MAX)
        }
        Record::EvidenceTaken { evidence, .. } => {
            limit("the evidence", evidence.keepers.len(), "copies", CANDIDATES_MAX)
        }
        Record::Reported { report, .. } | Record::Operated { report, .. } => {
            limit("the output of the attempt", report.output.len(), "bytes", OUTPUT_BYTES_MAX)
        }
        Record::AlertEventsReceived { words } => {
            limit("the batch", words.len(), "alert events", alerts::WORDS_MAX)?;
            words.iter().try_for_each(check_alert)
        }
        Record::JobEventsReceived { words, .. } => {
            limit("the batch", words.len(), "job events", jobs::WORDS_MAX)?;
            words.iter().try_for_each(|word| {
                word.check_size().map_err(|error| LimitError::Invalid(error.to_string()))
            })
        }
        Record::DocumentsApplied { bundle } => check_documents(bundle),
        Record::TrustChanged { trust } => {
            limit("the trust document", codec::encode(trust).len(), "bytes", TRUST_BYTES_MAX)?;
            limit("the trust document", trust.signatures.len(), "signatures", SIGNATURES_MAX)
        }
        Record::OperatorsChanged { trust, endorsed } => {
            limit(
                "the list of revisions",
                codec::encode(endorsed).len(),
                "bytes",
                BUNDLE_BYTES_MAX,
            )?;
            check_limits(&Record::TrustChanged { trust: trust.clone() })
        }
        Record::Proposed { proposal } => check_limits(&match (**proposal).clone() {
            Proposal::Documents(bundle) => Record::DocumentsApplied { bundle },
            Proposal::Order(order) => Record::Ordered { order },
            Proposal::Trust(trust) => Record::TrustChanged { trust },
        }),
        Record::Ordered { order } => {
            limit("the order", order.reviews.len(), "signatures", SIGNATURES_MAX)?;
            limit("the order", codec::encode(order).len(), "bytes", ORDER_BYTES_MAX)
        }
        Record::BudgetReturned { journal, .. } => journal.as_deref().map_or(Ok(()), check_journal),
        Record::SilenceCreated { silence, client, .. } => {
            limit("the name of the client", client.len(), "bytes", CLIENT_BYTES_MAX)?;
            silence.check().map_err(|error| LimitError::Invalid(error.to_string()))
        }
        Record::SilenceExpired { client, .. } => {
            limit("the name of the client", client.len(), "bytes", CLIENT_BYTES_MAX)
        }
        // All their fields have a fixed size.
        Record::PeerStopped { .. }
        | Record::PeerLeft { .. }
        | Record::Claimed { .. }
        | Record::ReplacementOffered { .. } => Ok(()),
        Record::BudgetRequested { request, .. } => check_plain(&request.check),
        Record::StartedLocally(start) => check_local_start(start),
        // Only the leader writes these.
        Record::Founded(_)
        | Record::Opened { .. }
        | Record::Assigned { .. }
        | Record::Lost { .. }
        | Record::Held { .. }
        | Record::Resolved { .. }
        | Record::HandedOver { .. }
        | Record::Called { .. }
        | Record::Notified { .. }
        | Record::Skipped { .. }
        | Record::Restarted { .. }
        | Record::NotRebooted { .. }
        | Record::Missed { .. }
        | Record::LogKeepalive
        | Record::ClockCorrected { .. }
        | Record::CalledAgain { .. }
        | Record::Streamed { .. }
        | Record::BudgetExpired { .. }
        | Record::Withdrawn { .. }
        | Record::PackagesHeld(_)
        | Record::UpdateProgressed(_)
        | Record::Announced(_)
        | Record::Narrated(_)
        | Record::Answered(_)
        | Record::Rated { .. }
        | Record::Forgotten { .. } => Ok(()),
    }
}

/// Checks what a host reports about itself. Its name is limited by its type.
pub(super) fn check_host(host: &PeerInfo) -> Result<(), LimitError> {
    check_plain(&host.name)?;
    limit("the host", host.labels.len(), "labels", LABELS_MAX)?;
    for (key, value) in &host.labels {
        limit("the key of a label", key.len(), "bytes", LABEL_BYTES_MAX)?;
        limit(format_args!("the value of label {key:?}"), value.len(), "bytes", LABEL_BYTES_MAX)?;
    }
    limit("the signature of the start", host.run.signature.len(), "bytes", SIGNATURE_BYTES)?;
    limit("the version", host.version.len(), "bytes", VERSION_BYTES_MAX)
}

/// Refuses a name that only the result of a check can have.
fn check_plain(name: &protocol_types::id::Name) -> Result<(), LimitError> {
    protocol_types::id::Name::parse(name.as_str())
        .map(drop)
        .map_err(|error| LimitError::Invalid(error.to_string()))
}

pub(super) fn check_local_start(start: &LocalStart) -> Result<(), LimitError> {
    limit("the summary of the check", start.summary.len(), "bytes", SUMMARY_BYTES_MAX)?;
    let output = start.report.as_ref().map_or(0, |report| report.output.len());
    limit("the output of the attempt", output, "bytes", JOURNAL_OUTPUT_BYTES_MAX)
}

pub(super) fn check_journal(journal: &Journal) -> Result<(), LimitError> {
    limit("the summary of the check", journal.summary.len(), "bytes", SUMMARY_BYTES_MAX)?;
    let copies = journal.evidence.as_ref().map_or(0, |evidence| evidence.keepers.len());
    limit("the evidence", copies, "copies", CANDIDATES_MAX)?;
    limit("the journal", journal.reports.len(), "attempts", LOCAL_STEPS_MAX)?;
    journal.reports.iter().try_for_each(|report| {
        limit("the output of the attempt", report.output.len(), "bytes", JOURNAL_OUTPUT_BYTES_MAX)
    })
}

fn check_alert(event: &AlertEvent) -> Result<(), LimitError> {
    let AlertEvent::Fires(fired) = event else { return Ok(()) };
    limit("an alert", fired.labels.len(), "labels", alert::LABELS_MAX)?;
    let bytes: usize = fired.labels.iter().map(|(key, value)| key.len() + value.len()).sum();
    limit("the label set of an alert", bytes, "bytes", alert::LABELS_BYTES_MAX)?;
    limit("the summary of an alert", fired.summary.len(), "bytes", alert::SUMMARY_BYTES_MAX)
}

fn check_documents(signed: &SignedBundle) -> Result<(), LimitError> {
    let sources = signed.bundle.sources.iter();
    let bytes: usize = sources.map(|source| source.file.len() + source.text.len()).sum();
    limit("the set of documents", bytes, "bytes", BUNDLE_BYTES_MAX)?;
    limit("the scope", signed.bundle.terms.scope.to_string().len(), "bytes", MESSAGE_BYTES_MAX)?;
    limit(
        "the list of canary hosts",
        codec::encode(&signed.bundle.canary).len(),
        "bytes",
        ORDER_BYTES_MAX,
    )?;
    limit("the message", signed.bundle.message.len(), "bytes", MESSAGE_BYTES_MAX)?;
    limit("the set of documents", signed.signatures.len(), "signatures", SIGNATURES_MAX)
}

fn limit(
    what: impl fmt::Display,
    found: usize,
    unit: &'static str,
    most: usize,
) -> Result<(), LimitError> {
    if found > most {
        return Err(LimitError::TooLarge { what: what.to_string(), found, unit, most });
    }
    Ok(())
}

/// Checks whether the leader may append a record that another peer sent.
///
/// `from` is the peer that the connection's key identifies. A peer may only report facts about
/// itself. Documents and orders carry the signature of their operator. Only the leader itself makes
/// decisions. No field may be larger than [`check_limits`] allows.
pub fn may_forward(from: PeerId, entry: &Entry) -> Result<(), Refusal> {
    let refused = |why| Err(Refusal::NotAllowed { by: from, why });
    if entry.by != from {
        return refused(Violation::ForeignName);
    }
    match entry.record.author() {
        Author::Anyone | Author::Operators => {}
        Author::Peer(peer) if peer == from => {}
        Author::Peer(_) => return refused(Violation::ForeignFact),
        Author::Founder => return refused(Violation::SecondFounding),
        Author::Leader => return refused(Violation::NotLeader),
    }
    check_limits(&entry.record).or_else(|why| refused(Violation::of(why)))
}

/// The maximum output that is stored per attempt.
pub const OUTPUT_BYTES_MAX: usize = 64 << 10;

/// The maximum length of a boot id. The kernel's boot id has 36 characters.
pub const BOOT_ID_BYTES_MAX: usize = 64;
