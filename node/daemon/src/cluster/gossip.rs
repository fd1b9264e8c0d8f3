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

use crate::cluster::{
    gossip_filter::generation_id,
    gossip_queue::{Gossip, REPORT},
    gossip_transport::{Streams, alias},
};
use chitchat::{
    Chitchat, ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, spawn_chitchat,
};
use data_encoding::{BASE64, HEXLOWER};
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_net::{Book, Net};
use node_setup::pinned_trust::PinnedTrust;
use protocol::{
    agent::Input, formats::report::SignedReport, ledger::gossip_core::SMALL_MESH_MAX,
    types::id::PeerId,
};
use protocol_gossip::pace::{Beat, LARGE, QUIET_CYCLE, Situation, TICK};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// Interval between gossip rounds. It need not be short: neighbors monitor each host more closely,
/// and reports go directly to the leader. Gossip reaches the hosts that these miss.
const INTERVAL: Duration = Duration::from_secs(2);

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
const SECOND_BEAT_WITHIN: Duration = Duration::from_secs(10);

/// Runs chitchat, and passes what it hears to the agent.
pub(crate) struct GossipTask {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) me: PeerId,
    pub(crate) work: TaskTracker,
    pub(crate) net: Net,
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) book: Arc<Book>,
    pub(crate) gossip: Arc<Gossip>,
}

/// The hosts that this one gossips with. chitchat can't forget hosts, so it restarts when this changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scope {
    Mesh,
    Core,
    NoOne,
}

impl Scope {
    fn of(task: &GossipTask) -> Self {
        let agent = task.agent.lock();
        let is_new = agent.ledger().roster().member(task.me).is_none();
        match agent.context().gossip_core() {
            Some(core) if core.contains(&task.me) => Self::Core,
            // A new host has no log yet, so every mesh looks small to it.
            None if !is_new || task.book.entries().len() <= SMALL_MESH_MAX => Self::Mesh,
            Some(_) | None => Self::NoOne,
        }
    }
}

/// The part of the address book that gossip covers.
pub(super) fn partners(task: &GossipTask) -> Arc<node_net::Contacts> {
    let agent = task.agent.lock();
    let Some(core) = agent.context().gossip_core() else { return task.book.entries() };
    Arc::new(core.iter().filter_map(|peer| Some((*peer, task.book.contact(*peer)?))).collect())
}

pub(crate) async fn run(task: Arc<GossipTask>) {
    let mut restarts = 0;
    let mut heard = Heard::default();
    while !task.stop.is_cancelled() {
        let (began, scope) = (Instant::now(), Scope::of(&task));
        if scope == Scope::NoOne {
            *task.gossip.incoming.lock() = None;
            *task.gossip.chitchat.lock() = None;
            task.stop.run_until_cancelled(task.clock.tick(TICK)).await;
            continue;
        }
        match begin(&task, restarts).await {
            Ok(handle) => watch(&task, handle, scope, &mut heard).await,
            Err(error) => tracing::error!(%error, "could not start gossip"),
        }
        if task.stop.is_cancelled() {
            return;
        }
        restarts += 1;
        if Scope::of(&task) != scope {
            tracing::info!(scope = ?Scope::of(&task), "the scope of gossip has changed");
            (heard, *task.gossip.pace.lock()) = Default::default();
            continue;
        }
        task.gossip.restarts.fetch_add(1, Ordering::Relaxed);
        tracing::error!(restarts, "the gossip task ended; restarting it");
        if began.elapsed() < INTERVAL {
            tokio::time::sleep(INTERVAL).await;
        }
    }
}

async fn begin(task: &Arc<GossipTask>, restarts: u64) -> anyhow::Result<ChitchatHandle> {
    let (info, cluster) = {
        let agent = task.agent.lock();
        let info = agent.info().clone();
        (
            info,
            format!(
                "{}/{}",
                HEXLOWER.encode(&task.trust.chain().mesh_id()),
                agent.info().gossip_shard()
            ),
        )
    };
    let config = ChitchatConfig {
        chitchat_id: ChitchatId::new(
            info.id.to_string(),
            generation_id(info.generation, restarts),
            info.address,
        ),
        cluster_id: cluster,
        gossip_interval: INTERVAL,
        listen_addr: info.address,
        seed_nodes: seeds(task),
        failure_detector_config: FailureDetectorConfig::new(
            PHI_THRESHOLD,
            SAMPLES,
            // chitchat ignores longer intervals, and would forget a live host in the end.
            QUIET_CYCLE + INTERVAL,
            INTERVAL,
            FORGET_AFTER,
        ),
        marked_for_deletion_grace_period: FORGET_AFTER,
        catchup_callback: None,
        extra_liveness_predicate: None,
    };
    let report = task.gossip.report.lock().clone();
    let values = report.map(|report| (REPORT.to_owned(), report)).into_iter().collect();
    let transport = Streams(Arc::downgrade(task));
    let handle = spawn_chitchat(config, values, &transport).await?;
    *task.gossip.chitchat.lock() = Some(handle.chitchat());
    Ok(handle)
}

