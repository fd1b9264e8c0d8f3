//! The state that a released report only puts into words.

use crate::{
    health_report::{CheckState, STARTING},
    verdict::Verdict,
};

impl CheckState {
    /// Whether the summary says that the service is not ready yet. A command can print the same.
    pub fn is_starting(&self) -> bool {
        self.verdict == Verdict::Unknown && self.summary.starts_with(STARTING)
    }
}
