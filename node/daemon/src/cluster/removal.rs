//! Detects that this host is no longer a member of the mesh, and records it on disk.
//!
//! The log says so, but the other hosts disconnect a removed host at once, often before it receives
//! that entry. Or its agent did not run when it was removed. So a host that knows no leader asks the
//! others.
//!
//! A host that has seen the removal in the log answers with its time. An outdated host cannot do
//! that, because a removal is final. But a host may lie, so one such answer is not enough.

use crate::cluster::raft_status::RaftView;
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_api::peer_messages::PeerRequest;
use node_net::{Net, NetError, StreamKind};
use node_setup::{SetupError, departure_marker::DepartureMarker};
use protocol::{
    codec,
    types::{id::PeerId, member::MemberStatus as Running, time::Timestamp},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// How often a host without a leader asks whether it was removed.
const ASK_EVERY: Duration = Duration::from_secs(2);

/// How many hosts must know the time of the removal. If this host knows fewer others, all of them
/// must know it.
const WITNESSES: usize = 2;

/// How many times in a row the others must refuse this host if they do not know when it was
/// removed. After a power failure, voters may not know the newest members at first, but they elect
/// a leader within this time.
const REPORTS_NEEDED: u32 = 8;

/// Maximum number of hosts to ask at once. No Raft group has more voters, and in a large mesh a
/// sample is enough.
const ASKED_MAX: usize = 7;

/// Time limit for each answer.
const ASK_WITHIN: Duration = Duration::from_secs(1);

/// What another host says about this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Answer {
    Member,
    /// It is not a member. The other host does not know why, so it may be outdated.
    Unknown,
    /// It was removed at this time.
    Removed(Timestamp),
}

/// Notices that this host has left the mesh, or was removed.
pub(crate) struct RemovalWatcher {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) data: PathBuf,
    pub(crate) me: PeerId,
    pub(crate) raft: RaftView,
    pub(crate) net: Net,
    pub(crate) leaves: Arc<AtomicBool>,
}

/// Waits until the log says that this host is no longer a member. Returns since when.
pub(crate) async fn left(watcher: &RemovalWatcher) -> Timestamp {
    loop {
        watcher.clock.tick(Duration::from_secs(1)).await;
        let agent = watcher.agent.lock();
        let own = agent.ledger().roster().current_or_former(watcher.me);
        if let Some(member) = own.filter(|member| member.status() == Running::Left) {
            return member.since;
        }
    }
}

/// Waits until the other hosts have confirmed that this host is no longer a member. Returns since
/// when, if they know it. Only counts while this host knows no leader.
pub(crate) async fn put_out(watcher: &RemovalWatcher) -> Option<Timestamp> {
    let mut removed: BTreeMap<PeerId, Timestamp> = BTreeMap::new();
    let (mut unproven_times, mut refused_times) = (0, 0);
    // The first of the other hosts to ask.
    let mut first = 0;
    loop {
        if watcher.raft.status().leader.is_some() {
            watcher.clock.tick(ASK_EVERY).await;
        } else {
            tokio::time::sleep(ASK_EVERY).await;
        }
        let raft_status = watcher.raft.status();
        // During an election, thousands of members would call all voters. A removed host has no connection.
        let is_connected = watcher.agent.has_slice()
            && raft_status.voters.keys().any(|voter| watcher.net.is_connected(*voter));
        if raft_status.leader.is_some() || is_connected {
            removed.clear();
            (unproven_times, refused_times, first) = (0, 0, 0);
            continue;
        }
        let voters: BTreeSet<PeerId> =
            raft_status.voters.into_keys().filter(|peer| *peer != watcher.me).collect();
        let others = others(watcher, &voters);
        let asked: Vec<PeerId> = others.iter().copied().skip(first).take(ASKED_MAX).collect();
        let asking: Vec<_> = asked.iter().map(|other| ask(watcher, *other)).collect();
        let answers = futures::future::join_all(asking).await;
        let answers: BTreeMap<PeerId, Answer> =
            asked.iter().zip(answers).filter_map(|(peer, text)| Some((*peer, text?))).collect();
        removed.extend(answers.iter().filter_map(|(peer, answer)| match answer {
            Answer::Removed(at) => Some((*peer, *at)),
            Answer::Member | Answer::Unknown => None,
        }));
        if let Some(at) = proven(&removed, &answers, others.len()) {
            return Some(at);
        }
        refused_times = if is_refused(&voters, &asked, &answers) { refused_times + 1 } else { 0 };
        if refused_times >= REPORTS_NEEDED {
            return None;
        }
        unproven_times += u32::from(!removed.is_empty());
        if unproven_times == REPORTS_NEEDED {
            warn_of(watcher, &removed);
        }
        // The voters may all be gone, so the next hosts are asked in turn.
        if answers.len() < WITNESSES {
            first = if first + ASKED_MAX < others.len() { first + ASKED_MAX } else { 0 };
        }
    }
}

/// All other hosts that this host knows, with the voters first.
fn others(watcher: &RemovalWatcher, voters: &BTreeSet<PeerId>) -> Vec<PeerId> {
    let agent = watcher.agent.lock();
    let members = agent.ledger().roster().members().map(|(peer, _)| peer);
    let members = members.filter(|peer| *peer != watcher.me && !voters.contains(peer));
    voters.iter().copied().chain(members).collect()
}

