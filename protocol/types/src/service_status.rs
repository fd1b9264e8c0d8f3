//! The state of a service or a site, as people and other hosts see it.

use crate::{verdict::Verdict, word_enum};

word_enum! {
    /// Sent in health reports: add variants only at the end.
    pub enum ServiceStatus {
        Serving = "serving",
        Starting = "starting",
        /// Someone has stopped, disabled, masked or paused it.
        Stopped = "stopped",
        Crashed = "crashed",
        /// It has ended, and is not known to have crashed. Most often, someone's start has failed.
        CannotStart = "cannot-start",
        Looping = "looping",
        Frozen = "frozen",
        /// It works, but doesn't answer in time.
        Busy = "busy",
        AnswersWrongly = "answers-wrongly",
        /// It has failed, but it is a job, forbids a restart, or has another manager.
        NotOurs = "not-ours",
    }
}

impl ServiceStatus {
    /// Whether a step could undo the work of a person or of another manager.
    pub const fn is_left_to_others(self) -> bool {
        matches!(self, Self::Stopped | Self::NotOurs)
    }

    pub const fn fails_while_it_runs(self) -> bool {
        matches!(self, Self::Frozen | Self::Busy | Self::AnswersWrongly)
    }

    /// The verdict of a check that finds its service in this state.
    pub const fn verdict(self) -> Verdict {
        match self {
            Self::Serving => Verdict::Pass,
            Self::Starting => Verdict::Unknown,
            Self::Stopped => Verdict::Warn,
            Self::Crashed
            | Self::CannotStart
            | Self::Looping
            | Self::Frozen
            | Self::Busy
            | Self::AnswersWrongly
            | Self::NotOurs => Verdict::Fail,
        }
    }
}
