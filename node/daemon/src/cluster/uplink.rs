//! Sends the heartbeat and the report of this host to one voter, while the mesh is large.

use super::backoff;
use crate::{clock::Clock, shared_agent::SharedAgent};
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_net::{Net, StreamKind};
use protocol::{
    codec,
    types::rendezvous_hash,
    types::{health_report::SignedReport, id::PeerId},
    uplink::HEARTBEAT_EVERY,
};
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::sync::watch;

pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(2);

pub(crate) struct Uplink {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) me: PeerId,
    pub(crate) net: Net,
    pub(crate) report: watch::Sender<Option<SignedReport>>,
    /// How many voters have failed this host.
    pub(crate) turn: AtomicUsize,
}

impl Uplink {
    /// `None` in a small mesh. The first choice is the voter whose log this host follows, so both share a connection.
    pub(crate) fn voter(&self) -> Option<PeerId> {
        let agent = self.agent.lock();
        agent.context().gossip_cell()?;
        let mut voters: Vec<PeerId> =
            agent.raft_status().voters.keys().copied().filter(|voter| *voter != self.me).collect();
        voters.sort_by_key(|voter| {
            (
                agent.ledger().incident_store().is_silent(*voter),
                !rendezvous_hash::weight(self.me.bits(), *voter),
            )
        });
        Some(voters[self.turn.load(Relaxed).checked_rem(voters.len())?])
    }

    pub(crate) async fn ask(&self, voter: PeerId, request: &PeerRequest) -> Option<PeerResponse> {
        let answer = self
            .net
            .request(voter, StreamKind::Forward, &codec::encode(request), ANSWER_WITHIN)
            .await;
        codec::decode(
            &answer
                .inspect_err(|error| tracing::debug!(%voter, %error, "an uplink has failed"))
                .ok()?,
        )
        .ok()
    }

    /// Repeats a report until a voter has acknowledged it. Never returns.
    pub(crate) async fn run(self: Arc<Self>) {
        let (mut reports, mut acknowledged_by, mut failures) = (self.report.subscribe(), None, 0);
        loop {
            if let Some(voter) = self.voter() {
                let report = (acknowledged_by != Some(voter))
                    .then(|| reports.borrow_and_update().clone())
                    .flatten();
                let Some(PeerResponse::Uplinked { has_report }) =
                    self.ask(voter, &PeerRequest::Uplink(report)).await
                else {
                    self.turn.fetch_add(1, Relaxed);
                    (acknowledged_by, failures) = (None, failures + 1);
                    tokio::time::sleep(backoff::pause(Duration::from_millis(400), failures)).await;
                    continue;
                };
                (acknowledged_by, failures) = (has_report.then_some(voter), 0);
            }
            let is_starting = self.clock.now().mono < HEARTBEAT_EVERY;
            tokio::select! {
                () = self.clock.tick(if is_starting { HEARTBEAT_EVERY / 5 } else { HEARTBEAT_EVERY }) => {}
                Ok(()) = reports.changed() => acknowledged_by = None,
            }
        }
    }
}