/// Whether enough hosts have told when this host was removed, and more than accept it as a member.
/// Returns the time. `others` is the number of other hosts that this host knows.
fn proven(
    removed: &BTreeMap<PeerId, Timestamp>,
    answers: &BTreeMap<PeerId, Answer>,
    others: usize,
) -> Option<Timestamp> {
    let accepting = answers.values().filter(|answer| **answer == Answer::Member).count();
    let enough = removed.len() >= WITNESSES.min(others) && removed.len() > accepting;
    removed.values().min().copied().filter(|_| enough)
}

/// Whether most other voters refuse this host. If the voters are unknown, all hosts that were asked
/// must refuse it, because they may be outdated.
fn is_refused(
    voters: &BTreeSet<PeerId>,
    asked: &[PeerId],
    answers: &BTreeMap<PeerId, Answer>,
) -> bool {
    let refuses = |peer: &&PeerId| answers.get(*peer).is_some_and(|text| *text != Answer::Member);
    if voters.is_empty() {
        !asked.is_empty() && asked.iter().all(|peer| refuses(&peer))
    } else {
        voters.iter().filter(refuses).count() * 2 > voters.len()
    }
}

/// Warns if a host says that this one was removed, but too few others confirm it.
fn warn_of(watcher: &RemovalWatcher, removed: &BTreeMap<PeerId, Timestamp>) {
    for (peer, at) in removed {
        let host = watcher.agent.lock().ledger().roster().name(*peer);
        tracing::warn!(
            %host, %at,
            "a host says that this one was removed from the mesh, but too few others confirm it; if an operator removed it, stop this agent, save your operator key, delete the data directory, and join with a new token"
        );
    }
}

/// Asks another host whether this one is a member. Returns `None` if there is no answer.
async fn ask(watcher: &RemovalWatcher, other: PeerId) -> Option<Answer> {
    let ask = codec::encode(&PeerRequest::Time);
    match watcher.net.request(other, StreamKind::Forward, &ask, ASK_WITHIN).await {
        Ok(_) | Err(NetError::Failed { .. }) => Some(Answer::Member),
        Err(NetError::Removed { at, .. }) => Some(Answer::Removed(at)),
        Err(error) => error.says_not_in_roster().then_some(Answer::Unknown),
    }
}

/// Whether another host refuses this one because it is no longer a member.
pub(crate) async fn says_so(watcher: &RemovalWatcher, other: PeerId) -> bool {
    ask(watcher, other).await.is_some_and(|answer| answer != Answer::Member)
}

/// Records on disk that this host is no longer a member, and since when if that is known.
///
/// # Errors
/// [`SetupError::Gone`] if no operator of this host asked to leave, so that the agent reports the
/// removal.
pub(crate) fn part(watcher: &RemovalWatcher, at: Option<Timestamp>) -> Result<(), SetupError> {
    let asked = watcher.leaves.load(Ordering::Relaxed);
    let how = if asked { DepartureMarker::Left } else { DepartureMarker::Removed(at) };
    how.keep(&watcher.data)?;
    if asked {
        tracing::info!("this host has left the mesh");
        return Ok(());
    }
    Err(SetupError::Gone { path: watcher.data.clone(), how })
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: Timestamp = Timestamp::from_millis(1_795_226_400_000);

    fn answers(text: &[Answer]) -> BTreeMap<PeerId, Answer> {
        (1..).map(PeerId::from_random).zip(text.iter().copied()).collect()
    }

    fn is_proven(text: &[Answer], others: usize) -> bool {
        let answers = answers(text);
        let removed = answers.iter().filter(|(_, text)| matches!(text, Answer::Removed(_)));
        let removed = removed.map(|(peer, _)| (*peer, AT)).collect();
        proven(&removed, &answers, others) == Some(AT)
    }

    #[test]
    fn single_host_cannot_prove_a_removal_in_a_larger_mesh() {
        use Answer::{Member, Removed, Unknown};
        assert!(is_proven(&[Removed(AT), Removed(AT)], 9), "most hosts may be gone by now");
        assert!(!is_proven(&[Removed(AT)], 9), "it may lie");
        assert!(!is_proven(&[Removed(AT), Unknown, Unknown], 9), "the others may be outdated");
        assert!(!is_proven(&[Removed(AT), Removed(AT), Member, Member], 9));
        assert!(is_proven(&[Removed(AT)], 1), "there is no other host to ask");
        assert!(!is_proven(&[], 0) && !is_proven(&[], 9));
    }

    #[test]
    fn host_unknown_to_most_voters_is_refused() {
        use Answer::{Member, Unknown};
        let peers: Vec<PeerId> = (1..=3).map(PeerId::from_random).collect();
        let voters: BTreeSet<PeerId> = peers.iter().copied().collect();
        let refused =
            |voters: &BTreeSet<PeerId>, text: &[Answer]| is_refused(voters, &peers, &answers(text));
        assert!(refused(&voters, &[Unknown, Unknown]));
        assert!(!refused(&voters, &[Unknown, Member, Member]));
        assert!(!refused(&voters, &[Unknown]));
        // If the voters are unknown, every host that was asked has to agree.
        assert!(!refused(&BTreeSet::new(), &[Unknown, Unknown]));
        assert!(refused(&BTreeSet::new(), &[Unknown, Unknown, Unknown]));
    }
}
