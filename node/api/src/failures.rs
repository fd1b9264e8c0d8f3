//! The exit codes for the errors of other crates.

use crate::{Exit, Failure};
use node_actions::evidence::error::EvidenceError;
use node_net::JoinError;
use node_setup::SetupError;

impl From<SetupError> for Failure {
    fn from(error: SetupError) -> Self {
        let exit = match &error {
            SetupError::AlreadyAPeer { .. }
            | SetupError::Gone { .. }
            | SetupError::InUse { .. } => Exit::Conflict,
            SetupError::NotAPeer { .. } => Exit::NotFound,
            SetupError::NoAddress | SetupError::BadAddress { .. } => Exit::Usage,
            SetupError::NoOperatorKey { .. }
            | SetupError::NotAKey { .. }
            | SetupError::KeyUnusable { .. }
            | SetupError::Unanswered(JoinError::AnotherMesh { .. }) => Exit::NotAllowed,
            SetupError::Refused(refusal) => Exit::from(refusal),
            SetupError::Unavailable(_)
            | SetupError::Unanswered(JoinError::NoAddress | JoinError::Nobody { .. }) => {
                Exit::Unavailable
            }
            SetupError::File { source, .. }
                if source.kind() == std::io::ErrorKind::PermissionDenied =>
            {
                Exit::NotAllowed
            }
            SetupError::File { .. }
            | SetupError::Damaged { .. }
            | SetupError::Config { .. }
            | SetupError::OtherFormat { .. }
            | SetupError::Identity(_) => Exit::Failed,
        };
        Self::new(exit, error.to_string())
    }
}

impl From<EvidenceError> for Failure {
    fn from(error: EvidenceError) -> Self {
        Self::new(Exit::Failed, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::types::refusal::Refusal;

    #[test]
    fn setup_error_determines_the_exit_code() {
        let path = std::path::PathBuf::from("/data");
        for (error, code) in [
            (SetupError::AlreadyAPeer { path: path.clone() }, 5),
            (SetupError::InUse { path: path.clone(), pid: "7".to_owned() }, 5),
            (SetupError::OtherFormat { path: path.clone(), found: 2, known: 1 }, 1),
            (SetupError::NoOperatorKey { path: path.clone() }, 4),
            (SetupError::NotAKey { path }, 4),
            (SetupError::Refused(Refusal::TokenUsed), 4),
            (SetupError::Unavailable("no leader".to_owned()), 6),
            (SetupError::Unanswered(JoinError::NoAddress), 6),
            (SetupError::NoAddress, 2),
        ] {
            let text = error.to_string();
            assert_eq!(Failure::from(error).exit_code.code(), code, "{text}");
        }
    }
}
