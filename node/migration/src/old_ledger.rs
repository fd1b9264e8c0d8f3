//! The ledger of format 1, with today's types for the parts that are unchanged.

use node_net::{Contact, Contacts};
use protocol::{
    formats::format_1::{Ledger, Unchanged},
    ledger::{agentless_hosts, alerts, incident, jobs, stream_offsets},
};

pub(crate) type OldLedger = Ledger<Today>;

pub(crate) enum Today {}

impl Unchanged for Today {
    type AgentlessHosts = agentless_hosts::AgentlessHosts;
    type Alerts = alerts::Alerts;
    type Attempt = incident::Attempt;
    type Feed = jobs::Feed;
    type JobProblem = jobs::JobProblem;
    type Learned = jobs::Learned;
    type Notice = incident::Notice;
    type RecentSignal = jobs::RecentSignal;
    type Streams = stream_offsets::Streams;
    type Subject = incident::Subject;
    type TimelineEntry = incident::TimelineEntry;
}

pub(crate) fn contacts(ledger: &OldLedger) -> Contacts {
    ledger.hosts().map(|info| (info.id, Contact::from(&info))).collect()
}
