//! The TOML format of a scenario file, before names are resolved.
//!
//! Unknown keys are errors. Values that refer to something keep their position in the file, so that
//! errors can name the line.

use super::{Chaos, Moment};
use protocol::types::{
    id::{Labels, Name},
    incident_state::IncidentState,
    outcome::Outcome,
    time::parse_span,
    verdict::Verdict,
};
use serde::{Deserialize, Deserializer, de::Error as _};
use std::time::Duration;
use toml::Spanned;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct File {
    pub(super) lasts: Span,
    pub(super) settle: Option<Span>,
    pub(super) disk_max: Option<Span>,
    pub(super) start_time: Option<Span>,
    pub(super) hosts: Hosts,
    #[serde(default)]
    pub(super) host: Vec<Spanned<Host>>,
    pub(super) documents: Spanned<String>,
    #[serde(default)]
    pub(super) step: Vec<Spanned<Step>>,
    #[serde(default)]
    pub(super) event: Vec<Spanned<Event>>,
    pub(super) chaos: Option<Chaos>,
    pub(super) network: Option<Network>,
    #[serde(default)]
    pub(super) expect: Vec<Spanned<Expect>>,
}

/// `[hosts]`: the hosts `p1`, `p2` and so on.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Hosts {
    pub(super) count: Spanned<usize>,
    #[serde(default)]
    pub(super) zones: Vec<String>,
    #[serde(default)]
    pub(super) labels: Labels,
    /// The number of cells. Hosts gossip only within their cell.
    #[serde(default = "one")]
    pub(super) cells: usize,
    /// Whether the mesh is already running when the scenario begins.
    #[serde(default)]
    pub(super) running: bool,
    /// Whether members have uplinks and slices, as in a real mesh of this size.
    #[serde(default)]
    pub(super) uplinks: bool,
}

const fn one() -> usize {
    1
}

/// `[[host]]`: settings of a single host.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Host {
    pub(super) name: String,
    #[serde(default)]
    pub(super) labels: Labels,
    #[serde(default = "yes")]
    pub(super) starts: bool,
}

pub(super) const fn yes() -> bool {
    true
}

/// `[[step]]`: the effect of a runbook step.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Step {
    pub(super) runbook: String,
    pub(super) step: String,
    pub(super) host: Option<String>,
    pub(super) does: Does,
    pub(super) check: Option<Name>,
    pub(super) takes: Option<Span>,
    pub(super) chance_percent: Option<u64>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Does {
    Repairs,
    Nothing,
    Fails,
    Hangs,
    /// The step solves its problem, but makes `check` fail.
    Breaks,
}

/// `[[event]]`: a fault or an action.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Event {
    pub(super) at: Option<Span>,
    pub(super) when: Option<Moment>,
    pub(super) after: Option<Span>,
    #[serde(rename = "do")]
    pub(super) action: EventAction,
    pub(super) host: Option<String>,
    pub(super) to: Option<String>,
    pub(super) check: Option<Name>,
    /// The verdict of the broken check. Default: `fail`.
    #[serde(default, deserialize_with = "verdict")]
    pub(super) says: Option<Verdict>,
    /// The edit or the package that breaks a service.
    pub(super) change: Option<Name>,
    pub(super) labels: Option<Labels>,
    pub(super) job: Option<String>,
    pub(super) stream: Option<Name>,
    pub(super) every: Option<Span>,
    pub(super) by: Option<Jump>,
    #[serde(rename = "for")]
    pub(super) lasting: Option<Span>,
    pub(super) groups: Option<Vec<Vec<String>>>,
    pub(super) documents: Option<Spanned<String>>,
    pub(super) loss_percent: Option<u64>,
    pub(super) duplicate_percent: Option<u64>,
    pub(super) delay: Option<[Span; 2]>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum EventAction {
    Break,
    BadEdit,
    BadPackage,
    StopService,
    Mend,
    Flap,
    Kill,
    Restore,
    PowerOff,
    Start,
    Stop,
    Pause,
    Clock,
    SlowDisk,
    FullDisk,
    MendDisk,
    LoseStore,
    FailExecutor,
    MendExecutor,
    Isolate,
    Rejoin,
    Partition,
    Cut,
    Heal,
    Network,
    Freeze,
    Unfreeze,
    Close,
    Forge,
    ChannelDown,
    ChannelUp,
    Apply,
    Maintenance,
    Approve,
    Deny,
    Tap,
    ForgeTaps,
    Alert,
    AlertEnds,
    Job,
    JobEnds,
    Messages,
    MessagesEnd,
    SurgeonDies,
    SurgeonReturns,
}

/// `[network]`: the network conditions without faults.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Network {
    pub(super) loss_percent: Option<u64>,
    pub(super) duplicate_percent: Option<u64>,
    pub(super) delay: Option<[Span; 2]>,
}

/// `[[expect]]`: an expectation of the final state.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Expect {
    /// The affected host. Default: any.
    pub(super) host: Option<String>,
    /// The subject of the incident, for example a check's name, `silence` or `storm`. Default: any.
    pub(crate) about: Option<String>,
    #[serde(default, deserialize_with = "incident_state")]
    pub(crate) incident: Option<IncidentState>,
    /// The maximum time between the opening of the incident and its final state.
    pub(crate) within: Option<Span>,
    pub(crate) attempts: Option<usize>,
    /// The outcomes of the attempts, in order. Refused attempts count only if the expectation lists
    /// one.
    #[serde(default, deserialize_with = "outcomes")]
    pub(crate) outcomes: Option<Vec<Outcome>>,
    pub(crate) notified: Option<bool>,
    pub(crate) count: Option<usize>,
    /// How many calls about these incidents were delivered. Repetitions count once.
    pub(crate) calls: Option<usize>,
    /// How many of these incidents ran without a quorum.
    pub(crate) without_quorum: Option<usize>,
}

/// A duration such as `"90s"`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span(pub(crate) Duration);

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        span(deserializer).map(Self)
    }
}

pub(super) fn span<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    parse_span(&String::deserialize(deserializer)?).map_err(D::Error::custom)
}

/// A clock jump such as `"1h"` or `"-1h"`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Jump {
    pub(super) by: Duration,
    pub(super) back: bool,
}

impl<'de> Deserialize<'de> for Jump {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let (rest, back) = text.strip_prefix('-').map_or((text.as_str(), false), |r| (r, true));
        let by = parse_span(rest).map_err(D::Error::custom)?;
        Ok(Self { by, back })
    }
}

fn incident_state<'de, D: Deserializer<'de>>(from: D) -> Result<Option<IncidentState>, D::Error> {
    word(&String::deserialize(from)?, &IncidentState::WORDS).map(Some)
}

fn verdict<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Verdict>, D::Error> {
    word(&String::deserialize(from)?, &Verdict::WORDS).map(Some)
}

fn outcomes<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Vec<Outcome>>, D::Error> {
    let words = Vec::<String>::deserialize(from)?;
    let outcomes: Result<_, _> = words.iter().map(|text| word(text, &Outcome::WORDS)).collect();
    outcomes.map(Some)
}

fn word<T: Copy, E: serde::de::Error>(text: &str, words: &[(&str, T)]) -> Result<T, E> {
    let known: Vec<&str> = words.iter().map(|(word, _)| *word).collect();
    let found = words.iter().find(|(word, _)| *word == text).map(|(_, found)| *found);
    found.ok_or_else(|| E::custom(format!("\"{text}\" is not one of {}", known.join(", "))))
}
