//! Sends the heartbeat and the report of this host to one voter, while the mesh is large.

use crate::{
    backoff,
    demand::{Demand, only_a_slice},
};
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_api::{
    Failure,
    peer_messages::{Lookup, PeerRequest, PeerResponse},
};
use node_net::{Net, StreamKind};
use parking_lot::Mutex;
use protocol::{
    codec,
    formats::report::SignedReport,
    ledger::slice::Slice,
    record::Record,
    types::id::PeerId,
    uplink::{HEARTBEAT_EVERY, heartbeat_every, preferred_voters},
};
use std::{sync::Arc, time::Duration};
use tokio::sync::{Notify, watch};

pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// A host goes back to its first choice after about so many heartbeats. Chance keeps all from doing it at once.
const RETURNS_AFTER: u32 = 120;

/// Hosts that retry must not call the voters more often than this together.
const RETRIES_PER_SECOND: usize = 1_000;
const PAUSE_MAX_SECONDS: usize = 10;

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
    /// After a failure, no task of this host calls a voter until then.
    rests_until: Mutex<Duration>,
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
            rests_until: Mutex::default(),
        })
    }

    pub fn slice(&self) -> Slice {
        self.slice.lock().clone()
    }

    /// `None` in a small mesh.
    pub fn voter(&self) -> Option<PeerId> {
        self.agent.lock().context().gossip_core()?;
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

    /// How long to wait before the next call to a voter. A new host doesn't know the size of its mesh, and assumes the worst.
    pub fn pause(&self, failures: u64) -> Duration {
        let agent = self.agent.lock();
        let hosts = agent.ledger().mesh().map_or(usize::MAX, |_| agent.ledger().rough_size());
        let seconds =
            u64::try_from((hosts / RETRIES_PER_SECOND).clamp(1, PAUSE_MAX_SECONDS)).unwrap_or(1);
        backoff::pause(Duration::from_millis(200), failures * 3)
            * u32::try_from(seconds.min(1 << failures.min(4))).unwrap_or(1)
    }

    pub(crate) async fn rested(&self) {
        let left = self.rests_until.lock().saturating_sub(self.clock.now().mono);
        if !left.is_zero() {
            tokio::time::sleep(left).await;
        }
    }

    /// On the leader of a large mesh, tells a worker to [expect](Self::expect_entry) its step. It needs that connection anyway.
    pub fn call_worker(self: &Arc<Self>, index: u64, record: &Record) {
        let Record::Assigned { worker, .. } = *record else { return };
        let agent = self.agent.lock();
        if agent.raft_status().leads
            && agent.context().gossip_core().is_some()
            && !agent.ledger().may_vote(worker)
        {
            let uplink = Arc::clone(self);
            tokio::spawn(async move { uplink.ask(worker, &PeerRequest::ExpectEntry(index)).await });
        }
    }

    /// The leader has assigned a step to this host. If its voter is dead, the next heartbeat would show that too late.
    pub async fn expect_entry(&self, leader: PeerId, index: u64) {
        tokio::time::sleep(ANSWER_WITHIN / 4).await;
        if self.agent.lock().ledger().position().index < index {
            self.turn_to(leader);
            self.hurry();
        }
    }

    /// Sends a heartbeat now, which makes the voter update the slice.
    pub fn hurry(&self) {
        self.hurry.notify_one();
    }

    pub async fn ask(&self, voter: PeerId, request: &PeerRequest) -> Option<PeerResponse> {
        self.ask_within(voter, request, ANSWER_WITHIN).await
    }

    pub async fn ask_within(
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
        let mut took = Duration::ZERO;
        loop {
            if let Some(voter) = self.voter() {
                let report = (acknowledged_by != Some(voter))
                    .then(|| reports.borrow_and_update().clone())
                    .flatten();
                // If all voters are busy, a change would only add handshakes.
                let (began, within) =
                    (self.clock.now().mono, ANSWER_WITHIN + (took * 2).min(ANSWER_WITHIN * 2));
                let answer = self.ask_within(voter, &PeerRequest::Uplink(report), within).await;
                took = self.clock.now().mono - began;
                // This host was too busy to read the answer. That excuse counts once.
                if answer.is_none() && took > within + ANSWER_WITHIN / 16 && failures == 0 {
                    (acknowledged_by, failures) = (None, 1);
                    continue;
                }
                let Some(PeerResponse::Uplinked { has_report }) = answer else {
                    (acknowledged_by, failures) = (None, failures + 1);
                    *self.rests_until.lock() = self.clock.now().mono + self.pause(failures);
                    self.give_up(voter);
                    self.rested().await;
                    continue;
                };
                (acknowledged_by, failures) = (has_report.then_some(voter), 0);
                if rand::random_ratio(1, RETURNS_AFTER) {
                    self.turn_to(self.choices().first().copied().unwrap_or(voter));
                }
            }
            let interval = heartbeat_every(self.agent.lock().ledger());
            let is_starting = acknowledged_by.is_none() && self.clock.now().mono < HEARTBEAT_EVERY;
            tokio::select! {
            () = self.clock.tick(if is_starting { HEARTBEAT_EVERY / 5 } else { interval }) => {}
            () = self.hurry.notified() => {}
            Ok(()) = reports.changed() => acknowledged_by = None,
            }
        }
    }
}
