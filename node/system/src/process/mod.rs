//! Runs a command of an operator within time and output limits, and reports how it ended.
//!
//! The command runs in its own session, in the directory `/`, with umask 077 and only the variables
//! of [`Environment`]. By default, its standard input is empty, and both output streams share one
//! pipe, so that their lines stay in order.
//!
//! At the time limit, or if it is cancelled, the whole process tree gets SIGTERM and, after a grace
//! period, SIGKILL (see `tree`). If the command exits by itself, nothing is killed, because steps
//! such as `service web start` leave a service running on purpose.
//!
//! The commands of steps also get a [`watchdog`], which ends them in time even if this process is
//! killed or frozen.
//!
//! Dropping the future kills the whole tree at once, without a grace period. This blocks the thread
//! for a few milliseconds, and for one second at most.

pub mod bounded_output;
mod options;
mod output_reader;
pub mod priority;
pub mod tree;
pub mod watchdog;

pub use options::{CommandResult, ExitReason, RunOptions};
pub use output_reader::until_pipes_are_closed;

use crate::{
    environment::{Environment, inherited},
    process::{
        tree::{MARKER, Tree},
        watchdog::{Watchdog, WatchdogConfig},
    },
};
use node_disk::file_names::path_of;
use output_reader::{DRAIN, Reader};
pub use output_reader::{SharedOutput, shared_output};
use parking_lot::Mutex;
use process_wrap::tokio::{ChildWrapper, CommandWrap, ProcessSession};
use protocol::document::command::Command;
use rustix::{fs::Mode, process::Pid};
use std::{
    io,
    os::{fd::OwnedFd, unix::process::ExitStatusExt},
    process::{ExitStatus, Stdio},
    sync::{Arc, Once},
    time::{Duration, Instant},
};
use tokio::{io::AsyncWriteExt, net::unix::pipe, time};
use tokio_util::sync::CancellationToken;

/// How often to check during the grace period whether the tree has ended.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// How long to keep sending SIGKILL. A process that survives this hangs in the kernel.
const KILL_WITHIN: Duration = Duration::from_secs(5);

/// Shorter for a dropped future, because it blocks its thread.
const KILL_WITHIN_ON_DROP: Duration = Duration::from_secs(1);

/// How long to wait for the exit status of a killed command.
const REAP_WITHIN: Duration = Duration::from_secs(1);

/// Runs a command and waits until it ends.
///
/// `cancel` ends it early, in the same way as the time limit.
pub async fn run(
    command: &Command,
    environment: &Environment,
    options: RunOptions,
    cancel: &CancellationToken,
) -> CommandResult {
    let kept = shared_output(options.output_max_bytes);
    run_into(command, environment, options, cancel, kept).await
}

