//! A simulated mesh: real agents, a log that commits at once, simulated hosts, and a clock that
//! advances only when all agents are idle.

mod told;
mod world;

use super::{DOCUMENTS, Mesh, id, info_in, sign_report_in, signed_in, trust};
use protocol::{
    agent::{
        Agent, AgentConfig, Assignment, DeliveryError, Input, LocalPolicy, Output, RaftStatus,
    },
    ledger,
    record::{Entry, Position, ProbeResult, Record},
    types::{
        id::{IncidentId, PeerId, RaftId},
        operators::Trust,
        peer_info::PeerInfo,
        report::CheckDetails,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Exits with 0 and fixes the problem.
    Heals,
    /// Exits with 0 but fixes nothing.
    InVain,
    /// Exits with 1.
    Fails,
    /// Exits with 1, and says that it has done nothing.
    Declines,
    /// Never ends.
    Hangs,
    /// Exits with 0 and fixes all problems on all hosts.
    HealsAll,
}

#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) agent: Agent,
    pub(crate) up: bool,
    pub(crate) verdict: Verdict,
    /// The verdicts of single checks that differ from `verdict`.
    pub(crate) findings: BTreeMap<String, Verdict>,
    /// The summaries of single checks.
    pub(crate) summaries: BTreeMap<String, String>,
    pub(crate) details: BTreeMap<String, CheckDetails>,
    /// The observation that each run of a check reports.
    pub(crate) observations: BTreeMap<String, protocol::agent::Observation>,
    pub(crate) started: BTreeSet<(IncidentId, u32)>,
    pub(crate) trust: Trust,
    pub(crate) policy: LocalPolicy,
    /// How far its clock is ahead of the others, in milliseconds.
    pub(crate) ahead: i64,
    pub(crate) disk: bool,
    booted: u64,
}

impl Host {
    fn finds(&self, check: &str) -> Verdict {
        self.findings.get(check).copied().unwrap_or(self.verdict)
    }
}

/// The simulated mesh, with its log and its clock.
#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) hosts: BTreeMap<u64, Host>,
    pub(crate) ledger: ledger::Ledger,
    pub(crate) log: Vec<(Position, Entry)>,
    pub(crate) leader: Option<u64>,
    pub(crate) term: u64,
    pub(crate) index: u64,
    pub(crate) now: u64,
    /// The effect of each step, by name. Steps that are not listed hang.
    pub(crate) effects: BTreeMap<String, Effect>,
    pub(crate) channel: Result<(), ()>,
    /// The errors of the notifiers that refuse notifications, by name.
    pub(crate) refusing: BTreeMap<String, DeliveryError>,
    pub(crate) channel_answers: bool,
    /// Whether the external dead man's switch accepts calls.
    pub(crate) switch: Result<(), ()>,
    /// False answers of witnesses, by witness.
    pub(crate) lies: BTreeMap<u64, ProbeResult>,
    /// The peers that the false answers are about. Empty means all peers.
    pub(crate) lied_about: BTreeSet<u64>,
    /// An overloaded host gets no answer in time to the probes beyond these.
    pub(crate) probes_at_once: usize,
    /// Whether gossip reports at once which hosts are up.
    pub(crate) gossip: bool,
    /// All outputs, each with its peer and time.
    pub(crate) outputs: Vec<(u64, u64, Output)>,
    /// The starts that each host has saved.
    pub(crate) local_starts: BTreeMap<u64, Vec<protocol::record::local_start::LocalStart>>,
    /// The hosts that a network split separates from the others.
    apart: BTreeSet<u64>,
    voters: BTreeMap<PeerId, RaftId>,
    learners: BTreeMap<PeerId, RaftId>,
    queue: VecDeque<(u64, Input)>,
    /// The attempts that workers want to have confirmed, with the worker and the voter.
    pub(crate) to_confirm: Vec<(u64, u64, Assignment)>,
}

impl Driver {
    /// Peers 1 to `size`, with [`DOCUMENTS`], led by peer 1.
    pub(crate) fn of(size: u64) -> Self {
        Self::with(size, DOCUMENTS)
    }

    pub(crate) fn with(size: u64, documents: &str) -> Self {
        Self::from_mesh(Mesh::newest(size, documents), size)
    }

    /// Agents only repair in a mesh of this release or the previous one, so this upgrades an older mesh.
    pub(crate) fn from_mesh(mut mesh: Mesh, size: u64) -> Self {
        if mesh.ledger.format().is_outdated() {
            mesh.upgrade();
        }
        Self::keeping_format(mesh, size)
    }