fn seeds(task: &GossipTask) -> Vec<String> {
    let entries = partners(task);
    entries
        .iter()
        .filter(|(peer, _)| **peer != task.me)
        .map(|(_, host)| host.address.to_string())
        .collect()
}

/// The state that the agent knows.
#[derive(Default)]
struct Heard {
    /// When gossip has first shown each host.
    met: BTreeMap<PeerId, Instant>,
    alive: BTreeMap<PeerId, bool>,
    /// The version of each report. After a restart, chitchat has two reports of the same host.
    reports: BTreeMap<ChitchatId, u64>,
    since: Option<Instant>,
}

impl Heard {
    /// chitchat counts a peer as alive only after its second heartbeat. Until then, the peer is not suspected.
    fn is_new(&self, peer: PeerId, now: Instant) -> bool {
        !self.alive.contains_key(&peer)
            && (self.since.is_none_or(|since| now < since + UNKNOWN_FOR)
                || self.met.get(&peer).is_some_and(|met| now < *met + SECOND_BEAT_WITHIN))
    }
}

/// Passes changes in liveness and reports to the agent until the chitchat task ends.
async fn watch(task: &Arc<GossipTask>, handle: ChitchatHandle, scope: Scope, heard: &mut Heard) {
    let chitchat = handle.chitchat();
    let mut live = chitchat.lock().await.live_nodes_watcher();
    let ended = handle.termination_watcher();
    tokio::pin!(ended);
    let mut is_tick = true;
    loop {
        if Scope::of(task) != scope {
            return handle.abort();
        }
        let inputs = news(task, &*chitchat.lock().await, heard);
        for input in inputs {
            task.agent.send(input).await;
        }
        if is_tick {
            start_exchanges(task, &handle, heard);
        }
        let is_small = !task.gossip.pace.lock().is_large();
        is_tick = tokio::select! {
            () = task.stop.cancelled() => return handle.abort(),
            ended = &mut ended => {
                if let Err(error) = ended {
                    tracing::error!(%error, "the gossip task failed");
                }
                return;
            }
            Ok(()) = live.changed(), if is_small => false,
            () = task.clock.tick(TICK) => true,
        };
    }
}

/// Starts the exchanges that chitchat would not start by itself.
fn start_exchanges(task: &GossipTask, handle: &ChitchatHandle, heard: &Heard) {
    let peers = if task.gossip.pace.lock().is_large() {
        task.gossip.pace.lock().plan(task.me, task.clock.now().mono)
    } else {
        newcomers(task, heard)
    };
    for address in peers.into_iter().map(alias) {
        if handle.gossip(address).is_err() {
            return;
        }
    }
}

/// The members that gossip does not know yet. chitchat received its list of seeds when it started.
fn newcomers(task: &GossipTask, heard: &Heard) -> BTreeSet<PeerId> {
    let (entries, agent) = (partners(task), task.agent.lock());
    // A new host has no log yet, so every mesh looks small to it. It must not contact all hosts.
    let may_run = |peer| entries.len() <= LARGE || agent.ledger().roster().is_running(peer);
    let others = entries.keys().copied().filter(|peer| *peer != task.me);
    others.filter(|peer| !heard.alive.contains_key(peer) && may_run(*peer)).collect()
}

