//! Collects what uplinks bring, and passes it on: to the other voters all the time, and to a member while someone reads
//! its pages or runs a command there. See [`protocol::uplink`].

use crate::{
    slice_server::SliceServer,
    uplink::{ANSWER_WITHIN, Uplink},
};
use node_api::peer_messages::{PeerRequest, PeerResponse};
use parking_lot::Mutex;
use protocol::{
    agent::{Input, TICK},
    formats::report::SignedReport,
    types::id::PeerId,
    uplink::{Cursor, HealthTable, suspect_after},
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::{Notify, watch},
    task::JoinSet,
    time::{sleep, timeout},
};

/// Reports that arrive within this time share a message.
const BATCH_TIME: Duration = Duration::from_millis(20);

/// How long a member keeps what it has fetched for a reader.
const KEPT_FOR: Duration = Duration::from_secs(30);

pub struct HealthRelay {
    pub uplink: Arc<Uplink>,
    pub slices: Arc<SliceServer>,
    applied: watch::Receiver<u64>,
    /// Only this is passed to other voters, so that a heartbeat can't travel in a circle.
    own: Mutex<HealthTable>,
    all: Mutex<HealthTable>,
    new_report: Notify,
    /// On a member: how far it has read, and when.
    fetched: tokio::sync::Mutex<(Cursor, Option<Duration>)>,
}

impl HealthRelay {
    pub fn new(uplink: Arc<Uplink>, applied: watch::Receiver<u64>) -> Arc<Self> {
        let [own, all] = rand::random::<[u64; 2]>().map(|id| Mutex::new(HealthTable::new(id)));
        Arc::new(Self {
            slices: SliceServer::new(uplink.agent.clone()),
            uplink,
            applied,
            own,
            all,
            new_report: Notify::new(),
            fetched: Default::default(),
        })
    }

    fn now(&self) -> Duration {
        self.uplink.clock.now().mono
    }

    /// A voter without a quorum may reach no other one, so it sends the host on.
    pub async fn receive(
        &self,
        from: PeerId,
        report: Option<SignedReport>,
    ) -> Result<PeerResponse, String> {
        // Decoding checks the size.
        let report = report
            .map(|it| SignedReport::decode(&it.encode()))
            .transpose()
            .map_err(|error| error.to_string())?;
        let report = report.filter(|signed| signed.report.peer == from).map(Arc::new);
        for table in [&self.own, &self.all] {
            table.lock().hear(from, Duration::ZERO, self.now());
            report.iter().for_each(|report| table.lock().add_report(Arc::clone(report)));
        }
        if let Some(report) = report {
            self.new_report.notify_waiters();
            self.uplink.agent.send(Input::ReportReceived(Arc::unwrap_or_clone(report))).await;
        }
        self.slices.wake(from);
        let has_report = self.own.lock().has_report(from);
        self.slices
            .is_useful()
            .then_some(PeerResponse::Uplinked { has_report })
            .ok_or_else(|| "it is no voter with a quorum".to_owned())
    }

    pub async fn own_page(&self, after: Cursor) -> PeerResponse {
        let (news, page) = (self.new_report.notified(), || self.own.lock().page(after, self.now()));
        if page().reports.is_empty() {
            // Without a report, the answer has only heartbeats.
            drop(timeout(TICK, news).await);
        }
        PeerResponse::Health(page(), *self.applied.borrow())
    }

    pub fn page(&self, after: Cursor) -> PeerResponse {
        // The only voter has no one to send its own report to.
        let mut all = self.all.lock();
        all.hear(self.uplink.me, Duration::ZERO, self.now());
        self.uplink.report.borrow().iter().for_each(|own| all.add_report(Arc::new(own.clone())));
        PeerResponse::Health(all.page(after, self.now()), *self.applied.borrow())
    }

    /// Reads up to the end of a voter's table.
    async fn fetch(
        &self,
        voter: PeerId,
        request: fn(Cursor) -> PeerRequest,
        cursor: &mut Cursor,
    ) -> Option<()> {
        loop {
            let PeerResponse::Health(page, index) =
                self.uplink.ask(voter, &request(*cursor)).await?
            else {
                return None;
            };
            // The agent needs the keys of the newest hosts.
            if page.reports.iter().any(|it| {
                self.uplink
                    .agent
                    .lock()
                    .ledger()
                    .roster()
                    .current_or_former(it.report.peer)
                    .is_none()
            }) {
                timeout(ANSWER_WITHIN, self.applied.clone().wait_for(|applied| *applied >= index))
                    .await
                    .ok()?
                    .ok()?;
            }
            for (peer, ago) in page.heard {
                self.all.lock().hear(peer, Duration::from_millis(ago.into()), self.now());
            }
            for report in page.reports {
                self.all.lock().add_report(Arc::clone(&report));
                self.uplink.agent.send(Input::ReportReceived(Arc::unwrap_or_clone(report))).await;
            }
            *cursor = page.next;
            if !page.has_more {
                return Some(());
            }
        }
    }

