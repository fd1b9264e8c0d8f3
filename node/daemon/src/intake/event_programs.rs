//! Runs programs that print events, one JSON value per line.
//!
//! `hearten.toml` names the programs and the mappings for their output. If a program ends, it is
//! started again after a wait that doubles each time. While the log doesn't accept events, the
//! output isn't read, so the program has to wait. All programs end with the agent.

use futures::StreamExt;
use node_api::forward_error::COMMAND_WITHIN;
use node_events::json_mapping::Mapping;
use node_http::{
    backend::Backend,
    known_alerts::{dated, news},
};
use process_wrap::tokio::{ChildWrapper, CommandWrap, ProcessSession};
use protocol::{record::Record, types::alert::AlertEvent};
use std::{
    process::Stdio,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::process::{ChildStdout, Command};
use tokio_util::codec::{FramedRead, LinesCodec, LinesCodecError};

const LINE_BYTES_MAX: usize = 64 << 10;

/// How many lines are processed together.
const LINES_MAX: usize = 500;

/// The shortest and the longest wait before a program is started again.
const AGAIN: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

/// How long to wait before a failed commit is tried again.
const BRING_AGAIN: Duration = Duration::from_secs(1);

/// Keeps a program running until the agent stops.
pub(crate) async fn keep(backend: Arc<dyn Backend>, mapping: Mapping) {
    let stop = backend.stop().clone();
    let mut wait = AGAIN.0;
    loop {
        let began = Instant::now();
        let ended = tokio::select! {
            ended = listen(&*backend, &mapping) => ended,
            () = stop.cancelled() => return,
        };
        // The program ran for a while, so the next wait is short again.
        wait = if began.elapsed() > AGAIN.1 { AGAIN.0 } else { wait };
        tracing::warn!(source = %mapping.name, why = %ended, again_in = ?wait, "an event program has ended and will be started again");
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            () = stop.cancelled() => return,
        }
        wait = (wait * 2).min(AGAIN.1);
    }
}

/// Runs the program once and commits its events. Returns why it ended.
async fn listen(backend: &dyn Backend, mapping: &Mapping) -> String {
    let (mut child, output) = match start(mapping) {
        Ok(started) => started,
        Err(error) => return format!("it cannot be started: {error}"),
    };
    let codec = LinesCodec::new_with_max_length(LINE_BYTES_MAX);
    let mut lines = FramedRead::new(output, codec).ready_chunks(LINES_MAX);
    while let Some(chunk) = lines.next().await {
        bring(backend, words(backend, mapping, chunk)).await;
    }
    match child.0.wait().await {
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    }
}

fn start(mapping: &Mapping) -> std::io::Result<(Program, ChildStdout)> {
    let nothing = || std::io::Error::other("it names no program");
    let (program, arguments) = mapping.run.split_first().ok_or_else(nothing)?;
    let mut command = Command::new(program);
    command.args(arguments).current_dir("/").env_clear();
    // Like all programs that the agent starts, it only gets the variables that it needs to find
    // other programs.
    for name in ["PATH", "HOME", "LANG"] {
        command.envs(std::env::var_os(name).map(|value| (name, value)));
    }
    command.stdin(Stdio::null()).stdout(Stdio::piped());
    // Its error messages appear in the agent's log.
    command.stderr(Stdio::inherit());
    let mut wrap = CommandWrap::from(command);
    wrap.wrap(ProcessSession);
    let mut child = node_system::process::priority::with_usual_priority(|| wrap.spawn())?;
    let output = child.stdout().take().ok_or_else(nothing)?;
    Ok((Program(child), output))
}

/// A running program. Dropping it kills the program and all processes that it started.
struct Program(Box<dyn ChildWrapper>);

impl Drop for Program {
    fn drop(&mut self) {
        if let Err(error) = self.0.start_kill() {
            tracing::debug!(%error, "an event program could not be killed, or has already ended");
        }
    }
}

fn words(
    backend: &dyn Backend,
    mapping: &Mapping,
    lines: Vec<Result<String, LinesCodecError>>,
) -> Vec<AlertEvent> {
    let now = backend.log_now();
    let mut words = Vec::new();
    for line in lines {
        let read = match line {
            Ok(line) if line.trim().is_empty() => continue,
            Ok(line) => mapping.words(line.as_bytes(), now).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        match read {
            Ok(read) => {
                words.extend(read.undated);
                for why in read.refused {
                    tracing::warn!(source = %mapping.name, %why, "an event was not understood");
                }
            }
            Err(why) => {
                tracing::warn!(source = %mapping.name, %why, "a line was not understood");
            }
        }
    }
    words
}

/// Commits events, and retries until the log has accepted them.
async fn bring(backend: &dyn Backend, words: Vec<AlertEvent>) {
    // Commit one at a time, because an event can depend on an earlier one about the same alert.
    for word in words {
        loop {
            if let Err(failure) = backend.need_whole_ledger().await {
                tracing::warn!(%failure, "an event has to wait");
                continue;
            }
            let new = news(backend, dated(backend, vec![word.clone()]));
            if new.is_empty() {
                break;
            }
            match backend.commit(Record::AlertEventsReceived { words: new }, COMMAND_WITHIN).await {
                Ok((position, Ok(_))) => {
                    backend.wait_applied(position).await;
                    break;
                }
                Ok((_, Err(refusal))) => {
                    tracing::warn!(%refusal, "the log refused an event; it will be sent again");
                }
                Err(error) => {
                    tracing::debug!(%error, "an event is not committed yet; it will be sent again");
                }
            }
            tokio::time::sleep(BRING_AGAIN).await;
        }
    }
}
