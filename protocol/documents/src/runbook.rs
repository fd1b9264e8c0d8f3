//! Runbooks: which triggers they handle, what evidence they collect, and their steps from gentle to
//! drastic.

use crate::{
    Bounds, EvidenceItem, Fence, Power, Selector, Severity, Ssh, Wake,
    command::Command,
    privileges::{Privileges, StepSecrets},
    spec::ClientSpec,
};
use protocol_types::{
    id::{Name, PeerId},
    silence::Silence,
    verdict::Verdict,
    word_enum,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// What to do about a trigger: evidence to collect, steps to run, and limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Runbook {
    pub name: Name,
    pub on: On,
    /// After the agent has started, the check has this time for its first pass.
    pub start_delay: Option<Duration>,
    /// The mildest verdict that it handles: `warn` or `fail`. Default: `warn`.
    pub mildest: Verdict,
    pub selector: Selector,
    /// Replaces the severity that its incidents would have.
    pub severity: Option<Severity>,
    pub owner: Option<String>,
    pub cooldown: Duration,
    pub evidence: Vec<EvidenceItem>,
    /// From gentle to drastic. There is at least one.
    pub steps: Vec<Step>,
    pub on_unknown: OnUnknown,
    pub mode: Mode,
    pub sequence: bool,
    pub priority: u32,
    /// Limits for this runbook, in addition to those of the mesh.
    pub bounds: Bounds,
    pub breaker: Option<Breaker>,
    /// Without it, only a step that did not help is skipped.
    pub repeat: Option<Repeat>,
    pub params: Vec<Param>,
    pub rollout: Rollout,
    pub lock: Option<Name>,
}

/// What starts a runbook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum On {
    Check(Name),
    /// A host is silent in this way.
    Peer(Silence),
    /// This ladder runs it as one of its levels.
    Ladder(Name),
    /// Only `hearten runbook run` starts it.
    Operator,
}

impl On {
    pub const fn check(&self) -> Option<&Name> {
        if let Self::Check(check) = self { Some(check) } else { None }
    }
}

word_enum! {
    /// How a runbook repairs many hosts that have the same fault.
    pub enum Rollout {
        /// As many hosts at once as the limits allow. This is the default.
        Parallel = "parallel",
        /// One host first, then growing batches.
        Canary = "canary",
    }
}

word_enum! {
    pub enum Mode {
        /// Acts by itself. This is the default.
        Auto = "auto",
        /// A person approves the repair of each incident before the first step.
        Ask = "ask",
        /// Only reports what it would do.
        Shadow = "shadow",
    }
}

/// A circuit breaker. If too many attempts fail within a period, the runbook pauses until the
/// oldest failure is older than that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Breaker {
    pub failures: u32,
    pub within: Duration,
}

/// When to skip a step because it ran on the same host a short time ago. A step that didn't help is
/// not repeated. A step that only helps for a moment is not repeated forever.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repeat {
    pub times: u32,
    pub within: Duration,
}

