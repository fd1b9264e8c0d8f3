//! The circumstances of one look, which all its parts share.

use crate::Changes;
use node_system::{HostError, HostResult, facts::Facts, secrets::Mask};

/// Whether programs may run, and what their output must not show.
#[derive(Debug, Clone)]
pub struct TestPolicy {
    pub may_run: bool,
    pub mask: Mask,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    Routine,
    /// Someone waits for the answer, so nothing may be old.
    Asked,
    /// The service is not in the record, so its passwords are not known.
    Discovery,
}

pub(super) struct Look<'a> {
    pub(super) changes: &'a Changes,
    pub(super) facts: &'a Facts,
    pub(super) policy: &'a TestPolicy,
    pub(super) occasion: Occasion,
}

pub(super) fn command_line(words: &[&str]) -> String {
    shlex::try_join(words.iter().copied()).unwrap_or_default()
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> HostResult<T> {
    node_disk::blocking::run_blocking(work).await.map_err(HostError::from)
}
