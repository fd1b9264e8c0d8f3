//! The one answer to "does it work?". Pages, commands, metrics and percentages only show it.

use crate::{report::CheckDetails, service_status::ServiceStatus, verdict::Verdict};

/// The worst comes last. A service has the worst health of its checks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServiceHealth {
    /// Nothing fails, but nothing shows that it works. Any other result says more.
    Unproven,
    Works,
    #[default]
    Unknown,
    Starting,
    /// Its latest probe has failed, and further ones have to confirm that.
    Confirming,
    Stopped,
    /// The neighbors of its host can't reach that.
    Unreachable,
    Down,
}

impl ServiceHealth {
    /// For a run that has just ended, and for the report of a host that is up.
    pub const fn of(verdict: Verdict, details: &CheckDetails) -> Self {
        match (details.status, verdict) {
            (Some(ServiceStatus::Stopped), _) => Self::Stopped,
            (_, Verdict::Pass | Verdict::Warn | Verdict::Unknown) if details.is_confirming => {
                Self::Confirming
            }
            _ if details.is_starting => Self::Starting,
            (Some(status), _) => match (status.verdict(), verdict) {
                (Verdict::Fail, _) => Self::Down,
                (Verdict::Unknown, _) => Self::Starting,
                (Verdict::Pass | Verdict::Warn, Verdict::Unknown) => Self::Unknown,
                (Verdict::Pass | Verdict::Warn, _) => Self::Works,
            },
            (None, Verdict::Fail) => Self::Down,
            (None, Verdict::Unknown) => Self::Unknown,
            (None, _) if details.is_absent => Self::Unproven,
            (None, Verdict::Pass | Verdict::Warn) => Self::Works,
        }
    }

    /// Whether a result is evidence of health, as an all-clear and an undo need it.
    pub fn is_proven_by(verdict: Verdict, details: &CheckDetails) -> bool {
        verdict == Verdict::Pass && !details.is_absent && Self::of(verdict, details) == Self::Works
    }

    /// The color in which people see it.
    pub const fn verdict(self) -> Verdict {
        match self {
            Self::Works => Verdict::Pass,
            Self::Unproven | Self::Unknown | Self::Starting | Self::Confirming => Verdict::Unknown,
            Self::Stopped => Verdict::Warn,
            Self::Unreachable | Self::Down => Verdict::Fail,
        }
    }

    /// How the time after a run counts in the history. A service can work, and still pass a threshold of its check.
    pub const fn in_history(verdict: Verdict, details: &CheckDetails) -> Verdict {
        match Self::of(verdict, details) {
            Self::Works => verdict,
            Self::Unproven | Self::Unknown | Self::Starting => Verdict::Unknown,
            Self::Confirming | Self::Stopped | Self::Unreachable | Self::Down => Verdict::Fail,
        }
    }
}
