//! Checks that the simulated Raft group agrees with the real one. The test replays the log of a
//! simulation on three real replicas, and all ledgers must be equal in the end. Wherever the
//! simulation elected a new leader, the test injects a fault that causes an election.
//!
//! Incidents are identified by their log positions, so both logs must have the same positions. The
//! simulation reserves positions for the entries that a real group writes itself. Unused positions
//! are filled with membership changes. Simulated terms are mapped to the real ones.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

use crate::common::{BOUND, Group, peer, until};
use consensus::{Consensus, MemberChange, Options, ProposeError};
use protocol::{ledger::Ledger, record::Position, types::id::RaftId};
use protocol_records::Entry;
use simulator::committed_log;
use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};

const VOTERS: u64 = 3;

/// The number of log positions that the simulation reserves for an election. Split votes need more
/// than one.
const ELECTION: u64 = 4;

/// The number of entries after which a lost voter returns.
const LOST_FOR: u64 = 12;

/// The number of entries between two kills of a follower.
const FOLLOWER_EVERY: u64 = 40;

/// The group held an election that the simulation did not have. The test has to start again.
struct OutOfStep(String);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Loss {
    Killed,
    CutOff,
}

struct Real {
    group: Group,
    members: BTreeMap<u64, Consensus>,
    /// The lost voter, how it was lost, and the entry from which on it is back.
    lost: Option<(u64, Loss, u64)>,
    elections: u64,
}

impl Real {
    async fn founded() -> Self {
        let options = Options {
            // Long timeouts prevent elections that are caused only by a busy test machine.
            election_min: Duration::from_millis(600),
            election_max: Duration::from_millis(1_200),
            // Frequent snapshots, so that a returning voter sometimes needs one.
            snapshot_every: 50,
            keep: 5,
            lag_max: 50,
            ..Options::default()
        };
        let group = Group::new(options);
        let members = group.founded(VOTERS).await;
        let members = (1..=VOTERS).zip(members).collect();
        Self { group, members, lost: None, elections: 0 }
    }

