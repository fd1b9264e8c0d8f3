//! Simulated surgeons: small programs on agentless hosts. A surgeon asks any host for work, runs
//! it, and reports the outcome to any host.
//!
//! Every agentless host has two surgeons with the same application id, as cloned hosts do. They
//! store nothing on disk, so a surgeon that dies forgets its work. Before an agent hands over a
//! script, it claims the attempt: it repeats the claim with the same id until the leader answers. A
//! surgeon that waits too long asks another host.
//!
//! Surgeons have their own random numbers. So they do not change the runs of scenarios without
//! agentless hosts.

mod requests;
pub(crate) mod surgeons;

use super::{
    event_queue::Event,
    execution::{Task, Worker},
    host::EPOCH,
    state::World,
};
use crate::invariants::Operation;
use protocol::{
    agent::output::Variables,
    ledger::agentless_hosts::hash_of,
    record::{Record, attempt_report::AttemptReport},
    types::{
        id::{Name, PeerId},
        outcome::Outcome,
    },
};
use std::time::Duration;
use surgeons::{Handed, Step, Surgeon, SurgeonId, Surgery, Turn};

const SURGEONS: u8 = 2;

/// The minimum pause before a surgeon asks or reports again.
const PAUSE_MIN: Duration = Duration::from_secs(1);

const PAUSE_MAX: Duration = Duration::from_secs(5);

/// How long a surgeon waits for an answer.
const ANSWERED_WITHIN: Duration = Duration::from_secs(22);

/// How often a surgeon reports an outcome before it gives up.
const REPORTS_MAX: u32 = 30;

/// With random faults: the share of operations during which the surgeon dies.
const DIES_PERCENT: u64 = 10;

/// How long a dead surgeon stays away at most.
const GONE_MAX: Duration = Duration::from_secs(60);

