//! Connects the HTTP server with the agent.

use crate::{
    checks::service_pages,
    cluster::{browser_evidence, leader_client, peer_client},
    context::Daemon,
    control::commit,
    history::queries,
};
use async_trait::async_trait;
use node_api::{
    Failure,
    forward_error::ForwardError,
    peer_messages::{PeerRequest, PeerResponse},
    requests::Acceptance,
    views::{
        EvidenceTextView, StepOutputView,
        discovery::FoundService,
        service::{LogEnd, ServiceAnswers},
    },
};
use node_http::{
    backend::{Backend, Fetched},
    service_hosts::ServiceHosts,
};
use protocol::{
    agent::{Agent, RaftStatus},
    history::{Excerpt, Period},
    ledger::outcome::Outcome,
    record::{
        Entry, Position, Record, check_request::SignedCheckRequest, log_request::SignedLogRequest,
        operator_command::SignedOrder,
    },
    types::{
        id::{IncidentId, Name, PeerId},
        time::{Now, Timestamp},
    },
};
use serde_json::Value;
use std::{collections::BTreeMap, sync::MutexGuard, time::Duration};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const ANSWER_WITHIN: Duration = Duration::from_secs(3);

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
        self.log.applied.subscribe()
    }

    fn counters(&self) -> BTreeMap<String, u64> {
        self.counters()
    }

    fn stop(&self) -> &CancellationToken {
        &self.shutdown.stop
    }

    fn reject(&self, caller: &str, reason: &str) {
        self.reject("http", caller, reason);
    }

    fn set_problem(&self, problem: Option<String>) {
        *self.http_problem() = problem;
    }

    fn redact(&self, text: &str) -> String {
        // Most pings have no text, and need not wait for the secrets.
        if text.is_empty() {
            String::new()
        } else {
            crate::outgoing::redacted(self, text).to_string()
        }
    }

    async fn accept_invitation(&self, code: &str, acceptance: Acceptance) -> bool {
        // The code ends with the host on which the command waits.
        let host = code.rsplit_once('-').and_then(|(_, host)| PeerId::parse(host).ok());
        let Some(host) = host.filter(|host| *host != self.me) else {
            return self.invitations.accept(code, &acceptance, self.now().mono);
        };
        let request = PeerRequest::Invitation { code: code.to_owned(), acceptance };
        matches!(
            peer_client::ask(self, host, &request, ANSWER_WITHIN).await,
            Ok(PeerResponse::Invited(true))
        )
    }

    async fn need_whole_ledger(&self) -> Result<(), Failure> {
        self.need_whole_ledger().await
    }

    async fn refresh_health(&self) {
        // An open page keeps the ledger. A slice fetches no reports.
        if let Err(failure) = self.need_whole_ledger().await {
            tracing::warn!(%failure, "a page shows only a part of the mesh");
        }
        self.cluster.health.refresh().await;
    }

    async fn first_web_url_up(&self, urls: Vec<String>) -> Option<String> {
        crate::notifications::web_addresses::next_for_sign_in(urls).await
    }

    async fn history(
        &self,
        host: PeerId,
        check: Option<Name>,
        period: Period,
        within: Duration,
    ) -> Option<Fetched> {
        queries::for_page(self.this.upgrade()?, (host, check, period), within).await
    }

    async fn own_checks(&self) -> Result<Vec<Excerpt>, Failure> {
        queries::summaries(self).await
    }

    async fn latest_drill(&self) -> Result<Option<protocol::drill_report::DrillReport>, Failure> {
        crate::control::latest_drill::read(self).await
    }

    async fn step_output(&self, incident: IncidentId) -> Result<StepOutputView, Failure> {
        crate::steps::step_output::of_incident(self, incident).await
    }

    async fn run_check(&self, request: SignedCheckRequest) -> Result<Value, Failure> {
        crate::checks::manual_checks::run_anywhere(self, request).await
    }

    async fn read_evidence(&self, order: SignedOrder) -> Result<EvidenceTextView, Failure> {
        browser_evidence::read_as_ordered(self, order).await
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
        commit::catch_up(self, within).await
    }

    async fn survey(&self, host: PeerId, within: Duration) -> Option<node_probes::survey::Survey> {
        let daemon = self.this.upgrade()?;
        let asking = async move { crate::checks::surveys::of_host(&daemon, host).await };
        let answer = self.checks.discovery.surveys.answer(host, asking, within).await?;
        answer.as_ref().as_ref().ok().cloned()
    }

    async fn diagnosis(
        &self,
        incident: IncidentId,
        within: Duration,
    ) -> Option<node_changes::Diagnosis> {
        let daemon = self.this.upgrade()?;
        // The next update of the page finds the result of a slow investigation.
        let asking =
            tokio::spawn(
                async move { crate::changes::diagnoses::of_incident(&daemon, incident).await },
            );
        tokio::time::timeout(within, asking).await.ok()?.ok()?.ok()
    }

    async fn found_services(&self) -> Vec<FoundService> {
        self.discovery().services().await
    }

    async fn give_order(&self, order: SignedOrder) -> Result<Value, Failure> {
        commit::give_order(self, order).await
    }
}

#[async_trait]
impl ServiceHosts for Daemon {
    async fn service(
        &self,
        question: (PeerId, String, Period),
        within: Duration,
    ) -> Option<ServiceAnswers> {
        let (daemon, (peer, name, period)) = (self.this.upgrade()?, question.clone());
        let asking =
            async move { Ok(service_pages::answers(&daemon, (peer, &name), period).await) };
        let answer = self.checks.discovery.services.answer(question, asking, within).await?;
        answer.as_ref().as_ref().ok().cloned()
    }

    async fn read_log(&self, signed: SignedLogRequest) -> Result<Vec<LogEnd>, Failure> {
        service_pages::read_log(self, signed).await
    }
}
