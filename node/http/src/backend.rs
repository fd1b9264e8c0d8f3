//! What the HTTP server needs from the running agent.

use crate::error::ApiError;
use async_trait::async_trait;
use node_api::{
    Failure,
    forward_error::ForwardError,
    requests::Acceptance,
    views::{EvidenceTextView, StepOutputView, discovery::FoundService},
};
use protocol::{
    agent::{Agent, RaftStatus},
    history::{Excerpt, Period},
    ledger::{outcome::Outcome, whole::WholeLedger},
    record::{Position, Record, check_request::SignedCheckRequest, operator_command::SignedOrder},
    types::{
        id::{IncidentId, Name, PeerId},
        time::{Now, Timestamp},
    },
};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    sync::{Arc, MutexGuard},
    time::Duration,
};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// What a host has answered about its history.
pub type Fetched = Arc<Result<Vec<Excerpt>, Failure>>;

#[async_trait]
pub trait Backend: Send + Sync {
    /// Locks the agent. Hold the lock only briefly, and never across an await.
    fn agent(&self) -> MutexGuard<'_, Agent>;

    fn now(&self) -> Now;

    /// The current time of the log, as the agent estimates it.
    fn log_now(&self) -> Timestamp;

    fn raft_status(&self) -> RaftStatus;

    /// The index up to which the agent has applied the log.
    fn applied(&self) -> watch::Receiver<u64>;

    /// Counters of dropped, refused and restarted items, by name.
    fn counters(&self) -> BTreeMap<String, u64>;

    /// Is canceled when the agent stops.
    fn stop(&self) -> &CancellationToken;

    /// Adds a rejected connection or request to the audit log.
    fn reject(&self, caller: &str, reason: &str);

    /// Reports why the address cannot be opened, or that it is open.
    fn set_problem(&self, problem: Option<String>);

    /// Hides the secrets of this host, and what looks like a password. Each host stores what a job sends.
    fn redact(&self, text: &str) -> String;

    /// Answers an invitation of any host. Returns whether it was open.
    async fn accept_invitation(&self, code: &str, acceptance: Acceptance) -> bool;

    /// In a large mesh, fetches the whole ledger if this host has only a slice.
    async fn need_whole_ledger(&self) -> Result<(), Failure>;

    /// In a large mesh, fetches the health of the other hosts from a voter.
    async fn refresh_health(&self);

    async fn first_web_url_up(&self, urls: Vec<String>) -> Option<String>;

    /// The history of one check or all checks on a host. `None` if its answer takes longer.
    async fn history(
        &self,
        host: PeerId,
        check: Option<Name>,
        period: Period,
        within: Duration,
    ) -> Option<Fetched>;

    /// The availability and the latest values of this host's checks.
    async fn own_checks(&self) -> Result<Vec<Excerpt>, Failure>;

    async fn latest_drill(&self) -> Result<Option<protocol::drill_report::DrillReport>, Failure>;

    async fn step_output(&self, incident: IncidentId) -> Result<StepOutputView, Failure>;

    async fn run_check(&self, request: SignedCheckRequest) -> Result<Value, Failure>;

    /// Commits the order, and then reads the evidence that it names.
    async fn read_evidence(&self, order: SignedOrder) -> Result<EvidenceTextView, Failure>;

    /// Appends a record to the log. It has no position if the leader refused it before that.
    async fn commit(
        &self,
        record: Record,
        within: Duration,
    ) -> Result<(Option<Position>, Outcome), ForwardError>;

    /// Waits a few seconds at most until this host has applied a committed entry.
    async fn wait_applied(&self, position: Option<Position>);

    /// Waits until this host has applied every acknowledged write.
    async fn catch_up(&self, within: Duration) -> Result<(), ForwardError>;

    /// The services that `hearten discover` would find.
    async fn found_services(&self) -> Vec<FoundService>;

    /// How busy a host is, and what no check sees there. `None` without an answer in this time.
    async fn survey(
        &self,
        _host: PeerId,
        _within: Duration,
    ) -> Option<node_probes::survey::Survey> {
        None
    }

    /// The cause of an incident, according to its host. `None` without an answer in this time.
    async fn diagnosis(
        &self,
        _incident: IncidentId,
        _within: Duration,
    ) -> Option<node_changes::Diagnosis> {
        None
    }

    async fn give_order(&self, order: SignedOrder) -> Result<Value, Failure>;
}

/// For an answer that a slice would get wrong.
pub(crate) fn whole(agent: &Agent) -> Result<WholeLedger<'_>, ApiError> {
    agent.ledger().whole().ok_or_else(ApiError::only_a_slice)
}
