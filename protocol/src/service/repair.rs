//! Decides whether a recipe may start or restart a service. Without an approval, it starts only what
//! has crashed, and restarts only what is frozen.

use super::{
    history::{DataSpace, ServiceHistory},
    state::ServiceState,
};
use std::time::Duration;

/// After this time, someone may be working on a crashed service, without having stopped it.
pub const CRASH_IS_NEW_FOR: Duration = Duration::from_secs(86_400);
const DATABASE_CRASH_IS_NEW_FOR: Duration = Duration::from_secs(300);

/// The facts around a service that matter right before a step.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Circumstances {
    pub is_approved: bool,
    pub down_for: Duration,
    /// A person has paused the host, or started maintenance, since the end of the service.
    pub was_paused: bool,
    /// A unit that it requires, and that doesn't run.
    pub missing_unit: Option<String>,
    /// A unit that its start would stop.
    pub conflicting_unit: Option<String>,
    /// A path of its configuration that has changed since it was loaded.
    pub pending_edit: Option<String>,
}

/// Why a service is left alone. The text follows its name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Objection {
    #[error("{0}")]
    State(ServiceState),
    #[error("has crashed, but it may have replicas, and one of them may be the primary now")]
    Replicas,
    #[error("has crashed, but someone may have worked on it since")]
    WorkedOn,
    #[error("requires {0}, which doesn't run")]
    Requires(String),
    #[error("conflicts with {0}, which runs")]
    Conflicts(String),
    #[error("is frozen, but a restart would load the change of {0}")]
    PendingEdit(String),
    #[error("is frozen, but it is a database")]
    Database,
}

pub fn may_start(
    state: ServiceState,
    history: &ServiceHistory,
    around: &Circumstances,
) -> Result<(), Objection> {
    let is_forbidden = matches!(
        state,
        ServiceState::Masked
            | ServiceState::ManagedBy(_)
            | ServiceState::Starting
            | ServiceState::Paused
    );
    if is_forbidden || (state != ServiceState::Crashed && !around.is_approved) {
        return Err(Objection::State(state));
    }
    // An approval is about this service, and not about others.
    if let Some(unit) = &around.missing_unit {
        return Err(Objection::Requires(unit.clone()));
    }
    if let Some(unit) = &around.conflicting_unit {
        return Err(Objection::Conflicts(unit.clone()));
    }
    let may_be_restored = history.is_database && history.space != DataSpace::Freed;
    let is_new_for = if may_be_restored { DATABASE_CRASH_IS_NEW_FOR } else { CRASH_IS_NEW_FOR };
    if around.is_approved {
        Ok(())
    } else if history.replicas.is_some() {
        Err(Objection::Replicas)
    } else if around.was_paused || around.down_for > is_new_for {
        Err(Objection::WorkedOn)
    } else {
        Ok(())
    }
}

/// An approval may be old. It doesn't cover a server that has recovered or was stopped since.
pub fn may_restart(
    state: ServiceState,
    history: &ServiceHistory,
    around: &Circumstances,
) -> Result<(), Objection> {
    use ServiceState::{
        AnswersWrongly, Busy, Frozen, Idle, ListensElsewhere, Looping, NeverServed,
    };
    if around.is_approved
        && matches!(
            state,
            Frozen | Busy | Idle | AnswersWrongly | ListensElsewhere | Looping | NeverServed
        )
    {
        Ok(())
    } else if state != Frozen {
        Err(Objection::State(state))
    } else if history.is_database {
        Err(Objection::Database)
    } else {
        around.pending_edit.clone().map_or(Ok(()), |path| Err(Objection::PendingEdit(path)))
    }
}

/// Whether it is frozen, or only the lack of proof speaks against the restart of a service that runs.
pub const fn may_be_useless(decision: &Result<(), Objection>, around: &Circumstances) -> bool {
    use ServiceState::{AnswersWrongly, Busy, Idle, ListensElsewhere, Serving};
    !around.is_approved
        && matches!(
            decision,
            Ok(())
                | Err(Objection::State(AnswersWrongly | Busy | Idle | ListensElsewhere | Serving))
        )
}

/// A standing approval is for the usual case. `is_stopped` says that a person may have ended the service.
pub fn may_use_standing_approval(
    state: ServiceState,
    is_stopped: bool,
    history: &ServiceHistory,
    around: &Circumstances,
) -> Result<(), Objection> {
    if is_stopped
        || matches!(
            state,
            ServiceState::FailedJob | ServiceState::NoRestart | ServiceState::UnknownEnd
        )
    {
        Err(Objection::State(state))
    } else if history.replicas.is_some() {
        Err(Objection::Replicas)
    } else if around.was_paused {
        Err(Objection::WorkedOn)
    } else {
        Ok(())
    }
}
