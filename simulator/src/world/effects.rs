//! Executes the outputs of an agent. Each output leads to a later event, or is lost.

use super::{
    event_queue::{Event, Purpose},
    execution::Happened,
    host::Daemon,
    raft::Client,
    state::World,
};
use crate::{coverage::CoverageGoal, invariants::AttemptKey, scenario::Moment};
use protocol::{
    agent::{Assignment, DeliveryError, Input, Output, PendingFact, Proposal},
    record::{Entry, attempt_report::AttemptReport},
    types::{
        id::{IncidentId, PeerId},
        outcome::Outcome,
    },
};
use std::time::Duration;

/// With random faults: the share of decisions that are delayed before they are appended.
const BUSY_PERCENT: u64 = 4;

/// The maximum delay of such a decision.
const BUSY_MAX: Duration = Duration::from_secs(8);

impl World<'_> {
    pub(super) fn carry(&mut self, daemon: Daemon, output: &Output) {
        match output {
            Output::RunCheck { check, .. } => self.run_check(daemon, check),
            Output::Publish(report) => self.publish(daemon, report),
            Output::Watch { peers } => self.set_watched_peers(daemon, peers.iter().copied()),
            Output::Suspect { peer, seen } => {
                let process = &self.hosts[&daemon.peer].process;
                let leader = process.as_ref().and_then(|process| process.raft_status.leader);
                if let Some(to) = leader.filter(|to| self.network.open(daemon.peer, *to)) {
                    let delay = self.network.reliable_delay(&mut self.random);
                    let reported = Input::Suspected { peer: *peer, seen: *seen };
                    let to = self.hosts[&to].daemon();
                    if self.network.doubled(&mut self.random) {
                        self.after(delay * 2, Event::Give(to, Box::new(reported.clone())));
                    }
                    self.after(delay, Event::Give(to, Box::new(reported)));
                }
            }
            Output::StepDown { .. } => self.step_down(daemon.peer),
            Output::Probe { peer } => self.send_probe(daemon, *peer, Purpose::Own),
            Output::RequestWitnessProbe { witness, peer } => {
                self.ask_witness(daemon, *witness, *peer)
            }
            Output::Propose { proposal, entry } => {
                self.decide(daemon, proposal.clone(), entry.clone());
            }
            Output::Forward { forwarding, entry } => self.forward(daemon, forwarding, entry),
            Output::RecordStart { incident, attempt } => {
                self.record_start(daemon, (*incident, *attempt));
            }
            Output::Confirm { voter, assignment } => {
                if self.network.open(daemon.peer, *voter) {
                    let delay = self.network.reliable_delay(&mut self.random);
                    let asked = Box::new(assignment.clone());
                    self.after(delay, Event::ConfirmAsked(daemon, *voter, asked));
                }
            }
            Output::Execute(order) => self.execute(daemon, order),
            Output::TakeEvidence { incident, items, .. } => {
                self.take_evidence(daemon, *incident, items);
            }
            Output::Notify { message, .. } => {
                self.add_buttons(daemon.peer, message);
                if !message.others.is_empty() {
                    self.tell("", &format!("one message: {}", message.title));
                }
                let delay = self.random.millis(20, 200);
                let others = message.others.iter().map(|other| (other.incident, other.notice));
                for (incident, notice) in others.chain([(message.incident, message.notice)]) {
                    self.after(delay, Event::NoticeArrives(daemon, incident, notice));
                }
            }
            Output::CheckIn(_) => {
                let answer = Event::Give(daemon, Box::new(Input::CheckedIn(Ok(()))));
                let back = self.random.millis(20, 200);
                self.after(back, answer);
            }
            Output::SaveLocalStarts(starts) => {
                let takes = self.disk_takes(daemon.peer);
                let host = self.hosts.get_mut(&daemon.peer).filter(|host| host.can_write());
                let saved = host.map(|host| host.disk.local_starts.clone_from(starts));
                let input =
                    Input::LocalStartsSaved(saved.ok_or_else(|| "no space left".to_owned()));
                self.after(takes, Event::Give(daemon, Box::new(input)));
            }
            Output::ChangeMembers(change) => self.change_members(daemon, change.clone()),
            Output::Outdated { newest, .. } => {
                self.after(Duration::from_millis(1), Event::Rejoin(daemon, newest.generation));
            }
        }
    }

    fn decide(&mut self, daemon: Daemon, proposal: Proposal, entry: Entry) {
        // A busy host proposes late, perhaps only in a later term.
        if self.scenario.chaos.is_some() && self.random.percent(BUSY_PERCENT) {
            let late = self.random.between(Duration::ZERO, BUSY_MAX);
            self.after(late, Event::Proposed(daemon, Box::new((proposal, entry))));
        } else {
            self.proposed(daemon, (proposal, entry));
        }
    }

    pub(super) fn proposed(&mut self, daemon: Daemon, (proposal, entry): (Proposal, Entry)) {
        if self.is_up(daemon) {
            self.propose(daemon.peer, entry, Client::Decision(daemon, proposal));
        }
    }

    fn forward(&mut self, daemon: Daemon, forwarding: &PendingFact, entry: &Entry) {
        let process = &self.hosts[&daemon.peer].process;
        let leader = process.as_ref().and_then(|process| process.raft_status.leader);
        match leader.filter(|leader| self.network.open(daemon.peer, *leader)) {
            Some(to) => {
                let delay = self.network.reliable_delay(&mut self.random);
                let (forwarding, entry) = (forwarding.clone(), Box::new(entry.clone()));
                if self.network.doubled(&mut self.random) {
                    // The agent got no answer and sends the fact again. So the fact is logged
                    // twice, but answered only once.
                    self.saw(CoverageGoal::FactTwice);
                    let later = self.network.reliable_delay(&mut self.random);
                    let (from, entry) = (None, entry.clone());
                    let forwarding = forwarding.clone();
                    let again =
                        Event::ForwardArrives { from, by: daemon.peer, to, forwarding, entry };
                    self.after(later, again);
                }
                let (from, by) = (Some(daemon), daemon.peer);
                let event = Event::ForwardArrives { from, by, to, forwarding, entry };
                self.after(delay, event);
            }
            None => {
                let result = Err("the leader is not reached".to_owned());
                let input = Input::Forwarded { forwarding: forwarding.clone(), result };
                let delay = self.random.millis(1, 500);
                self.after(delay, Event::Give(daemon, Box::new(input)));
            }
        }
    }

    /// A voter answers whether an attempt may start. Real voters first wait a moment for the log.
    pub(super) fn confirm_asked(&mut self, worker: Daemon, voter: PeerId, asked: &Assignment) {
        let host = &self.hosts[&voter];
        let Some(process) = host.process.as_ref().filter(|_| host.is_active()) else { return };
        let context = process.agent.context();
        let answer = context.confirm(host.now(self.time), worker.peer, asked);
        let (incident, attempt) = (asked.incident, asked.attempt);
        if answer.is_ok() {
            self.confirmed.insert((worker.peer, (incident, attempt), voter));
        }
        if self.network.open(voter, worker.peer) {
            let answer = answer.map_err(|refusal| refusal.to_string());
            let input = Input::Confirmed { voter, incident, attempt, answer };
            let delay = self.network.reliable_delay(&mut self.random);
            self.after(delay, Event::Give(worker, Box::new(input)));
        }
    }

    /// Writes the start of an attempt to disk. The agent is notified a little after the write is
    /// durable.
    fn record_start(&mut self, daemon: Daemon, key: AttemptKey) {
        let disk = self.disk_takes(daemon.peer);
        if !self.hosts[&daemon.peer].can_write() {
            return self.refuse_start(daemon, key, disk);
        }
        self.after(disk, Event::StartOnDisk(daemon, key));
        self.writing.insert((daemon, key));
        self.moment(Moment::Recording, daemon.peer);
    }

    /// The start cannot be written to disk. So the attempt is not executed, and the agent reports
    /// the reason.
    fn refuse_start(&mut self, daemon: Daemon, key: AttemptKey, after: Duration) {
        self.saw(CoverageGoal::StartNotWritten);
        let report = AttemptReport {
            outcome: Outcome::Refused,
            exit_code: None,
            started_at: None,
            finished_at: self.hosts[&daemon.peer].wall(self.time),
            output: "the start could not be written to disk: no space left".to_owned(),
        };
        let input = Input::Finished { incident: key.0, attempt: key.1, report };
        self.after(after, Event::Give(daemon, Box::new(input)));
    }

    pub(super) fn start_on_disk(&mut self, daemon: Daemon, (incident, attempt): AttemptKey) {
        self.writing.remove(&(daemon, (incident, attempt)));
        if !self.is_up(daemon) {
            // The agent died during the write. The data may or may not have reached the disk.
            if !self.random.percent(50) {
                return;
            }
        }
        if let Some(host) = self.hosts.get_mut(&daemon.peer) {
            host.disk.started.insert((incident, attempt));
        }
        self.note(daemon.peer, &format!("has {incident}/{attempt} on disk as started"));
        let heard = self.random.between(Duration::from_micros(100), Duration::from_millis(2));
        let input = Input::StartRecorded { incident, attempt };
        self.after(heard, Event::Give(daemon, Box::new(input)));
        self.moment(Moment::Recorded, daemon.peer);
    }

    pub(super) fn notice_arrives(&mut self, daemon: Daemon, incident: IncidentId, notice: u32) {
        let mut notices =
            self.raft.truth.incidents().get(&incident).into_iter().flat_map(|it| &it.notices);
        let is_down =
            notices.any(|it| it.number == notice && self.notifiers_down.contains(&it.notifier));
        let result = if self.channel_up && !is_down {
            let times = self.received.entry((incident, notice)).or_default();
            *times += 1;
            let again = *times > 1;
            self.saw_if(CoverageGoal::NoticeRepeated, again);
            self.history.push((self.time, Happened::Told { key: (incident, notice) }));
            self.note_world(&format!("notification {notice} of {incident} is delivered"));
            Ok("200".to_owned())
        } else {
            Err(DeliveryError::this_time("connection refused"))
        };
        let back = self.random.millis(1, 100);
        let input = Input::NoticeSent { incident, notice, result };
        self.after(back, Event::Give(daemon, Box::new(input)));
    }
}