/// Like [`run`], for a caller that watches the output.
pub async fn run_into(
    command: &Command,
    environment: &Environment,
    options: RunOptions,
    cancel: &CancellationToken,
    kept: SharedOutput,
) -> CommandResult {
    let started = Instant::now();
    let without_process = |end| CommandResult {
        end,
        output: String::new(),
        errors: String::new(),
        flooded: false,
        leftovers: 0,
        started,
        took: started.elapsed(),
        pid: None,
        survivors: Vec::new(),
    };
    if cancel.is_cancelled() {
        return without_process(ExitReason::Cancelled);
    }
    let Running { mut child, tree, guardian, output, errors, input } =
        match start(command, environment, &options) {
            Ok(running) => running,
            Err(reason) => return without_process(ExitReason::NotStarted(reason)),
        };
    let pid = child.id();
    // Declared after the child, so that it is dropped first. The PID then still belongs to the
    // child.
    let mut guard = Guard { tree: Arc::new(Mutex::new(tree)), armed: true };
    let flooded = CancellationToken::new();
    let reader = Reader::start(output, kept, flooded.clone());
    let errors = errors
        .map(|pipe| Reader::start(pipe, shared_output(options.output_max_bytes), flooded.clone()));
    let writer = input.map(|pipe| tokio::spawn(feed(pipe, options.input)));

    let cut_short = tokio::select! {
        // If the command exits exactly at the time limit, the exit counts.
        biased;
        status = child.wait() => Err(status),
        () = cancel.cancelled() => Ok(ExitReason::Cancelled),
        () = flooded.cancelled(), if options.floods_end => Ok(ExitReason::Cancelled),
        () = time::sleep(options.timeout) => Ok(ExitReason::TimedOut),
    };
    let (mut end, (leftovers, survivors)) = match cut_short {
        Err(status) if options.kill_leftovers => {
            let ended = with_tree(&guard.tree, |tree| {
                tree.forget_root();
                tree.kill(KILL_WITHIN)
            });
            (end_of(status), ended.await.unwrap_or_default())
        }
        Err(status) => (end_of(status), (0, Vec::new())),
        Ok(end) => {
            let survivors = end_tree(&guard.tree, options.grace).await;
            // Wait for the child only now, because its PID cannot be reused before that.
            if time::timeout(REAP_WITHIN, child.wait()).await.is_err() {
                tracing::warn!(?pid, "a killed command has not ended");
            }
            (end, (0, survivors))
        }
    };
    guard.armed = false;
    if let Some(guardian) = guardian {
        guardian.dismiss();
    }
    // The watchdog ended the command while this agent was frozen.
    let is_late = options.guarded && started.elapsed() > options.timeout;
    if is_late && matches!(end, ExitReason::Signalled(_)) {
        end = ExitReason::TimedOut;
    }
    if let Some(writer) = writer {
        writer.abort();
    }
    let output = reader.finish().await;
    let errors = match errors {
        Some(reader) => reader.finish().await,
        None => String::new(),
    };
    let flooded = flooded.is_cancelled();
    let took = started.elapsed();
    CommandResult { end, output, errors, flooded, leftovers, started, took, pid, survivors }
}

/// Writes the command's input. The command may exit or close its input before it has read
/// everything.
async fn feed(mut pipe: pipe::Sender, input: Vec<u8>) {
    if let Err(error) = pipe.write_all(&input).await {
        tracing::debug!(%error, "a command did not read all of its input");
    }
}

struct Running {
    child: Box<dyn ChildWrapper>,
    tree: Tree,
    guardian: Option<Watchdog>,
    output: pipe::Receiver,
    errors: Option<pipe::Receiver>,
    input: Option<pipe::Sender>,
}

fn start(
    command: &Command,
    environment: &Environment,
    options: &RunOptions,
) -> Result<Running, String> {
    set_umask();
    let argv = [options.launcher.clone(), environment.expand(command)?].concat();
    let (program, arguments) = argv.split_first().ok_or("the command is empty")?;
    let run = options.run.clone().unwrap_or_else(|| format!("{:032x}", rand::random::<u128>()));
    let plain = |error: io::Error| error.to_string();
    let (reader, writer) = io::pipe().map_err(plain)?;
    let pipe = pipe::Receiver::from_owned_fd(OwnedFd::from(reader)).map_err(plain)?;
    let (errors, second) = if options.apart {
        let (reader, second) = io::pipe().map_err(plain)?;
        (Some(pipe::Receiver::from_owned_fd(OwnedFd::from(reader)).map_err(plain)?), second)
    } else {
        (None, writer.try_clone().map_err(plain)?)
    };
    let (stdin, input) = if options.input.is_empty() {
        (Stdio::null(), None)
    } else {
        let (theirs, ours) = io::pipe().map_err(plain)?;
        let ours = pipe::Sender::from_owned_fd(OwnedFd::from(ours)).map_err(plain)?;
        (Stdio::from(theirs), Some(ours))
    };
    let old_variables = environment.old_variables(command);
    let mut wrapped = CommandWrap::with_new(program, |command| {
        command
            .args(arguments.iter().map(|it| path_of(it)))
            .env_clear()
            .envs(inherited())
            .envs(environment.variables())
            .envs(old_variables.iter().cloned())
            .env(MARKER, &run)
            .current_dir("/")
            .stdin(stdin)
            .stdout(writer)
            .stderr(second);
    });
    let mut guardian = guardian(&run, options)?;
    let spawned = priority::with_usual_priority(|| wrapped.wrap(ProcessSession).spawn());
    let child = match spawned {
        // The `wait` of the wrapper would wait for the whole process group, including services that
        // keep running.
        Ok(child) => child.into_inner(),
        Err(error) => {
            if let Some(guardian) = guardian {
                guardian.dismiss();
            }
            return Err(why_not_started(program, &error));
        }
    };
    // `wrapped` holds our copies of the write ends. While they are open, the reader gets no end of
    // file.
    drop(wrapped);
    let pid = child.id().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
    let pid = pid.ok_or("it ended before it had a process id")?;
    let tree = Tree::new(pid, &run);
    if let (Some(guardian), Some((pid, started))) = (&mut guardian, tree.root()) {
        guardian.tell(pid, started);
    }
    Ok(Running { child, tree, guardian, output: pipe, errors, input })
}

