//! Refusals: why the ledger rejects a record, or why a repair is on hold. Each one has a code, its
//! facts and a message for operators.

mod code;
mod reasons;
pub mod trust;

pub use reasons::{DocumentFault, Prohibition, REPAIRS_ARE_OFF, Violation};

use crate::{
    alert::AlertId,
    document_key::DocumentKey,
    id::{IncidentId, Name, PeerId},
    refusal::trust::TrustError,
    text::counted,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// Why the ledger rejects a record, or why an incident is on hold.
///
/// Refusals are stored and sent, so add new variants only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    #[error("this mesh already exists")]
    AlreadyFounded,
    #[error("the mesh is not founded yet")]
    NotFounded,
    #[error("decided in term {decided} but appended in term {appended}: a newer leader decides")]
    StaleTerm { decided: u64, appended: u64 },
    #[error("{by} may not write this: {why}")]
    NotAllowed { by: PeerId, why: Violation },
    #[error("there is no host {peer} in this mesh")]
    UnknownPeer { peer: String },
    #[error("the host id {id} is taken; join again")]
    IdTaken { id: PeerId },
    #[error(
        "the name \"{name}\" is taken by another host: choose another --name; only if that host is lost for good, `hearten host remove {name}` frees it"
    )]
    NameTaken { name: Name },
    /// The token was never created in this mesh, or it was used up and deleted.
    #[error("this mesh does not know the token: make a new one with `hearten token create`")]
    TokenUnknown,
    #[error("the token expired at {expired}: make a new one with `hearten token create`")]
    TokenExpired { expired: Timestamp },
    #[error("the token has been used already: make a new one with `hearten token create`")]
    TokenUsed,
    #[error("the token only lets in a host named \"{bound_to}\"")]
    TokenBound { bound_to: Name },
    #[error(
        "the documents changed meanwhile: this was made for revision {base}, the mesh is at {current}; look at `hearten document history` and apply again"
    )]
    RevisionConflict { base: u64, current: u64 },
    #[error("not signed by an operator of this mesh: {valid} of {needed} valid signatures")]
    NotSigned { valid: u32, needed: u32 },
    #[error("{problem}")]
    InvalidDocuments { problem: DocumentFault },
    #[error("there is no incident {incident}")]
    UnknownIncident { incident: IncidentId },
    #[error(
        "{incident} is already open for this problem: see `hearten incident explain {incident}`"
    )]
    AlreadyOpen { incident: IncidentId },
    #[error("{incident} is closed")]
    IncidentOver { incident: IncidentId },
    #[error("the state of {incident} does not allow this: {why}")]
    WrongState { incident: IncidentId, why: String },
    #[error("attempt {attempt} of {incident} is not the next one ({expected})")]
    AttemptOutOfOrder { incident: IncidentId, attempt: u32, expected: u32 },
    #[error("attempt {attempt} of {incident} may still act until {until}")]
    AttemptUnderWay { incident: IncidentId, attempt: u32, until: Timestamp },
    #[error(
        "cooldown: runbook \"{runbook}\" has already repaired this target; it can run again at {until}"
    )]
    CoolDown { runbook: Name, until: Timestamp },
    #[error("blast radius: {} running {scope}, the limit is {limit}", repairs_are(*in_flight))]
    BlastRadius {
        /// What is counted: `in the mesh`, `of runbook "x"`, `with role=web`.
        scope: String,
        limit: u32,
        in_flight: u32,
    },
    #[error(
        "blast radius: {in_flight} of {of} hosts {scope} are under repair, the limit is {limit} ({share_percent} %)"
    )]
    Share {
        /// Which peers are counted: `that this runbook is for`, `with role=web`.
        scope: String,
        /// The limit as a number of hosts.
        limit: u32,
        /// The limit as the operator wrote it.
        share_percent: u32,
        in_flight: u32,
        of: u32,
    },
    #[error("frozen since {since}: {reason}; run `hearten unfreeze` to allow repairs again")]
    Frozen { since: Timestamp, reason: String },
    #[error("settling: nothing acts on this target until {until}")]
    Settling { until: Timestamp },
    #[error("evidence is being taken; the first step waits for it, until {until} at the latest")]
    AwaitingEvidence { until: Timestamp },
    #[error("no runbook answers this trigger")]
    NoRunbook,
    #[error("no host can run the step: {why}")]
    NoWorker { why: String },
    #[error(
        "attempt {attempt} has an unknown outcome, so a person has to decide: check the host, then run `hearten incident close {incident} --reason …`"
    )]
    UnknownOutcome { incident: IncidentId, attempt: u32 },
    #[error(
        "silence not confirmed: {} saw it, but {needed} are needed, including the leader; {alive} saw a sign of life", counted(*agreeing, "host")
    )]
    NotAttested {
        agreeing: u32,
        needed: u32,
        /// Number of witnesses that saw a sign of life. One is enough to reject the silence.
        alive: u32,
    },
    #[error("too late: the step had to start by {start_by}")]
    TooLate { start_by: Timestamp },
    #[error("the assignment does not match the documents: {why}")]
    Misassigned { why: String },
    #[error("there is no document {key}")]
    UnknownDocument { key: DocumentKey },
    #[error("this host's own policy forbids it: {why}")]
    LocalPolicy { why: String },
    /// Also used if the order is for another mesh.
    #[error("the order is not signed by an operator of this mesh")]
    OrderNotSigned,
    #[error("the order expired at {expired}: check this host's clock and try again")]
    OrderExpired { expired: Timestamp },
    #[error("the order was carried out already")]
    OrderSpent,
    #[error("the affected host is not running")]
    PeerNotRunning,
    #[error("{what} is larger than {limit_bytes} bytes")]
    TooLarge { what: String, limit_bytes: u64 },
    #[error("notification {notice} of {incident} is not due")]
    NoticeNotDue { incident: IncidentId, notice: u32 },
    #[error(
        "blast radius: {} started {scope} within an hour, the limit is {limit}; the next one can start at {until}", counted(*begun, "repair")
    )]
    PerHour {
        scope: String,
        limit: u32,
        begun: u32,
        /// When the oldest of these repairs is one hour old.
        until: Timestamp,
    },
    #[error(
        "blast radius: {healthy} of {of} hosts {scope} are healthy, but {min_percent} % are required"
    )]
    MinHealthy { scope: String, healthy: u32, of: u32, min_percent: u32 },
    #[error(
        "blast radius: {} running in zone \"{zone}\", the limit is {limit}", repairs_are(*in_flight)
    )]
    Zone { zone: String, limit: u32, in_flight: u32 },
    #[error(
        "circuit breaker: {} of runbook \"{runbook}\" failed; it can run again at {until}", counted(*failures, "attempt")
    )]
    Breaker {
        runbook: Name,
        failures: u32,
        /// When the oldest failure no longer counts.
        until: Timestamp,
    },
    #[error(
        "repeat: step \"{step}\" ran {} on this host and did not solve the problem; it is skipped until {until}", counted(*times, "time")
    )]
    Repeated { step: String, times: u32, until: Timestamp },
    #[error("maintenance \"{name}\" until {until}: {reason}")]
    Maintenance { name: Name, until: Timestamp, reason: String },
    #[error("shadow mode: step \"{step}\" would run now, but nothing is done")]
    Shadow { step: String },
    #[error("step {} of {incident} waits for approval until {until}: `hearten approve {incident}` or `hearten deny {incident}`", step + 1)]
    AwaitingApproval {
        incident: IncidentId,
        /// Index of the step, starting at 0.
        step: u32,
        until: Timestamp,
    },
    #[error("only the operators that the runbook names can approve this")]
    NotApprover,
    #[error("{incident} does not wait for approval")]
    NothingToApprove { incident: IncidentId },
    #[error("the step failed and is tried again at {until}")]
    Backoff { until: Timestamp },
    #[error("parameter \"{name}\" {why}")]
    Parameter { name: String, why: String },
    #[error(
        "attempt {attempt} of {incident} could not undo a failed step: check the host, then run `hearten incident close {incident} --reason …`"
    )]
    UndoFailed { incident: IncidentId, attempt: u32 },
    #[error(
        "step \"{step}\" can only run once per incident (effect \"once\") and was already started"
    )]
    OnceOnly { step: String },
    #[error("ladder \"{ladder}\" waits until {until}, in case other checks fail")]
    Quiescing { ladder: Name, until: Timestamp },
    #[error("there is no maintenance \"{name}\"")]
    UnknownMaintenance { name: Name },
    #[error(
        "storm brake: {silent} hosts are silent at once; neighbors have not acted on silent hosts since {since} and wait until {until} at least; run `hearten unfreeze` to let them act"
    )]
    StormBrake {
        since: Timestamp,
        silent: u32,
        /// When the brake is released, unless another host falls silent.
        until: Timestamp,
    },
    #[error("no storm: only {silent} of {of} running hosts are silent")]
    NoStorm { silent: u32, of: u32 },
    #[error("cannot read secret \"{name}\" on this host: {why}")]
    NoSecret {
        name: Name,
        /// What is wrong, and in which file.
        why: String,
    },
    #[error("nothing was done: {why}")]
    NoProgram {
        /// Which program is missing, where it was searched, and what to do.
        why: String,
    },
    #[error(
        "{peer} has been heard again since {since}: repairs wait until it is clear whether it is back"
    )]
    Returning { peer: String, since: Timestamp },
    #[error("step \"{step}\" needs step \"{needed}\": {why}")]
    Needs { step: String, needed: String, why: String },
    #[error(
        "more than {most} alerts would be active at the same time: none of these alerts was accepted"
    )]
    TooManyAlerts { most: usize },
    #[error("there are already {most} jobs: check out some of them")]
    TooManyJobs { most: usize },
    #[error("there is no job \"{job}\": reserve it first")]
    NoSuchJob { job: String },
    #[error("job \"{job}\" is declared by a document: change it there")]
    JobDeclared { job: String },
    #[error("not missed: {why}")]
    NotMissed { why: String },
    /// The batch doesn't start at the offset in the ledger. It is in the log already, or messages
    /// before it are missing.
    #[error(
        "stream \"{stream}\", partition {partition}: read from {}, but the log is at {}",
        offset(*read_from), offset(*held)
    )]
    OffsetMoved { stream: Name, partition: u32, held: Option<u64>, read_from: Option<u64> },
    #[error("stream \"{stream}\", partition {partition}: {why}")]
    BadBatch { stream: Name, partition: u32, why: String },
    #[error("{most} partitions are already read, which is the maximum: read fewer topics")]
    TooManyPartitions { most: usize },
    #[error(
        "{name} is an agentless host: it comes and goes with its document (`[[remove]] kind = \"agentless\"`)"
    )]
    IsAgentless { name: Name },
    #[error("attempt {attempt} of {incident} was already given to a surgeon")]
    Claimed { incident: IncidentId, attempt: u32 },
    #[error("no surgeon was handed an operation of this id")]
    NoSuchOperation,
    #[error(
        "a surgeon can only run commands without restrictions or secrets: let another host run step \"{step}\""
    )]
    NotForSurgeons { step: String },
    #[error("job \"{job}\" belongs to {}: choose another name", of_namespace(namespace.as_deref()))]
    JobOfAnother { job: String, namespace: Option<String> },
    #[error("not forgotten: {why}")]
    NotForgotten { why: String },
    #[error("alert {alert} is not active: see `hearten alert list`")]
    UnknownAlert { alert: AlertId },
    /// The mesh has lost data, or another host sent a forged log.
    #[error(
        "outdated documents: the log has revision {found}, but this host has already seen revision {known}; if the voters were restored from a backup, start a new epoch with `hearten recover --force`"
    )]
    OldDocuments { found: u64, known: u64 },
    #[error("{0}")]
    TrustRefused(TrustError),
    #[error(
        "this would leave {healthy} healthy voters of {voters}, which is no majority: start the others again, or let more hosts vote with `hearten host promote NAME` and wait until `hearten host list` shows them as voters"
    )]
    QuorumLost { healthy: u32, voters: u32 },
    #[error(
        "not confirmed: {agreeing} of the hosts with a vote agreed that the step may start, but {needed} are needed; {why}"
    )]
    NotConfirmed {
        agreeing: usize,
        needed: usize,
        /// The last objection.
        why: String,
    },
    #[error(
        "a [[host]] document describes {name}, so its token must be for this name: create one with `hearten token create --name {name}`"
    )]
    NameDescribed { name: Name },
    /// The signer is known, but doesn't have the role or the scope, or was removed.
    #[error("{why}")]
    Forbidden { why: Prohibition },
    #[error("this proposal can't be used, because {why}")]
    ProposalRefused { why: String },
    #[error("the mesh has two epochs, so nothing is repaired: see `hearten recover`")]
    TwoEpochs,
    #[error("check \"{check}\" is outside its service hours until {until}")]
    ServiceHours { check: Name, until: Timestamp },
    #[error("lock \"{lock}\" is held by {incident} on {host}")]
    Locked { lock: Name, incident: IncidentId, host: String },
    #[error("rollout: the next batch starts when the repair of {host} ({incident}) has helped")]
    Rollout { incident: IncidentId, host: String },
    #[error(
        "rollout stopped: the repair did not help on {host}; repair that host, or try the next one with `hearten incident close {incident} --reason …`"
    )]
    RolloutStopped { incident: IncidentId, host: String },
    #[error(
        "reserved: {host} may repair itself without a quorum; this repair starts when that host returns its budget, or the budget expires at {until}"
    )]
    Reserved { host: String, until: Timestamp },
    #[error("no budget for a repair without a quorum: {why}")]
    NoBudget { why: String },
    #[error("check \"{check}\" waits for its service to start: {summary}")]
    StillStarting { check: Name, summary: String },
    #[error("only {healthy} of {of} hosts are healthy, so they are repaired one at a time")]
    OneAtATime { healthy: u32, of: u32 },
    #[error(
        "slowed down: runbook \"{runbook}\" did not help {} in a row, so the next host waits until {until}", counted(*times, "time")
    )]
    SlowedDown { runbook: Name, times: u32, until: Timestamp },
    #[error("{host} answers again, so its power is not switched")]
    HostAnswers { host: String },
    #[error("{host} has paused its repairs until {until}: {reason}")]
    Paused { host: String, until: Timestamp, reason: String },
    #[error("{host} is being replaced, and has until {until} to join")]
    AwaitingHost { host: String, until: Timestamp },
}

impl Refusal {
    pub fn no_budget(why: &str) -> Self {
        Self::NoBudget { why: why.to_owned() }
    }

    pub fn too_large(what: &str, limit: usize) -> Self {
        let limit_bytes = u64::try_from(limit).unwrap_or(u64::MAX);
        Self::TooLarge { what: what.to_owned(), limit_bytes }
    }
}

pub fn of_namespace(namespace: Option<&str>) -> String {
    namespace.map_or_else(|| "no namespace".to_owned(), |name| format!("namespace \"{name}\""))
}

fn offset(offset: Option<u64>) -> String {
    offset.map_or_else(|| "no offset yet".to_owned(), |offset| format!("offset {offset}"))
}

fn repairs_are(count: u32) -> String {
    counted(count, "repair") + if count == 1 { " is" } else { " are" }
}
