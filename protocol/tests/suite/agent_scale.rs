//! A large mesh with many failing hosts: log entries and messages grow with the number of problems,
//! not with its square and not with time.

use crate::common::{Mesh, at, id, name, newest_info, sign_report, trust, without_evidence};
use protocol::{
    agent::{Agent, AgentConfig, Input, LocalPolicy, Output, RaftStatus},
    ledger::Ledger,
    record::{Entry, Position},
    types::{
        health_report::{CheckState, Report},
        id::RaftId,
        time::Now,
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

const PEERS: u64 = 199;

/// Only the leader, with a log that commits at once. The workers never answer.
struct Lone {
    agent: Agent,
    ledger: Ledger,
    index: u64,
    now: u64,
    log: Vec<Entry>,
    outputs: usize,
}

impl Lone {
    fn tell(&mut self, input: Input) {
        let mut queue = VecDeque::from([input]);
        while let Some(input) = queue.pop_front() {
            let mono = Duration::from_millis(self.now);
            for output in self.agent.handle(Now { wall: at(self.now), mono }, input) {
                self.outputs += 1;
                if let Output::Propose { proposal, entry } = output {
                    self.index += 1;
                    let position = Position { index: self.index, term: 1 };
                    let result = Ok((position, self.ledger.apply(position, &entry)));
                    self.log.push(entry.clone());
                    queue.push_back(Input::Committed { position, entry: Some(entry) });
                    queue.push_back(Input::Proposed { proposal, result });
                }
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn simultaneous_failure_of_all_hosts_logs_each_incident_once() {
    let limits = "[limits]\nat_once = 2\nshare_percent = 30\n";
    let mesh = Mesh::newest(PEERS, &format!("{}\n{limits}", without_evidence()));
    let origin = AgentConfig {
        card: newest_info(1),
        trust: trust(),
        policy: LocalPolicy { observe_only: true, ..LocalPolicy::default() },
        ledger: mesh.ledger.clone(),
        started: BTreeSet::new(),
    };
    let mut lone = Lone {
        agent: Agent::new(origin),
        ledger: mesh.ledger,
        index: mesh.index,
        now: mesh.now,
        log: Vec::new(),
        outputs: 0,
    };
    let voters = (1..=5).map(|n| (id(n), RaftId(n))).collect();
    let raft_status =
        RaftStatus { term: 1, leader: Some(id(1)), leads: true, voters, ..RaftStatus::default() };
    lone.tell(Input::Standing(raft_status));
    for n in 2..=PEERS {
        lone.tell(Input::Liveness { peer: id(n), alive: true });
    }
    let quiet = lone.outputs;
    assert!(quiet < 20, "a quiet mesh of {PEERS} hosts: {quiet} outputs");
    for n in 2..=PEERS {
        let state = CheckState {
            verdict: Verdict::Fail,
            since: at(lone.now),
            summary: String::new(),
            verified: None,
            flapping: false,
            muted_by: None,
            unstable_since: None,
        };
        let checks = (0..20).map(|m| (name(&format!("other-{m}")), state.clone()));
        let mut checks: BTreeMap<_, _> = checks.collect();
        checks.insert(name("web"), state);
        let report = Report {
            peer: id(n),
            generation: 1,
            sequence: 1,
            checks,
            facts: BTreeMap::new(),
            details: Default::default(),
        };
        lone.tell(Input::ReportReceived(sign_report(n, report)));
    }
    let count = |lone: &Lone| u64::try_from(lone.log.len()).expect("few");
    // Each incident takes two entries: it is opened, then held or assigned. Unknown checks open no
    // incident.
    assert_eq!(count(&lone), 2 * (PEERS - 1));
    for _ in 0..5 {
        lone.now += 1_000;
        lone.tell(Input::Tick);
    }
    assert_eq!(count(&lone), 2 * (PEERS - 1), "time alone writes nothing");
    let acting = lone.ledger.open_incidents().filter(|i| i.in_flight().is_some()).count();
    assert_eq!(acting, 2);
    assert!(lone.outputs < 4 * lone.log.len(), "{} outputs", lone.outputs);
}
