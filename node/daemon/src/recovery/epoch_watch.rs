//! Finds hosts that are in another epoch. [`Epoch::meet`](protocol::record::epoch::Epoch::meet)
//! decides what follows.
//!
//! Every request names the epoch of its sender, so this host asks those that name another one. After
//! a recovery, it also asks the hosts that have not returned yet. They then ask back.

use super::switch::Switch;
use crate::recovery::other_epochs::OtherEpochs;
use consensus::Consensus;
use node_agent::shared_agent::SharedAgent;
use node_api::peer_messages::{EpochReport, PeerRequest, PeerResponse};
use node_disk::blocking::run_blocking;
use node_net::{Book, Contact, Net, StreamKind};
use node_setup::pinned_trust::PinnedTrust;
use protocol::{
    agent::alarms::state::Alarm,
    codec,
    record::epoch::{EpochActivity, EpochId, Meeting},
    types::id::{PeerId, RaftId},
};
use rand::seq::IteratorRandom;
use std::{path::PathBuf, sync::Arc, time::Duration};

/// The pause between two rounds of questions.
const PAUSE: Duration = Duration::from_secs(1);

/// Time limit for each answer.
const ASK_WITHIN: Duration = Duration::from_secs(2);

/// How many of the hosts that have not returned are asked in one round.
const MISSING_ASKED_MAX: usize = 4;

/// Compares the epoch of this host with those of others.
pub(crate) struct EpochWatcher {
    pub(crate) agent: SharedAgent,
    pub(crate) data: PathBuf,
    pub(crate) me: PeerId,
    pub(crate) consensus: Consensus,
    pub(crate) net: Net,
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) book: Arc<Book>,
    pub(crate) epochs: Arc<OtherEpochs>,
}

/// Never returns.
pub(crate) async fn run(watcher: Arc<EpochWatcher>) {
    loop {
        if watcher.net.epoch() == EpochId::FIRST && watcher.epochs.conflicts().is_empty() {
            watcher.epochs.suspected.notified().await;
        } else {
            let mut again = missing(&watcher);
            again.extend(watcher.epochs.conflicts().keys());
            watcher.epochs.suspects().extend(again);
        }
        ask_suspects(&watcher).await;
        tokio::time::sleep(PAUSE).await;
    }
}

/// Some of the members that have not started in this epoch.
fn missing(watcher: &EpochWatcher) -> Vec<PeerId> {
    let agent = watcher.agent.lock();
    let members = agent.ledger().roster().members().map(|(_, member)| member.info());
    let missing = members.filter(|info| info.raft_id == RaftId::default() && info.id != watcher.me);
    missing.map(|info| info.id).sample(&mut rand::rng(), MISSING_ASKED_MAX)
}

/// Asks the hosts that may be in another epoch, and acts on their answers.
pub(crate) async fn ask_suspects(watcher: &EpochWatcher) {
    update_alarm(watcher);
    let suspects = std::mem::take(&mut *watcher.epochs.suspects());
    let asking = suspects.into_iter().map(|peer| async move {
        if let Some(report) = ask(watcher, peer).await {
            meet(watcher, peer, report).await;
        }
        update_alarm(watcher);
    });
    futures::future::join_all(asking).await;
}

/// Returns `None` if the host does not answer, or names an epoch that no admin has signed.
pub(super) async fn ask(watcher: &EpochWatcher, peer: PeerId) -> Option<EpochReport> {
    let request = codec::encode(&PeerRequest::Epoch);
    let answer = watcher.net.request(peer, StreamKind::Forward, &request, ASK_WITHIN).await.ok()?;
    let Ok(PeerResponse::Epoch(report)) = codec::decode(&answer) else { return None };
    let trust = watcher.trust.chain();
    let (own, other) = (&trust.newest().epoch, &report.trust.newest().epoch);
    let is_known = own.id == other.id || own.follows(other.id);
    if !is_known && !trust.believes(&report.trust) {
        tracing::warn!(%peer, epoch = %other.id, "ignored an epoch that the current admins have not signed");
        return None;
    }
    Some(*report)
}

