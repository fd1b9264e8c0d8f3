//! Finds out whether the data directory of this host is an old copy, and lets the host return.
//!
//! Each host signs its starts, and the log has the newest start of every host. So this host asks the
//! others for its own newest start, before it takes part in the Raft group. With an old log, it could
//! help to elect a leader that has lost committed entries.
//!
//! An old copy of the first host may know no other host. So it also asks hosts that call it, if it
//! does not know them. Only this host can sign its starts, so it can believe anyone.
//!
//! A copy from the time while the agent ran knows the newest start. Two other signs reveal it: the
//! leader has received acknowledgments for entries that are missing, or other hosts have become voters
//! although this host believes that it is the only one.

use crate::{
    cluster::clock_sync::{self, ClockSync},
    lifecycle::start_counter::{self, Starts},
    recovery::{
        epoch_watch::{self, EpochWatcher},
        other_epochs::OtherEpochs,
    },
    storage::replica_cache,
    test_hooks::TestHooks,
};
use anyhow::Context;
use consensus::Consensus;
use node_agent::shared_agent::SharedAgent;
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_net::{
    Book, Contact, Net, NetError, StreamKind,
    identity::{PeerKey, peer_id},
    twin,
};
use node_setup::{
    data_dir, departure_marker::DepartureMarker, init, known_hosts, pinned_trust::PinnedTrust,
};
use protocol::{
    codec,
    record::trust_document::{TrustChain, VOTERS_BY_TOKEN},
    types::{id::PeerId, peer_info::PeerInfo},
};
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::{Mutex, watch};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// Maximum number of hosts to ask at once. No Raft group has more voters.
const ASKED_MAX: usize = 7;

/// Time limit for each answer.
const ASK_WITHIN: Duration = Duration::from_secs(1);

/// The pause after a question.
const PAUSE: Duration = Duration::from_millis(200);

/// Asks other hosts for the newest start of this one.
pub(crate) struct OldCopyCheck {
    pub(crate) agent: SharedAgent,
    pub(crate) stop: CancellationToken,
    pub(crate) data: PathBuf,
    pub(crate) me: PeerId,
    pub(crate) work: TaskTracker,
    pub(crate) consensus: Consensus,
    pub(crate) net: Net,
    pub(crate) test_hooks: Arc<TestHooks>,
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) book: Arc<Book>,
    pub(crate) key: PeerKey,
    pub(crate) epochs: Arc<OtherEpochs>,
    pub(crate) epoch_watcher: Arc<EpochWatcher>,
    pub(crate) clock_sync: Arc<ClockSync>,
    pub(crate) raft_is_open: Arc<AtomicBool>,
    pub(crate) starts: Starts,
    pub(crate) outdated: watch::Sender<Option<Outdated>>,
    pub(crate) stranger: Arc<Mutex<Option<Contact>>>,
}

/// The proof that the data directory of this host is an old copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Outdated {
    /// The newest start of this host.
    pub(crate) newest: PeerInfo,
    /// Whether another agent with the key of this host has started after this one.
    pub(crate) is_copied: bool,
}

/// Records the newest start of this host. The agent then ends.
pub(crate) fn mark_outdated(check: &OldCopyCheck, newest: PeerInfo, is_copied: bool) {
    check.outdated.send_if_modified(|known| {
        let is_news = known.is_none();
        known.get_or_insert(Outdated { newest, is_copied });
        is_news
    });
}

/// Asks some hosts once. Then lets this host take part in the Raft group if a majority of the voters
/// has answered.
pub(crate) async fn ask_others(check: &OldCopyCheck) {
    let voters = check.consensus.status().borrow().voters.clone();
    let known = check.book.entries();
    // In a large mesh, all hosts that start would call the same few others. They call the voters anyway.
    let (is_small, trust) = (!check.book.is_large(), check.trust.chain());
    let others = known
        .keys()
        .filter(|peer| !voters.contains_key(peer) && (is_small || trust.may_vote(**peer)));
    let asked = voters.keys().chain(others).copied().filter(|peer| *peer != check.me);
    let own = clock_sync::own_voter(&check.clock_sync).filter(|_| voters.is_empty());
    let asked: Vec<PeerId> = own.map_or_else(|| asked.take(ASKED_MAX).collect(), |own| vec![own]);
    let request = codec::encode(&PeerRequest::NewestStart);
    let asking = asked.iter().map(|peer| async {
        let answer = check.net.request(*peer, StreamKind::Forward, &request, ASK_WITHIN).await;
        hear(check, *peer, answer)
    });
    // A former leader continues to lead as soon as it takes part, so it must know its clock first.
    let (answers, knows_clock) =
        tokio::join!(futures::future::join_all(asking), clock_sync::compare(&check.clock_sync));
    if !knows_clock && voters.len() > 1 {
        return;
    }
    let answered = asked.iter().zip(answers).filter(|(_, answered)| *answered);
    let mut certain = answered.filter(|(peer, _)| voters.contains_key(*peer)).count();
    certain += usize::from(voters.contains_key(&check.me));
    // Voters that return together must not revive an epoch that was replaced.
    epoch_watch::ask_suspects(&check.epoch_watcher).await;
    let is_current = check.outdated.borrow().is_none() && !check.epochs.restart.is_cancelled();
    if is_current && (certain * 2 > voters.len() || voters.is_empty()) {
        check.raft_is_open.store(true, Ordering::Relaxed);
    }
}

