//! Chooses the Raft voters among the hosts that operators let vote: an odd number that reach each other, spread
//! over zones.
//!
//! The leader computes the next change from the current state, so a lost change is simply computed
//! again. New voters first receive the log as learners. Then all of them get their votes in one
//! change, so that the number of voters is never even.
//!
//! **The group only becomes smaller if an operator wants it.** A voter that is down or has lost its
//! store keeps its seat until another host can take it. Otherwise, a faulty host could push the
//! healthy ones out of the group.

use super::RaftStatus;
use crate::{
    fault_injection::{self, InjectedBug},
    types::id::{PeerId, RaftId},
};
use std::collections::{BTreeMap, BTreeSet};

/// The voters with their Raft stores.
pub type Voters = BTreeMap<PeerId, RaftId>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberChange {
    /// The host starts to receive the log, without a vote.
    AddLearner(PeerId, RaftId),
    RemoveLearner(PeerId, RaftId),
    /// From now on, exactly these hosts vote. New ones must be learners.
    SetVoters(Voters),
}

/// A host that operators let vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub peer: PeerId,
    pub raft_id: RaftId,
    pub zone: String,
    /// Whether the host is running and responds, and its store is reliable.
    pub healthy: bool,
    /// Whether it has been healthy for long enough to replace a voter.
    pub steady: bool,
    /// Whether another host should replace it, because it has been silent for longer than
    /// `voter_gone_after`.
    pub gone: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The next change, if one is needed and possible.
    pub change: Option<MemberChange>,
    /// The voters that are lost, and that no other host can replace.
    pub irreplaceable: BTreeSet<PeerId>,
}

/// How much a host is wanted as a voter. The first ones are chosen first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Leader,
    /// It votes, and may be down for a short time.
    Votes,
    /// It can take the seat of a lost voter, or a new one.
    Spare,
    /// It votes, but has been silent for long.
    Gone,
    /// It votes, but its store is lost. The seat only counts towards the majority.
    StoreLost,
}

struct Choice<'a> {
    candidate: &'a Candidate,
    raft_id: RaftId,
    rank: Rank,
}

impl Choice<'_> {
    fn misses(&self, others: &[Choice<'_>], are_apart: AreApart<'_>) -> usize {
        others.iter().filter(|other| are_apart(self.candidate.peer, other.candidate.peer)).count()
    }
}

/// The next step towards the desired group.
///
/// `candidates` contains all members of the mesh that may vote, and `me` is the leader.
pub fn plan(me: PeerId, group: &RaftStatus, candidates: &[Candidate], voters_max: u32) -> Plan {
    plan_by_reach(me, group, candidates, voters_max, &|_, _| false)
}

/// Whether two hosts can't talk to each other.
type AreApart<'a> = &'a dyn Fn(PeerId, PeerId) -> bool;