async fn meet(watcher: &EpochWatcher, peer: PeerId, other: EpochReport) {
    let EpochReport { mut trust, activity, .. } = report(watcher);
    let epoch = &other.trust.newest().epoch;
    let set_conflict =
        |with| watcher.epochs.set_conflict(&watcher.data, watcher.net.epoch(), peer, with);
    let mesh = trust.mesh_id();
    let was_voter = || other.trust.clone().verify(&mesh).is_ok_and(|chain| chain.may_vote(peer));
    match trust.newest().epoch.meet(activity, epoch, other.activity) {
        Meeting::Stay => set_conflict(None),
        Meeting::Join if trust.learn(&other.trust).is_ok() && trust.newest().epoch == *epoch => {
            let (voters, mut contacts) = (trust.voters(), other.voters);
            // A host can only change its own address.
            contacts.retain(|voter, contact| {
                voters.get(voter) == Some(&contact.public_key)
                    && (*voter == peer || watcher.book.contact(*voter).is_none())
            });
            tracing::warn!(epoch = %epoch.id, "the mesh was recovered; this host joins the new epoch");
            if let Err(error) =
                restart_with(watcher, Switch { trust, ledger: None, contacts }).await
            {
                tracing::error!(%error, "could not join the new epoch; will try again");
            }
        }
        // Otherwise, any member could stop all repairs by claiming that an old epoch goes on.
        Meeting::Conflict if trust.newest().epoch.follows(epoch.id) && !was_voter() => {}
        Meeting::Join | Meeting::Conflict => set_conflict(Some(epoch.id)),
    }
}

/// Prepares the switch, and lets the agent restart. Only the first switch counts.
pub(super) async fn restart_with(watcher: &EpochWatcher, switch: Switch) -> anyhow::Result<()> {
    let _turn = watcher.epochs.switching.lock().await;
    if !watcher.epochs.restart.is_cancelled() {
        let data = watcher.data.clone();
        run_blocking(move || switch.prepare(&data)).await??;
        watcher.epochs.restart.cancel();
    }
    Ok(())
}

/// A conflict lasts while the other host is silent, because it may still repair. It ends when that
/// host is removed.
fn update_alarm(watcher: &EpochWatcher) {
    let mut agent = watcher.agent.lock();
    let (roster, mut conflicts) = (agent.ledger().roster(), watcher.epochs.conflicts());
    conflicts.retain(|peer, _| roster.member(*peer).is_some());
    let message = conflicts.first_key_value().map(|(peer, epoch)| {
        let (host, own) = (roster.name(*peer), watcher.net.epoch());
        format!(
            "the mesh has two epochs ({own} here, {epoch} on {host}), so nothing is repaired: run `hearten recover` on the side that you want to keep"
        )
    });
    agent.set_alarm(Alarm::TwoEpochs, message);
}

/// Describes this host to one that may be in another epoch.
pub(crate) fn report(watcher: &EpochWatcher) -> EpochReport {
    let trust = (*watcher.trust.chain()).clone();
    let agent = watcher.agent.lock();
    let ledger = agent.ledger();
    let contact = |peer| Some((peer, watcher.book.contact(peer)?));
    let voters = trust.voters().into_keys().filter_map(contact);
    // No mesh can be recovered from a slice, however new it is.
    let mut position = if ledger.is_slice() { Default::default() } else { ledger.position() };
    position.index = position.index.max(watcher.consensus.last_index());
    // An election must not decide a conflict.
    let has_quorum = agent.context().has_quorum() || !watcher.epochs.conflicts().is_empty();
    EpochReport {
        activity: EpochActivity { has_quorum, last_at: ledger.last_at() },
        position,
        endorsed: ledger.mesh().map(|mesh| mesh.endorsed.clone()).unwrap_or_default(),
        revision: ledger.documents().revision(),
        voters: voters.chain([(watcher.me, Contact::from(agent.info()))]).collect(),
        trust,
    }
}
