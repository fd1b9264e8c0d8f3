//! Confirms that a host is silent: the leader and several witnesses probe it directly.
//!
//! Reports from gossip and monitoring hosts are only suspicions. The leader probes the suspect and
//! asks witnesses to do the same, preferably in other zones. It opens an incident only if its own
//! probe and most witnesses that answer confirm the silence, and no witness sees a sign of life. The
//! incident records each observation. Witnesses that were slow themselves confirm nothing, and a slow
//! leader starts no confirmation: see [`super::self_health`].

use crate::{
    agent::{
        Output,
        context::AgentContext,
        failure_detector::suspicion::{
            ANSWERS_WITHIN, Finding, RoundResult, Suspicion, SuspicionTracker, WitnessRound,
        },
    },
    fault_injection::{self, InjectedBug},
    ledger::incident::Subject,
    record::{ProbeResult, Trigger, WitnessReport},
    types::{
        id::PeerId,
        incident_state::IncidentState,
        member::MemberStatus as Running,
        rendezvous_hash,
        silence::Silence,
        time::{Now, Timestamp},
    },
    upgrade,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long to wait before the same host is probed again.
const AGAIN_AFTER: Duration = Duration::from_millis(500);

/// How many hosts are probed at once. A probe takes a handshake, and more of them would delay the heartbeats of Raft.
const ROUNDS_MAX: usize = 16;

/// How long a report from a monitoring host is valid. It is repeated every second.
const WORD_HOLDS: Duration = Duration::from_secs(3);

/// The fact in a health report that says that a service manager restarts the agent.
pub const SERVICE_MANAGER: &str = "service_manager";

impl SuspicionTracker {
    /// Handles a report about a monitored host: it is silent, or it is heard again.
    pub(in crate::agent) fn suspect(
        &mut self,
        context: &AgentContext,
        now: Now,
        peer: PeerId,
        seen: ProbeResult,
    ) {
        if context.ledger.roster().member(peer).is_none() {
            return;
        }
        let at = context.clock.now(now);
        if seen.is_silence() {
            self.answering.remove(&peer);
            let holds_until = now.mono + WORD_HOLDS;
            let word = self.suspected.entry(peer).or_insert(Suspicion { since: at, holds_until });
            word.holds_until = holds_until;
        } else {
            self.suspected.remove(&peer);
            if seen.is_life() && context.ledger.incidents.is_silent(peer) {
                self.answering.insert(peer, now.mono + WORD_HOLDS);
            }
        }
    }

    /// Whether gossip hears this host and no monitoring host contradicts. Gossip does not cover
    /// other shards, so for their hosts only the monitoring hosts count.
    pub(crate) fn is_heard(&self, context: &AgentContext, peer: PeerId) -> bool {
        let heard =
            context.view.is_alive(peer).unwrap_or_else(|| context.is_of_another_shard(peer));
        peer == context.info.id || (heard && !self.is_missed(context, peer))
    }

    /// Whether a monitoring host, possibly this one, does not hear this host at the moment.
    fn is_missed(&self, context: &AgentContext, peer: PeerId) -> bool {
        self.suspected.contains_key(&peer)
            || context.watched.missed().any(|(missed, _)| missed == peer)
    }

    /// Whether gossip or a monitoring host does not hear this host.
    pub(in crate::agent) fn is_suspected(&self, context: &AgentContext, peer: PeerId) -> bool {
        peer != context.info.id
            && (context.view.is_alive(peer) == Some(false) || self.is_missed(context, peer))
    }

    /// The running hosts that are silent or suspected.
    pub(in crate::agent) fn suspects(&self, context: &AgentContext) -> BTreeSet<PeerId> {
        let mut suspects = self.in_question(context);
        suspects.retain(|peer| {
            *peer != context.info.id
                && context.ledger.roster().is_running(*peer)
                && (context.ledger.incidents.is_silent(*peer) || self.is_suspected(context, *peer))
        });
        suspects
    }

    /// All hosts that may be silent or suspected. In a healthy mesh of any size, this set is empty.
    pub(in crate::agent) fn in_question(&self, context: &AgentContext) -> BTreeSet<PeerId> {
        let silent = context
            .ledger
            .open_incidents()
            .filter_map(|incident| incident.trigger.is_silence().then_some(incident.peer));
        let reported = self.suspected.keys().copied();
        let missed = context.watched.missed().map(|(peer, _)| peer);
        silent.chain(reported).chain(missed).chain(context.view.unreachable_peers()).collect()
    }

    /// Whether a host with an open incident about silence seems to be back. Gossip or a monitoring
    /// host hears it again, or the log contains a newer start of its agent.
    fn may_have_returned(&self, context: &AgentContext, peer: PeerId) -> bool {
        context.ledger.incidents.silence_of(peer).is_some_and(|silence| {
            let started = context.ledger.roster().member(peer).map(|member| member.since);
            context.view.is_alive(peer) == Some(true)
                || self.answering.contains_key(&peer)
                || started.is_some_and(|started| started > silence.opened_at)
        })
    }

    /// Starts the confirmations that are due, and returns the results of the finished ones.
    pub(in crate::agent) fn look_for_silence(
        &mut self,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) -> Vec<(PeerId, Finding)> {
        self.looks.retain(|peer, _| context.ledger.roster().is_running(*peer));
        self.again_at.retain(|_, at| *at > now.mono);
        self.suspected.retain(|_, word| word.holds_until > now.mono);
        self.answering.retain(|_, until| *until > now.mono);
        let mut in_question = self.in_question(context);
        in_question.retain(|peer| context.ledger.roster().is_running(*peer));
        self.results.retain(|peer, _| in_question.contains(peer));
        let is_open = |peer: &&PeerId| {
            self.is_suspected(context, **peer) && !context.ledger.incidents.is_silent(**peer)
        };
        let since = |peer: &PeerId| self.unconfirmed.get(peer).copied().unwrap_or(now.mono);
        self.unconfirmed =
            in_question.iter().filter(is_open).map(|peer| (*peer, since(peer))).collect();
        self.deaf.retain(|peer| self.unconfirmed.contains_key(peer));
        let mut findings: Vec<_> = in_question
            .extract_if(.., |peer| context.has_just_returned(*peer, now))
            .map(|peer| (peer, Finding::Answered))
            .collect();
        if context.self_health.is_degraded(now.mono) || self.is_in_minority(context) {
            self.discard();
            return findings;
        }
        let first = self.next_in_line.take().map(|next| in_question.split_off(&next));
        for peer in first.into_iter().flatten().chain(in_question) {
            if self.looks.len() >= ROUNDS_MAX {
                self.next_in_line = Some(peer);
                break;
            }
            let due = !self.looks.contains_key(&peer) && !self.again_at.contains_key(&peer);
            if due && self.may_have_returned(context, peer) {
                self.begin_look(context, now, peer, 0, out);
            } else if due
                && self.is_suspected(context, peer)
                && !context.ledger.incidents.is_silent(peer)
            {
                self.begin_look(context, now, peer, context.watchers(), out);
            }
        }
        findings.extend(self.conclude_looks(context, now));
        findings
    }

    /// Asks the witnesses and these workers again about a host that is known to be silent.
    pub(in crate::agent) fn look_again(
        &mut self,
        context: &AgentContext,
        now: Now,
        peer: PeerId,
        workers: impl Iterator<Item = PeerId>,
        out: &mut Vec<Output>,
    ) {
        // A round without witnesses only looks for the agent, so it is replaced.
        let is_asking = self.looks.get(&peer).is_some_and(|look| look.has_witnesses);
        if is_asking || context.self_health.is_degraded(now.mono) || self.is_in_minority(context) {
            return;
        }
        self.begin_look(context, now, peer, context.watchers().max(1), out);
        let Some(look) = self.looks.get_mut(&peer) else { return };
        for witness in workers.filter(|worker| *worker != peer && look.asked.insert(*worker)) {
            out.push(Output::RequestWitnessProbe { witness, peer });
        }
    }

    fn begin_look(
        &mut self,
        context: &AgentContext,
        now: Now,
        peer: PeerId,
        witnesses: usize,
        out: &mut Vec<Output>,
    ) {
        let by_gossip =
            context.view.since(peer).filter(|_| context.view.is_alive(peer) == Some(false));
        let by_word = self.suspected.get(&peer).map(|word| word.since);
        let since = by_gossip.into_iter().chain(by_word).min();
        let since = since.unwrap_or_else(|| context.clock.now(now));
        let counted_twice = fault_injection::is_active(InjectedBug::WitnessCountedTwice);
        let witnesses = if counted_twice { witnesses.div_ceil(2) } else { witnesses };
        let mut asked: BTreeSet<PeerId> = self.witnesses_for(context, peer, witnesses);
        let mut voters: BTreeSet<PeerId> = context.raft_status.voters.keys().copied().collect();
        voters.retain(|voter| {
            witnesses > 0
                && ![peer, context.info.id].contains(voter)
                && !asked.contains(voter)
                && context.ledger.roster().is_running(*voter)
                && !context.ledger.incidents.is_silent(*voter)
        });
        for witness in asked.iter().chain(&voters) {
            out.push(Output::RequestWitnessProbe { witness: *witness, peer });
        }
        asked.insert(context.info.id);
        out.push(Output::Probe { peer });
        let look = WitnessRound {
            since,
            ends: now.mono + ANSWERS_WITHIN + context.travel_time,
            voters,
            has_witnesses: witnesses > 0,
            asked,
            answers: BTreeMap::new(),
        };
        self.looks.insert(peer, look);
    }

    /// The possible witnesses, best first: hosts that are heard and reach both sides, then hosts in other zones
    /// than the suspect, then by hash.
    fn witnesses_for(
        &self,
        context: &AgentContext,
        peer: PeerId,
        count: usize,
    ) -> BTreeSet<PeerId> {
        if count == 0 {
            return BTreeSet::new();
        }
        let roster = context.ledger.roster();
        let zone = roster.member(peer).map_or("", |member| member.zone());
        // The gossip core spans all sites, so it stands in if the suspect's cell is lost as a whole.
        let (cell, candidates): (&[PeerId], BTreeSet<PeerId>) = match context.gossip_core() {
            Some(others) => {
                let cell = roster.topology().cell_of(peer);
                (
                    cell,
                    cell.iter()
                        .chain(others)
                        .copied()
                        .filter(|other| roster.is_running(*other))
                        .collect(),
                )
            }
            None => (&[], roster.running().map(|(other, _)| other).collect()),
        };
        let mut able: Vec<_> = candidates
            .into_iter()
            .filter_map(|other| Some((other, roster.member(other)?)))
            .filter(|(other, _)| {
                *other != peer && *other != context.info.id && !context.is_spared_as_witness(*other)
            })
            .filter(|(other, _)| !context.ledger.incidents.is_silent(*other))
            .map(|(other, member)| {
                let weight = rendezvous_hash::weight(peer.bits(), other);
                (
                    self.is_suspected(context, other)
                        || context.are_apart(other, peer)
                        || context.are_apart(other, context.info.id),
                    (member.zone() == zone, !cell.contains(&other)),
                    u64::MAX - weight,
                    other,
                )
            })
            .collect();
        able.sort_unstable();
        able.into_iter().take(count).map(|(_, _, _, other)| other).collect()
    }

    fn conclude_looks(&mut self, context: &AgentContext, now: Now) -> Vec<(PeerId, Finding)> {
        let over: Vec<PeerId> = self
            .looks
            .iter()
            .filter(|(_, look)| look.is_decided(context.info.id) || now.mono >= look.ends)
            .map(|(peer, _)| *peer)
            .collect();
        over.into_iter()
            .filter_map(|peer| Some((peer, self.conclude_look(context, now, peer)?)))
            .collect()
    }

    fn conclude_look(&mut self, context: &AgentContext, now: Now, peer: PeerId) -> Option<Finding> {
        let look = self.looks.remove(&peer)?;
        self.again_at.insert(peer, now.mono + AGAIN_AFTER);
        let at = context.clock.now(now);
        let witnesses: Vec<WitnessReport> = look
            .asked
            .iter()
            .map(|witness| {
                let text = look.answers.get(witness).copied().flatten();
                let (seen, at) = text.unwrap_or((ProbeResult::Unreachable, at));
                WitnessReport { witness: *witness, seen, at }
            })
            .collect();
        if witnesses.iter().any(|testimony| testimony.seen.is_life()) {
            self.suspected.remove(&peer);
            if witnesses.iter().any(|testimony| testimony.seen == ProbeResult::Reached) {
                self.unconfirmed.remove(&peer);
            } else {
                self.deaf.insert(peer);
            }
            // Another host may be the only one that reaches the agent. Its word counts for a while.
            if look.has_witnesses && context.ledger.incidents.is_silent(peer) {
                self.answering.insert(peer, now.mono + WORD_HOLDS);
            }
            self.results.remove(&peer);
            return Some(Finding::Answered);
        }
        let expected = context
            .ledger
            .roster()
            .member(peer)
            .is_some_and(|member| member.status() == Running::Running);
        // A refusal comes from the kernel of the host, so the host is up and only its agent is down.
        // One is enough, because a firewall may hide the host from the other witnesses. Taking such a
        // host for unreachable could cut the power of a healthy host.
        let refused = witnesses.iter().any(|WitnessReport { witness, seen, .. }| {
            *seen == ProbeResult::Refused && !context.probes_itself(*witness, peer)
        });
        let kind = if refused { Silence::AgentDown } else { Silence::Unreachable };
        let attested = context.ledger.attested(peer, context.info.id, &witnesses);
        if look.has_witnesses {
            let result = attested
                .clone()
                .map_or_else(RoundResult::Unconfirmed, |()| RoundResult::Silent(kind));
            self.results.insert(peer, (now.mono, result));
        }
        if !expected || attested.is_err() || context.ledger.incidents.is_silent(peer) {
            return None;
        }
        self.unconfirmed.remove(&peer);
        let since = context.begin_of_silence(peer, look.since);
        if kind == Silence::AgentDown && context.is_being_restarted(peer, since, at) {
            return None;
        }
        Some(Finding::Attested(Trigger::Silent { kind, since, witnesses }))
    }
}

impl AgentContext {
    /// Whether the log has a fresh start of this silent host, or its uplink is back. In a large mesh, that replaces the
    /// leader's probe, because thousands can return at once.
    fn has_just_returned(&self, peer: PeerId, now: Now) -> bool {
        let silence =
            self.ledger.incidents.silence_of(peer).filter(|_| self.gossip_core().is_some());
        silence.zip(self.ledger.roster().member(peer)).is_some_and(|(silence, member)| {
            let is_heard = self.view.is_alive(peer) == Some(true) && !self.gossips_with(peer);
            let is_fresh = self.clock.now(now).since(member.since) < crate::uplink::HEARTBEAT_EVERY;
            (is_fresh && member.since > silence.opened_at)
                || (is_heard && self.view.changed(peer) > Some(silence.opened_at))
        })
    }

    /// Whether the witness has the address of that host, in another network.
    fn probes_itself(&self, witness: PeerId, peer: PeerId) -> bool {
        let address = |host| self.ledger.roster().member(host).map(|it| it.info().address);
        self.are_apart(witness, peer) && address(witness) == address(peer)
    }

    /// Whether this is a voter, and so many other hosts run that it need not be a witness.
    pub fn is_spared_as_witness(&self, peer: PeerId) -> bool {
        self.expected().count > crate::ledger::gossip_core::SMALL_MESH_MAX
            && self.raft_status.voters.contains_key(&peer)
    }

    /// Whether this host is in another shard, which this agent's gossip does not cover.
    pub(in crate::agent) fn is_of_another_shard(&self, peer: PeerId) -> bool {
        let member = self.ledger.roster().member(peer);
        member.is_some_and(|member| member.info().gossip_shard() != self.info.gossip_shard())
    }

    /// The time that identifies a silence which is suspected since then. If it outlasts its incident,
    /// because the kind has changed, the rest is a new silence.
    fn begin_of_silence(&self, peer: PeerId, suspected: Timestamp) -> Timestamp {
        let latest = self.ledger.incidents.latest_about(peer, Subject::Silence);
        match latest.filter(|one| one.trigger.since() >= suspected) {
            Some(one) if one.state == IncidentState::Resolved => one.closed_at.unwrap_or(suspected),
            Some(one) => one.trigger.since(),
            None => suspected,
        }
    }

    /// Whether a service manager or an upgrade may still be restarting the agent.
    fn is_being_restarted(&self, peer: PeerId, since: Timestamp, at: Timestamp) -> bool {
        let lasted = at.since(since);
        let report = self.view.report(peer);
        let managed = report.is_some_and(|report| report.facts.contains_key(SERVICE_MANAGER));
        (managed && lasted < self.ledger.settings().restart_grace)
            || (lasted < upgrade::RESTART_GRACE && upgrade::is_under_way(&self.ledger, at))
    }
}