/// Like [`plan`]. A healthy voter gives its seat to a spare if more voters then reach each other.
pub(super) fn plan_by_reach(
    me: PeerId,
    group: &RaftStatus,
    candidates: &[Candidate],
    voters_max: u32,
    are_apart: AreApart<'_>,
) -> Plan {
    let gaps = |all: &[Choice<'_>]| all.iter().map(|it| it.misses(all, are_apart)).sum::<usize>();
    let mut chosen = choose(me, group, candidates, voters_max, &|_, _| false);
    if gaps(&chosen) > 0 {
        let closer = choose(me, group, candidates, voters_max, are_apart);
        chosen = std::cmp::min_by_key(chosen, closer, |all| gaps(all));
    }
    let wanted: Voters =
        chosen.iter().map(|choice| (choice.candidate.peer, choice.raft_id)).collect();
    let has_vote =
        |candidate: &Candidate| group.voters.get(&candidate.peer) == Some(&candidate.raft_id);
    // A healthy host that does not vote yet will soon be able to.
    let waits_for_spare =
        candidates.iter().any(|candidate| candidate.healthy && !has_vote(candidate));
    let lost = chosen.iter().filter(|choice| choice.candidate.gone && !waits_for_spare);
    let irreplaceable = lost.map(|choice| choice.candidate.peer).collect();
    Plan { change: next_change(group, candidates, wanted), irreplaceable }
}

/// The next step towards a group with only this voter.
pub(super) fn hand_over(group: &RaftStatus, successor: &Candidate) -> Option<MemberChange> {
    next_change(
        group,
        std::slice::from_ref(successor),
        Voters::from([(successor.peer, successor.raft_id)]),
    )
}

fn next_change(
    group: &RaftStatus,
    candidates: &[Candidate],
    wanted: Voters,
) -> Option<MemberChange> {
    let is_wanted = |(peer, store): &(&PeerId, &RaftId)| wanted.get(*peer) == Some(*store);
    let is_alive = |(peer, store): &(&PeerId, &RaftId)| {
        let known = candidates.iter().find(|candidate| candidate.peer == **peer);
        known.is_some_and(|known| known.raft_id == **store && !known.gone)
    };
    // The leader would send the log to a lost learner forever.
    let is_complete = group.voters == wanted;
    let useless =
        |learner: &(&PeerId, &RaftId)| !is_alive(learner) || (is_complete && !is_wanted(learner));
    if let Some((peer, store)) = group.learners.iter().find(useless) {
        return Some(MemberChange::RemoveLearner(*peer, *store));
    }
    if is_complete {
        return None;
    }
    let knows_log = |(peer, store): &(&PeerId, &RaftId)| {
        group.voters.get(*peer) == Some(*store) || group.learners.get(*peer) == Some(*store)
    };
    if let Some((peer, store)) = wanted.iter().find(|voter| !knows_log(voter)) {
        return Some(MemberChange::AddLearner(*peer, *store));
    }
    // The new group must be able to work at once.
    let healthy = |voter: &(&PeerId, &RaftId)| {
        let known = candidates.iter().find(|candidate| candidate.peer == *voter.0);
        known.is_some_and(|known| known.healthy && known.raft_id == *voter.1)
    };
    let agreeing = wanted.iter().filter(healthy).count();
    (agreeing * 2 > wanted.len()).then_some(MemberChange::SetVoters(wanted))
}

/// Chooses the voters of the desired group.
fn choose<'a>(
    me: PeerId,
    group: &RaftStatus,
    candidates: &'a [Candidate],
    voters_max: u32,
    are_apart: AreApart<'_>,
) -> Vec<Choice<'a>> {
    let is_lost = |candidate: &Candidate| {
        let store = group.voters.get(&candidate.peer);
        store.is_some_and(|store| *store != candidate.raft_id || candidate.gone)
    };
    let replaces = candidates.iter().any(is_lost);
    let choice = |candidate: &'a Candidate| {
        let store = group.voters.get(&candidate.peer).copied();
        let votes = store == Some(candidate.raft_id);
        // The first voters don't have to wait. A host that replaces a voter may be the faulty one.
        let is_ready = candidate.steady || (candidate.healthy && !replaces);
        let rank = match store {
            _ if candidate.peer == me => Rank::Leader,
            Some(_) if votes && !candidate.gone => Rank::Votes,
            Some(_) if votes => Rank::Gone,
            Some(_) | None if is_ready => Rank::Spare,
            Some(_) if !fault_injection::is_active(InjectedBug::LostVoterForgotten) => {
                Rank::StoreLost
            }
            Some(_) | None => return None,
        };
        let raft_id = store.filter(|_| rank == Rank::StoreLost).unwrap_or(candidate.raft_id);
        Some(Choice { candidate, raft_id, rank })
    };
    let mut choices: Vec<Choice<'a>> = candidates.iter().filter_map(choice).collect();
    let size = odd(usize::try_from(voters_max).unwrap_or(usize::MAX).min(choices.len()));
    let mut chosen: Vec<Choice<'a>> = Vec::new();
    while chosen.len() < size {
        let many = |zone: &str| chosen.iter().filter(|one| one.candidate.zone == zone).count();
        let order = |(_, choice): &(usize, &Choice<'a>)| {
            let Candidate { peer, zone, healthy, .. } = choice.candidate;
            let learns = group.learners.get(peer) == Some(&choice.raft_id);
            let reach = (choice.rank > Rank::Spare, choice.misses(&chosen, are_apart));
            (reach, choice.rank, !healthy, !learns, many(zone), *peer)
        };
        let Some((place, _)) = choices.iter().enumerate().min_by_key(order) else { break };
        chosen.push(choices.swap_remove(place));
    }
    chosen
}

