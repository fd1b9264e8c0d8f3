//! Takes the streams of other agents, applicants and operators, and checks who may open them. `from` is always the peer
//! that TLS has authenticated.

use super::{admission, log_server, rpc_server::answer_ask};
use crate::{context::Daemon, control::remote_access, recovery::old_copy};
use async_trait::async_trait;
use node_api::{
    access::{Listed, Who},
    peer_messages::{Lookup, PeerRequest},
};
use node_net::{Contact, FrameSink, Handler, JoinBinding, StreamKind, epoch_tag};
use protocol::{
    codec,
    types::{id::PeerId, member::MemberStatus, time::Timestamp},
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
        let daemon = self.daemon().ok_or(super::peer_client::NOT_READY)?;
        let (epoch, request) = epoch_tag::untag(&request);
        if epoch != daemon.net().epoch() {
            daemon.recovery.epochs.suspect(from);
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
            StreamKind::Raft if !daemon.log.raft_is_open.load(Ordering::Relaxed) => {
                Err("this host is still checking whether its data is current".to_owned())
            }
            StreamKind::Raft => {
                daemon.log.consensus.serve(from, request).await.map_err(|error| error.to_string())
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
            daemon.cluster.gossip.receive(from, message);
        }
    }

    async fn follow(&self, from: PeerId, request: Vec<u8>, sink: FrameSink) {
        let Some(daemon) = self.daemon() else { return };
        let (epoch, request) = epoch_tag::untag(&request);
        if epoch != daemon.net().epoch() {
            daemon.recovery.epochs.suspect(from);
        } else if authorize(&daemon, from, &StreamKind::Follow).is_ok() {
            log_server::serve(&daemon.log_follower(), from, request, sink).await;
        }
    }

    async fn join(&self, request: Vec<u8>, binding: JoinBinding, remote: SocketAddr) -> Vec<u8> {
        match self.daemon() {
            Some(daemon) => admission::answer_applicant(&daemon, request, &binding, remote).await,
            None => admission::unavailable(super::peer_client::NOT_READY),
        }
    }

    async fn admit_operator(&self, key: [u8; 32]) -> Result<Vec<u8>, String> {
        match self.daemon().filter(|daemon| !daemon.shutdown.stop.is_cancelled()) {
            Some(daemon) => remote_access::admit(&daemon, key).await,
            None => Ok(Vec::new()),
        }
    }

    async fn answer_operator(&self, key: [u8; 32], request: Vec<u8>) -> Result<Vec<u8>, String> {
        let daemon = self.daemon().ok_or(super::peer_client::NOT_READY)?;
        serde_json::to_vec(&remote_access::answer(&daemon, key, &request).await)
            .map_err(|error| error.to_string())
    }

    async fn look_up(&self, peer: PeerId) -> Option<Contact> {
        // The keys of voters come only from the trust document.
        let daemon = self.daemon().filter(|daemon| !daemon.trust.chain().may_vote(peer))?;
        crate::control::lookups::ask(&daemon, Lookup::Contact(peer))
            .await
            .inspect_err(|failure| tracing::debug!(%peer, %failure, "a host was not looked up"))
            .ok()?
    }

    fn addresses_of(&self, peer: PeerId) -> Vec<SocketAddr> {
        self.daemon().map(|daemon| daemon.agent().context().addresses_of(peer)).unwrap_or_default()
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
                crate::monitoring::own_problems::found_clone(daemon.problem_watcher(), caller);
            }
        }
    }

    fn probe_answer(&self, _from: PeerId) -> bool {
        self.daemon().is_some_and(|daemon| {
            let beat =
                Duration::from_millis(daemon.monitoring.last_loop_at.load(Ordering::Relaxed));
            daemon.now().mono.saturating_sub(beat) < STUCK_AFTER
                && !daemon.shutdown.stop.is_cancelled()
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