/// Asks until this host can take part in the Raft group.
pub(crate) async fn ask_on(check: Arc<OldCopyCheck>) {
    let is_done = || {
        let is_outdated = check.outdated.borrow().is_some();
        check.raft_is_open.load(Ordering::Relaxed) || is_outdated || check.stop.is_cancelled()
    };
    while !is_done() {
        tokio::time::sleep(PAUSE).await;
        ask_others(&check).await;
    }
}

/// Asks a host that called, but that this host does not know. Ignores it if another one is being
/// asked.
pub(crate) fn ask_stranger(check: &Arc<OldCopyCheck>, stranger: Contact) {
    let Ok(turn) = Arc::clone(&check.stranger).try_lock_owned() else { return };
    let (check, work) = (Arc::clone(check), check.work.clone());
    work.spawn(async move {
        let mut turn = turn;
        let request = codec::encode(&PeerRequest::NewestStart);
        let answer = check.net.ask_stranger(stranger, &request, ASK_WITHIN).await;
        if answer.is_ok() {
            *turn = Some(stranger);
        }
        hear(&check, peer_id(&stranger.public_key), answer);
        tokio::time::sleep(PAUSE).await;
    });
}

/// Looks at the answer of another host. Returns whether there was one.
fn hear(check: &OldCopyCheck, from: PeerId, answer: Result<Vec<u8>, NetError>) -> bool {
    let answer = answer.ok().and_then(|answer| codec::decode(&answer).ok());
    let Some(PeerResponse::Started { newest, acknowledged, trust }) = answer else { return false };
    let epoch = &trust.newest().epoch;
    if epoch.id != check.net.epoch() {
        check.epochs.suspect(from);
        // Only a later epoch can know more about this host.
        if !epoch.follows(check.net.epoch()) {
            return false;
        }
    }
    let own = check.agent.lock().info().clone();
    let Some(newest) = newest.filter(|newest| own.has_signed(newest)) else { return true };
    let has_lost_entries = check.trust.chain().may_vote(from)
        && newest.raft_id == own.raft_id
        && acknowledged.is_some_and(|index| index > check.consensus.last_index());
    if own.is_outdated_by(&newest)
        || check.starts.contradicts(newest.generation, newest.run.id)
        || has_lost_entries
        || has_missed_voters(check, from, &trust)
    {
        mark_outdated(check, *newest, false);
    }
    true
}

/// Whether this host votes alone, although `from` proves that it belongs to a complete group of
/// voters. The only voter commits every change of the voters itself, so it cannot miss one.
fn has_missed_voters(check: &OldCopyCheck, from: PeerId, proof: &TrustChain) -> bool {
    let votes_alone = check.consensus.status().borrow().voters.keys().eq([&check.me]);
    let ledger = check.consensus.ledger();
    let Some(mut trust) = ledger.mesh().map(|mesh| mesh.trust.clone()) else { return false };
    votes_alone
        && ledger.position().index >= check.consensus.last_index()
        && !trust.may_vote(from)
        && trust.learn(proof) == Ok(true)
        && trust.may_vote(from)
        && trust.voters().len() >= VOTERS_BY_TOKEN
}

/// The answer to a host that asks for its newest start.
pub(crate) fn newest_start(check: &OldCopyCheck, from: PeerId) -> PeerResponse {
    let newest = check
        .agent
        .lock()
        .ledger()
        .roster()
        .member(from)
        .map(|member| Box::new(member.info().clone()));
    let group = check.consensus.status().borrow().clone();
    let lag = newest.as_ref().and_then(|newest| group.lags.get(&newest.raft_id));
    // A later leader can replace entries that are not committed, so those prove nothing.
    let acknowledged =
        lag.map(|lag| group.last_log.saturating_sub(lag.entries).min(group.applied.index));
    PeerResponse::Started { newest, acknowledged, trust: Box::new((*check.trust.chain()).clone()) }
}

