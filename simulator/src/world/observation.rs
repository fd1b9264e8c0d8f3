//! Implements the invariants' view for the simulated world.

use super::{host::Host, state::World};
use crate::{
    invariants::{AttemptKey, CallingJob, Flow, Logged, Observed, Operation},
    scenario::Disk,
};
use protocol::{
    document::bundle::Source,
    ledger::Ledger,
    types::{
        id::{IncidentId, Name, PeerId, RaftId},
        time::Timestamp,
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

impl World<'_> {
    fn has_calm_hosts_and_channels(&self) -> bool {
        let works = |host: &Host| !host.paused && host.disk.health == Disk::Well;
        self.is_led()
            && self.working_leader().is_some()
            && self.channel_up
            && self.notifiers_down.is_empty()
            && self.time >= self.channel_works_at
            && self.hosts.values().all(works)
    }
}

impl Observed for World<'_> {
    fn time(&self) -> Duration {
        self.time
    }

    fn now(&self) -> Timestamp {
        self.scenario.model.epoch.plus(self.time)
    }

    fn name(&self, peer: PeerId) -> String {
        World::name(self, peer)
    }

    fn peers(&self) -> &[PeerId] {
        &self.order
    }

    fn place(&self, peer: PeerId) -> Option<usize> {
        World::place(self, peer)
    }

    fn runs(&self, peer: PeerId) -> bool {
        self.hosts.get(&peer).is_some_and(|host| host.process.is_some())
    }

    fn is_stopped(&self, peer: PeerId) -> bool {
        self.hosts.get(&peer).is_some_and(|host| host.stopped)
    }

    fn replica(&self, peer: PeerId) -> Option<&Ledger> {
        self.hosts.get(&peer)?.process.as_ref().map(|process| process.agent.ledger())
    }

    fn fingerprint(&self, peer: PeerId) -> Option<[u8; 32]> {
        let process = self.hosts[&peer].process.as_ref()?;
        Some(self.ledger_cache.fingerprint(process.agent.context().shared_ledger()))
    }

    fn is_led(&self) -> bool {
        let leader = self.raft.leader.and_then(|leader| self.hosts[&leader].process.as_ref());
        leader.is_some_and(|process| process.agent.raft_status().leads)
    }

    fn voters(&self) -> BTreeMap<PeerId, RaftId> {
        self.raft.voters.clone()
    }

    fn is_able(&self, voters: &BTreeMap<PeerId, RaftId>) -> bool {
        let works = |(peer, store): &(&PeerId, &RaftId)| {
            let host = &self.hosts[*peer];
            host.info.raft_id == **store && host.is_active() && host.can_write()
        };
        let able: Vec<PeerId> = voters.iter().filter(works).map(|(peer, _)| *peer).collect();
        let reaches_all = |one: &PeerId| {
            able.iter().all(|other| one == other || self.network.both_ways(*one, *other))
        };
        able.len() * 2 > voters.len() && able.iter().all(reaches_all)
    }

    fn is_in_a_minority(&self, peer: PeerId) -> bool {
        let Some(parts) = &self.network.parts else { return false };
        let near = |voter: &&PeerId| parts.get(voter) == parts.get(&peer) || **voter == peer;
        self.raft.voters.keys().filter(near).count() * 2 <= self.raft.voters.len()
    }

    fn may_be_divided(&self) -> bool {
        self.network.parts.is_some()
    }

    fn is_calm(&self) -> bool {
        self.network.is_whole_and_lossless() && self.has_calm_hosts_and_channels()
    }

    fn lone_host(&self) -> Option<PeerId> {
        let lone = self.network.lone_host(&self.order)?;
        (self.has_calm_hosts_and_channels() && self.raft.leader != Some(lone)).then_some(lone)
    }

    fn log(&self) -> &[Logged] {
        &self.raft.log
    }

    fn genuine_answers(&self) -> &[protocol::record::chat_answer::ChatAnswer] {
        &self.taps.genuine
    }

    fn stopped_since(&self, service: &(PeerId, Name)) -> Option<Duration> {
        let (status, since) = self.given_status(service)?;
        (status == protocol::types::service_status::ServiceStatus::Stopped).then_some(since)
    }

    fn truth(&self) -> &Ledger {
        &self.raft.truth
    }

    fn elections(&self) -> u32 {
        self.raft.elections
    }

    fn able_to_attest(&self, incident: IncidentId) -> usize {
        self.raft.able.get(&incident).copied().unwrap_or(0)
    }

    fn executions(&self) -> Box<dyn Iterator<Item = (AttemptKey, PeerId)> + '_> {
        Box::new(self.executions.iter().map(|(key, execution)| (*key, execution.target)))
    }

    fn confirmed_by(&self, worker: PeerId, attempt: AttemptKey) -> Option<(usize, usize)> {
        let voters = &self.hosts[&worker].process.as_ref()?.raft_status.voters;
        let agrees = |voter: &&PeerId| {
            **voter == worker || self.confirmed.contains(&(worker, attempt, **voter))
        };
        Some((voters.keys().filter(agrees).count(), voters.len()))
    }

    fn received(&self) -> &BTreeMap<AttemptKey, u32> {
        &self.received
    }

    fn broken(&self) -> &BTreeMap<(PeerId, Name), Verdict> {
        &self.broken
    }

    fn kernel_answers(&self, peer: PeerId) -> bool {
        self.hosts.get(&peer).is_some_and(|host| host.powered)
            && self.network.is_whole_and_lossless()
    }

    fn repaired_by(&self, service: &(PeerId, Name)) -> Option<(AttemptKey, Duration)> {
        let (attempt, at) = *self.services.repaired.get(service)?;
        let has_rebooted = self.services.booted.get(&service.0).is_some_and(|boot| *boot > at);
        (!has_rebooted).then_some((attempt, self.scenario.start_time))
    }

    fn ailing(&self) -> BTreeSet<(PeerId, Name)> {
        self.failing_in_the_scenario()
    }

    fn jobs(&self) -> Vec<(String, CallingJob)> {
        self.jobs.iter().map(|(name, job)| (name.clone(), *job)).collect()
    }

    fn flows(&self) -> &[Flow] {
        &self.flows
    }

    fn operations(&self) -> &[Operation] {
        &self.surgeons.handed_over
    }

    fn clocks_jumped(&self) -> bool {
        self.clocks_jumped
    }

    fn documents(&self) -> &[Source] {
        &self.scenario.documents
    }
}