/// A value that commands get as `HEARTEN_PARAM_<NAME>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Param {
    pub name: String,
    pub kind: ParamKind,
    pub from: ParamSource,
    pub default: Option<String>,
    pub pattern: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParamKind {
    /// Printable text of up to 1,000 bytes.
    Text,
    Number,
    Boolean,
    OneOf(Vec<String>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParamSource {
    /// Only the document: the default is the value.
    Document,
    Label(String),
    Signal(SignalField),
    /// A label of the alert that opened the incident.
    Alert(String),
    /// A label of the job that opened the incident.
    Job(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SignalField {
    Check,
    /// The verdict, or the kind of silence.
    Verdict,
    /// The first lines of the check's output.
    Summary,
}

word_enum! {
    /// What to do after an attempt with an unknown outcome.
    pub enum OnUnknown {
        /// A person decides. This is the default.
        Ask = "ask",
        /// Runs the same step again as a new attempt. Only for steps that can safely run twice.
        Retry = "retry",
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    pub name: String,
    pub action: Action,
    pub by: By,
    pub timeout: Duration,
    pub settle: Option<Duration>,
    pub effect: Effect,
    pub retry: Retry,
    pub on_unknown: Option<OnUnknown>,
    pub undo: Option<Command>,
    pub verify: Option<Command>,
    pub approve: Option<Approve>,
    /// For a step of a ladder: its level and its target host.
    pub level: Option<Level>,
    pub needs: Option<String>,
    pub reboot: bool,
    pub selector: Selector,
    pub count: u32,
    pub privileges: Privileges,
    pub secrets: StepSecrets,
    pub without_quorum: bool,
    pub umask: Option<u32>,
    /// The command gets a token with which a new machine takes the place of the host.
    pub replaces_host: bool,
    /// For an `http` step. The plan of an incident lacks it.
    pub client: ClientSpec,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Run(Command),
    Notify(Name),
    /// Runs the heal phase of the plugin whose check failed.
    Heal,
    Http(HttpCall),
    Fence(Fence),
    Wake(Wake),
    Ssh(Ssh),
    /// Restarts this container, or else the one of the check.
    RestartContainer(Option<String>),
}

impl Action {
    pub const fn command(&self) -> Option<&Command> {
        if let Self::Run(command) = self { Some(command) } else { None }
    }
}

impl Step {
    /// Whether the step has restrictions or secrets, which a surgeon would ignore.
    pub fn needs_agent(&self) -> bool {
        self.privileges.is_restricted() || !self.secrets.is_empty() || self.umask.is_some()
    }

    /// What to do after an attempt of this step with an unknown outcome.
    pub fn on_unknown(&self, runbook: OnUnknown) -> OnUnknown {
        let by_effect = match self.effect {
            Effect::Idempotent => Some(OnUnknown::Retry),
            Effect::Once => Some(OnUnknown::Ask),
            // It is safe to switch the power or to wake a host twice.
            Effect::Unsaid => matches!(self.action, Action::Fence(_) | Action::Wake(_))
                .then_some(OnUnknown::Retry),
        };
        self.on_unknown.or(by_effect).unwrap_or(runbook)
    }

    /// Whether the host has no power after the step has succeeded.
    pub fn leaves_it_off(&self) -> bool {
        matches!(&self.action, Action::Fence(fence) if fence.power == Power::Off)
    }

    /// Whether the step needs certain neighbors or several ones. Then it can happen that no
    /// neighbor is left to run it.
    pub fn is_for_some_neighbors(&self) -> bool {
        self.by == By::Neighbor && (!self.selector.0.is_empty() || self.count > 1)
    }

    /// Returns the notifier if the step notifies a person instead of acting.
    pub const fn tells(&self) -> Option<&Name> {
        if let Action::Notify(notifier) = &self.action { Some(notifier) } else { None }
    }
}

/// What happens if a step runs a second time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    /// Not specified.
    Unsaid,
    /// No further effect. An attempt with an unknown outcome is repeated.
    Idempotent,
    /// Harm. The step starts only once per incident, whatever the outcome is.
    Once,
}

/// Retry policy: when a failed step is tried again before the next step runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retry {
    /// Tries a few more times. The waiting time doubles after each attempt.
    Times {
        /// Number of further attempts. Default: 0.
        times: u32,
        /// The first waiting time. Default: 10s.
        backoff: Duration,
    },
    /// Waits for something: tries again until the step succeeds.
    Until {
        every: Duration,
        /// Time limit, counted from the first attempt.
        within: Duration,
    },
}

impl Retry {
    pub const NONE: Self = Self::Times { times: 0, backoff: Duration::from_secs(10) };

    /// Returns how long to wait before the next attempt, or `None` if there is none.
    ///
    /// `tried` is the number of failed attempts. `ago` is the time from the start of the first
    /// attempt to the end of the last one.
    pub fn wait(self, tried: u32, ago: Duration) -> Option<Duration> {
        match self {
            Self::Times { times, backoff } => {
                let doublings = tried.saturating_sub(1).min(16);
                (tried <= times).then(|| backoff.saturating_mul(1 << doublings).min(BACKOFF_MAX))
            }
            Self::Until { every, within } => (ago.saturating_add(every) <= within).then_some(every),
        }
    }
}

/// How long a service may take to work again after a successful step without `settle`.
pub const TIME_TO_RECOVER: Duration = Duration::from_secs(30);

/// How long a service may take to start after a boot, unless its runbook sets `start_delay`.
pub const START_DELAY: Duration = Duration::from_secs(120);

/// How many steps of a runbook can run without a quorum. Their reports share one log record.
pub const LOCAL_STEPS_MAX: usize = 8;

/// The longest waiting time between two attempts.
pub const BACKOFF_MAX: Duration = Duration::from_secs(3_600);

/// Approval by a person before a step runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approve {
    pub within: Duration,
    pub by: Vec<String>,
    pub command_line: bool,
}

/// The level of a ladder that a step belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Level {
    /// Level 1 is the highest.
    pub number: u32,
    pub name: Name,
    pub runbook: Name,
    /// The target host, if it is not the host of the incident.
    pub target: Option<PeerId>,
}

/// An HTTP request as a step, for example to open a ticket or to change a load balancer.
///
/// In the URL, header values and body, `${HEARTEN_…}` is replaced by its value. The value is
/// percent-encoded in the URL and escaped in a JSON body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpCall {
    pub method: String,
    pub url: String,
    pub headers: BTreeMap<String, String>,
    pub body: Option<String>,
    /// The first and the last status code that mean success. Default: 200 to 299.
    pub status: (u16, u16),
    pub answer_contains: Option<String>,
}

word_enum! {
    pub enum By {
        /// The affected host. This is the default.
        Affected = "affected",
        Neighbor = "neighbor",
        Leader = "leader",
    }
}

impl Runbook {
    /// What an incident keeps of it. A worker takes the proxy and the certificates from the signed text.
    #[must_use]
    pub fn to_plan(&self) -> Self {
        let mut plan = self.clone();
        plan.steps.iter_mut().for_each(|step| step.client = ClientSpec::default());
        plan
    }

    /// The steps that a host with a budget may run without a quorum. They are the first ones.
    pub fn local_steps(&self) -> impl Iterator<Item = &Step> {
        self.steps.iter().take_while(|step| step.without_quorum && self.mode == Mode::Auto)
    }

    /// Whether the runbook handles this verdict. It never handles `unknown`, because then the probe
    /// itself failed and nothing is known about the service.
    pub fn answers(&self, verdict: Verdict) -> bool {
        match verdict {
            Verdict::Fail => true,
            Verdict::Warn => self.mildest == Verdict::Warn,
            Verdict::Pass | Verdict::Unknown => false,
        }
    }
}
