//! The exit codes of the command line, and the code for each refusal.

use protocol::types::refusal::Refusal;
use serde::{Deserialize, Serialize};

/// The exit code of a command. Scripts depend on the numbers, so they must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "u8", from = "u8")]
pub enum Exit {
    /// 0: done.
    Done,
    /// 1: failed.
    Failed,
    /// 2: wrong usage.
    Usage,
    /// 3: not found.
    NotFound,
    /// 4: not allowed, now or for this caller.
    NotAllowed,
    /// 5: conflicts with the current state.
    Conflict,
    /// 6: no agent, no leader or no quorum.
    Unavailable,
    /// 7: done, but a check doesn't pass.
    Degraded,
    /// 8: proposed, but not done until more operators sign.
    Pending,
    /// 9: the documents of the mesh differ from the files.
    Drift,
    /// 10: done, but nothing shows that the change works.
    Unproven,
}

impl Exit {
    pub const LISTED: &[Self] = &[
        Self::Done,
        Self::Failed,
        Self::Usage,
        Self::NotFound,
        Self::NotAllowed,
        Self::Conflict,
        Self::Unavailable,
        Self::Degraded,
        Self::Pending,
        Self::Drift,
        Self::Unproven,
    ];

    pub const fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::NotFound => 3,
            Self::NotAllowed => 4,
            Self::Conflict => 5,
            Self::Unavailable => 6,
            Self::Degraded => 7,
            Self::Pending => 8,
            Self::Drift => 9,
            Self::Unproven => 10,
        }
    }
}

impl From<Exit> for u8 {
    fn from(exit: Exit) -> Self {
        exit.code()
    }
}

impl From<u8> for Exit {
    fn from(code: u8) -> Self {
        // An unknown code from a newer agent still means a failure.
        Self::LISTED.iter().copied().find(|exit| exit.code() == code).unwrap_or(Self::Failed)
    }
}

impl From<&Refusal> for Exit {
    fn from(refusal: &Refusal) -> Self {
        match refusal {
            Refusal::UnknownPeer { .. }
            | Refusal::UnknownIncident { .. }
            | Refusal::UnknownDocument { .. }
            | Refusal::UnknownMaintenance { .. }
            | Refusal::UnknownAlert { .. }
            | Refusal::NoSuchJob { .. }
            | Refusal::NoSuchOperation
            | Refusal::NoRunbook => Self::NotFound,

            Refusal::NotAllowed { .. }
            | Refusal::TokenUnknown
            | Refusal::TokenExpired { .. }
            | Refusal::TokenUsed
            | Refusal::TokenBound { .. }
            | Refusal::NameDescribed { .. }
            | Refusal::NotSigned { .. }
            | Refusal::OrderNotSigned
            | Refusal::OrderExpired { .. }
            | Refusal::LocalPolicy { .. }
            | Refusal::CoolDown { .. }
            | Refusal::BlastRadius { .. }
            | Refusal::Share { .. }
            | Refusal::Frozen { .. }
            | Refusal::Settling { .. }
            | Refusal::AwaitingEvidence { .. }
            | Refusal::PerHour { .. }
            | Refusal::MinHealthy { .. }
            | Refusal::Zone { .. }
            | Refusal::Breaker { .. }
            | Refusal::Locked { .. }
            | Refusal::Rollout { .. }
            | Refusal::RolloutStopped { .. }
            | Refusal::Reserved { .. }
            | Refusal::StillStarting { .. }
            | Refusal::OneAtATime { .. }
            | Refusal::SlowedDown { .. }
            | Refusal::HostAnswers { .. }
            | Refusal::Paused { .. }
            | Refusal::AwaitingHost { .. }
            | Refusal::NoBudget { .. }
            | Refusal::Repeated { .. }
            | Refusal::Maintenance { .. }
            | Refusal::ServiceHours { .. }
            | Refusal::Shadow { .. }
            | Refusal::AwaitingApproval { .. }
            | Refusal::NotApprover
            | Refusal::Forbidden { .. }
            | Refusal::Backoff { .. }
            | Refusal::OnceOnly { .. }
            | Refusal::Quiescing { .. }
            | Refusal::StormBrake { .. }
            | Refusal::NoStorm { .. }
            | Refusal::Needs { .. }
            | Refusal::Returning { .. }
            | Refusal::NotConfirmed { .. }
            | Refusal::NotAttested { .. } => Self::NotAllowed,

            Refusal::AlreadyFounded
            | Refusal::IdTaken { .. }
            | Refusal::NameTaken { .. }
            | Refusal::RevisionConflict { .. }
            | Refusal::TwoEpochs
            | Refusal::OldDocuments { .. }
            | Refusal::TrustRefused(_)
            | Refusal::ProposalRefused { .. }
            | Refusal::QuorumLost { .. }
            | Refusal::AlreadyOpen { .. }
            | Refusal::IncidentOver { .. }
            | Refusal::WrongState { .. }
            | Refusal::AttemptOutOfOrder { .. }
            | Refusal::AttemptUnderWay { .. }
            | Refusal::UnknownOutcome { .. }
            | Refusal::UndoFailed { .. }
            | Refusal::NothingToApprove { .. }
            | Refusal::OrderSpent
            | Refusal::JobDeclared { .. }
            | Refusal::NotMissed { .. }
            | Refusal::NotForgotten { .. }
            | Refusal::JobOfAnother { .. }
            | Refusal::OffsetMoved { .. }
            | Refusal::Claimed { .. }
            | Refusal::IsAgentless { .. }
            | Refusal::NoticeNotDue { .. } => Self::Conflict,

            Refusal::NotFounded
            | Refusal::StaleTerm { .. }
            | Refusal::TooManyAlerts { .. }
            | Refusal::TooManyJobs { .. }
            | Refusal::TooManyPartitions { .. } => Self::Unavailable,

            Refusal::InvalidDocuments { .. }
            | Refusal::NoWorker { .. }
            | Refusal::TooLate { .. }
            | Refusal::Misassigned { .. }
            | Refusal::PeerNotRunning
            | Refusal::Parameter { .. }
            | Refusal::NoSecret { .. }
            | Refusal::NoProgram { .. }
            | Refusal::BadBatch { .. }
            | Refusal::NotForSurgeons { .. }
            | Refusal::TooLarge { .. } => Self::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::types::id::{IncidentId, Name};

    #[test]
    fn exit_codes_keep_their_numbers() {
        let codes: Vec<u8> = Exit::LISTED.iter().copied().map(Exit::code).collect();
        assert_eq!(codes, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
        for &exit in Exit::LISTED {
            assert_eq!(Exit::from(exit.code()), exit);
        }
        assert_eq!(Exit::from(200), Exit::Failed);
    }

    #[test]
    fn refusal_maps_to_the_matching_exit_code() {
        let incident = IncidentId(4);
        let name = Name::parse("web-1").unwrap();
        for (refusal, code) in [
            (Refusal::UnknownIncident { incident }, 3),
            (Refusal::OrderNotSigned, 4),
            (Refusal::TokenBound { bound_to: name.clone() }, 4),
            (Refusal::NameTaken { name }, 5),
            (Refusal::RevisionConflict { base: 1, current: 2 }, 5),
            (Refusal::IncidentOver { incident }, 5),
            (Refusal::NotFounded, 6),
            (Refusal::StaleTerm { decided: 1, appended: 2 }, 6),
            (Refusal::InvalidDocuments { problem: String::new().into() }, 1),
        ] {
            assert_eq!(Exit::from(&refusal).code(), code, "{refusal}");
        }
    }
}
