//! Gossip: spreads health reports and detects silent hosts, using the chitchat library over QUIC
//! streams.
//!
//! This module publishes this host's signed report, and passes the reports and the liveness of
//! other hosts to the agent, which judges them.
//!
//! chitchat does not authenticate anything. So a message is accepted only from a member and over
//! its own connection, and [`gossip_filter`](super::gossip_filter) checks it first. Heartbeats are
//! not signed: a malicious member can still make a dead host look alive here, but not to the hosts
//! that monitor it. If the chitchat task ends, it restarts as a new generation.

use crate::{
    cluster::{
        gossip_filter::{Filter, Listed, generation_id, highest},
        gossip_pace::Beat,
        gossip_queue::{REPORT, WAITING_MAX, lock},
    },
    daemon::context::Daemon,
    net::StreamKind,
};
use async_trait::async_trait;
use chitchat::{
    Chitchat, ChitchatConfig, ChitchatHandle, ChitchatId, ChitchatMessage, FailureDetectorConfig,
    Serializable, spawn_chitchat,
    transport::{Socket, Transport},
};
use data_encoding::{BASE64, HEXLOWER};
use protocol::{
    agent::Input,
    types::{health_report::SignedReport, id::PeerId},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::{Arc, Mutex, Weak, atomic::Ordering},
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

/// Interval between gossip rounds. It need not be short: neighbors monitor each host more closely,
/// and reports go directly to the leader. Gossip reaches the hosts that these miss.
const INTERVAL: Duration = Duration::from_secs(2);

/// If two rounds are further apart than this, the host missed two rounds and counts as delayed.
const LATE: Duration = Duration::from_secs(6);

/// The failure detector suspects a peer above this phi value. At 30 % packet loss, 8 gave no false
/// suspicion in half an hour, 6 gave a few and 4 gave hundreds.
const PHI_THRESHOLD: f64 = 8.0;

/// Samples that the failure detector keeps per peer. The library's default of 1,000 costs 8 KB for
/// each.
const SAMPLES: usize = 64;

/// How long chitchat remembers a dead generation of a peer.
const FORGET_AFTER: Duration = Duration::from_secs(20 * 60);

/// How long a running member may be unknown to gossip before it counts as silent. A new peer needs
/// a few rounds to become known.
const UNKNOWN_FOR: Duration = Duration::from_secs(20);

pub(crate) async fn run(daemon: Arc<Daemon>) {
    let mut restarts = 0;
    let mut heard = Heard::default();
    while !daemon.stop.is_cancelled() {
        let began = Instant::now();
        match begin(&daemon, restarts).await {
            Ok(handle) => watch(&daemon, handle, &mut heard).await,
            Err(error) => tracing::error!(%error, "could not start gossip"),
        }
        if daemon.stop.is_cancelled() {
            return;
        }
        restarts += 1;
        daemon.gossip.restarts.fetch_add(1, Ordering::Relaxed);
        tracing::error!(restarts, "the gossip task ended; restarting it");
        if began.elapsed() < INTERVAL {
            tokio::time::sleep(INTERVAL).await;
        }
    }
}

async fn begin(daemon: &Arc<Daemon>, restarts: u64) -> anyhow::Result<ChitchatHandle> {
    let (card, cluster) = {
        let agent = daemon.agent();
        let card = agent.card().clone();
        (
            card,
            format!("{}/{}", HEXLOWER.encode(&daemon.trust.chain().mesh_id()), agent.card().cell),
        )
    };
    let config = ChitchatConfig {
        chitchat_id: ChitchatId::new(
            card.id.to_string(),
            generation_id(card.generation, restarts),
            card.address,
        ),
        cluster_id: cluster,
        gossip_interval: INTERVAL,
        listen_addr: card.address,
        seed_nodes: seeds(daemon),
        failure_detector_config: FailureDetectorConfig::new(
            PHI_THRESHOLD,
            SAMPLES,
            Duration::from_secs(10),
            INTERVAL,
            FORGET_AFTER,
        ),
        marked_for_deletion_grace_period: FORGET_AFTER,
        catchup_callback: None,
        extra_liveness_predicate: None,
    };
    let report = lock(&daemon.gossip.report).clone();
    let values = report.map(|report| (REPORT.to_owned(), report)).into_iter().collect();
    let transport = Streams(Arc::downgrade(daemon));
    let handle = spawn_chitchat(config, values, &transport).await?;
    *lock(&daemon.gossip.chitchat) = Some(handle.chitchat());
    Ok(handle)
}

fn seeds(daemon: &Daemon) -> Vec<String> {
    let entries = daemon.book.entries();
    entries
        .iter()
        .filter(|(peer, _)| **peer != daemon.me)
        .map(|(_, host)| host.address.to_string())
        .collect()
}

/// The state that the agent knows.
#[derive(Default)]
struct Heard {
    alive: BTreeMap<PeerId, bool>,
    reports: BTreeMap<PeerId, String>,
    since: Option<Instant>,
}

/// Passes changes in liveness and reports to the agent until the chitchat task ends.
async fn watch(daemon: &Arc<Daemon>, handle: ChitchatHandle, heard: &mut Heard) {
    let chitchat = handle.chitchat();
    let mut live = chitchat.lock().await.live_nodes_watcher();
    let ended = handle.termination_watcher();
    tokio::pin!(ended);
    meet_newcomers(daemon, &handle, heard);
    loop {
        tokio::select! {
            () = daemon.stop.cancelled() => {
                handle.abort();
                return;
            }
            ended = &mut ended => {
                if let Err(error) = ended {
                    tracing::error!(%error, "the gossip task failed");
                }
                return;
            }
            changed = live.changed() => if changed.is_err() { return; },
            () = daemon.clock.tick(Duration::from_secs(1)) => meet_newcomers(daemon, &handle, heard),
        }
        let inputs = {
            let chitchat = chitchat.lock().await;
            news(daemon, &chitchat, heard)
        };
        for input in inputs {
            daemon.tell(input).await;
        }
    }
}

/// Contacts members that gossip does not know yet, or whose heartbeat is overdue. chitchat received
/// its list of seeds when it started.
fn meet_newcomers(daemon: &Daemon, handle: &ChitchatHandle, heard: &Heard) {
    let entries = daemon.book.entries();
    let (pace, now) = (lock(&daemon.gossip.pace), daemon.now().mono);
    let is_wanted = |peer: &PeerId| !heard.alive.contains_key(peer) || pace.is_overdue(*peer, now);
    let unknown = entries.iter().filter(|(peer, _)| is_wanted(peer));
    for (_, host) in unknown.filter(|(peer, _)| **peer != daemon.me) {
        if handle.gossip(host.address).is_err() {
            return;
        }
    }
}

fn news(daemon: &Daemon, chitchat: &Chitchat, heard: &mut Heard) -> Vec<Input> {
    let mut inputs = Vec::new();
    let since = *heard.since.get_or_insert_with(Instant::now);
    let live: BTreeSet<&ChitchatId> = chitchat.live_nodes().collect();
    let mut alive: BTreeMap<PeerId, bool> = BTreeMap::new();
    let mut beats: BTreeMap<PeerId, Beat> = BTreeMap::new();
    for (id, state) in chitchat.node_states() {
        let Ok(peer) = PeerId::parse(&id.node_id) else { continue };
        if peer == daemon.me || !daemon.book.contains(peer) {
            continue;
        }
        *alive.entry(peer).or_default() |= live.contains(id);
        let beat = beats.entry(peer).or_default();
        // A sum, because a forged generation must not hide the heartbeat of the real one.
        *beat = beat.wrapping_add(state.heartbeat().into());
        if let Some(report) = state.get(REPORT)
            && heard.reports.get(&peer).is_none_or(|known| known != report)
        {
            heard.reports.insert(peer, report.to_owned());
            let decoded = BASE64.decode(report.as_bytes()).ok();
            match decoded.and_then(|bytes| SignedReport::decode(&bytes).ok()) {
                Some(signed) if signed.report.peer == peer => {
                    inputs.push(Input::ReportReceived(signed))
                }
                Some(_) | None => daemon.gossip.malformed(peer),
            }
        }
    }
    adapt_pace(daemon, beats, !inputs.is_empty(), &mut alive);
    if since.elapsed() > UNKNOWN_FOR {
        for peer in unknown_members(daemon, &alive) {
            alive.insert(peer, false);
        }
    }
    for (peer, alive) in alive {
        // chitchat counts a new peer as alive only after its second heartbeat. Until then, the peer
        // is not suspected.
        let young = !alive && !heard.alive.contains_key(&peer) && since.elapsed() < UNKNOWN_FOR;
        if !young && heard.alive.insert(peer, alive) != Some(alive) {
            inputs.push(Input::Liveness { peer, alive });
        }
    }
    heard.reports.retain(|peer, _| daemon.book.contains(*peer));
    heard.alive.retain(|peer, _| daemon.book.contains(*peer));
    inputs
}

/// Sets the pace of gossip. In a large mesh, this also decides which hosts are alive.
fn adapt_pace(
    daemon: &Daemon,
    mut beats: BTreeMap<PeerId, Beat>,
    has_news: bool,
    alive: &mut BTreeMap<PeerId, bool>,
) {
    let is_healthy = {
        let agent = daemon.agent();
        let ledger = agent.ledger();
        beats.retain(|peer, _| ledger.roster().is_running(*peer));
        let is_heard = |peer: &PeerId| {
            agent.view().is_alive(*peer) == Some(true)
                && !agent.is_suspected(*peer)
                && !ledger.incident_store().is_silent(*peer)
        };
        agent.context().has_quorum() && ledger.brake().is_none() && beats.keys().all(is_heard)
    };
    let (mut pace, now) = (lock(&daemon.gossip.pace), daemon.now().mono);
    pace.observe(daemon.me, &beats, is_healthy, now);
    if has_news {
        pace.spread_news(now);
    }
    for (peer, alive) in alive {
        *alive = pace.is_alive(*peer, now).unwrap_or(*alive);
    }
}

/// Members that run according to the log, but that gossip has not met in time.
fn unknown_members(daemon: &Daemon, known: &BTreeMap<PeerId, bool>) -> Vec<PeerId> {
    let at = daemon.log_now();
    let agent = daemon.agent();
    let running = agent.ledger().roster().running();
    running
        .filter(|(peer, member)| {
            *peer != daemon.me && !known.contains_key(peer) && at.since(member.since) > UNKNOWN_FOR
        })
        .map(|(peer, _)| peer)
        .collect()
}

/// The transport for chitchat: QUIC streams to the members in the address book.
struct Streams(Weak<Daemon>);

#[async_trait]
impl Transport for Streams {
    async fn open(&self, _listen: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        let daemon = self.0.upgrade().ok_or_else(|| anyhow::anyhow!("the agent is stopping"))?;
        let (sender, incoming) = mpsc::channel(WAITING_MAX);
        *lock(&daemon.gossip.incoming) = Some(sender);
        // Messages are checked against what chitchat knows. After a restart, that begins anew.
        *lock(&daemon.gossip.chitchat) = None;
        let daemon = self.0.clone();
        Ok(Box::new(Port { daemon, incoming, next: None, busy: Arc::default(), round: None }))
    }
}

struct Port {
    daemon: Weak<Daemon>,
    incoming: mpsc::Receiver<(PeerId, Vec<u8>)>,
    /// A received message that was not checked yet.
    next: Option<(PeerId, Vec<u8>)>,
    /// Peers with a message in flight. They get the next one in a later round.
    busy: Arc<Mutex<BTreeSet<PeerId>>>,
    round: Option<Instant>,
}

impl Port {
    /// Returns the time since the previous round if it is longer than [`LATE`].
    fn late(&mut self) -> Option<Duration> {
        let before = self.round.replace(Instant::now());
        before.map(|before| before.elapsed()).filter(|since| *since > LATE)
    }
}

#[async_trait]
impl Socket for Port {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        let daemon = self.daemon.upgrade().ok_or_else(|| anyhow::anyhow!("stopping"))?;
        let entries = daemon.book.entries();
        // chitchat mistakes earlier generations of this host for other hosts.
        let mut others = entries.iter().filter(|(peer, _)| **peer != daemon.me);
        let Some(peer) = others.find(|(_, host)| host.address == to).map(|(peer, _)| *peer) else {
            return Ok(());
        };
        // A `Syn` starts a round. Answers are never held back.
        let begins = matches!(message, ChitchatMessage::Syn { .. });
        if begins && let Some(since) = self.late() {
            let what = format!("its gossip paused for {} ms", since.as_millis());
            daemon.tell(Input::TaskDelayed { what }).await;
        }
        let route = || lock(&daemon.gossip.pace).route(peer, daemon.now().mono);
        let Some(peer) = (if begins { route() } else { Some(peer) }) else { return Ok(()) };
        if begins && !lock(&self.busy).insert(peer) {
            return Ok(());
        }
        let mut bytes = Vec::new();
        message.serialize(&mut bytes);
        let busy = Arc::clone(&self.busy);
        // Sends in a separate task, because connecting to an unreachable peer takes up to a second
        // and must not delay the others.
        daemon.work.spawn({
            let daemon = Arc::clone(&daemon);
            async move {
                if let Err(error) = daemon.net().send(peer, StreamKind::Gossip, bytes).await {
                    tracing::trace!(host = %peer, %error, "a gossip message was not sent");
                }
                if begins {
                    lock(&busy).remove(&peer);
                }
            }
        });
        Ok(())
    }

    async fn recv(&mut self) -> anyhow::Result<(SocketAddr, ChitchatMessage)> {
        loop {
            // chitchat cancels this call when a round is due. A message in `next` is not lost then.
            if self.next.is_none() {
                self.next = self.incoming.recv().await;
            }
            anyhow::ensure!(self.next.is_some(), "the gossip port was closed");
            let daemon = self.daemon.upgrade().ok_or_else(|| anyhow::anyhow!("stopping"))?;
            let current = lock(&daemon.gossip.chitchat).clone();
            let Some(current) = current else {
                // chitchat is just starting.
                self.next = None;
                continue;
            };
            let mut chitchat = current.lock().await;
            let Some((from, message)) = self.next.take() else { continue };
            if let Some(accepted) = accept(&daemon, &mut chitchat, from, &message) {
                return Ok(accepted);
            }
        }
    }
}