/// Whether the group needs no change, whatever other hosts exist: it has the maximum number of
/// voters, none of them is gone, and there are no learners. `voting` contains those that may vote.
pub fn is_complete(me: PeerId, group: &RaftStatus, voting: &[Candidate], voters_max: u32) -> bool {
    let stays = |(peer, raft_id): (&PeerId, &RaftId)| {
        let known = voting.iter().find(|candidate| candidate.peer == *peer);
        known.is_some_and(|known| (*peer == me || !known.gone) && known.raft_id == *raft_id)
    };
    group.learners.is_empty()
        && group.voters.len() == odd(usize::try_from(voters_max).unwrap_or(1))
        && group.voters.iter().all(stays)
}

const fn odd(count: usize) -> usize {
    if count.is_multiple_of(2) { count.saturating_sub(1) } else { count }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(n: u64) -> PeerId {
        PeerId::from_random(n)
    }

    fn peer(n: u64, zone: &str) -> Candidate {
        Candidate {
            peer: id(n),
            raft_id: RaftId(n),
            zone: zone.to_owned(),
            healthy: true,
            steady: true,
            gone: false,
        }
    }

    fn peers(count: u64) -> Vec<Candidate> {
        (1..=count).map(|n| peer(n, "a")).collect()
    }

    /// A group that host 1 leads.
    struct Group {
        status: RaftStatus,
        irreplaceable: BTreeSet<PeerId>,
    }

    impl Group {
        /// Host 1 founds the group, and then chooses the others.
        fn of(candidates: &[Candidate]) -> Self {
            let voters = BTreeMap::from([(id(1), RaftId(1))]);
            let status = RaftStatus { voters, ..RaftStatus::default() };
            let mut group = Self { status, irreplaceable: BTreeSet::new() };
            group.settle(candidates);
            group
        }

        /// Applies changes until no more are needed. Returns how often the voters changed.
        fn settle(&mut self, candidates: &[Candidate]) -> usize {
            let mut changes = 0;
            for steps in 0.. {
                assert!(steps < 40, "the changes must come to an end");
                let may_vote =
                    |candidate: &&Candidate| self.status.voters.contains_key(&candidate.peer);
                let voting: Vec<Candidate> = candidates.iter().filter(may_vote).cloned().collect();
                let is_complete = is_complete(id(1), &self.status, &voting, 5);
                let plan = plan(id(1), &self.status, candidates, 5);
                self.irreplaceable = plan.irreplaceable;
                let Some(change) = plan.change else { return changes };
                assert!(!is_complete, "a complete group needs no change: {change:?}");
                match change {
                    MemberChange::AddLearner(peer, store) => {
                        assert_ne!(self.status.learners.insert(peer, store), Some(store));
                    }
                    MemberChange::RemoveLearner(peer, store) => {
                        assert_eq!(self.status.learners.remove(&peer), Some(store));
                    }
                    MemberChange::SetVoters(voters) => {
                        assert!(voters.len() % 2 == 1 && voters.contains_key(&id(1)));
                        for (peer, store) in &voters {
                            let learned = self.status.learners.remove(peer) == Some(*store);
                            assert!(learned || self.status.voters.get(peer) == Some(store));
                        }
                        self.status.voters = voters;
                        changes += 1;
                    }
                }
            }
            unreachable!()
        }

        fn votes(&self, n: u64) -> bool {
            self.status.voters.contains_key(&id(n))
        }
    }

    #[test]
    fn number_of_voters_is_odd_and_grows_with_the_mesh() {
        for (count, expected) in [(1, 1), (2, 1), (3, 3), (4, 3), (5, 5), (6, 5), (30, 5)] {
            let candidates = peers(count);
            let group = Group::of(&candidates);
            assert_eq!(group.status.voters.len(), expected, "{count} hosts");
            assert_eq!(is_complete(id(1), &group.status, &candidates, 5), expected == 5);
        }
    }

    #[test]
    fn voters_are_spread_over_zones() {
        let zones = ["a", "a", "a", "a", "a", "a", "a", "b", "c"];
        let candidates: Vec<Candidate> = (1..).zip(zones).map(|(n, zone)| peer(n, zone)).collect();
        let group = Group::of(&candidates);
        assert!(group.votes(8) && group.votes(9));
    }

    #[test]
    fn voter_that_misses_another_gives_its_seat_only_to_a_spare_that_misses_none() {
        let mut status = Group::of(&peers(3)).status;
        status.learners.insert(id(4), RaftId(4));
        let change = |behind_routers: &[u64]| {
            let is_hidden = |peer: PeerId| behind_routers.contains(&peer.bits());
            let are_apart = |one, other| one != other && is_hidden(one) && is_hidden(other);
            plan_by_reach(id(1), &status, &peers(4), 5, &are_apart).change
        };
        let better = [1, 2, 4].map(|n| (id(n), RaftId(n)));
        assert_eq!(change(&[2, 3]), Some(MemberChange::SetVoters(better.into())));
        for no_gain in [&[2, 3, 4][..], &[3]] {
            assert_eq!(change(no_gain), Some(MemberChange::RemoveLearner(id(4), RaftId(4))));
        }
    }

    #[test]
    fn lost_voter_is_replaced_but_an_unhealthy_one_is_not() {
        let mut candidates = peers(6);
        let mut group = Group::of(&candidates);
        let lost =
            candidates.iter().position(|one| one.peer != id(1) && group.votes(one.raft_id.0));
        let lost = lost.unwrap();
        candidates[lost].healthy = false;
        assert_eq!(group.settle(&candidates), 0, "it may come back");
        candidates[lost].gone = true;
        assert_eq!(group.settle(&candidates), 1);
        assert!(!group.status.voters.contains_key(&candidates[lost].peer));
        assert_eq!(group.status.voters.len(), 5);
        assert!(group.irreplaceable.is_empty());
    }

    #[test]
    fn lost_voter_without_a_replacement_keeps_its_seat_and_is_reported() {
        let mut candidates = peers(3);
        let mut group = Group::of(&candidates);
        (candidates[2].healthy, candidates[2].steady, candidates[2].gone) = (false, false, true);
        assert_eq!(group.settle(&candidates), 0);
        assert_eq!(group.irreplaceable, BTreeSet::from([id(3)]));
        // A new host replaces it as soon as it has been healthy for a while.
        candidates.push(Candidate { steady: false, ..peer(4, "a") });
        assert_eq!(group.settle(&candidates), 0);
        assert!(group.irreplaceable.is_empty());
        candidates[3].steady = true;
        assert_eq!(group.settle(&candidates), 1);
        assert!(group.votes(4) && !group.votes(3));
    }

    #[test]
    fn host_that_lost_its_store_never_pushes_out_a_healthy_voter() {
        let mut candidates = peers(3);
        let mut group = Group::of(&candidates);
        // Host 3 loses its store, and host 2 is down for a moment.
        candidates[2] = Candidate { raft_id: RaftId(99), steady: false, ..peer(3, "a") };
        candidates[1].healthy = false;
        assert_eq!(group.settle(&candidates), 0);
        assert!(group.irreplaceable.is_empty(), "the host itself will replace it");
        candidates[1].healthy = true;
        candidates[2].steady = true;
        assert_eq!(group.settle(&candidates), 1);
        assert_eq!(group.status.voters.get(&id(3)), Some(&RaftId(99)));
        // It loses the store again, so it is no longer reliable.
        let bad = Candidate { raft_id: RaftId(100), healthy: false, steady: false, ..peer(3, "a") };
        candidates[2] = bad;
        assert_eq!(group.settle(&candidates), 0);
        assert!(group.votes(2) && group.votes(3));
        candidates[2].gone = true;
        group.settle(&candidates);
        assert_eq!(group.irreplaceable, BTreeSet::from([id(3)]));
    }

    #[test]
    fn group_shrinks_only_if_an_operator_takes_votes_away() {
        let mut candidates = peers(5);
        let mut group = Group::of(&candidates);
        candidates.remove(4);
        assert_eq!(group.settle(&candidates), 1);
        assert_eq!(group.status.voters.len(), 3);
        candidates.truncate(2);
        group.settle(&candidates);
        assert_eq!(group.status.voters.len(), 1, "an odd number of the remaining hosts");
    }

    #[test]
    fn voters_do_not_change_if_most_of_the_new_group_is_down() {
        let mut candidates = peers(3);
        let mut group = Group::of(&candidates);
        for lost in [1, 2] {
            candidates[lost] = Candidate { raft_id: RaftId(90), ..candidates[lost].clone() };
            (candidates[lost].healthy, candidates[lost].steady) = (false, false);
        }
        assert_eq!(group.settle(&candidates), 0);
    }
}
