//! Keeps the Raft group complete. See [`voters`] for how the voters are chosen.

use crate::{
    agent::{
        Agent, Output, Proposal,
        context::AgentContext,
        failure_detector::suspicion::SuspicionTracker,
        leader::proposals::{PROPOSE_AGAIN, PendingProposals},
        voters::{self, Candidate},
    },
    ledger::incident::Incident,
    record::{Record, Trigger},
    types::{
        id::{PeerId, RaftId},
        member::{Member, MemberStatus},
        refusal::Refusal,
        time::Now,
    },
};
use std::time::Duration;

/// How long a host must be healthy before it can replace a voter. A host with a bad disk fails again
/// sooner.
const STEADY_AFTER: Duration = Duration::from_secs(30);

/// How long the choice of voters waits for hosts that gossip has not reported yet. This is a few
/// gossip rounds; see scenarios/silent-rack.toml.
const HEARD_WITHIN: Duration = Duration::from_secs(3);

/// The command that waits for it asks again much sooner.
const HANDOVER_WITHIN: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct VoterChanges {
    pub(super) members_due: Duration,
    pub(super) changing_members: bool,
    /// When the choice of voters first waited for hosts that gossip had not reported yet.
    awaits_candidates_since: Option<Duration>,
    /// The host that takes the seat of this one, the only voter, and until when that is tried.
    successor: Option<(PeerId, Duration)>,
}

impl Agent {
    /// Checks that the Raft group still has a majority of healthy voters if some lose their votes.
    /// Otherwise, it could not even remove them.
    ///
    /// # Errors
    /// [`Refusal::QuorumLost`]
    pub fn keeps_quorum(&self, loses_vote: impl Fn(PeerId) -> bool) -> Result<(), Refusal> {
        self.context.keeps_quorum(loses_vote)
    }

    /// Gives the seat of the only voter to a healthy spare that keeps its vote. Returns whether the demotion should wait
    /// for that.
    ///
    /// The move has to come first, because the others would refuse the calls of a demoted voter.
    pub fn hand_over_seat(&mut self, now: Now, loses_vote: impl Fn(PeerId) -> bool) -> bool {
        let (context, me) = (&self.context, self.context.info.id);
        let (group, at) = (&context.raft_status, context.clock.now(now));
        // A group has two voters while the seat moves. Any host may be asked then, and each knows another stage.
        if group.voters.len() > 2 {
            return false;
        }
        let allowed = context.ledger.mesh().map(|mesh| mesh.trust.voters()).unwrap_or_default();
        let spares = allowed.into_keys().filter(|peer| !loses_vote(*peer));
        let spares = Vec::from_iter(
            spares.filter_map(|peer| candidate(&self.leader.suspicions, context, now, peer)),
        );
        if group.leads && group.voters.keys().eq([&me]) && loses_vote(me) {
            let successor = spares.iter().find(|spare| spare.healthy);
            self.leader.voter_changes.successor =
                successor.map(|spare| (spare.peer, now.mono + HANDOVER_WITHIN));
        }
        // A busy host is often unheard for a moment.
        let is_gone = |peer: PeerId| {
            context.view.is_alive(peer) == Some(false)
                && context.view.since(peer).is_some_and(|since| at.since(since) > HEARD_WITHIN)
        };
        spares.iter().any(|spare| {
            context.ledger.roster().is_running(spare.peer)
                && !context.ledger.has_bad_store(spare.peer)
                && !is_gone(spare.peer)
        })
    }
}

impl AgentContext {
    pub(super) fn keeps_quorum(&self, loses_vote: impl Fn(PeerId) -> bool) -> Result<(), Refusal> {
        let group = &self.raft_status.voters;
        let is_healthy = |(peer, store): (&PeerId, &RaftId)| {
            let member = self.ledger.roster().member(*peer);
            // Suspicions of other hosts don't count, or a member could prevent every demotion.
            member.is_some_and(|member| {
                member.info().raft_id == *store && member.status() == MemberStatus::Running
            }) && self.view.is_alive(*peer) != Some(false)
                && !self.ledger.incidents.is_silent(*peer)
                && !self.watched.missed().any(|(missed, _)| missed == *peer)
        };
        let left = group.iter().filter(|(peer, _)| !loses_vote(**peer));
        let healthy = left.filter(|voter| is_healthy(*voter)).count();
        if healthy * 2 > group.len() || !group.keys().any(|peer| loses_vote(*peer)) {
            return Ok(());
        }
        let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        Err(Refusal::QuorumLost { healthy: count(healthy), voters: count(group.len()) })
    }
}