    pub(crate) fn keeping_format(mesh: Mesh, size: u64) -> Self {
        let mut driver = Self {
            hosts: BTreeMap::new(),
            ledger: mesh.ledger,
            log: Vec::new(),
            leader: None,
            term: mesh.term,
            index: mesh.index,
            now: mesh.now,
            effects: BTreeMap::from([
                ("restart".to_owned(), Effect::Heals),
                ("reinstall".to_owned(), Effect::Heals),
                ("power".to_owned(), Effect::Heals),
            ]),
            channel: Ok(()),
            refusing: BTreeMap::new(),
            channel_answers: true,
            switch: Ok(()),
            lies: BTreeMap::new(),
            lied_about: BTreeSet::new(),
            probes_at_once: usize::MAX,
            gossip: true,
            outputs: Vec::new(),
            local_starts: BTreeMap::new(),
            apart: BTreeSet::new(),
            voters: BTreeMap::from([(id(1), RaftId(1))]),
            learners: BTreeMap::new(),
            queue: VecDeque::new(),
            to_confirm: Vec::new(),
        };
        for n in 1..=size {
            let info = info_in(n, driver.ledger.format());
            driver.boot(n, info, trust(), LocalPolicy::default(), BTreeSet::new());
        }
        driver.elect(1);
        driver
    }

    fn boot(
        &mut self,
        n: u64,
        info: PeerInfo,
        trust: Trust,
        policy: LocalPolicy,
        started: BTreeSet<(IncidentId, u32)>,
    ) {
        let ledger = self.ledger.clone();
        let origin = AgentConfig {
            card: info,
            trust: trust.clone(),
            policy: policy.clone(),
            ledger,
            started: started.clone(),
        };
        let (verdict, ahead) =
            self.hosts.get(&n).map_or((Verdict::Pass, 0), |host| (host.verdict, host.ahead));
        let findings = self.hosts.get(&n).map_or_else(BTreeMap::new, |host| host.findings.clone());
        let mut agent = Agent::new(origin);
        agent.resume_local_starts(self.local_starts.get(&n).cloned().unwrap_or_default());
        let host = Host {
            agent,
            up: true,
            verdict,
            findings,
            summaries: BTreeMap::new(),
            details: BTreeMap::new(),
            observations: self
                .hosts
                .get(&n)
                .map(|host| host.observations.clone())
                .unwrap_or_default(),
            started,
            trust,
            policy,
            ahead,
            disk: true,
            booted: self.now,
        };
        self.hosts.insert(n, host);
    }

    /// Kills and restarts the agent of a host. It keeps only the data on its disk.
    pub(crate) fn restart(&mut self, n: u64) {
        let host = &self.hosts[&n];
        let mut info = host.agent.info().clone();
        info.generation += 1;
        let (trust, policy, started) =
            (host.trust.clone(), host.policy.clone(), host.started.clone());
        self.queue.retain(|(to, _)| *to != n);
        self.boot(n, info, trust, policy, started);
        self.elect_again();
        self.tell_liveness(n, true);
    }

    /// Restarts the agent of a host with other settings, before the test begins.
    pub(crate) fn configure(&mut self, n: u64, trust: Trust, policy: LocalPolicy) {
        let info = self.hosts[&n].agent.info().clone();
        self.boot(n, info, trust, policy, BTreeSet::new());
        self.elect_again();
    }

    /// Restarts the agent of a host with this peer information, before the test begins. It gets at least the format of the mesh.
    pub(crate) fn reboot(&mut self, n: u64, info: PeerInfo) {
        let format = info.run.format.max(self.ledger.format());
        let info = signed_in(info, format);
        self.boot(n, info, trust(), LocalPolicy::default(), BTreeSet::new());
        self.elect_again();
    }

    pub(crate) fn kill(&mut self, n: u64) {
        if let Some(host) = self.hosts.get_mut(&n) {
            host.up = false;
        }
        self.queue.retain(|(to, _)| *to != n);
        self.tell_liveness(n, false);
        if self.leader == Some(n) {
            self.leader = None;
            self.report_raft_status();
        }
    }

    pub(crate) fn tell_liveness(&mut self, n: u64, alive: bool) {
        if self.gossip {
            for other in self.others(n) {
                self.post(other, Input::Liveness { peer: id(n), alive });
            }
        }
    }

    fn others(&self, n: u64) -> Vec<u64> {
        self.hosts.keys().copied().filter(|other| *other != n).collect()
    }

    pub(crate) fn elect(&mut self, n: u64) {
        self.term += 1;
        self.leader = Some(n);
        self.report_raft_status();
        if self.gossip {
            for m in self.hosts.keys().copied().collect::<Vec<_>>() {
                let alive = self.hosts[&m].up;
                self.tell_liveness(m, alive);
            }
        }
    }

