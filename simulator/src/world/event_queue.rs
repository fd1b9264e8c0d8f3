//! The event queue of the simulation, ordered by virtual time. Events at the same time keep their
//! order, so that runs are reproducible.

use super::{
    agentless_hosts::surgeons::{Request, Turn},
    host::{Daemon, Gossip, Told},
};
use crate::{invariants::AttemptKey, scenario::ScenarioAction};
use protocol::{
    agent::{Assignment, Input, PendingFact, Proposal},
    ledger::outcome::Outcome,
    record::{Entry, ProbeResult},
    types::{
        alert::{AlertEvent, AlertId},
        id::{IncidentId, Name, PeerId},
        stream_batch::Batch,
    },
};
use std::{collections::BTreeMap, rc::Rc, time::Duration};

#[derive(Debug, Clone, Copy)]
pub(crate) enum Purpose {
    Own,
    /// A probe that a leader requested from this witness.
    Witness(Daemon),
}

/// A check-in of a simulated job.
#[derive(Debug, Clone)]
pub(crate) struct JobPing {
    pub(super) job: String,
    /// The start time of the job. If the job was restarted since, this check-in is dropped.
    pub(super) of: Duration,
    /// The number of tries so far.
    pub(super) tries: u32,
    /// The number of the job's check-ins in the log before the first try.
    pub(super) heard: u64,
}

#[derive(Debug)]
pub(crate) enum Event {
    Give(Daemon, Box<Input>),
    /// Wakes an agent, unless it has set a new timer since.
    Wake(Daemon, u64),
    /// The start of an attempt is now durable. The agent is notified a little later.
    StartOnDisk(Daemon, AttemptKey),
    /// A worker asks a voter to confirm an attempt.
    ConfirmAsked(Daemon, PeerId, Box<Assignment>),
    ExecutionEnds(AttemptKey),
    SliceArrives(Daemon),
    EvidenceReady(Daemon, IncidentId),
    ProbeArrives {
        from: Daemon,
        peer: PeerId,
        purpose: Purpose,
    },
    ProbeEnds {
        from: Daemon,
        peer: PeerId,
        purpose: Purpose,
        seen: ProbeResult,
    },
    /// A witness gets a request to probe a host.
    WitnessAsked {
        asker: Daemon,
        witness: PeerId,
        peer: PeerId,
    },
    /// A forwarded fact arrives at the host that is considered the leader.
    ForwardArrives {
        /// The agent that gets the answer. `None` for a repeated message.
        from: Option<Daemon>,
        by: PeerId,
        to: PeerId,
        forwarding: PendingFact,
        entry: Box<Entry>,
    },
    /// A delayed proposal of an agent reaches its Raft group.
    Proposed(Daemon, Box<(Proposal, Entry)>),
    /// Tries to commit the entries that are due.
    Commit,
    /// Sends the next log entry to a replica.
    Feed(Daemon),
    RaftTick,
    GossipRound(Daemon),
    GossipArrives(PeerId, PeerId, Rc<Gossip>),
    /// A report that was sent directly, without gossip, arrives.
    ReportArrives(PeerId, Rc<Told>),
    NoticeArrives(Daemon, IncidentId, u32),
    Action(Box<ScenarioAction>),
    JobPings(Box<JobPing>),
    /// A message arrives in a stream's topic, unless the messages were restarted since.
    MessageComes(Name, u32),
    StreamIsLookedAt(Name),
    /// An agent proposes the messages that it has read.
    StreamWasRead(Daemon, Vec<Batch>),
    /// An external system checks whether its alert has reached the log.
    AlertSent(AlertId, Box<AlertEvent>),
    Surgeon(Box<Turn>),
    /// An agent sends a surgeon's request to the leader, or repeats it.
    SurgeonRequest(Box<Request>),
    SurgeonRequestArrives(PeerId, Box<Request>),
    /// The agent gets the answer to a surgeon's request.
    SurgeonRequestAnswered(Box<Request>, Box<Outcome>),
    Chaos,
    /// An agent with an old copy of its data returns as a new member. The number is the generation
    /// of its newest start.
    Rejoin(Daemon, u64),
    /// A paused agent continues.
    Resume(Daemon),
    /// Ends an agent that has not stopped in time.
    StopDeadline(Daemon),
    HealAll,
}

/// What an event can change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Touch {
    /// Only one agent. Its effects on the Raft group are separate events.
    Agent,
    /// The log, or data on a host's disk.
    Log,
    Hosts,
}

impl Event {
    pub(super) const fn touches(&self) -> Touch {
        match self {
            Self::Give(..)
            | Self::Wake(..)
            | Self::EvidenceReady(..)
            | Self::ProbeArrives { .. }
            | Self::ProbeEnds { .. }
            | Self::WitnessAsked { .. }
            | Self::ConfirmAsked(..)
            | Self::ForwardArrives { .. }
            | Self::Proposed(..)
            | Self::RaftTick
            | Self::SliceArrives(_)
            | Self::GossipRound(_)
            | Self::GossipArrives(..)
            | Self::ReportArrives(..)
            | Self::MessageComes(..)
            | Self::StreamIsLookedAt(_)
            | Self::NoticeArrives(..) => Touch::Agent,
            Self::Commit
            | Self::Feed(_)
            | Self::JobPings(_)
            | Self::StreamWasRead(..)
            | Self::StartOnDisk(..) => Touch::Log,
            Self::ExecutionEnds(_)
            | Self::AlertSent(..)
            | Self::Surgeon(_)
            | Self::SurgeonRequest(_)
            | Self::SurgeonRequestArrives(..)
            | Self::SurgeonRequestAnswered(..)
            | Self::Action(_)
            | Self::Chaos
            | Self::Rejoin(..)
            | Self::Resume(_)
            | Self::StopDeadline(_)
            | Self::HealAll => Touch::Hosts,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Queue {
    events: BTreeMap<(Duration, u64), Event>,
    next: u64,
}

impl Queue {
    /// Schedules an event. Events at the same time keep their order.
    pub(crate) fn push(&mut self, at: Duration, event: Event) {
        self.events.insert((at, self.next), event);
        self.next += 1;
    }

    #[cfg(test)]
    pub(crate) const fn pushed(&self) -> u64 {
        self.next
    }

    /// Removes and returns the next event, if it is due by `end`.
    pub(crate) fn pop_until(&mut self, end: Duration) -> Option<(Duration, Event)> {
        let next = self.events.first_entry().filter(|next| next.key().0 <= end)?;
        let ((at, _), event) = next.remove_entry();
        Some((at, event))
    }
}
