//! The stored form of a runbook, which is also that of the plan of an incident.
//!
//! Formats 4 and 5 store a default like a written value. Format 6 has other defaults for `settle` and `repeat`. So it marks
//! a written value that equals the old default: it adds one nanosecond. Documents can't express less than a millisecond.

use protocol_documents::{
    self as today, Approve, Bounds, Breaker, By, Effect, EvidenceItem, Fence, HttpCall, Mode,
    OnUnknown, Param, Repeat, Retry, Rollout, Selector, Severity, Ssh, Wake,
    command::Command,
    privileges::{Privileges, StepSecrets},
    runbook::Level,
    spec::ClientSpec,
};
use protocol_types::{id::Name, silence::Silence, verdict::Verdict};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const WRITTEN: Duration = Duration::from_nanos(1);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Runbook {
    pub(super) name: Name,
    on: On,
    mildest: Verdict,
    selector: Selector,
    severity: Option<Severity>,
    owner: Option<String>,
    cooldown: Duration,
    evidence: Vec<EvidenceItem>,
    steps: Vec<Step>,
    on_unknown: OnUnknown,
    mode: Mode,
    sequence: bool,
    priority: u32,
    bounds: Bounds,
    breaker: Option<Breaker>,
    repeat: Repeat,
    params: Vec<Param>,
    rollout: Rollout,
    lock: Option<Name>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum On {
    Check(Name),
    Peer(Silence),
    Ladder(Name),
    Operator,
    StartedCheck { check: Name, start_delay: Duration },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Step {
    name: String,
    action: Action,
    by: By,
    timeout: Duration,
    settle: Duration,
    effect: Effect,
    retry: Retry,
    on_unknown: Option<OnUnknown>,
    undo: Option<Command>,
    verify: Option<Command>,
    approve: Option<Approve>,
    level: Option<Level>,
    needs: Option<String>,
    reboot: bool,
    selector: Selector,
    count: u32,
    privileges: Privileges,
    secrets: StepSecrets,
    without_quorum: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    Run(Command),
    Notify(Name),
    Heal,
    Http(HttpCall),
    Fence(Fence),
    Wake(Wake),
    Ssh(Ssh),
    RunWith { command: Command, umask: Option<u32>, replaces_host: bool },
    RestartContainer(Option<String>),
}

/// The `repeat` of a runbook with its mark. The ledger counts that nanosecond, as it always has.
pub fn marked_repeat(runbook: &today::Runbook) -> Repeat {
    match runbook.repeat {
        Some(it) if it == Repeat::default() => Repeat { within: it.within + WRITTEN, ..it },
        written => written.unwrap_or_default(),
    }
}

/// The runbook as formats 4 and 5 read it: a written default is like none.
pub fn without_marks(mut runbook: today::Runbook) -> today::Runbook {
    runbook.repeat.take_if(|it| *it == Repeat::default());
    for step in &mut runbook.steps {
        step.settle.take_if(|it| it.is_zero());
    }
    runbook
}

/// Takes the written defaults from `written`, for the values that came from it. A ladder's plan has the steps of
/// several runbooks.
pub fn take_marks(plan: &mut today::Runbook, written: &today::Runbook) {
    if plan.name == written.name
        && written.repeat == Some(Repeat::default())
        && marked_repeat(plan).within == Repeat::default().within
    {
        plan.repeat = written.repeat;
    }
    for step in &mut plan.steps {
        let runbook = step.level.as_ref().map_or(&plan.name, |level| &level.runbook);
        let is_marked =
            |own: &today::Step| own.name == step.name && own.settle == Some(Duration::ZERO);
        if *runbook == written.name && written.steps.iter().any(is_marked) {
            step.settle.get_or_insert_default();
        }
    }
}

impl From<today::Runbook> for Runbook {
    fn from(it: today::Runbook) -> Self {
        let repeat = marked_repeat(&it);
        let on = match (it.on, it.start_delay) {
            (today::On::Check(check), Some(start_delay)) => On::StartedCheck { check, start_delay },
            (today::On::Check(check), None) => On::Check(check),
            (today::On::Peer(silence), _) => On::Peer(silence),
            (today::On::Ladder(ladder), _) => On::Ladder(ladder),
            (today::On::Operator, _) => On::Operator,
        };
        Self {
            on,
            repeat,
            steps: it.steps.into_iter().map(Step::from).collect(),
            name: it.name,
            mildest: it.mildest,
            selector: it.selector,
            severity: it.severity,
            owner: it.owner,
            cooldown: it.cooldown,
            evidence: it.evidence,
            on_unknown: it.on_unknown,
            mode: it.mode,
            sequence: it.sequence,
            priority: it.priority,
            bounds: it.bounds,
            breaker: it.breaker,
            params: it.params,
            rollout: it.rollout,
            lock: it.lock,
        }
    }
}

impl From<Runbook> for today::Runbook {
    fn from(it: Runbook) -> Self {
        let (on, start_delay) = match it.on {
            On::StartedCheck { check, start_delay } => (today::On::Check(check), Some(start_delay)),
            On::Check(check) => (today::On::Check(check), None),
            On::Peer(silence) => (today::On::Peer(silence), None),
            On::Ladder(ladder) => (today::On::Ladder(ladder), None),
            On::Operator => (today::On::Operator, None),
        };
        let repeat = Repeat { within: unmarked(it.repeat.within), ..it.repeat };
        Self {
            on,
            start_delay,
            repeat: (it.repeat != Repeat::default()).then_some(repeat),
            steps: it.steps.into_iter().map(today::Step::from).collect(),
            name: it.name,
            mildest: it.mildest,
            selector: it.selector,
            severity: it.severity,
            owner: it.owner,
            cooldown: it.cooldown,
            evidence: it.evidence,
            on_unknown: it.on_unknown,
            mode: it.mode,
            sequence: it.sequence,
            priority: it.priority,
            bounds: it.bounds,
            breaker: it.breaker,
            params: it.params,
            rollout: it.rollout,
            lock: it.lock,
        }
    }
}

fn unmarked(span: Duration) -> Duration {
    span - Duration::from_nanos((span.subsec_nanos() % 1_000).into())
}

impl Action {
    pub fn of(step: &today::Step) -> Self {
        let today::Step { umask, replaces_host, .. } = *step;
        match step.action.clone() {
            today::Action::Run(command) if umask.is_some() || replaces_host => {
                Self::RunWith { command, umask, replaces_host }
            }
            today::Action::Run(command) => Self::Run(command),
            today::Action::Notify(notifier) => Self::Notify(notifier),
            today::Action::Heal => Self::Heal,
            today::Action::Http(call) => Self::Http(call),
            today::Action::Fence(fence) => Self::Fence(fence),
            today::Action::Wake(wake) => Self::Wake(wake),
            today::Action::Ssh(ssh) => Self::Ssh(ssh),
            today::Action::RestartContainer(name) => Self::RestartContainer(name),
        }
    }
}

impl From<today::Step> for Step {
    fn from(it: today::Step) -> Self {
        Self {
            action: Action::of(&it),
            settle: it.settle.map_or(Duration::ZERO, |settle| settle.max(WRITTEN)),
            name: it.name,
            by: it.by,
            timeout: it.timeout,
            effect: it.effect,
            retry: it.retry,
            on_unknown: it.on_unknown,
            undo: it.undo,
            verify: it.verify,
            approve: it.approve,
            level: it.level,
            needs: it.needs,
            reboot: it.reboot,
            selector: it.selector,
            count: it.count,
            privileges: it.privileges,
            secrets: it.secrets,
            without_quorum: it.without_quorum,
        }
    }
}

impl From<Step> for today::Step {
    fn from(it: Step) -> Self {
        let (umask, replaces_host) = if let Action::RunWith { umask, replaces_host, .. } = it.action
        {
            (umask, replaces_host)
        } else {
            (None, false)
        };
        let action = match it.action {
            Action::Run(command) | Action::RunWith { command, .. } => today::Action::Run(command),
            Action::Notify(notifier) => today::Action::Notify(notifier),
            Action::Heal => today::Action::Heal,
            Action::Http(call) => today::Action::Http(call),
            Action::Fence(fence) => today::Action::Fence(fence),
            Action::Wake(wake) => today::Action::Wake(wake),
            Action::Ssh(ssh) => today::Action::Ssh(ssh),
            Action::RestartContainer(name) => today::Action::RestartContainer(name),
        };
        Self {
            action,
            umask,
            replaces_host,
            client: ClientSpec::default(),
            settle: (!it.settle.is_zero()).then(|| unmarked(it.settle)),
            name: it.name,
            by: it.by,
            timeout: it.timeout,
            effect: it.effect,
            retry: it.retry,
            on_unknown: it.on_unknown,
            undo: it.undo,
            verify: it.verify,
            approve: it.approve,
            level: it.level,
            needs: it.needs,
            reboot: it.reboot,
            selector: it.selector,
            count: it.count,
            privileges: it.privileges,
            secrets: it.secrets,
            without_quorum: it.without_quorum,
        }
    }
}

/// Stores the plan of an incident, with `#[serde(with)]`.
pub mod plan {
    use super::{Runbook, today};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub fn serialize<S: Serializer>(
        plan: &Option<today::Runbook>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        plan.clone().map(Runbook::from).serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<today::Runbook>, D::Error> {
        Ok(Option::<Runbook>::deserialize(from)?.map(Into::into))
    }
}
