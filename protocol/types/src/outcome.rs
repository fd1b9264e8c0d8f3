//! The outcome of an attempt, and which part of a step it ran.

use crate::word_enum;

word_enum! {
    /// The part of a step that an attempt runs.
    pub enum Part {
        Act = "act",
        Verify = "verify",
        Undo = "undo",
    }
}

word_enum! {
    pub enum Outcome {
        /// Exit code 0 within the time limit.
        Succeeded = "succeeded",
        /// Another exit code, a signal, or the program could not be started.
        Failed = "failed",
        /// The program was still running at its time limit and was killed.
        TimedOut = "timed-out",
        /// The worker refused to start it. The output contains the rule.
        Refused = "refused",
        /// It is not known whether it ran to its end.
        Unknown = "unknown",
        /// The step has looked at the service, and has decided to change nothing.
        Declined = "declined",
    }
}

impl Outcome {
    /// What the outcome means for a runbook: after a declined step, it goes on as after a failed one.
    #[must_use]
    pub const fn for_runbook(self) -> Self {
        if let Self::Declined = self { Self::Failed } else { self }
    }
}
