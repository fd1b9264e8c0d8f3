//! The ways in which a request to systemd can fail.

use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SystemdError {
    #[error("this host is not run by systemd")]
    Absent,
    #[error("systemd can't be reached: {0}")]
    Unreachable(String),
    #[error("the connection to systemd was lost")]
    Lost,
    #[error("systemd did not answer within {0:?}")]
    Late(Duration),
    /// In systemd's own words.
    #[error("{0}")]
    Refused(String),
    #[error("the answer of systemd can't be read: {0}")]
    Malformed(String),
    #[error("the job for {unit} has ended with \"{result}\"")]
    JobFailed { unit: String, result: String },
}

impl From<serde_json::Error> for SystemdError {
    fn from(error: serde_json::Error) -> Self {
        Self::Malformed(error.to_string())
    }
}

impl From<zbus::Error> for SystemdError {
    fn from(error: zbus::Error) -> Self {
        Self::Malformed(error.to_string())
    }
}

impl From<std::io::Error> for SystemdError {
    fn from(error: std::io::Error) -> Self {
        Self::Unreachable(error.to_string())
    }
}

/// For the summary of a check.
impl From<SystemdError> for String {
    fn from(error: SystemdError) -> Self {
        error.to_string()
    }
}