/// Checks a message from another host, and returns the part of it that chitchat may read.
fn accept(
    daemon: &Daemon,
    chitchat: &mut Chitchat,
    from: PeerId,
    message: &[u8],
) -> Option<(SocketAddr, ChitchatMessage)> {
    let address = daemon.book.address(from)?;
    let members = members(daemon);
    let filter = Filter {
        from,
        me: chitchat.self_chitchat_id(),
        members: &members,
        known: chitchat.node_states(),
        highest: highest(daemon.log_now()),
    };
    let (message, findings) = match filter.check(message) {
        Ok(checked) => checked,
        Err(error) => {
            tracing::debug!(%from, %error, "cannot decode a gossip message");
            daemon.gossip.malformed(from);
            return None;
        }
    };
    let counters = daemon.net().tally();
    if findings.unlisted > 0 {
        counters.gossip_unlisted.add(findings.unlisted);
        tracing::debug!(%from, hosts = findings.unlisted, "gossip about unknown hosts was ignored");
    }
    if let Some(what) = findings.forged {
        counters.gossip_forged.refused(from, what);
    }
    if let Some(claim) = findings.claim {
        counters.gossip_forged.refused(from, "a state of this host that it has not reached yet");
        claim.exceed(chitchat.self_node_state());
    }
    Some((address, message))
}

/// The members of this host's cell. Gossip does not cover other cells.
fn members(daemon: &Daemon) -> BTreeMap<PeerId, Listed> {
    let agent = daemon.agent();
    let cell = agent.card().cell;
    let members = agent.ledger().roster().members();
    members
        .filter(|(_, member)| member.card.cell == cell)
        .map(|(peer, member)| (peer, Listed::new(&member.card)))
        .collect()
}
