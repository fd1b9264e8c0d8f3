//! Confirmation: a worker starts an attempt only if a majority of the voters agrees.
//!
//! The worker's own log is not enough. A compromised voter can send a forged log to the hosts that
//! follow it, because Raft compares the positions of entries and not their content. So the worker
//! asks the voters whether they would start exactly the same. Each voter answers from the log that
//! it has applied itself.
//!
//! Both sides hash the attempt with its complete work order: the command, its parameters and its
//! variables. A hash chain over the log would also cover entries that do not matter here. It would
//! have to be in every snapshot, and one difference would block all repairs for good.

use super::{Assignment, Output, context::AgentContext, start_rules};
use crate::{
    codec,
    ledger::incident::{Attempt, Incident},
    types::{
        id::{IncidentId, PeerId},
        refusal::Refusal,
        time::Now,
    },
};
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How old an assignment can be when a voter confirms it.
///
/// The log's time counts. It can be wrong after the clock of a leader jumped, and repairs must go on
/// then.
const AGE_MAX: Duration = Duration::from_secs(10);

/// How long a voter waits for log entries that the worker has already, and the pause before it is
/// asked again. This is the interval of the leader's heartbeats, which tell the voters what is
/// committed.
pub const HEARTBEAT: Duration = Duration::from_millis(250);

/// Time limit for the answer of a voter. After that, it is asked again.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// The usual number of seats in the Raft group.
const SEATS_MAX: usize = 5;

/// How many hosts are asked at most. Some may be down.
const ASKED_MAX: usize = 7;

/// The answers of the voters about one attempt.
#[derive(Debug, Clone, Default)]
pub(super) struct Confirmation {
    agreeing: BTreeSet<PeerId>,
    /// When to ask the other voters again.
    ask_at: BTreeMap<PeerId, Duration>,
    /// The last voter that did not agree, and its reason.
    objection: Option<(PeerId, String)>,
}

impl Confirmation {
    /// Asks the voters that have not agreed yet, unless an answer is still expected.
    pub(super) fn ask(
        &mut self,
        context: &AgentContext,
        now: Now,
        (incident, attempt): (IncidentId, u32),
        out: &mut Vec<Output>,
    ) {
        let (voters, _) = context.confirming();
        self.ask_at.retain(|voter, _| voters.contains(voter));
        let assignment = context.assignment(incident, attempt);
        let Some(assignment) = assignment.filter(|_| self.check(context).is_err()) else {
            self.ask_at.clear();
            return;
        };
        for voter in voters {
            let is_due = self.ask_at.get(&voter).is_none_or(|at| *at <= now.mono);
            if voter != context.info.id && !self.agreeing.contains(&voter) && is_due {
                self.ask_at.insert(voter, now.mono + ANSWER_WITHIN);
                out.push(Output::Confirm { voter, assignment: assignment.clone() });
            }
        }
    }

    pub(super) fn answered(&mut self, now: Now, voter: PeerId, answer: Result<(), String>) {
        match answer {
            Ok(()) => {
                self.ask_at.remove(&voter);
                self.agreeing.insert(voter);
            }
            Err(why) => {
                self.ask_at.insert(voter, now.mono + HEARTBEAT);
                self.objection = Some((voter, why));
            }
        }
    }

    /// Whether a majority agrees. This host agrees if it votes.
    pub(super) fn check(&self, context: &AgentContext) -> Result<(), Refusal> {
        let (voters, needed) = context.confirming();
        let agrees = |voter: &&PeerId| **voter == context.info.id || self.agreeing.contains(*voter);
        let agreeing = voters.iter().filter(agrees).count();
        if agreeing >= needed {
            return Ok(());
        }
        let why = match &self.objection {
            Some((voter, why)) => format!("{}: {why}", context.ledger.roster().name(*voter)),
            None => "the others did not answer".to_owned(),
        };
        Err(Refusal::NotConfirmed { agreeing, needed, why })
    }

    pub(super) fn next_due(&self) -> Option<Duration> {
        self.ask_at.values().min().copied()
    }
}

impl AgentContext {
    /// The hosts that can confirm an attempt, and how many of them must agree.
    ///
    /// A follower learns the members of the Raft group from a single voter, which may hide the
    /// others. So the signed trust document decides how many must agree. The leader gives seats to an
    /// odd number of the hosts that may vote, and a majority of the seats is enough.
    fn confirming(&self) -> (Vec<PeerId>, usize) {
        let seated = self.raft_status.voters.keys();
        let Some(allowed) = &self.may_vote else {
            return (seated.copied().collect(), self.raft_status.voters.len() / 2 + 1);
        };
        let others = allowed.iter().filter(|peer| !self.raft_status.voters.contains_key(peer));
        let asked = seated.filter(|peer| allowed.contains(peer)).chain(others);
        // A forged ledger must not lower the number of seats.
        let seats = usize::try_from(self.ledger.settings().voters_max)
            .map_or(SEATS_MAX, |max| max.max(SEATS_MAX));
        // Half of an odd number and one more, which is half of the next even number.
        let needed = allowed.len().min(seats).div_ceil(2).max(1);
        (asked.take(ASKED_MAX).copied().collect(), needed)
    }

    fn assignment(&self, id: IncidentId, number: u32) -> Option<Assignment> {
        let incident = self.ledger.incidents().get(&id)?;
        let attempt = incident.in_flight().filter(|attempt| attempt.number == number)?;
        let content = self.content(incident, attempt).ok()?;
        let index = self.ledger.position().index;
        Some(Assignment { incident: id, attempt: number, index, content })
    }

    /// Answers a worker as a voter: whether the attempt may start now, with exactly this content.
    ///
    /// # Errors
    /// The reason why this host does not agree.
    pub fn confirm(&self, now: Now, worker: PeerId, asked: &Assignment) -> Result<(), Refusal> {
        let id = asked.incident;
        let incident = self.ledger.incidents().get(&id).filter(|_| !self.ledger.is_slice());
        let incident = incident.ok_or(Refusal::UnknownIncident { incident: id })?;
        let in_flight = incident.in_flight().filter(|attempt| attempt.number == asked.attempt);
        let attempt = in_flight.ok_or_else(|| {
            let why = format!("attempt {} is not in progress", asked.attempt);
            Refusal::WrongState { incident: id, why }
        })?;
        if self.clock.now(now).since(attempt.assigned_at) > AGE_MAX {
            return Err(Refusal::TooLate { start_by: attempt.assigned_at.plus(AGE_MAX) });
        }
        start_rules::may_run(self, incident, attempt, now)?;
        if attempt.worker != worker || self.content(incident, attempt)? != asked.content {
            let why = "the log of this voter has another worker, command or variable".to_owned();
            return Err(Refusal::Misassigned { why });
        }
        Ok(())
    }

    fn content(&self, incident: &Incident, attempt: &Attempt) -> Result<[u8; 32], Refusal> {
        let order = self.work_order(incident, attempt)?;
        let times = (attempt.assigned_at, attempt.start_by, attempt.until);
        let given = (attempt.step, attempt.part, attempt.worker, times);
        Ok(Sha256::digest(codec::encode(&(given, order))).into())
    }
}
