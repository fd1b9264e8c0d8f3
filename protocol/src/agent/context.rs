//! The knowledge that all parts of an agent share: its replica of the ledger, the state of the
//! other hosts, and the log's time.
//!
//! The leader and the worker read it, and each keeps its own state in addition.

use crate::{
    agent::{
        LocalPolicy, RaftStatus,
        alarms::state::Alarm,
        failure_detector::{self_health::SelfHealth, watched_peers::WatchedPeers},
        log_clock::LogClock,
        peer_view::View,
        signed_documents::SignedDocuments,
    },
    document::HostFacts,
    ledger::Ledger,
    record::{Entry, ProbeResult, Record},
    types::{
        id::{IncidentId, Labels, Name, PeerId},
        operators::Trust,
        peer_info::PeerInfo,
        refusal::Refusal,
        time::{Now, Timestamp},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

#[derive(Debug, Clone)]
pub(crate) struct Expected {
    pub(crate) count: usize,
    gossip_core: Option<BTreeSet<PeerId>>,
    shard: OnceLock<Vec<PeerId>>,
}

#[derive(Debug, Clone)]
pub struct AgentContext {
    pub(crate) info: PeerInfo,
    pub(crate) trust: Trust,
    /// The hosts that may vote, if this host has pinned a trust document. Simulations have none.
    pub(crate) may_vote: Option<BTreeSet<PeerId>>,
    /// The browsers in the pinned trust document.
    pub(crate) browsers: BTreeMap<Name, [u8; 32]>,
    pub(crate) policy: LocalPolicy,
    /// Only simulations share it between agents: see [`crate::agent::simulation`].
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: LogClock,
    pub(crate) raft_status: RaftStatus,
    pub(crate) view: View,
    /// The hosts that should respond. Cached until a host joins, leaves, starts or stops.
    pub(crate) expected: OnceLock<Expected>,
    /// The documents that are valid after a revision, as operators signed it: for the newest revision,
    /// and those of open incidents.
    pub(crate) authorised: BTreeMap<u64, SignedDocuments>,
    /// The incidents that were open when a newer revision came. They finish with their runbooks.
    pub(crate) finishing: BTreeSet<IncidentId>,
    /// The newest revision whose signatures this host has ever verified, also before a restart.
    pub(crate) newest_revision: u64,
    pub(crate) alarms: BTreeMap<Alarm, String>,
    pub(crate) pauses: crate::agent::local_pause::state::LocalPauses,
    /// `None` until this host has looked for risks.
    pub(crate) risks: Option<Vec<crate::types::risk::Risk>>,
    /// Its latest deploy, edit or update.
    pub(crate) changed_at: Option<Timestamp>,
    pub(crate) self_health: SelfHealth,
    pub(crate) watched: WatchedPeers,
    pub(crate) paths: crate::agent::paths::own::OwnPaths,
    /// What a round of probes takes longer, because hosts are far apart.
    pub(crate) travel_time: std::time::Duration,
}

impl AgentContext {
    pub(crate) fn expected(&self) -> &Expected {
        self.expected.get_or_init(|| {
            let topology = self.ledger.roster().topology();
            Expected {
                count: self.ledger.outline().map_or(topology.running, |outline| outline.members),
                gossip_core: crate::ledger::gossip_core::of(&self.ledger),
                shard: OnceLock::new(),
            }
        })
    }

    /// The running hosts of which gossip or uplinks tell a voter.
    pub(crate) fn reporting_hosts(&self) -> &[PeerId] {
        self.expected().shard.get_or_init(|| {
            let own = self
                .ledger
                .roster()
                .running()
                .filter(|(_, member)| member.info().gossip_shard() == self.info.gossip_shard());
            own.map(|(peer, _)| peer).collect()
        })
    }

    /// The running hosts that monitor each other, including this one.
    pub(crate) fn own_cell(&self) -> &[PeerId] {
        match (self.ledger.outline(), self.gossip_core()) {
            (Some(outline), _) => &outline.cell,
            (None, Some(_)) => self.ledger.roster().topology().cell_of(self.info.id),
            (None, None) => self.reporting_hosts(),
        }
    }

    /// The hosts that gossip. `None` in a small mesh, where all do.
    pub fn gossip_core(&self) -> Option<&BTreeSet<PeerId>> {
        self.expected().gossip_core.as_ref()
    }

    /// Whether both this host and that one gossip.
    pub fn gossips_with(&self, peer: PeerId) -> bool {
        self.gossip_core().is_none_or(|core| core.contains(&self.info.id) && core.contains(&peer))
    }

    /// The members that [gossip with](Self::gossips_with) this host. In a large mesh, it visits no others.
    pub fn gossiping_members(&self) -> Vec<(PeerId, &crate::types::member::Member)> {
        let roster = self.ledger.roster();
        let Some(core) = self.gossip_core() else { return roster.members().collect() };
        core.iter()
            .filter(|peer| self.gossips_with(**peer))
            .filter_map(|peer| Some((*peer, roster.member(*peer)?)))
            .collect()
    }

    /// Whether this host has a seat in the Raft group, or is about to get one. Uplinks then tell it of all hosts.
    pub fn is_in_group(&self) -> bool {
        self.raft_status.voters.contains_key(&self.info.id)
            || self.raft_status.learners.contains_key(&self.info.id)
    }

    /// Whether this host learns the health of that one only when someone asks for it.
    pub fn is_out_of_view(&self, peer: PeerId) -> bool {
        peer != self.info.id && !self.gossips_with(peer) && !self.is_in_group()
    }

    /// This host's labels. They select its checks.
    pub fn labels(&self) -> Labels {
        self.ledger.with_name_label(self.ledger.documents().labels_of(&self.info), &self.info)
    }

    /// What a command on the worker can use about a host. The facts about another host must be
    /// signed, because a compromised voter can send a forged ledger.
    ///
    /// # Errors
    /// [`Refusal::UnknownPeer`] or [`Refusal::NotSigned`]
    pub(crate) fn facts(&self, worker: PeerId, peer: PeerId) -> Result<HostFacts<'_>, Refusal> {
        if peer == worker {
            let info = &self.info;
            // Before this host is in the log, only its own configuration describes it.
            let own = || HostFacts::reported(&info.name, &info.labels, info.address.ip());
            let known = self.ledger.facts(peer, true);
            return if peer == info.id {
                Ok(known.unwrap_or_else(|_unknown| own()))
            } else {
                known
            };
        }
        let facts = self.ledger.facts(peer, false)?;
        if facts.document.is_some_and(|document| !self.is_signed_host(document)) {
            return Err(Refusal::NotSigned { valid: 0, needed: self.trust.thresholds.documents });
        }
        Ok(facts)
    }

    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The state of the other hosts according to gossip and their health reports.
    pub const fn view(&self) -> &View {
        &self.view
    }

    /// The state of the Raft group as seen from this host.
    pub const fn raft_status(&self) -> &RaftStatus {
        &self.raft_status
    }

    pub const fn info(&self) -> &PeerInfo {
        &self.info
    }

    /// The log's time, as estimated by this agent.
    pub fn log_now(&self, now: Now) -> Timestamp {
        self.clock.now(now)
    }

    /// Must run before each input is handled. Returns whether the agent was delayed, so that its
    /// inputs may be stale.
    pub(crate) fn before_input(&mut self, now: Now) -> bool {
        // Includes records that were on disk at the start, because the host's clock may have been
        // reset since.
        self.clock.observe(now, self.ledger.last_at());
        self.self_health.awake(now.mono)
    }

    /// The answer of this agent as a witness. While it distrusts itself, it does not report
    /// silence.
    pub fn witness_answer(&self, now: Now, seen: ProbeResult) -> ProbeResult {
        // A sign of life is valid even if this agent is slow.
        if seen.is_silence() && self.self_health.is_degraded(now.mono) {
            ProbeResult::SelfDegraded
        } else {
            seen
        }
    }

    /// Whether this agent currently trusts its own observations.
    pub const fn self_health(&self) -> &SelfHealth {
        &self.self_health
    }

    /// Creates a log entry from this agent, stamped with the log's time.
    pub fn entry(&self, now: Now, record: Record) -> Entry {
        Entry { at: self.clock.now(now), by: self.info.id, term: self.raft_status.term, record }
    }
}
