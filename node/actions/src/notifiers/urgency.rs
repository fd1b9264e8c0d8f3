//! How much attention a message asks for. Each channel turns it into its own priority.

use protocol::{agent::Notification, document::Severity};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Urgency {
    Critical,
    Warning,
    Info,
    /// The end of a problem that has made a sound.
    None,
    /// What Hearten has done by itself, or the end of a problem that has made no sound.
    Note,
    /// A risk that is not near, or the weekly letter.
    Lowest,
}

impl Urgency {
    pub(super) fn of(message: &Notification) -> Self {
        let is = |severity: Severity| {
            message.facts.get("severity").is_some_and(|word| word == severity.as_str())
        };
        let is_note = message.incident.0 == 0 && !message.news.is_call();
        // Other notes are warnings too, but they report what was done.
        let is_risk = is_note && message.facts.get("check").is_some_and(|about| about == "risk");
        if is_note && is(Severity::Info) {
            Self::Lowest
        } else if !message.news.is_call() && !is_risk {
            if message.news.is_end() && !is(Severity::Info) { Self::None } else { Self::Note }
        } else if is(Severity::Warning) {
            Self::Warning
        } else if is(Severity::Info) {
            Self::Info
        } else {
            Self::Critical
        }
    }

    pub(super) const fn is_silent(self) -> bool {
        matches!(self, Self::Info | Self::None | Self::Note | Self::Lowest)
    }

    /// A notifier with another priority than the default has chosen it for all problems.
    pub(super) const fn in_ntfy(self, priority: u32) -> u32 {
        match (self, priority) {
            (Self::None, _) | (Self::Warning, 4) => 3,
            (Self::Info, 4) | (Self::Note, _) => 2,
            (Self::Lowest, _) => 1,
            _ => priority,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notifiers::test_message;
    use protocol::{ledger::incident::NotificationKind, types::id::Name};

    #[test]
    fn only_a_near_risk_makes_a_sound_without_an_incident() {
        for (incident, about, severity, expected) in [
            (0, "risk", "warning", Urgency::Warning),
            (0, "risk", "info", Urgency::Lowest),
            (0, "letter", "info", Urgency::Lowest),
            (0, "undo", "warning", Urgency::Note),
            (7, "risk", "warning", Urgency::Note),
        ] {
            let name = Name::parse("ops").unwrap();
            let mut message = test_message(name.clone(), name, "web-1", 7);
            (message.incident.0, message.news) = (incident, NotificationKind::Recurring);
            let facts = [("check", about), ("severity", severity)];
            message.facts.extend(facts.map(|(key, value)| (key.to_owned(), value.to_owned())));
            assert_eq!(Urgency::of(&message), expected, "{about} {severity}");
        }
    }
}