impl VoterChanges {
    /// Changes the Raft group if a voter is missing or lost. If no host can replace a voter, people
    /// are notified.
    pub(super) fn appoint_voters(
        &mut self,
        suspicions: &SuspicionTracker,
        proposals: &mut PendingProposals,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        // The first leader has no trust document until it has founded the mesh.
        if self.changing_members || now.mono < self.members_due || context.ledger.mesh().is_none() {
            return;
        }
        let (me, group) = (context.info.id, &context.raft_status);
        if !context.ledger.may_vote(me) {
            // The others refuse its calls, and the next leader removes it from the group.
            self.members_due = now.mono + PROPOSE_AGAIN;
            out.push(Output::StepDown { why: "this host may no longer vote".to_owned() });
            return;
        }
        // After a recovery, the log has the old store of this host until it has its start.
        let own = context.ledger.roster().member(me);
        if own.is_some_and(|own| own.info().raft_id != context.info.raft_id) {
            return;
        }
        let voters_max = context.ledger.settings().voters_max;
        let allowed = |peer: &PeerId| context.ledger.may_vote(*peer);
        let candidate = |peer: PeerId| candidate(suspicions, context, now, peer);
        if let Some(successor) = self
            .successor
            .filter(|(_, until)| now.mono < *until)
            .and_then(|(peer, _)| candidate(peer))
        {
            let change = voters::hand_over(group, &successor);
            self.changing_members = change.is_some();
            out.extend(change.map(Output::ChangeMembers));
            return;
        }
        let voting = group.voters.keys().copied().filter(allowed).filter_map(candidate);
        // The usual case. It avoids looking at all other hosts.
        if voters::is_complete(me, group, &voting.collect::<Vec<_>>(), voters_max)
            && !context.has_missing_paths()
        {
            return;
        }
        let trust = context.ledger.mesh().map(|mesh| mesh.trust.voters()).unwrap_or_default();
        let candidates: Vec<Candidate> = trust.into_keys().filter_map(candidate).collect();
        if self.awaits_candidates(context, now, &candidates) {
            return;
        }
        // The paths of a host that has just started are not known yet.
        let is_new = |peer| {
            let is_steady = candidates.iter().any(|it| it.peer == peer && it.steady);
            !is_steady && !group.voters.contains_key(&peer) && context.has_missing_paths()
        };
        let are_apart = |one, other| {
            one != other && (context.are_apart(one, other) || is_new(one) || is_new(other))
        };
        let plan = voters::plan_by_reach(me, group, &candidates, voters_max, &are_apart);
        for peer in plan.irreplaceable {
            report_lost_voter(proposals, context, now, peer, out);
        }
        if let Some(change) = plan.change {
            self.changing_members = true;
            out.push(Output::ChangeMembers(change));
        }
    }

    /// Whether it is too early to choose among more candidates than there are seats. Voters keep their
    /// seats, and the hosts that are heard first may all be in one zone. A leader waits only once.
    fn awaits_candidates(
        &mut self,
        context: &AgentContext,
        now: Now,
        candidates: &[Candidate],
    ) -> bool {
        let seats = usize::try_from(context.ledger.settings().voters_max).unwrap_or(usize::MAX);
        let is_unknown = |candidate: &Candidate| {
            candidate.peer != context.info.id && context.view.is_alive(candidate.peer).is_none()
        };
        if candidates.len() <= seats || !candidates.iter().any(is_unknown) {
            return false;
        }
        now.mono < *self.awaits_candidates_since.get_or_insert(now.mono) + HEARD_WITHIN
    }

    pub(crate) fn members_changed(&mut self, now: Now, done: bool) {
        self.changing_members = false;
        self.members_due = now.mono + if done { Duration::ZERO } else { MEMBERS_AGAIN };
    }
}

fn candidate(
    suspicions: &SuspicionTracker,
    context: &AgentContext,
    now: Now,
    peer: PeerId,
) -> Option<Candidate> {
    let member = context.ledger.roster().member(peer)?;
    let (at, gone_after) = (context.clock.now(now), context.ledger.settings().voter_gone_after);
    // Voters must be in the leader's shard. Gossip would not notice that a voter in another shard
    // is down.
    let alive = peer == context.info.id
        || (suspicions.is_heard(context, peer) && !context.is_of_another_shard(peer));
    // Any member can send a suspicion, so a suspicion says nothing about how long a host is gone.
    let unheard = context.view.since(peer).filter(|_| context.view.is_alive(peer) == Some(false));
    let attested = context.ledger.incidents.silence_of(peer).map(|one| one.trigger.since());
    let silent_since = unheard.or(attested).filter(|_| !alive);
    let healthy =
        alive && member.status() == MemberStatus::Running && !context.ledger.has_bad_store(peer);
    let up_since = context.view.changed(peer).map_or(member.since, |at| at.max(member.since));
    Some(Candidate {
        peer,
        raft_id: member.info().raft_id,
        zone: member.zone().to_owned(),
        healthy,
        steady: healthy && at.since(up_since) >= STEADY_AFTER.min(gone_after),
        gone: silent_since.is_some_and(|since| at.since(since) > gone_after),
    })
}

fn report_lost_voter(
    proposals: &mut PendingProposals,
    context: &AgentContext,
    now: Now,
    peer: PeerId,
    out: &mut Vec<Output>,
) {
    let Some(member) = context.ledger.roster().member(peer) else { return };
    // This time is in the ledger, so that every leader reports the same problem.
    let silence = context.ledger.incidents.silence_of(peer);
    // A neighbor may still bring it back.
    if silence.is_some_and(Incident::is_under_repair) {
        return;
    }
    let since = silence.map_or(member.since, |incident| incident.trigger.since());
    let trigger = Trigger::VoterLost { store_failed: false, since };
    if context.ledger.incidents.can_open(peer, &trigger).is_ok()
        && !context.ledger.is_muted(peer, context.clock.now(now))
    {
        let record = Record::Opened { peer, trigger };
        proposals.propose(context, now, Proposal::OpenVoter(peer), record, out);
    }
}

/// Whether the Raft group no longer misses this voter. Returns the reason.
pub(super) fn is_voter_replaced(
    suspicions: &SuspicionTracker,
    context: &AgentContext,
    peer: PeerId,
    member: &Member,
) -> Option<String> {
    match context.raft_status.voters.get(&peer) {
        None => Some("the group no longer needs this voter".to_owned()),
        Some(store) if *store == member.info().raft_id && suspicions.is_heard(context, peer) => {
            Some("the voter is back".to_owned())
        }
        Some(_) => None,
    }
}

/// How long to wait before a failed membership change of the Raft group is tried again.
const MEMBERS_AGAIN: Duration = Duration::from_millis(500);
