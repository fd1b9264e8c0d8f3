//! Connects the HTTP server with the agent.

use crate::{cluster::leader_client, commit, context::Daemon};
use async_trait::async_trait;
use node_api::{
    Failure,
    forward_error::ForwardError,
    peer_messages::{PeerRequest, PeerResponse},
    views::discovery::FoundService,
};
use node_http::backend::Backend;
use protocol::{
    agent::{Agent, RaftStatus},
    ledger::outcome::Outcome,
    record::{Entry, Position, Record, operator_command::SignedOrder},
    types::time::{Now, Timestamp},
};
use serde_json::Value;
use std::{collections::BTreeMap, sync::MutexGuard, time::Duration};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

#[async_trait]
impl Backend for Daemon {
    fn agent(&self) -> MutexGuard<'_, Agent> {
        self.agent()
    }

    fn now(&self) -> Now {
        self.now()
    }

    fn log_now(&self) -> Timestamp {
        self.log_now()
    }

    fn raft_status(&self) -> RaftStatus {
        self.raft_status()
    }

    fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    fn counters(&self) -> BTreeMap<String, u64> {
        self.counters()
    }

    fn stop(&self) -> &CancellationToken {
        &self.stop
    }

    fn reject(&self, caller: &str, reason: &str) {
        self.reject("http", caller, reason);
    }

    fn set_problem(&self, problem: Option<String>) {
        *self.http_problem() = problem;
    }

    fn accept_invitation(&self, code: &str, key: [u8; 32]) -> bool {
        self.invitations.accept(code, key, self.now().mono)
    }

    async fn commit(
        &self,
        record: Record,
        within: Duration,
    ) -> Result<(Option<Position>, Outcome), ForwardError> {
        let term = self.raft_status().term;
        let entry = Entry { at: self.log_now(), by: self.me, term, record };
        leader_client::to_leader(self, entry, within).await
    }

    async fn wait_applied(&self, position: Option<Position>) {
        commit::wait_applied(self, position).await;
    }

    async fn catch_up(&self, within: Duration) -> Result<(), ForwardError> {
        let answer = leader_client::ask_leader(self, &PeerRequest::ReadIndex, within).await?;
        let PeerResponse::Time(_, index) = answer else {
            return Err(ForwardError::Failed("it sent an unexpected answer".to_owned()));
        };
        commit::wait_applied(self, Some(Position { index, term: 0 })).await;
        Ok(())
    }

    async fn found_services(&self) -> Vec<FoundService> {
        self.discovery().services().await
    }

    async fn give_order(&self, order: SignedOrder) -> Result<Value, Failure> {
        commit::give_order(self, order).await
    }
}
