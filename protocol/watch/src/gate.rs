//! The one decision about each start, restart and reload of `hearten repair`.
//!
//! Unless a person has approved this very step, it answers four questions. Is the service meant to run? What would it
//! load? What would it cut? Would it help? Some facts are slow to get, so the gate names the one that it needs
//! next, and the host asks again with that. A fact that stays unknown leads to a question.

pub use crate::reason_to_ask::{Rival, Unloaded};
use crate::{
    healing::Stall,
    life::{DataSpace, Phase, Purpose, ServiceFacts, ServiceHistory, ServiceState},
    progress::Progress,
    reason_to_ask::ReasonToAsk,
};
use protocol_types::healing::LeftDown;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// After this time, someone may be working on a crashed service, without having stopped it.
const CRASH_IS_NEW_FOR: Duration = Duration::from_secs(86_400);
const DATABASE_CRASH_IS_NEW_FOR: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wish {
    Start,
    Restart,
    Reload,
    /// The reload or restart with which an undo ends.
    LoadUndo,
    /// The restart of a service that may still serve, so that it gives its memory back.
    FreeMemory,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consent {
    None,
    /// No one has seen this question. The approval takes the place of the proof that the service serves no one.
    StandingApproval {
        names_service: bool,
    },
    Person,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact<T> {
    /// The host has not looked yet.
    #[default]
    Open,
    /// With the reason.
    Unknown(String),
    Known(T),
}

impl<T, E: ToString> From<Result<T, E>> for Fact<T> {
    fn from(result: Result<T, E>) -> Self {
        result.map_or_else(|why| Self::Unknown(why.to_string()), Self::Known)
    }
}

/// The facts that the gate can ask for. Each is a field of [`Evidence`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    Rivals,
    Unloaded,
    Suspension,
    Tenants,
    StartRisk,
    Failure,
    Progress,
    LastLook,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    pub rivals: Fact<Option<Rival>>,
    pub unloaded: Fact<Option<Unloaded>>,
    pub suspension: Fact<Option<Suspension>>,
    pub tenants: Fact<Option<Tenants>>,
    /// Why it would not start again.
    pub start_risk: Fact<Option<String>>,
    /// How it fails all its clients, or what speaks against that.
    pub failure: Fact<Result<Failure, ReasonToAsk>>,
    pub progress: Fact<Progress>,
    /// All this takes a while. So the host looks again, and opens `rivals`, `unloaded` and `tenants` once more.
    pub last_look: Fact<LastLook>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Suspension {
    BySignal,
    /// It is a job in the terminal of a person.
    InTerminal,
}

/// The others that a restart would end or cut off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tenants {
    /// Sessions or programs, or a process that its manager doesn't know. They end with a frozen server at most.
    Guests,
    /// It manages other services, which may serve while it is frozen.
    Services,
    /// This container uses its network.
    Network(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub stall: Stall,
    /// One of its processes has used up its descriptors or its memory.
    pub is_spent: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastLook {
    pub is_same_run: bool,
    /// No pause, freeze or maintenance holds back the repairs of the host.
    pub is_free_to_act: bool,
    /// Why it no longer counts as failing.
    pub recovery: Option<ReasonToAsk>,
}

/// What its settings say about a start, apart from its [`Purpose`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    /// It has had a port or a socket unit, or it starts at boot.
    Lasting,
    Unstated,
    /// As with `autorestart=false`.
    NoRestart,
}

/// A step right before it acts.
#[derive(Debug, Clone)]
pub(crate) struct Case {
    pub(crate) wish: Wish,
    pub(crate) consent: Consent,
    /// The step is `revive` or `heal`.
    pub(crate) heals: bool,
    /// The mesh has `ask_before_healing`.
    pub(crate) asks_first: bool,
    /// A person has paused the host, or started maintenance, since the end of the service.
    pub(crate) was_paused: bool,
    pub(crate) state: ServiceState,
    pub(crate) facts: ServiceFacts,
    pub(crate) history: ServiceHistory,
    pub(crate) intent: Intent,
    pub(crate) left_down: Option<LeftDown>,
    pub(crate) evidence: Evidence,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Permit {
    /// What the step has wished for.
    Wish,
    /// Its suspended processes may go on, which loses nothing.
    Continue,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Halt {
    Need(Question),
    Ask(ReasonToAsk),
}

impl From<ReasonToAsk> for Halt {
    fn from(reason: ReasonToAsk) -> Self {
        Self::Ask(reason)
    }
}

impl<T> Fact<T> {
    fn get(&self, question: Question) -> Result<&T, Halt> {
        match self {
            Self::Open => Err(Halt::Need(question)),
            Self::Unknown(why) => Err(ReasonToAsk::Unknown(why.clone()).into()),
            Self::Known(it) => Ok(it),
        }
    }
}

fn ask_if(holds: bool, reason: ReasonToAsk) -> Result<(), Halt> {
    if holds { Err(reason.into()) } else { Ok(()) }
}

fn ask_about<T: Clone>(found: &Option<T>, reason: fn(T) -> ReasonToAsk) -> Result<(), Halt> {
    found.clone().map_or(Ok(()), |it| Err(reason(it).into()))
}

/// Not even an approval starts a service in such a state.
pub const fn is_untouchable(state: ServiceState) -> bool {
    use ServiceState::{ManagedBy, Masked, Paused, Starting};
    matches!(state, Masked | ManagedBy(_) | Starting | Paused)
}

impl Case {
    pub(crate) fn decide(&self) -> Result<Permit, Halt> {
        let is_foreign = self.consent == Consent::StandingApproval { names_service: false };
        ask_if(is_foreign, ReasonToAsk::NotCovered)?;
        match self.wish {
            Wish::Start => self.start()?,
            Wish::Restart => return self.restart(),
            Wish::Reload => self.reload()?,
            Wish::LoadUndo => self.loads_nothing()?,
            Wish::FreeMemory => self.free_memory()?,
        }
        Ok(Permit::Wish)
    }

    fn in_state(&self, fits: bool) -> Result<(), Halt> {
        ask_if(!fits, ReasonToAsk::State(self.state))
    }

    /// A dead process cuts nothing.
    fn start(&self) -> Result<(), Halt> {
        use ServiceState::{Crashed, FailedJob, NoRestart, Serving, Stopped, UnknownEnd};
        let Self { state, left_down, ref history, .. } = *self;
        let end = if let Phase::Ended(end) = self.facts.phase { Some(end) } else { None };
        // Someone else may have been faster.
        self.in_state(!is_untouchable(state) && state != Serving)?;
        self.in_state(match self.consent {
            Consent::Person => true,
            Consent::None => {
                state == Crashed
                    || (self.heals
                        && !self.asks_first
                        && left_down.is_some_and(LeftDown::allows_start))
            }
            Consent::StandingApproval { .. } => {
                let is_stopped = state == Stopped || end.is_some_and(|it| it.is_intended());
                !matches!(state, FailedJob | NoRestart | UnknownEnd)
                    && (!is_stopped || left_down.is_some_and(|it| it != LeftDown::Exit))
            }
        })?;
        // An approval is about this service, and not about others.
        ask_about(self.evidence.rivals.get(Question::Rivals)?, ReasonToAsk::Rival)?;
        if self.consent == Consent::Person {
            return Ok(());
        }
        self.is_meant_to_run()?;
        let may_be_restored = history.is_database && history.space != DataSpace::Freed;
        let is_new_for = if may_be_restored { DATABASE_CRASH_IS_NEW_FOR } else { CRASH_IS_NEW_FOR };
        let is_old = self.consent == Consent::None && end.is_some_and(|it| it.age > is_new_for);
        ask_if(history.may_have_replicas(), ReasonToAsk::Replicas)?;
        ask_if(self.was_paused || is_old, ReasonToAsk::WorkedOn)?;
        self.loads_nothing()
    }

    fn restart(&self) -> Result<Permit, Halt> {
        use ServiceState::{
            AnswersWrongly, Busy, Frozen, Idle, ListensElsewhere, Looping, NeverServed, Serving,
        };
        let (state, evidence) = (self.state, &self.evidence);
        let fails = matches!(state, Frozen | Busy | Idle | AnswersWrongly | ListensElsewhere);
        self.in_state(match self.consent {
            // Its own check may pass while its sites fail.
            Consent::None => fails || (self.heals && state == Serving),
            // An approval may be old. It doesn't cover a server that has recovered or was stopped since.
            Consent::StandingApproval { .. } | Consent::Person => {
                fails || matches!(state, Looping | NeverServed)
            }
        })?;
        if self.consent == Consent::Person {
            return Ok(Permit::Wish);
        }
        match evidence.suspension.get(Question::Suspension)? {
            Some(Suspension::BySignal) => return Ok(Permit::Continue),
            Some(Suspension::InTerminal) => return Err(ReasonToAsk::Suspended.into()),
            None => {}
        }
        let needs_proof = self.consent == Consent::None;
        if needs_proof {
            self.in_state(state == Frozen || self.heals)?;
            ask_if(self.history.is_database, ReasonToAsk::Data)?;
            ask_if(state != Frozen && self.asks_first, ReasonToAsk::AsksFirst)?;
        } else {
            ask_if(self.history.may_have_replicas(), ReasonToAsk::Replicas)?;
            ask_if(self.was_paused, ReasonToAsk::WorkedOn)?;
        }
        self.is_meant_to_run()?;
        self.loads_nothing()?;
        match evidence.tenants.get(Question::Tenants)? {
            Some(Tenants::Network(other)) => Err(ReasonToAsk::SharesNetwork(other.clone()))?,
            Some(Tenants::Services) => ask_if(needs_proof, ReasonToAsk::RunsOthers)?,
            Some(Tenants::Guests) => {
                ask_if(needs_proof && state != Frozen, ReasonToAsk::RunsOthers)?
            }
            None => {}
        }
        // A service that doesn't work is better than one that can't start: a person can still look into it.
        ask_about(evidence.rivals.get(Question::Rivals)?, ReasonToAsk::Rival)?;
        ask_about(evidence.start_risk.get(Question::StartRisk)?, ReasonToAsk::StartMayFail)?;
        if needs_proof {
            self.serves_no_one()?;
        }
        let last = evidence.last_look.get(Question::LastLook)?;
        ask_if(!last.is_free_to_act || !last.is_same_run, ReasonToAsk::TakenOver)?;
        ask_about(&last.recovery, |it| it)?;
        Ok(Permit::Wish)
    }

    /// No proof is possible that it loses nothing, so it always needs an approval.
    fn free_memory(&self) -> Result<(), Halt> {
        let evidence = &self.evidence;
        self.in_state(
            !is_untouchable(self.state) && matches!(self.facts.phase, Phase::Running(_)),
        )?;
        ask_if(self.consent == Consent::None, ReasonToAsk::MayServe)?;
        if self.consent == Consent::Person {
            return Ok(());
        }
        ask_if(self.history.is_database, ReasonToAsk::Data)?;
        ask_if(self.was_paused, ReasonToAsk::WorkedOn)?;
        self.is_meant_to_run()?;
        self.loads_nothing()?;
        ask_if(evidence.tenants.get(Question::Tenants)?.is_some(), ReasonToAsk::RunsOthers)?;
        ask_about(evidence.rivals.get(Question::Rivals)?, ReasonToAsk::Rival)?;
        ask_about(evidence.start_risk.get(Question::StartRisk)?, ReasonToAsk::StartMayFail)?;
        let last = evidence.last_look.get(Question::LastLook)?;
        ask_if(!last.is_free_to_act || !last.is_same_run, ReasonToAsk::TakenOver)
    }

    /// A reload cuts nothing.
    fn reload(&self) -> Result<(), Halt> {
        self.in_state(self.state == ServiceState::Serving)?;
        ask_if(self.consent == Consent::None && self.asks_first, ReasonToAsk::AsksFirst)?;
        ask_if(self.consent != Consent::Person && self.was_paused, ReasonToAsk::WorkedOn)?;
        self.loads_nothing()
    }

    fn is_meant_to_run(&self) -> Result<(), Halt> {
        ask_if(self.intent == Intent::NoRestart, ReasonToAsk::RestartForbidden)?;
        let may_be_job = match self.facts.purpose {
            Purpose::Job => self.intent == Intent::Unstated,
            // No one approves the restarts of a job for good.
            Purpose::Unclear => self.intent == Intent::Unstated && self.consent == Consent::None,
            Purpose::Permanent | Purpose::NoRestart | Purpose::ManagedBy(_) => false,
        };
        ask_if(may_be_job, ReasonToAsk::MayBeJob)
    }

    fn loads_nothing(&self) -> Result<(), Halt> {
        if self.consent == Consent::Person {
            return Ok(());
        }
        ask_about(self.evidence.unloaded.get(Question::Unloaded)?, ReasonToAsk::WouldLoad)
    }

    fn serves_no_one(&self) -> Result<(), Halt> {
        // Clients wait for a frozen server, and that is proof enough of its failure.
        let Failure { stall, is_spent } = match self.state == ServiceState::Frozen {
            true => Failure { stall: Stall::Silence, is_spent: false },
            false => self.evidence.failure.get(Question::Failure)?.clone()?,
        };
        let progress = self.evidence.progress.get(Question::Progress)?;
        ask_about(&progress.reason_to_ask(stall, is_spent), |it| it)
    }
}