    pub(crate) fn lose_leader(&mut self) {
        self.leader = None;
        self.report_raft_status();
    }

    /// Separates these hosts from the others.
    pub(crate) fn split(&mut self, apart: &[u64]) {
        self.apart = apart.iter().copied().collect();
        for n in self.hosts.keys().copied().collect::<Vec<_>>() {
            let mut others = self.others(n);
            others.retain(|other| !self.hears(*other, n));
            for other in others {
                self.post(other, Input::Liveness { peer: id(n), alive: false });
            }
        }
    }

    fn hears(&self, host: u64, other: u64) -> bool {
        self.apart.contains(&host) == self.apart.contains(&other)
    }

    fn elect_again(&mut self) {
        if let Some(leader) = self.leader {
            self.elect(leader);
        }
    }

    fn report_raft_status(&mut self) {
        for n in self.hosts.keys().copied().collect::<Vec<_>>() {
            let raft_status = RaftStatus {
                term: self.term,
                leader: self.leader.map(id),
                leads: self.leader == Some(n),
                voters: self.voters.clone(),
                learners: self.learners.clone(),
            };
            self.post(n, Input::Standing(raft_status));
        }
    }

    pub(crate) fn host(&mut self, n: u64) -> &mut Host {
        self.hosts.get_mut(&n).expect("a host")
    }

    pub(crate) fn fails(&mut self, n: u64) {
        self.host(n).verdict = Verdict::Fail;
    }

    pub(crate) fn clock(&self, n: u64) -> Now {
        let wall = self.now.saturating_add_signed(self.hosts[&n].ahead);
        Now {
            wall: Timestamp::from_millis(wall),
            mono: Duration::from_millis(self.now - self.hosts[&n].booted),
        }
    }

    /// Sends an input to an agent and processes everything that follows, without advancing the
    /// clock.
    pub(crate) fn tell(&mut self, n: u64, input: impl Into<Input>) {
        self.post(n, input);
        self.settle();
    }

    /// Queues an input for an agent. It is processed together with the next ones.
    pub(crate) fn post(&mut self, n: u64, input: impl Into<Input>) {
        self.queue.push_back((n, input.into()));
    }

    pub(crate) fn commit(
        &mut self,
        entry: impl Into<Entry>,
    ) -> (Position, ledger::outcome::Outcome) {
        let entry = entry.into();
        self.index += 1;
        let position = Position { index: self.index, term: self.term };
        let outcome = self.ledger.apply(position, &entry);
        self.log.push((position, entry.clone()));
        for n in self.hosts.keys().copied().collect::<Vec<_>>() {
            let entry = Some(entry.clone());
            self.post(n, Input::Committed { position, entry });
        }
        (position, outcome)
    }

    /// Writes a record to the log as the leader.
    pub(crate) fn write(&mut self, record: Record) -> ledger::outcome::Outcome {
        let by = id(self.leader.unwrap_or(1));
        let entry = Entry { at: Timestamp::from_millis(self.now), by, term: self.term, record };
        let (_, outcome) = self.commit(entry);
        self.settle();
        outcome
    }

    /// Processes all queued inputs without advancing the clock.
    pub(crate) fn settle(&mut self) {
        let mut steps = 0;
        loop {
            // Voters answer when they have applied the log.
            if self.queue.is_empty() {
                self.confirm();
            }
            let Some((n, input)) = self.queue.pop_front() else { return };
            steps += 1;
            assert!(steps < 100_000, "it never comes to rest: {input:?}");
            if !self.hosts[&n].up {
                continue;
            }
            let now = self.clock(n);
            let outputs = self.host(n).agent.handle(now, input);
            for output in outputs {
                self.outputs.push((n, self.now, output.clone()));
                self.carry_out(n, output);
            }
        }
    }

    pub(crate) fn pass(&mut self, millis: u64) {
        let end = self.now + millis;
        self.settle();
        while self.now < end {
            self.now += 100;
            for n in self.hosts.keys().copied().collect::<Vec<_>>() {
                self.post(n, Input::Tick);
            }
            self.settle();
        }
    }

    /// Advances the clock until `holds` is true. Panics after ten minutes.
    pub(crate) fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) {
        let end = self.now + 600_000;
        self.settle();
        while !holds(self) {
            assert!(self.now < end, "it does not come to this: {what}\n{}", self.history());
            self.pass(100);
        }
    }
}

pub(crate) fn number(peer: PeerId) -> u64 {
    peer.bits()
}
