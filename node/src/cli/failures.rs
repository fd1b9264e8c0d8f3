//! Turns errors into what a command reports.

use node_api::{Exit, Failure};
use node_setup::SetupError;

/// Converts an error of the agent into a message and an exit code.
pub(super) fn failure(error: anyhow::Error) -> Failure {
    match error.downcast::<Failure>() {
        Ok(failure) => failure,
        Err(error) => match error.downcast::<SetupError>() {
            Ok(error) => error.into(),
            Err(error) => Failure::new(Exit::Failed, format!("{error:#}")),
        },
    }
}
