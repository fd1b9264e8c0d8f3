//! A pause that root has asked for on one host. It needs no key and no quorum.

use protocol_types::{id::IncidentId, time::format_span, word_enum};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A forgotten pause must not leave a host without repairs for a whole night.
pub const PAUSE_MAX: Duration = Duration::from_secs(2 * 3_600);

const REASON_BYTES_MAX: usize = 200;

word_enum! {
    /// A host has one pause of each source, so that the end of an apt run leaves a person's pause alone.
    pub enum PauseSource {
        Manual = "manual",
        Apt = "apt",
        /// A signed order, from anywhere.
        Operator = "operator",
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    pub source: PauseSource,
    /// Zero ends the pause.
    pub lasts: Duration,
    pub reason: String,
    /// The incident whose step has asked for the pause, for example by running apt. It goes on.
    pub except: Option<IncidentId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PauseError {
    #[error(
        "a pause lasts at most {}: for more, use `hearten maintenance start`",
        format_span(PAUSE_MAX)
    )]
    TooLong,
    #[error("the reason must be one line of at most {REASON_BYTES_MAX} bytes")]
    Reason,
}

impl Pause {
    /// # Errors
    /// A message that names the mistake and its fix.
    pub fn validate(&self) -> Result<(), PauseError> {
        if self.lasts > PAUSE_MAX {
            Err(PauseError::TooLong)
        } else if self.reason.len() > REASON_BYTES_MAX || self.reason.contains(char::is_control) {
            Err(PauseError::Reason)
        } else {
            Ok(())
        }
    }
}