    /// Waits for a leader and returns its number.
    async fn leader(&self) -> u64 {
        let since = Instant::now();
        loop {
            let cut = self.lost.filter(|(_, loss, _)| *loss == Loss::CutOff).map(|(who, ..)| who);
            let leads = self.members.iter().find(|(number, member)| {
                let status = member.status().borrow().clone();
                cut != Some(**number) && status.is_leader && status.quorum
            });
            if let Some((number, _)) = leads {
                return *number;
            }
            assert!(since.elapsed() < BOUND, "no leader within {BOUND:?}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    async fn last(&self) -> u64 {
        let leader = self.leader().await;
        let member = &self.members[&leader];
        until("it has applied its log", || {
            let status = member.status().borrow().clone();
            status.applied.index == status.last_log
        })
        .await;
        member.ledger().position().index
    }

    /// Forces an election. In turn, the old leader is killed, cut off with an uncommitted entry, or
    /// steps down.
    async fn elect(&mut self, at: u64) {
        self.bring_back().await;
        let leader = self.leader().await;
        let old_term = self.members[&leader].status().borrow().term;
        match self.elections % 3 {
            0 => self.kill(leader, at).await,
            1 => {
                self.group.net.cut(peer(leader));
                self.lost = Some((leader, Loss::CutOff, at + LOST_FOR));
                let alone = self.members[&leader].clone();
                tokio::spawn(
                    async move { alone.propose(crate::common::record("only here")).await },
                );
            }
            _ => self.members[&leader].step_down(Duration::from_secs(4)),
        }
        self.elections += 1;
        let since = Instant::now();
        loop {
            let leader = self.leader().await;
            if self.members[&leader].status().borrow().term > old_term {
                return;
            }
            assert!(since.elapsed() < BOUND, "no new leader within {BOUND:?}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    async fn kill(&mut self, number: u64, at: u64) {
        if let Some(member) = self.members.remove(&number) {
            self.group.close(member, number).await;
            self.lost = Some((number, Loss::Killed, at + LOST_FOR));
        }
    }

    async fn kill_a_follower(&mut self, at: u64) {
        let leader = self.leader().await;
        let follower = self.members.keys().copied().find(|number| *number != leader);
        if let Some(follower) = follower.filter(|_| self.lost.is_none()) {
            self.kill(follower, at).await;
        }
    }

    async fn bring_back(&mut self) {
        match self.lost.take() {
            Some((number, Loss::Killed, _)) => {
                let (member, _) = self.group.open(number).await;
                self.members.insert(number, member);
            }
            Some((number, Loss::CutOff, _)) => self.group.net.mend(peer(number)),
            None => return,
        }
        let last = self.last().await;
        for member in self.members.values() {
            until("it has caught up", || member.ledger().position().index >= last).await;
        }
    }

    /// Adds one entry that the ledger skips.
    async fn fill(&self) {
        let leader = self.leader().await;
        let ghost = RaftId(99);
        let member = &self.members[&leader];
        let known = member.status().borrow().learners.contains_key(&peer(99));
        let change = match known {
            true => MemberChange::RemoveLearner { peer: peer(99), raft_id: ghost },
            false => MemberChange::AddLearner { peer: peer(99), raft_id: ghost },
        };
        member.change(change).await.unwrap();
        until("it knows the change", || {
            member.status().borrow().learners.contains_key(&peer(99)) != known
        })
        .await;
    }

    async fn propose(
        &self,
        entry: Entry,
    ) -> Result<(Position, protocol::ledger::outcome::Outcome), OutOfStep> {
        let leader = self.leader().await;
        match self.members[&leader].propose(entry).await {
            Ok(committed) => Ok(committed),
            Err(
                error @ (ProposeError::NotLeader { .. }
                | ProposeError::NoQuorum
                | ProposeError::Unknown { .. }),
            ) => Err(OutOfStep(error.to_string())),
            Err(error) => panic!("{error}"),
        }
    }
}

async fn play(
    real: &mut Real,
    log: &[(Position, Option<Entry>)],
    first: u64,
) -> Result<Ledger, OutOfStep> {
    let mut expected = Ledger::default();
    let mut terms: BTreeMap<u64, u64> = BTreeMap::new();
    let mut term = 1;
    for (simulated, entry) in log.iter().filter(|(position, _)| position.index > first) {
        let at = simulated.index;
        if real.lost.is_some_and(|(.., until)| until <= at) {
            real.bring_back().await;
        } else if at.is_multiple_of(FOLLOWER_EVERY) {
            real.kill_a_follower(at).await;
        }
        let Some(entry) = entry else {
            if simulated.term != term {
                term = simulated.term;
                real.elect(at).await;
            }
            while real.last().await < at {
                real.fill().await;
            }
            continue;
        };
        let leader = real.leader().await;
        let real_term = real.members[&leader].status().borrow().term;
        terms.insert(simulated.term, real_term);
        // A decision of an earlier term keeps its term.
        let decided = terms.range(..=entry.term).next_back().map_or(0, |(_, term)| *term);
        let entry = Entry { term: decided, ..entry.clone() };
        let (position, outcome) = real.propose(entry.clone()).await?;
        if position.index != at {
            return Err(OutOfStep(format!(
                "entry {at} of the simulation has index {} in the real log",
                position.index
            )));
        }
        assert_eq!(outcome, expected.apply(position, &entry), "entry {at}: {entry:?}");
    }
    Ok(expected)
}

/// Replays a scenario's log on a real group and compares the ledgers.
async fn agrees(scenario: &str, seed: u64) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios").join(scenario);
    for _ in 0..4 {
        let mut real = Real::founded().await;
        let first = real.last().await;
        let log = committed_log::play(&path, seed, first, ELECTION).unwrap();
        let mut expected = match play(&mut real, &log, first).await {
            Ok(expected) => expected,
            Err(OutOfStep(why)) => {
                eprintln!("replaying {scenario} with seed {seed} again: {why}");
                continue;
            }
        };
        real.bring_back().await;
        let commands = log.iter().filter(|(_, entry)| entry.is_some()).count();
        assert!(commands > 20, "{scenario} has only {commands} commands");
        let end = real.members[&real.leader().await].ledger().position();
        expected.skip(end);
        for member in real.members.values() {
            until("it has applied everything", || member.ledger().position() == end).await;
            assert_eq!(*member.ledger(), expected, "{scenario} with seed {seed}");
        }
        return;
    }
    panic!("{scenario} with seed {seed}: an unexpected election in all four tries");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn ledgers_agree_when_the_leader_dies_during_a_repair() {
    agrees("leader-dies-mid-repair.toml", 1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn ledgers_agree_after_a_network_partition() {
    agrees("partition.toml", 2).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn ledgers_agree_after_random_faults() {
    agrees("chaos.toml", 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn ledgers_agree_after_workflows_with_random_faults() {
    agrees("chaos-workflow.toml", 4).await;
}
