//! The outputs of the watcher. Each text follows the name of the service or the site.

use protocol_types::{service_status::ServiceStatus, verdict::Verdict};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Health {
    Works(String),
    /// Planned work may explain it, or a recovery is not proven yet.
    Waits(String),
    /// Its visitors fail, but that may still be a restart or a deploy.
    Confirming(String),
    Fails(Fault),
    /// Nothing fails, but nothing shows that it works.
    Absent(String),
    Unclear(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    pub text: String,
    pub effect: Effect,
}

/// The effect decides which repair can fit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Effect {
    /// The processes are well, but clients get errors.
    #[default]
    Errors,
    /// The same, while a site still shows its first page.
    SomeErrors,
    Timeouts,
    /// A process or a port is gone.
    Loss,
    Suspended,
    /// Connections wait in its queue.
    Stuck,
    /// A daemon that works by the clock no longer wakes up.
    Asleep,
    /// The first page of a site is whole, and only other pages have errors.
    SideErrors,
}

impl Effect {
    /// Whether a restart could help.
    pub const fn is_of_processes(self) -> bool {
        !matches!(self, Self::Errors | Self::SomeErrors | Self::SideErrors | Self::Timeouts)
    }

    pub const fn hangs(self) -> bool {
        matches!(self, Self::Timeouts | Self::Stuck)
    }
}

impl Health {
    pub fn text(&self) -> &str {
        let (Self::Works(text)
        | Self::Waits(text)
        | Self::Confirming(text)
        | Self::Fails(Fault { text, .. })
        | Self::Absent(text)
        | Self::Unclear(text)) = self;
        text
    }

    pub const fn effect(&self) -> Option<Effect> {
        if let Self::Fails(fault) = self { Some(fault.effect) } else { None }
    }

    /// Whether nothing may be repaired or reported yet.
    pub const fn waits(&self) -> bool {
        matches!(self, Self::Waits(_) | Self::Confirming(_))
    }

    pub const fn verdict(&self) -> Verdict {
        match self {
            Self::Works(_) | Self::Absent(_) => Verdict::Pass,
            Self::Waits(_) | Self::Confirming(_) | Self::Unclear(_) => Verdict::Unknown,
            Self::Fails(_) => Verdict::Fail,
        }
    }

    pub const fn status(&self) -> Option<ServiceStatus> {
        match self {
            Self::Works(_) => Some(ServiceStatus::Serving),
            Self::Waits(_) | Self::Confirming(_) => Some(ServiceStatus::Starting),
            Self::Fails(_) => Some(ServiceStatus::AnswersWrongly),
            Self::Absent(_) | Self::Unclear(_) => None,
        }
    }
}