/// Starts the watchdog of a command, if the command needs one. It starts before the command, so
/// that the command is never without it.
fn guardian(run: &str, options: &RunOptions) -> Result<Option<Watchdog>, String> {
    if !options.guarded {
        return Ok(None);
    }
    let within = options.timeout.saturating_add(options.grace);
    let charge =
        WatchdogConfig { run: run.to_owned(), within, leftovers_end: options.kill_leftovers };
    Watchdog::start(&charge).map_err(|error| {
        format!("the watchdog that enforces its time limit could not be started: {error}")
    })
}

/// Files that commands create are private to their owner. The umask applies to the whole agent, so
/// the agent sets the mode of shared files explicitly.
fn set_umask() {
    UMASK_IS_SET.call_once(|| {
        rustix::process::umask(Mode::from_raw_mode(0o077));
    });
}

static UMASK_IS_SET: Once = Once::new();

/// Sets another umask for this process and its commands. Only a supervisor may do that.
pub fn replace_umask(mask: u32) {
    set_umask();
    rustix::process::umask(Mode::from_raw_mode(mask));
}

fn why_not_started(program: &str, error: &io::Error) -> String {
    // Operators cause mainly these two kinds of errors, so they get their own messages.
    if error.kind() == io::ErrorKind::NotFound {
        format!("{program}: no such program (or the interpreter of its first line is missing)")
    } else if error.kind() == io::ErrorKind::PermissionDenied {
        format!("{program}: not executable by this agent's user")
    } else {
        format!("{program}: {error}")
    }
}

fn end_of(status: io::Result<ExitStatus>) -> ExitReason {
    match status {
        Ok(status) => match (status.code(), status.signal()) {
            (Some(code), _) => ExitReason::Exited(code),
            (None, Some(signal)) => ExitReason::Signalled(signal),
            (None, None) => unreachable!("a process that ended has a code or a signal"),
        },
        // This happens only if something else reaped the process. Its exit code is unknown, so
        // report 255, which is a failure.
        Err(error) => {
            tracing::error!(%error, "a command's exit status could not be read");
            ExitReason::Exited(255)
        }
    }
}

/// Sends SIGTERM to the whole tree and, after the grace period, SIGKILL to the processes that are
/// left.
async fn end_tree(tree: &Arc<Mutex<Tree>>, grace: Duration) -> Vec<i32> {
    let deadline = Instant::now() + grace;
    let mut left = with_tree(tree, Tree::terminate).await;
    while left.as_ref().is_some_and(|left| !left.is_empty()) && Instant::now() < deadline {
        time::sleep(LOOK_EVERY).await;
        left = with_tree(tree, Tree::alive).await;
    }
    with_tree(tree, |tree| tree.kill(KILL_WITHIN).1).await.unwrap_or_default()
}

/// Works on the tree on a blocking thread. Returns `None` if the runtime is shutting down.
async fn with_tree<T: Send + 'static>(
    tree: &Arc<Mutex<Tree>>,
    work: impl FnOnce(&mut Tree) -> T + Send + 'static,
) -> Option<T> {
    let tree = Arc::clone(tree);
    let task = tokio::task::spawn_blocking(move || work(&mut tree.lock()));
    task.await.ok()
}

/// Kills the tree when the future that runs the command is dropped.
struct Guard {
    tree: Arc<Mutex<Tree>>,
    armed: bool,
}

impl Drop for Guard {
    fn drop(&mut self) {
        if self.armed {
            let mut tree = self.tree.lock();
            let (_, survivors) = tree.kill(KILL_WITHIN_ON_DROP);
            if !survivors.is_empty() {
                tracing::warn!(?survivors, "processes of a dropped command are still running");
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
