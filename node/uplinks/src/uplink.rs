//! Sends the heartbeat and the report of this host to one voter, while the mesh is large.

use crate::{
    backoff,
    clock::Clock,
    demand::{Demand, only_a_slice},
    lock,
    shared_agent::SharedAgent,
};
use node_api::{
    Failure,
    peer_messages::{Lookup, PeerRequest, PeerResponse},
};
use node_net::{Net, StreamKind};
use protocol::{
    codec,
    ledger::slice::Slice,
    types::{health_report::SignedReport, id::PeerId},
    uplink::{HEARTBEAT_EVERY, preferred_voters},
};
use std::{
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::sync::{Notify, watch};

pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// A host goes back to its first choice after about so many heartbeats. Chance keeps all from doing it at once.
const RETURNS_AFTER: u32 = 120;

pub struct Uplink {
    pub agent: SharedAgent,
    pub clock: Clock,
    pub me: PeerId,
    pub net: Net,
    pub report: watch::Sender<Option<SignedReport>>,
    pub demand: Demand,
    pub(crate) slice: Mutex<Slice>,
    voter: watch::Sender<Option<PeerId>>,
    hurry: Notify,
}

impl Uplink {
    /// `slice` is the one from which the agent has its ledger, if it has one.
    pub fn new(agent: SharedAgent, clock: Clock, net: Net, slice: Slice) -> Arc<Self> {
        let me = agent.lock().info().id;
        Arc::new(Self {
            agent,
            clock,
            me,
            net,
            report: watch::Sender::default(),
            demand: Demand::default(),
            slice: Mutex::new(slice),
            voter: watch::Sender::default(),
            hurry: Notify::new(),
        })
    }

    pub fn slice(&self) -> Slice {
        lock(&self.slice).clone()
    }

    /// `None` in a small mesh.
    pub fn voter(&self) -> Option<PeerId> {
        self.agent.lock().context().gossip_cell()?;
        if self.voter.borrow().is_none() {
            self.turn_to(*self.choices().first()?);
        }
        *self.voter.borrow()
    }

    fn choices(&self) -> Vec<PeerId> {
        preferred_voters(self.agent.lock().context())
    }

    pub(crate) fn turn_to(&self, voter: PeerId) {
        self.voter.send_if_modified(|current| current.replace(voter) != Some(voter));
    }

    /// Goes on to the next voter, unless another task has done that already.
    pub fn give_up(&self, voter: PeerId) {
        let choices = self.choices();
        let next = choices.iter().skip_while(|other| **other != voter).nth(1).or(choices.first());
        if let Some(next) = next.filter(|_| *self.voter.borrow() == Some(voter)) {
            self.turn_to(*next);
        }
    }

    pub(crate) async fn leaves(&self, voter: PeerId) {
        // The sender is in `self`, so the channel can't close.
        drop(self.voter.subscribe().wait_for(|current| *current != Some(voter)).await);
    }

    /// Sends a heartbeat now, which makes the voter update the slice.
    pub fn hurry(&self) {
        self.hurry.notify_one();
    }

    pub async fn ask(&self, voter: PeerId, request: &PeerRequest) -> Option<PeerResponse> {
        self.ask_within(voter, request, ANSWER_WITHIN).await
    }

    async fn ask_within(
        &self,
        voter: PeerId,
        request: &PeerRequest,
        within: Duration,
    ) -> Option<PeerResponse> {
        let answer =
            self.net.request(voter, StreamKind::Forward, &codec::encode(request), within).await;
        codec::decode(
            &answer
                .inspect_err(|error| tracing::debug!(%voter, %error, "an uplink has failed"))
                .ok()?,
        )
        .ok()
    }

    /// Asks the voter for what a slice lacks. If the uplink moves on meanwhile, the next one is asked.
    pub async fn look_up(&self, lookup: Lookup) -> Result<serde_json::Value, Failure> {
        let request = PeerRequest::LookUp(lookup);
        for _ in 0..2 {
            let Some(voter) = self.voter() else { break };
            let answer = tokio::select! {
            answer = self.ask_within(voter, &request, ANSWER_WITHIN * 5) => answer,
            () = async { self.leaves(voter).await; tokio::time::sleep(ANSWER_WITHIN / 4).await } => None,
            };
            if let Some(PeerResponse::LookedUp(answer)) = answer {
                return serde_json::from_str(&answer?).map_err(|error| {
                    Failure::unavailable(format!("the answer of a voter is malformed: {error}"))
                });
            }
        }
        Err(only_a_slice(&self.agent))
    }

    /// Repeats a report until a voter has acknowledged it. Never returns.
    pub async fn run(self: Arc<Self>) {
        let (mut reports, mut acknowledged_by, mut failures) = (self.report.subscribe(), None, 0);
        loop {
            if let Some(voter) = self.voter() {
                let report = (acknowledged_by != Some(voter))
                    .then(|| reports.borrow_and_update().clone())
                    .flatten();
                let Some(PeerResponse::Uplinked { has_report }) =
                    self.ask(voter, &PeerRequest::Uplink(report)).await
                else {
                    (acknowledged_by, failures) = (None, failures + 1);
                    tokio::time::sleep(backoff::pause(Duration::from_millis(400), failures)).await;
                    self.give_up(voter);
                    continue;
                };
                (acknowledged_by, failures) = (has_report.then_some(voter), 0);
                if rand::random_ratio(1, RETURNS_AFTER) {
                    self.turn_to(self.choices().first().copied().unwrap_or(voter));
                }
            }
            let is_starting = acknowledged_by.is_none() && self.clock.now().mono < HEARTBEAT_EVERY;
            tokio::select! {
            () = self.clock.tick(if is_starting { HEARTBEAT_EVERY / 5 } else { HEARTBEAT_EVERY }) => {}
            () = self.hurry.notified() => {}
            Ok(()) = reports.changed() => acknowledged_by = None,
            }
        }
    }
}