    /// Tells the agent what has changed about the hosts that its gossip doesn't cover.
    async fn judge(&self, may_suspect: bool) {
        let changes: Vec<Input> = {
            let (agent, now) = (self.uplink.agent.lock(), self.now());
            let patience = suspect_after(agent.ledger());
            let (all, running) = (self.all.lock(), agent.ledger().roster().running());
            let others = running.filter(|(peer, _)| {
                *peer != self.uplink.me && !agent.context().gossips_with(*peer)
            });
            others
                .filter_map(|(peer, member)| {
                    let known = agent.view().is_alive(peer);
                    // Gossip may have heard it, before the mesh became large.
                    let alive = all.is_alive(peer, now, patience).or(known.map(|_| false))?;
                    let is_due = || {
                        may_suspect
                            && agent.log_now(self.uplink.clock.now()).since(member.since) > patience
                    };
                    (known != Some(alive) && (alive || is_due()))
                        .then_some(Input::Liveness { peer, alive })
                })
                .collect()
        };
        for change in changes {
            self.uplink.agent.send(change).await;
        }
    }

    /// On a member of a large mesh, fetches the health of all hosts. If no voter answers, their health is unknown.
    pub async fn refresh(&self) {
        if self.uplink.voter().is_none()
            || self.uplink.agent.has_slice()
            || self.uplink.agent.lock().context().is_in_group()
        {
            return;
        }
        let mut fetched = self.fetched.lock().await;
        let is_due = fetched.1.is_none_or(|at| self.now() >= at + TICK / 2);
        let Some(voter) = self.uplink.voter().filter(|_| is_due) else { return };
        if timeout(ANSWER_WITHIN * 3, self.fetch(voter, PeerRequest::AllUplinks, &mut fetched.0))
            .await
            == Ok(None)
        {
            self.uplink.give_up(voter);
            self.forget(&mut fetched.0);
        }
        self.judge(true).await;
        self.uplink.agent.drained().await;
        fetched.1 = Some(self.now());
    }

    fn forget(&self, cursor: &mut Cursor) {
        *cursor = Cursor::default();
        self.uplink.agent.lock().forget_hosts_out_of_view();
        [&self.own, &self.all].into_iter().for_each(|table| table.lock().retain(|_| false));
    }

    async fn follow(self: Arc<Self>, voter: PeerId) {
        let mut cursor = Cursor::default();
        loop {
            let fetched = self.fetch(voter, PeerRequest::OwnUplinks, &mut cursor).await;
            sleep(fetched.map_or(TICK, |()| BATCH_TIME)).await;
        }
    }

    /// Never returns.
    pub async fn run(self: Arc<Self>) {
        let (mut followed, mut readers, mut listens_since) =
            (Vec::new(), JoinSet::new(), self.now());
        let mut judges_at = Duration::ZERO;
        loop {
            let before = self.now();
            self.uplink.clock.tick(TICK).await;
            let (now, mut voters) = (self.now(), Vec::new());
            let collects = {
                let agent = self.uplink.agent.lock();
                let collects =
                    agent.context().gossip_core().is_some() && agent.context().is_in_group();
                voters.extend(
                    agent
                        .raft_status()
                        .voters
                        .keys()
                        .copied()
                        .filter(|voter| collects && *voter != self.uplink.me),
                );
                if now.as_secs().is_multiple_of(60) {
                    let is_member = |peer| agent.ledger().roster().member(peer).is_some();
                    [&self.own, &self.all]
                        .into_iter()
                        .for_each(|table| table.lock().retain(is_member));
                }
                collects
            };
            if voters != followed {
                readers.shutdown().await;
                readers.extend(voters.iter().map(|voter| Arc::clone(&self).follow(*voter)));
                followed = voters;
            }
            // Silence proves nothing if this host was not listening.
            if !collects || now > before + TICK * 3 {
                listens_since = now;
            }
            if collects {
                // It visits all hosts, so thousands of them make it rarer.
                if now >= judges_at {
                    let patience = suspect_after(self.uplink.agent.lock().ledger());
                    self.judge(now >= listens_since + patience).await;
                    judges_at = now + ((self.now() - now) * 100).min(TICK * 2);
                }
            } else if let Ok(mut fetched) = self.fetched.try_lock()
                && fetched.1.is_none_or(|at| now > at + KEPT_FOR)
            {
                self.forget(&mut fetched.0);
            }
        }
    }
}