fn news(task: &GossipTask, chitchat: &Chitchat, heard: &mut Heard) -> Vec<Input> {
    let mut inputs = Vec::new();
    let since = *heard.since.get_or_insert_with(Instant::now);
    let live: BTreeSet<&ChitchatId> = chitchat.live_nodes().collect();
    let book = partners(task);
    let mut alive: BTreeMap<PeerId, bool> = BTreeMap::new();
    let mut beats: BTreeMap<PeerId, Beat> = BTreeMap::new();
    for (id, state) in chitchat.node_states() {
        let Ok(peer) = PeerId::parse(&id.node_id) else { continue };
        if peer == task.me || !book.contains_key(&peer) {
            continue;
        }
        heard.met.entry(peer).or_insert_with(Instant::now);
        *alive.entry(peer).or_default() |= live.contains(id);
        let beat = beats.entry(peer).or_default();
        // A sum, because a forged generation must not hide the heartbeat of the real one.
        *beat = beat.wrapping_add(state.heartbeat().into());
        if heard.reports.get(id) != Some(&state.max_version())
            && let Some(report) = state.get(REPORT)
        {
            heard.reports.insert(id.clone(), state.max_version());
            let decoded = BASE64.decode(report.as_bytes()).ok();
            match decoded.and_then(|bytes| SignedReport::decode(&bytes).ok()) {
                Some(signed) if signed.report.peer == peer => {
                    inputs.push(Input::ReportReceived(signed))
                }
                Some(_) | None => task.gossip.malformed(peer),
            }
        }
    }
    if since.elapsed() > UNKNOWN_FOR {
        for peer in unknown_members(task, &alive) {
            alive.insert(peer, false);
        }
    }
    adapt_pace(task, &beats, !inputs.is_empty(), &mut alive);
    for (peer, alive) in alive {
        let young = !alive && heard.is_new(peer, Instant::now());
        if !young && heard.alive.insert(peer, alive) != Some(alive) {
            inputs.push(Input::Liveness { peer, alive });
        }
    }
    if heard.reports.len() >= chitchat.node_states().len() {
        heard.reports.retain(|id, _| chitchat.node_state(id).is_some());
    }
    heard.met.retain(|peer, _| book.contains_key(peer));
    heard.alive.retain(|peer, _| book.contains_key(peer));
    inputs
}

/// Sets the pace of gossip. In a large mesh, this also decides which hosts are alive.
fn adapt_pace(
    task: &GossipTask,
    beats: &BTreeMap<PeerId, Beat>,
    has_news: bool,
    alive: &mut BTreeMap<PeerId, bool>,
) {
    let situation = {
        let agent = task.agent.lock();
        let (ledger, shard) = (agent.ledger(), agent.info().gossip_shard());
        let others = || {
            let in_shard =
                agent.context().gossiping_members().into_iter().filter(|(peer, member)| {
                    member.info().gossip_shard() == shard && ledger.roster().is_running(*peer)
                });
            in_shard.map(|(peer, _)| peer).filter(|peer| *peer != task.me)
        };
        let is_suspect =
            |peer: &PeerId| agent.is_suspected(*peer) || ledger.incident_store().is_silent(*peer);
        Situation {
            beats: others().map(|peer| (peer, beats.get(&peer).copied().unwrap_or(0))).collect(),
            suspects: others().filter(is_suspect).collect(),
            is_emergency: !agent.context().has_quorum()
                || ledger.whole().is_some_and(|whole| whole.brake().is_some()),
            leads: agent.context().led_by() == Some(task.me),
        }
    };
    let (mut pace, now) = (task.gossip.pace.lock(), task.clock.now().mono);
    pace.observe(situation, now);
    if has_news {
        pace.spread_news(now);
    }
    for (peer, verdict) in pace.verdicts(now) {
        match verdict {
            Some(is_alive) => alive.insert(peer, is_alive),
            None => alive.remove(&peer),
        };
    }
}

/// Members that run according to the log, but that gossip has not met in time.
fn unknown_members(task: &GossipTask, known: &BTreeMap<PeerId, bool>) -> Vec<PeerId> {
    let at = task.agent.log_now();
    let agent = task.agent.lock();
    agent
        .context()
        .gossiping_members()
        .into_iter()
        .filter(|(peer, member)| {
            *peer != task.me
                && !known.contains_key(peer)
                && agent.ledger().roster().is_running(*peer)
                && at.since(member.since) > UNKNOWN_FOR
        })
        .map(|(peer, _)| peer)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_that_joins_late_has_time_for_its_second_heartbeat() {
        let (peer, start) = (node_net::identity::peer_id(&[7; 32]), Instant::now());
        let mut heard = Heard { since: Some(start), ..Heard::default() };
        let late = start + UNKNOWN_FOR * 3;
        assert!(heard.is_new(peer, start) && !heard.is_new(peer, late));
        heard.met.insert(peer, late);
        assert!(heard.is_new(peer, late) && !heard.is_new(peer, late + SECOND_BEAT_WITHIN));
        heard.alive.insert(peer, true);
        assert!(!heard.is_new(peer, late), "its silence counts at once");
    }
}