impl World<'_> {
    /// Creates the surgeons of the agentless hosts in the documents.
    pub(super) fn surgeons_appear(&mut self) {
        let agentless_hosts: Vec<Name> = self
            .raft
            .truth
            .documents()
            .agentless_hosts()
            .map(|agentless_host| agentless_host.name.clone())
            .collect();
        for agentless_host in agentless_hosts {
            for number in 1..=SURGEONS {
                let who = SurgeonId { agentless_host: agentless_host.clone(), number };
                if !self.surgeons.all.contains_key(&who) {
                    self.surgeons.all.insert(who.clone(), Surgeon::default());
                    self.surgeon_returns(&who);
                }
            }
        }
    }

    /// Executes the next step of a surgeon, unless it belongs to an earlier activity.
    pub(super) fn surgeon(&mut self, turn: Turn) {
        let Some(surgeon) = self.surgeons.all.get(&turn.who) else { return };
        let is_at_it = surgeon.turn == turn.turn;
        match turn.step.clone() {
            // A message on its way arrives even if the sender has died.
            Step::Asked(peer) => self.surgeon_asks(peer, turn),
            Step::Reported(peer, operation, outcome) => {
                self.surgeon_reports(peer, turn, operation, outcome);
            }
            Step::Returns if is_at_it && !surgeon.lives => self.surgeon_returns(&turn.who),
            Step::Asks if is_at_it && surgeon.lives => self.asks(&turn.who),
            Step::Told if is_at_it && surgeon.lives => {
                let next = self.surgeons.next_turn(&turn.who, Step::Asks);
                self.pauses(next);
            }
            Step::Handed(handed) if is_at_it && surgeon.lives => self.operates(&turn.who, &handed),
            Step::Tells(operation, outcome, times) if is_at_it && surgeon.lives => {
                self.tells(turn, operation, outcome, times);
            }
            Step::Dies if is_at_it && surgeon.lives => {
                self.surgeon_dies(&turn.who);
                let gone = self.surgeons.random.between(PAUSE_MAX, GONE_MAX);
                let back = self.surgeons.same_turn(&turn.who, Step::Returns);
                self.after(gone, Event::Surgeon(Box::new(back)));
            }
            Step::Returns
            | Step::Asks
            | Step::Told
            | Step::Handed(_)
            | Step::Tells(..)
            | Step::Dies => {}
        }
    }

    fn pauses(&mut self, next: Turn) {
        let pause = self.surgeons.random.between(PAUSE_MIN, PAUSE_MAX);
        self.after(pause, Event::Surgeon(Box::new(next)));
    }

    fn asks(&mut self, who: &SurgeonId) {
        // If no answer arrives, the surgeon asks again.
        let again = self.surgeons.next_turn(who, Step::Asks);
        let pause = self.surgeons.random.between(PAUSE_MIN, PAUSE_MAX);
        self.after(ANSWERED_WITHIN + pause, Event::Surgeon(Box::new(again)));
        if let Some(peer) = self.surgeons.random.pick(&self.order) {
            self.over_the_network(self.surgeons.same_turn(who, Step::Asked(peer)), peer);
        }
    }

    /// Sends a message between a surgeon and a host. It can get lost. Partitions of the mesh do not
    /// affect agentless hosts.
    fn over_the_network(&mut self, turn: Turn, peer: PeerId) {
        let lost = self.network.lost(&mut self.surgeons.random);
        let delay = self.network.delay(&mut self.surgeons.random);
        if !lost && !self.network.isolated.contains(&peer) {
            self.after(delay, Event::Surgeon(Box::new(turn)));
        }
    }

    /// A host gets a request for work. If there is work, it claims the attempt first.
    fn surgeon_asks(&mut self, peer: PeerId, turn: Turn) {
        let Some(agentless_host) = self.agentless_host_named(turn.who.agentless_host.as_str())
        else {
            return;
        };
        let host = &self.hosts[&peer];
        let now = host.now(self.time);
        let Some(process) = host.process.as_ref().filter(|_| !host.paused) else { return };
        match process.agent.operation_for(agentless_host, now) {
            Ok(Some(operation)) => {
                let id = self.surgeons.random.next();
                let (incident, attempt) = (operation.incident, operation.attempt);
                let record = Record::Claimed { incident, attempt, operation: hash_of(id) };
                self.tell_for_surgeon(peer, turn, record, Some((operation, id)));
            }
            // A surgeon cannot do anything about work that is on hold.
            Ok(None) | Err(_) => {
                let reported = Turn { step: Step::Told, ..turn };
                self.over_the_network(reported, peer);
            }
        }
    }

    fn surgeon_reports(&mut self, peer: PeerId, turn: Turn, operation: u64, outcome: Outcome) {
        let host = &self.hosts[&peer];
        if !host.is_active() {
            return;
        }
        let report = AttemptReport {
            outcome,
            exit_code: None,
            started_at: None,
            finished_at: host.log_now(self.time),
            output: String::new(),
        };
        self.tell_for_surgeon(peer, turn, Record::Operated { operation, report }, None);
    }

    /// A surgeon runs the script that it got.
    fn operates(&mut self, who: &SurgeonId, handed: &Handed) {
        let Some(agentless_host) = self.agentless_host_named(who.agentless_host.as_str()) else {
            return;
        };
        let turn = self.surgeons.next_turn(who, Step::Asks);
        let (key, operation) = (handed.key, handed.operation);
        let surgery = Surgery { agentless_host, turn, operation };
        let by = format!("surgeon {} of {}", who.number, who.agentless_host);
        self.note(agentless_host, &format!("{by} runs {}/{}", key.0, key.1));
        self.surgeons.handed_over.push(Operation {
            key,
            by,
            hash: hash_of(operation),
            committed: handed.committed,
            was_over: handed.was_over,
            began: self.time,
        });
        let incident = self.raft.truth.incidents().get(&key.0);
        let step = incident.and_then(|incident| {
            let attempt = incident.attempts.iter().find(|attempt| attempt.number == key.1)?;
            incident.step(attempt.step)
        });
        let timeout = step.map_or(Duration::ZERO, |step| step.timeout);
        let started_at = EPOCH.plus(self.time);
        let variables = exported(&handed.script);
        let task = Task { key, variables: &variables, timeout, power: None, started_at };
        let takes = self.begin_execution(Worker::Surgeon(surgery), &task, false);
        let chaos = self.scenario.chaos.is_some() && !self.healed;
        if chaos && self.surgeons.random.percent(DIES_PERCENT) {
            let after = self.surgeons.random.between(Duration::ZERO, takes);
            let dies = self.surgeons.same_turn(who, Step::Dies);
            self.after(after, Event::Surgeon(Box::new(dies)));
        }
    }

    /// A surgeon's script has ended. The surgeon knows only whether it exited with 0.
    pub(super) fn surgery_ends(&mut self, surgery: Surgery, outcome: Outcome) {
        let text = match outcome {
            Outcome::Succeeded => Outcome::Succeeded,
            Outcome::Failed
            | Outcome::Declined
            | Outcome::TimedOut
            | Outcome::Refused
            | Outcome::Unknown => Outcome::Failed,
        };
        let step = Step::Tells(surgery.operation, text, 1);
        self.surgeon(Turn { step, ..surgery.turn });
    }

    /// Reports the outcome to a host, and later to another one if no answer arrives.
    fn tells(&mut self, turn: Turn, operation: u64, outcome: Outcome, times: u32) {
        let who = turn.who;
        if times > REPORTS_MAX {
            let next = self.surgeons.next_turn(&who, Step::Asks);
            return self.pauses(next);
        }
        let again = self.surgeons.next_turn(&who, Step::Tells(operation, outcome, times + 1));
        self.pauses(again);
        if let Some(peer) = self.surgeons.random.pick(&self.order) {
            let arrives = self.surgeons.same_turn(&who, Step::Reported(peer, operation, outcome));
            self.over_the_network(arrives, peer);
        }
    }

    /// Ends or restarts the surgeons of an agentless host.
    pub(super) fn set_surgeons(&mut self, agentless_host: PeerId, live: bool) {
        let name = self.name(agentless_host);
        let all = self.surgeons.all.keys().filter(|id| id.agentless_host.as_str() == name);
        for surgeon in all.cloned().collect::<Vec<SurgeonId>>() {
            if live { self.surgeon_returns(&surgeon) } else { self.surgeon_dies(&surgeon) }
        }
    }

    /// A surgeon dies together with the script that it runs. The script may have finished its work
    /// before.
    fn surgeon_dies(&mut self, who: &SurgeonId) {
        let Some(surgeon) = self.surgeons.all.get_mut(who).filter(|surgeon| surgeon.lives) else {
            return;
        };
        surgeon.lives = false;
        surgeon.turn += 1;
        let Some(agentless_host) = self.agentless_host_named(who.agentless_host.as_str()) else {
            return;
        };
        let what = format!("its surgeon {} dies", who.number);
        self.note(agentless_host, &what);
        let has_done = self.surgeons.random.percent(50);
        self.end_surgery(agentless_host, who, has_done);
    }

    fn surgeon_returns(&mut self, who: &SurgeonId) {
        let Some(surgeon) = self.surgeons.all.get_mut(who).filter(|surgeon| !surgeon.lives) else {
            return;
        };
        surgeon.lives = true;
        let asks = self.surgeons.next_turn(who, Step::Asks);
        self.pauses(asks);
    }
}

/// Returns the variables that a script exports at its beginning.
fn exported(script: &str) -> Variables {
    let lines = script.lines().filter_map(|line| line.strip_prefix("export "));
    let pairs = lines.filter_map(|line| line.split_once('='));
    let unquoted = |value: &str| value.trim_matches('\'').replace("'\\''", "'");
    pairs.map(|(name, value)| (name.to_owned(), unquoted(value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn surgeon_reads_the_variables_that_its_script_exports() {
        let script = "export HEARTEN_HOST='old-db'\nexport HEARTEN_LABEL_UNIT='it'\\''s 5'\n\
                      if true; then\n  exec sh -c 'export A=b'\nfi\n";
        let known = exported(script);
        assert_eq!(known["HEARTEN_HOST"], "old-db");
        assert_eq!(known["HEARTEN_LABEL_UNIT"], "it's 5");
        assert_eq!(known.len(), 2);
    }
}
