//! Parsed documents as format 1 has stored them.
//!
//! The migration parses the texts of the revisions again. It only needs these layouts to find the end
//! of the documents, and for the runbooks inside incidents.
#![expect(dead_code, reason = "most values are only read to get past them")]

use super::Choice;
use crate::documents::{Action, On};
use protocol_documents::{
    Selector,
    command::Command,
    evidence::EvidenceItem,
    limits::Bounds,
    privileges::Privileges,
    runbook::{Breaker, Level, Param, Repeat, Retry},
};
use protocol_types::{
    document_key::DocumentKey,
    id::{Labels, Name},
    job::JobSchedule,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, net::IpAddr, time::Duration};

#[derive(Serialize, Deserialize)]
pub(super) struct Runbook {
    name: Name,
    on: On,
    mildest: Choice,
    selector: Selector,
    #[serde(skip_deserializing)]
    severity: Option<Choice>,
    #[serde(skip_deserializing)]
    owner: Option<String>,
    cooldown: Duration,
    evidence: Vec<EvidenceItem>,
    steps: Vec<Step>,
    on_unknown: Choice,
    mode: Choice,
    sequence: bool,
    priority: u32,
    bounds: Bounds,
    breaker: Option<Breaker>,
    repeat: Repeat,
    params: Vec<Param>,
    #[serde(skip_deserializing)]
    rollout: Choice,
    #[serde(skip_deserializing)]
    lock: Option<Name>,
}

#[derive(Serialize, Deserialize)]
struct Step {
    name: String,
    action: Action,
    by: Choice,
    timeout: Duration,
    settle: Duration,
    effect: Choice,
    retry: Retry,
    on_unknown: Option<Choice>,
    undo: Option<Command>,
    verify: Option<Command>,
    approve: Option<Approve>,
    level: Option<Level>,
    needs: Option<String>,
    reboot: bool,
    selector: Selector,
    count: u32,
    #[serde(skip_deserializing)]
    privileges: Privileges,
    #[serde(skip_deserializing)]
    secrets: (Labels, Labels),
    #[serde(skip_deserializing)]
    without_quorum: bool,
}

#[derive(Serialize, Deserialize)]
struct Approve {
    within: Duration,
    by: Vec<String>,
    #[serde(skip_deserializing)]
    command_line: bool,
}

type Text = Option<String>;
type Thresholds = (Option<u32>, Option<u32>);
type Spans = (Option<Duration>, Option<Duration>);
type Login = (String, Name);
type Case = Option<(String, Vec<String>)>;
type Mapping = (Text, Case, Case, Text, Text, Labels, Labels);
type Unusual = (Choice, Text, u32, Duration, u32, Choice);
type Rhythm = (Duration, Duration, u32, u32, Duration, Vec<Name>, bool, Duration);
type Check = (Name, Probe, Selector, Rhythm, Option<Unusual>, Option<(Duration, Choice, Text)>);
type Quiet = (Schedule, Vec<Choice>);
type Policy = (Option<Duration>, Option<(Name, Duration)>, Option<Quiet>, bool, bool);
type Storms = (u32, u32, Duration, Duration);
type LadderLevel = (Name, Scope, Name, Vec<Name>);
type Route = (Vec<Name>, Selector, Vec<Choice>, Vec<Name>);
type Reservation = (String, Option<u128>, Labels, JobSchedule, String, Duration, bool);

#[derive(Deserialize)]
pub(super) enum Document {
    Check(Box<Check>),
    Runbook(Box<Runbook>),
    Notifier(Name, Box<Channel>, [Text; 3], Policy),
    Limits(Bounds, BTreeMap<String, Bounds>),
    Mesh(u32, Duration, u32, Duration, Storms, Option<(String, Choice, Duration)>),
    Remove(DocumentKey),
    Ladder(Name, Selector, Duration, u32, Vec<LadderLevel>),
    Maintenance(Name, Selector, Schedule, String),
    Stream(Name, Vec<String>, String, Choice, Option<Text>, Option<(Choice, Login)>, Box<Mapping>),
    AgentlessHost(Name, Labels, Option<IpAddr>, [u8; 32], Duration),
}

#[derive(Deserialize)]
pub(super) enum Probe {
    Command(Command),
    Http(String, u16, Option<(Choice, String)>, Option<Spans>),
    Tcp(String),
    Process([Text; 3], u32, Option<u32>),
    Unit(String),
    Disk(String, Thresholds, Thresholds),
    Memory(Thresholds),
    Load(Thresholds, u32),
    File(String, Option<Duration>, u32),
    Plugin(Vec<String>, BTreeMap<String, Setting>, Vec<Choice>),
    Aggregate(Name, (Choice, u32)),
    Mesh(SelfCheck),
    Alert(Selector, HostLabel),
    Job(Jobs, Duration, Option<Duration>, Option<[u8; 32]>),
}

#[derive(Deserialize)]
pub(super) enum Setting {
    Text(String),
    Integer(i64),
    Number(String),
    Truth(bool),
    List(Vec<Self>),
    Table(BTreeMap<String, Self>),
}

#[derive(Deserialize)]
pub(super) enum SelfCheck {
    Disk(Thresholds),
    Clock(Spans),
    Expiry(Spans),
    Voters(Thresholds),
    Leader(Thresholds),
    Follower(Spans),
}

#[derive(Deserialize)]
pub(super) enum HostLabel {
    Usual,
    Named(String),
    Any,
    Part(Text, String),
}

#[derive(Deserialize)]
pub(super) enum Jobs {
    One(Box<Reservation>),
    Selected(Selector),
}

#[derive(Deserialize)]
pub(super) enum Channel {
    Webhook(String),
    SignedWebhook(String, Name),
    Slack((Choice, String)),
    PagerDuty(String, Name, Text),
    Ntfy(String, Option<Name>, u32),
    Mail(String, u16, Choice, String, Vec<String>, Option<Login>, Text),
    Command(Command, Duration),
    Route(Vec<Route>),
}

#[derive(Deserialize)]
pub(super) enum Schedule {
    Once(Timestamp, Timestamp),
    Recurring(String, String, Duration),
}

#[derive(Deserialize)]
pub(super) enum Scope {
    Mesh,
    Group(String),
    Host,
}