/// Waits until this host knows that its data is outdated.
///
/// # Errors
/// If there is a second agent with the same key. This one must not start again.
pub(crate) async fn found(check: &OldCopyCheck) -> anyhow::Result<()> {
    let mut outdated = check.outdated.subscribe();
    let found = outdated.wait_for(Option::is_some).await.context("the agent is stopping")?.clone();
    let newest_at = found.as_ref().map(|found| found.newest.address);
    let own = check.agent.lock().info().address;
    if let Some(address) = newest_at.filter(|at| *at != own && check.test_hooks.socket.is_none()) {
        let mesh = check.trust.chain().mesh_id();
        yield_to_original(&check.data, address, &check.key, mesh).await?;
    }
    if found.is_some_and(|found| found.is_copied) {
        DepartureMarker::Copied.keep(&check.data)?;
        anyhow::bail!(
            "another agent with the key of this host has started: the data directory {} was copied; this agent ends, and the other one continues; to add this machine, join with a new token and an empty data directory",
            check.data.display()
        );
    }
    Ok(())
}

/// Comes right before this agent announces a start at a new address, which would end the original. At the start of
/// the agent, the network may have been down.
///
/// # Errors
/// Why the announcement must wait.
pub(crate) async fn rule_out_original(check: &OldCopyCheck, own: &PeerInfo) -> anyhow::Result<()> {
    let known =
        check.agent.lock().ledger().roster().member(check.me).map(|member| member.info().clone());
    let known = known.filter(|known| known.address.ip() != own.address.ip());
    let Some(known) = known.filter(|_| check.test_hooks.socket.is_none()) else { return Ok(()) };
    let (trust, request) = (check.trust.chain(), codec::encode(&PeerRequest::NewestStart));
    let voters = Vec::from_iter(
        check
            .book
            .entries()
            .keys()
            .copied()
            .filter(|peer| *peer != check.me && trust.may_vote(*peer)),
    );
    let asking = voters
        .iter()
        .map(|peer| check.net.request(*peer, StreamKind::Forward, &request, ASK_WITHIN));
    let has_network = futures::future::join_all(asking).await.iter().any(Result::is_ok);
    // The only voter needs no other host.
    let leads = check.consensus.status().borrow().voters.keys().eq([&check.me]);
    anyhow::ensure!(has_network || leads || voters.is_empty(), "no voter answers");
    if twin::runs_at(known.address, &check.key, trust.mesh_id()).await? {
        mark_outdated(check, known, true);
        anyhow::bail!("another agent with the key of this host runs");
    }
    Ok(())
}

/// The address of this host in its saved copy of the ledger.
pub(crate) fn address_in_log(data: &Path) -> Option<SocketAddr> {
    let me = PeerKey::load(&data_dir::host_key_path(data)).ok()??.peer();
    let copies = [replica_cache::load(data), replica_cache::load_slice(data).to_ledger()];
    let known = copies.iter().max_by_key(|it| it.position().index)?.roster().member(me);
    known
        .map(|it| it.info().address)
        .or_else(|| Some(node_setup::config::Config::load(data).ok()?.advertise))
}

/// Fails for good if an agent with the same key runs at this address. The one that runs keeps its
/// place, because it has the services that the mesh knows under this name.
pub(crate) async fn yield_to_original(
    data: &Path,
    address: SocketAddr,
    key: &PeerKey,
    mesh: [u8; 32],
) -> anyhow::Result<()> {
    if twin::runs_at(address, key, mesh).await? {
        DepartureMarker::Copied.keep(data)?;
        anyhow::bail!(
            "another agent with the key of this host runs at {address}: the data directory {0} was copied; this agent ends, and the other one continues; to add this machine, join with a new token and an empty data directory; to move the host here, stop the other agent and delete {0}/farewell",
            data.display()
        );
    }
    Ok(())
}

/// Prepares the data directory, so that the host returns as a new member of the Raft group. It keeps
/// its key, its trust document and the journal of started steps. `stranger` is a host that knows the
/// mesh.
pub(crate) fn rejoin(
    data: &Path,
    newest: &PeerInfo,
    stranger: Option<Contact>,
) -> anyhow::Result<()> {
    let moved_to = consensus::quarantine(&data_dir::store_path(data))?;
    replica_cache::remove(data, [replica_cache::LEDGER, replica_cache::SLICE])
        .with_context(|| format!("removing the old ledger in {}", data.display()))?;
    init::founded(data)?;
    if let Some(stranger) = stranger {
        let mut hosts = known_hosts::load(data);
        hosts.insert(peer_id(&stranger.public_key), stranger);
        known_hosts::store(data, &hosts)?;
    }
    // Last: before this, another start would find the old copy again.
    start_counter::restored(data, newest.generation)?;
    tracing::error!(
        newest_start = newest.generation,
        ?moved_to,
        "the data directory is an old copy, such as a restored backup; this host returns as a new member, and runs no step that was assigned before; `hearten incident list --open` shows whether an incident needs your decision"
    );
    Ok(())
}
