//! The inputs and outputs of an agent that came after release 0.2.0. Only Hearten's own crates use them.

pub use crate::{
    document::{internal::StandingApproval, spec::guard::Guard},
    record::{
        internal::{AnyEntry, AnyRecord, Declined, LogRequest, SignedLogRequest},
        local_start::LocalStart,
    },
    types::internal::{
        envelope::Envelope,
        healing::{Cure, EarlierOutages, LeftDown, RepairClaim, RepairKind},
        recurrence::Recurrence,
        report::{ARCHITECTURE, CheckDetails, OutagePart, Server, SharedCause},
        risk::{RISKS_MAX, Risk, RiskId, RiskKind},
        service_status::ServiceStatus,
        shared_change::{EditId, Packages},
    },
};

use crate::{
    agent::{Input, PendingFact, Proposal},
    ledger::outcome::Outcome,
    record::Position,
    types::{id::Name, verdict::Verdict},
};
use std::borrow::Cow;

pub type AnyInput = Envelope<Input, NewInput>;
pub type AnyProposal = Envelope<Proposal, NewProposal>;
pub type AnyPendingFact = Envelope<PendingFact, NewPendingFact>;

/// A secret that this host can decrypt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnSecret {
    pub name: Name,
    /// Encrypted for this host: the key to `shared`, or else the value.
    pub sealed: Vec<u8>,
    pub shared: Option<Vec<u8>>,
}

/// Further variants of [`Proposal`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum NewProposal {
    Trial,
    /// With the number of the hold.
    HoldReview(u64),
    Risks,
    Week,
}

/// Further variants of [`PendingFact`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum NewPendingFact {
    /// With its number.
    LocalStart((u64, u64)),
}

/// Further variants of [`Input`]. One with the same name means the same.
#[derive(Debug, Clone)]
#[allow(clippy::large_enum_variant, reason = "most inputs are results of checks")]
pub enum NewInput {
    Committed {
        position: Position,
        entry: Option<Box<AnyEntry>>,
    },
    /// The agent only shows the summary, and never reads it.
    CheckRan {
        check: Name,
        verdict: Verdict,
        summary: String,
        details: CheckDetails,
    },
    Proposed {
        proposal: AnyProposal,
        result: Result<(Position, Outcome), String>,
    },
    Forwarded {
        forwarding: AnyPendingFact,
        result: Result<Outcome, String>,
    },
    /// The answer to [`NewOutput::SaveLocalStarts`].
    LocalStartsSaved(Result<(), String>),
    /// An outage needs new results of these checks.
    ChecksDue(Vec<Name>),
}

/// Further variants of [`Output`](crate::agent::Output). One with the same name means the same.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NewOutput {
    Propose {
        proposal: AnyProposal,
        entry: AnyEntry,
    },
    Forward {
        forwarding: AnyPendingFact,
        entry: AnyEntry,
    },
    /// Replace the list on the disk, also if that is full. The next agent gets it in `resume_local_starts`.
    SaveLocalStarts(Vec<LocalStart>),
}

/// The input for a committed entry. It is a released one if that loses nothing.
pub fn committed(position: Position, entry: Option<AnyEntry>) -> AnyInput {
    match entry.map(AnyEntry::narrow) {
        None => Input::Committed { position, entry: None }.into(),
        Some(Envelope::Released(entry)) => Input::Committed { position, entry: Some(entry) }.into(),
        Some(Envelope::New(entry)) => {
            Envelope::New(NewInput::Committed { position, entry: Some(Box::new(entry)) })
        }
    }
}

/// For observers that know only released inputs. An agent must never handle it.
pub fn released_part(input: &AnyInput) -> Cow<'_, Input> {
    let new = match input {
        Envelope::Released(input) => return Cow::Borrowed(input),
        Envelope::New(new) => new.clone(),
    };
    Cow::Owned(match new {
        NewInput::Committed { position, entry } => {
            Input::Committed { position, entry: entry.and_then(|entry| entry.released_part()) }
        }
        NewInput::CheckRan { check, verdict, summary, .. } => {
            Input::CheckRan { check, verdict, summary }
        }
        NewInput::Proposed { proposal: Envelope::Released(proposal), result } => {
            Input::Proposed { proposal, result }
        }
        NewInput::Forwarded { forwarding: Envelope::Released(forwarding), result } => {
            Input::Forwarded { forwarding, result }
        }
        NewInput::Forwarded { forwarding: Envelope::New(_), .. }
        | NewInput::Proposed { proposal: Envelope::New(_), .. }
        | NewInput::LocalStartsSaved(_)
        | NewInput::ChecksDue(_) => Input::Tick,
    })
}

pub use crate::agent::leader::letter::{Letter, weekly_letter};
pub use crate::agent::leader::outages::internal::leading_incident;
pub use crate::agent::local_pause::holders::{PauseCaller, PauseChange, PauseHolders, ProcessId};
pub use crate::agent::risks::{
    HostRisk, is_dismissed, known_risks, may_run_programs, report_risks,
};
pub use crate::agent::service_steps::internal::{is_free_to_act, may_heal, warn_of_crashes};
pub use crate::agent::standing_approvals::{approvals_in_place_of_a_person, repair_claim};
pub use crate::explain::account::{account, is_step_for_another_fault, plain_line, watched_by};
pub use crate::service::expectations::ContainerOrigin;
pub use crate::service::history::forget_restarts_of_boot;
pub use crate::service::ports::KnownPorts;
