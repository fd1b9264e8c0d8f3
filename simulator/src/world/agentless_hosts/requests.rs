//! The requests that an agent sends to the leader for a surgeon: claims and reports. The agent
//! repeats a request with the same id until it gets an answer. Answers can be lost, duplicated or
//! late, and agents can die in between.

use super::surgeons::{Handed, Request, Step, Turn};
use crate::world::{event_queue::Event, raft::Client, state::World};
use protocol::{
    agent::surgeon_script,
    ledger::outcome::Outcome,
    record::{Entry, Position, Record},
    types::id::PeerId,
};
use std::time::Duration;

/// How long an agent waits for the leader's answer before it repeats the request.
const SAYS_AGAIN: Duration = Duration::from_secs(1);

/// The maximum number of repetitions. It corresponds to the time that a real agent allows for a
/// claim.
const SAYS_MAX: u32 = 20;

impl World<'_> {
    /// An agent starts to send a request for a surgeon.
    pub(super) fn tell_for_surgeon(
        &mut self,
        peer: PeerId,
        turn: Turn,
        record: Record,
        claimed: Option<(surgeon_script::Operation, u64)>,
    ) {
        self.surgeons.requests += 1;
        let number = self.surgeons.requests;
        self.surgeons.awaited.insert(number);
        let daemon = self.hosts[&peer].daemon();
        let request = Request { number, daemon, record, said: 0, turn, claimed };
        self.send_request(request);
    }

    /// Sends the request, and schedules its repetition until there is an answer.
    pub(crate) fn send_request(&mut self, mut request: Request) {
        let daemon = request.daemon;
        if !self.is_up(daemon) || !self.surgeons.awaited.contains(&request.number) {
            return;
        }
        if request.said >= SAYS_MAX {
            self.surgeons.awaited.remove(&request.number);
            return;
        }
        request.said += 1;
        self.after(SAYS_AGAIN, Event::SurgeonRequest(Box::new(request.clone())));
        let process = &self.hosts[&daemon.peer].process;
        let leader = process.as_ref().and_then(|process| process.raft_status.leader);
        let Some(to) = leader.filter(|to| self.network.open(daemon.peer, *to)) else { return };
        if !self.hosts[&daemon.peer].is_active() {
            return;
        }
        let delay = self.network.reliable_delay(&mut self.surgeons.random);
        if self.network.doubled(&mut self.surgeons.random) {
            let later = self.network.reliable_delay(&mut self.surgeons.random);
            self.after(later, Event::SurgeonRequestArrives(to, Box::new(request.clone())));
        }
        self.after(delay, Event::SurgeonRequestArrives(to, Box::new(request)));
    }

    /// The request arrives at the host that the agent considers the leader.
    pub(crate) fn request_arrives(&mut self, to: PeerId, request: Request) {
        let by = request.daemon.peer;
        let at = self.hosts[&to].log_now(self.time);
        let record = request.record.clone();
        let entry = Entry { at, by, term: self.raft.term, record };
        self.forward_arrives(Client::Surgeon(Box::new(request)), by, to, entry);
    }

    /// Sends the ledger's answer to the agent. If the entry was not committed, there is no answer,
    /// and the agent repeats its request.
    pub(crate) fn answer_surgeon(
        &mut self,
        request: Box<Request>,
        result: Result<(Position, Outcome), String>,
    ) {
        let Ok((_position, outcome)) = result else { return };
        let to = request.daemon.peer;
        if self.network.open(self.raft.leader.unwrap_or(to), to) {
            let delay = self.network.reliable_delay(&mut self.surgeons.random);
            self.after(delay, Event::SurgeonRequestAnswered(request, Box::new(outcome)));
        }
    }

    /// The agent gets the answer. It hands over the claimed operation or passes on the answer.
    pub(crate) fn request_answered(&mut self, request: Request, outcome: Outcome) {
        let peer = request.daemon.peer;
        if !self.is_up(request.daemon) || !self.surgeons.awaited.contains(&request.number) {
            return;
        }
        if !self.hosts[&peer].is_active() {
            let (request, outcome) = (Box::new(request), Box::new(outcome));
            return self.after(SAYS_AGAIN, Event::SurgeonRequestAnswered(request, outcome));
        }
        self.surgeons.awaited.remove(&request.number);
        let step = match request.claimed.filter(|_| outcome.is_ok()) {
            None => Step::Told,
            Some((claimed, operation)) => {
                let key = (claimed.incident, claimed.attempt);
                let incident = self.raft.truth.incidents().get(&key.0);
                let attempt = incident.and_then(|incident| {
                    incident.attempts.iter().find(|attempt| attempt.number == key.1)
                });
                let was_over = attempt.is_none_or(|attempt| attempt.ended_at.is_some());
                let (script, committed) = (claimed.script, self.raft.committed());
                Step::Handed(Box::new(Handed { key, operation, script, committed, was_over }))
            }
        };
        self.over_the_network(Turn { step, ..request.turn }, peer);
    }
}
