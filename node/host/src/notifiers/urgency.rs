//! How much attention a message asks for. Each channel turns it into its own priority.

use protocol::{agent::Notification, document::Severity};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Urgency {
    Critical,
    Warning,
    Info,
    /// No one has to act, as at the end of an incident.
    None,
    /// A risk that is not near, or the weekly letter.
    Lowest,
}

impl Urgency {
    pub(super) fn of(message: &Notification) -> Self {
        let is = |severity: Severity| {
            message.facts.get("severity").is_some_and(|word| word == severity.as_str())
        };
        if message.incident.0 == 0 && !message.news.is_call() && is(Severity::Info) {
            Self::Lowest
        } else if !message.news.is_call() {
            Self::None
        } else if is(Severity::Warning) {
            Self::Warning
        } else if is(Severity::Info) {
            Self::Info
        } else {
            Self::Critical
        }
    }

    pub(super) const fn is_silent(self) -> bool {
        matches!(self, Self::Info | Self::None | Self::Lowest)
    }

    /// A notifier with another priority than the default has chosen it for all problems.
    pub(super) const fn in_ntfy(self, priority: u32) -> u32 {
        match (self, priority) {
            (Self::None, _) | (Self::Warning, 4) => 3,
            (Self::Info, 4) => 2,
            (Self::Lowest, _) => 1,
            _ => priority,
        }
    }
}
