//! RPC server: answers the requests of other agents. `from` is always the peer that TLS has
//! authenticated.

use super::{
    admission, confirmation, evidence_reading, evidence_replication, log_follower, voter_search,
};
use crate::{audit, context::Daemon, old_copy, recovery::epoch_watch, remote_access, upgrade};
use async_trait::async_trait;
use node_api::{
    access::{Listed, Who},
    peer_messages::{PeerRequest, PeerResponse},
};
use node_net::{Contact, FrameSink, Handler, JoinBinding, StreamKind, epoch_tag};
use protocol::{
    agent::Input,
    codec,
    types::{health_report::SignedReport, id::PeerId, member::MemberStatus, time::Timestamp},
};
use std::{
    net::SocketAddr,
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

/// An agent whose event loop has handled no input for this long does not answer probes.
const STUCK_AFTER: Duration = Duration::from_secs(5);

/// Passes requests to the agent while it exists.
pub(crate) struct PeerRequestHandler(pub(crate) std::sync::OnceLock<Weak<Daemon>>);

impl PeerRequestHandler {
    fn daemon(&self) -> Option<Arc<Daemon>> {
        self.0.get()?.upgrade()
    }
}

#[async_trait]
impl Handler for PeerRequestHandler {
    async fn answer(
        &self,
        from: PeerId,
        kind: StreamKind,
        request: Vec<u8>,
    ) -> Result<Vec<u8>, String> {
        let daemon = self.daemon().ok_or("the agent is starting or stopping")?;
        let (epoch, request) = epoch_tag::untag(&request);
        if epoch != daemon.net().epoch() {
            daemon.epochs.suspect(from);
            let compares = kind == StreamKind::Forward
                && matches!(
                    codec::decode(request),
                    Ok(PeerRequest::Epoch | PeerRequest::NewestStart)
                );
            if !compares {
                return Err("it is in another epoch: see `hearten recover`".to_owned());
            }
        }
        authorize(&daemon, from, &kind)?;
        match kind {
            StreamKind::Raft if !daemon.raft_is_open.load(Ordering::Relaxed) => {
                Err("this host is still checking whether its data is current".to_owned())
            }
            StreamKind::Raft => {
                daemon.consensus.serve(from, request).await.map_err(|error| error.to_string())
            }
            StreamKind::Forward => {
                let ask =
                    codec::decode::<PeerRequest>(request).map_err(|error| error.to_string())?;
                authorize(&daemon, from, &ask)?;
                Ok(codec::encode(&answer_ask(&daemon, from, ask).await?))
            }
            StreamKind::Gossip | StreamKind::Follow | StreamKind::Probe | StreamKind::Join => {
                Err(format!("{kind} streams are not requests"))
            }
        }
    }

    async fn gossip(&self, from: PeerId, message: Vec<u8>) {
        if let Some(daemon) = self.daemon()
            && authorize(&daemon, from, &StreamKind::Gossip).is_ok()
        {
            daemon.gossip.receive(from, message);
        }
    }

    async fn follow(&self, from: PeerId, request: Vec<u8>, sink: FrameSink) {
        let Some(daemon) = self.daemon() else { return };
        let (epoch, request) = epoch_tag::untag(&request);
        if epoch != daemon.net().epoch() {
            daemon.epochs.suspect(from);
        } else if authorize(&daemon, from, &StreamKind::Follow).is_ok() {
            log_follower::serve(&daemon.log_follower(), from, request, sink).await;
        }
    }

    async fn join(&self, request: Vec<u8>, binding: JoinBinding, remote: SocketAddr) -> Vec<u8> {
        match self.daemon() {
            Some(daemon) => admission::answer_applicant(&daemon, request, &binding, remote).await,
            None => admission::unavailable("the agent is starting or stopping"),
        }
    }

    async fn admit_operator(&self, key: [u8; 32]) -> Result<Vec<u8>, String> {
        match self.daemon().filter(|daemon| !daemon.stop.is_cancelled()) {
            Some(daemon) => remote_access::admit(&daemon, key).await,
            None => Ok(Vec::new()),
        }
    }

    async fn answer_operator(&self, key: [u8; 32], request: Vec<u8>) -> Result<Vec<u8>, String> {
        let daemon = self.daemon().ok_or("the agent is starting or stopping")?;
        serde_json::to_vec(&remote_access::answer(&daemon, key, &request).await)
            .map_err(|error| error.to_string())
    }

    fn refused(&self, stranger: Contact) {
        if let Some(daemon) = self.daemon() {
            old_copy::ask_stranger(&daemon.old_copy_check(), stranger);
        }
    }

    fn rejected(&self, kind: &'static str, caller: &str, reason: &str) {
        if let Some(daemon) = self.daemon() {
            daemon.reject(kind, caller, reason);
            if kind == daemon.net().tally().own_name.name {
                crate::own_problems::found_clone(daemon.problem_watcher(), caller);
            }
        }
    }

    fn probe_answer(&self, _from: PeerId) -> bool {
        self.daemon().is_some_and(|daemon| {
            let beat = Duration::from_millis(daemon.last_loop_at.load(Ordering::Relaxed));
            daemon.now().mono.saturating_sub(beat) < STUCK_AFTER && !daemon.stop.is_cancelled()
        })
    }

    fn removed_at(&self, peer: PeerId) -> Option<Timestamp> {
        let daemon = self.daemon()?;
        let agent = daemon.agent();
        let member = agent.ledger().roster().current_or_former(peer)?;
        (member.status() == MemberStatus::Left).then_some(member.since)
    }
}

/// Enforces the table of calls. The endpoint has already checked that `from` is a member.
fn authorize(daemon: &Daemon, from: PeerId, request: &impl Listed) -> Result<(), String> {
    let call = request.call();
    if call.who == Who::Member || (call.who == Who::Voter && daemon.trust.chain().may_vote(from)) {
        return Ok(());
    }
    let name = daemon.agent().ledger().roster().name(from);
    daemon.reject("quic", &name, &call.denial("it"));
    Err(format!("{name} may not vote: an operator can allow it with `hearten host promote {name}`"))
}

/// Answers one request of a `Forward` stream. The leader also uses it for its own requests.
pub(crate) async fn answer_ask(
    daemon: &Daemon,
    from: PeerId,
    ask: PeerRequest,
) -> Result<PeerResponse, String> {
    match ask {
        PeerRequest::Propose(entry) => {
            crate::cluster::propose::propose_for(daemon, from, entry).await
        }
        PeerRequest::Hear(report) => {
            // Decoding checks the size, before the report waits in the queue of the agent.
            let report =
                SignedReport::decode(&report.encode()).map_err(|error| error.to_string())?;
            daemon.tell(Input::ReportReceived(report)).await;
            Ok(PeerResponse::Heard)
        }
        PeerRequest::Suspect(peer, seen) => {
            daemon.tell(Input::Suspected { peer, seen }).await;
            Ok(PeerResponse::Heard)
        }
        PeerRequest::Probe(peer) => Ok(crate::cluster::probe::probe_for(daemon, peer).await),
        PeerRequest::Join { request, exporter, public_key } => {
            let binding = JoinBinding { exporter, public_key };
            admission::join_as_leader(daemon, &request, &binding).await
        }
        PeerRequest::KeepEvidence { incident, hash, bytes, kind } => {
            Ok(evidence_replication::keep(daemon, from, incident, kind, hash, bytes).await)
        }
        PeerRequest::Troubles if !daemon.raft_status().leads => {
            Ok(PeerResponse::NotLeader(daemon.raft_status().leader))
        }
        PeerRequest::Troubles => Ok(PeerResponse::Troubles(daemon.troubles.all())),
        PeerRequest::AuditCheckpoint { index } => Ok(PeerResponse::AuditCheckpoint(
            audit::checkpoints::sign(&daemon.audit_log(), index).await,
        )),
        PeerRequest::AuditActions { offset } => audit::repair::page(&daemon.audit_log(), offset)
            .await
            .map_err(|failure| failure.message),
        PeerRequest::AuditRejections(filter) => {
            audit::listing::rejections(&daemon.audit_log(), filter)
                .await
                .map_err(|failure| failure.message)
        }
        PeerRequest::Epoch => {
            Ok(PeerResponse::Epoch(Box::new(epoch_watch::report(&daemon.epoch_watcher()))))
        }
        PeerRequest::Time => Ok(crate::cluster::clock_sync::time(&daemon.clock_sync)),
        PeerRequest::ReadIndex => {
            let committed =
                daemon.consensus.confirm_leadership().await.map_err(|error| error.to_string())?;
            Ok(PeerResponse::Time(daemon.clock.wall(), committed.index))
        }
        PeerRequest::Clocks => Ok(crate::cluster::clock_sync::clocks(&daemon.clock_sync)),
        PeerRequest::Upgrade(request) => Ok(upgrade::service::answer(daemon, from, request).await),
        PeerRequest::BinaryPart { sha256, offset } => {
            upgrade::service::part(daemon, sha256, offset).await
        }
        PeerRequest::MissingSecrets(names) => {
            Ok(PeerResponse::MissingSecrets(crate::mesh_secrets::lacking(&daemon.secrets, names)))
        }
        PeerRequest::Inventory { programs, tries } => {
            Ok(PeerResponse::Inventory(Box::new(daemon.discovery().report(programs, tries).await?)))
        }
        PeerRequest::RunCheck(request) => {
            let caller = daemon.agent().ledger().roster().name(from);
            let answer =
                Box::pin(crate::manual_checks::run_signed(daemon, &caller, &request)).await;
            Ok(PeerResponse::CheckRan(answer.map(|answer| answer.to_string())))
        }
        PeerRequest::StepOutput { incident, attempt } => {
            crate::step_output::of_own_attempt(daemon, incident, attempt).await
        }
        PeerRequest::History { check, period } => {
            crate::history::queries::for_peer(daemon, check, period)
                .await
                .map_err(|failure| failure.message)
        }
        PeerRequest::Cause(incident) => {
            Ok(Box::pin(crate::causes::of_own_incident(daemon, incident)).await)
        }
        PeerRequest::OrderedEvidence { hash, order } => {
            Ok(evidence_reading::hand_out_as_ordered(daemon, from, hash, &order).await)
        }
        PeerRequest::Invitation { code, acceptance } => Ok(PeerResponse::Invited(
            daemon.invitations.accept(&code, &acceptance, daemon.now().mono),
        )),
        PeerRequest::Trust => Ok(voter_search::answer(&daemon.voter_search())),
        PeerRequest::Evidence { hash, request } => {
            Ok(evidence_reading::hand_out(daemon, from, hash, &request).await)
        }
        PeerRequest::NewestStart => Ok(old_copy::newest_start(&daemon.old_copy_check(), from)),
        PeerRequest::Confirm(asked) => Ok(confirmation::answer(daemon, from, &asked).await),
    }
}
