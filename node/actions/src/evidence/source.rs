//! Reads one source of evidence, a command or the kernel, within a time limit.

use node_system::{
    environment::Environment,
    process::{self, RunOptions},
};
use protocol::document::command::Command;
use std::{io, time::Duration};
use tokio_util::sync::CancellationToken;

/// What a source has returned, before redaction.
pub(super) struct Found {
    pub(super) is_whole: bool,
    pub(super) end: String,
    pub(super) content: String,
}

pub(super) async fn run(
    command: &Command,
    environment: &Environment,
    timeout: Duration,
    max_bytes: usize,
) -> Found {
    let options = RunOptions { output_max_bytes: max_bytes, ..RunOptions::new(timeout) };
    let ran = process::run(command, environment, options, &CancellationToken::new()).await;
    Found { is_whole: ran.end.is_success(), end: ran.end.to_string(), content: ran.output }
}

pub(super) async fn table(timeout: Duration, make: fn() -> Result<String, String>) -> Found {
    match within(timeout, move || make().map_err(io::Error::other)).await {
        Ok(content) => whole(content),
        Err(error) => failed(&error),
    }
}

pub(super) fn whole(content: String) -> Found {
    Found { is_whole: true, end: "collected".to_owned(), content }
}

pub(super) fn failed(error: &io::Error) -> Found {
    let late = error.kind() == io::ErrorKind::TimedOut;
    let end = if late { "timed out".to_owned() } else { format!("failed: {error}") };
    Found { is_whole: false, end, content: String::new() }
}

/// Reads host state on a blocking thread. If the kernel hangs, the thread is left behind and the
/// item times out.
pub(super) async fn within<T: Send + 'static>(
    timeout: Duration,
    look: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    match tokio::time::timeout(timeout, blocking(look)).await {
        Ok(found) => found,
        Err(_elapsed) => Err(io::ErrorKind::TimedOut.into()),
    }
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done,
        Err(error) => Err(io::Error::other(error)),
    }
}
