//! `hearten supervise`: runs one command of a step, whether or not the agent keeps running.
//!
//! It reads its order from standard input, so secrets are neither in its arguments nor on a disk. It
//! prints the report, and also saves it for an agent that has restarted.

use super::{
    cgroup::Cgroup,
    files::{AttemptFiles, POLL_EVERY},
    launcher, secret_files,
};
use crate::ssh;
use anyhow::Context;
use node_system::{
    account::Account,
    environment::Environment,
    process::{
        self, CommandResult, ExitReason, RunOptions,
        bounded_output::beginning,
        watchdog::{self, since_boot},
    },
    secrets::{Mask, Secrets},
};
use protocol::{
    agent::{environment::UMASK, output::Variables},
    document::{
        command::Command,
        privileges::{Privileges, StepSecrets},
    },
    ledger::record_limits::OUTPUT_BYTES_MAX,
    record::attempt_report::AttemptReport,
    types::{outcome::Outcome, time::Timestamp},
};
use rustix::fs::{FlockOperation, flock, fstat};
use serde::{Deserialize, Serialize};
use std::{
    io::{self, Write},
    time::Duration,
};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// The first line that a supervisor prints.
pub(super) const READY: &str = "ready";

/// A longer preparation shortens the time limit of the command. The mesh assumes that an attempt has
/// ended ten seconds after its time limit, and killing the command can take most of them.
const PREPARE_WITHIN: Duration = Duration::from_secs(3);

const PUBLISH_EVERY: Duration = Duration::from_millis(300);

/// It contains secrets, so it does not implement `Debug`.
#[derive(Serialize, Deserialize)]
pub struct StepOrder {
    pub files: AttemptFiles,
    pub command: Command,
    pub variables: Variables,
    /// The standard input of the command.
    pub input: String,
    pub privileges: Privileges,
    pub secrets: StepSecrets<String>,
    /// All secrets in this file are masked in the output.
    pub secrets_file: Secrets,
    /// The secrets that the step receives. They may no longer be in the file.
    pub masked: Vec<String>,
    pub timeout: Duration,
    /// The start of the attempt, in the time of the log.
    pub started_at: Timestamp,
    /// The same moment, as [`since_boot`] measures it.
    pub started_since_boot: Duration,
}

impl StepOrder {
    fn elapsed(&self) -> Duration {
        since_boot().saturating_sub(self.started_since_boot)
    }
}

/// Carries out the order on standard input.
pub fn supervise() -> anyhow::Result<()> {
    writeln!(io::stdout(), "{READY}").context("answering the agent")?;
    let order: StepOrder =
        serde_json::from_reader(io::stdin().lock()).context("reading the order")?;
    watchdog::enable();
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut terminate = signal(SignalKind::terminate()).context("listening for SIGTERM")?;
        let cancel = CancellationToken::new();
        let mut running = std::pin::pin!(run(&order, &cancel));
        let report = tokio::select! {
            report = &mut running => report,
            () = until_unwanted(&mut terminate) => {
                cancel.cancel();
                running.await
            }
        };
        deliver(&order.files, &report)?;
        // A service that the command has started would die of SIGPIPE without a reader.
        tokio::select! {
            () = process::until_pipes_are_closed() => {}
            () = cancel.cancelled() => {}
            _ = terminate.recv() => {}
        }
        Ok(())
    })
}

/// Waits for SIGTERM, or until the log file is deleted.
async fn until_unwanted(terminate: &mut Signal) {
    while !is_log_deleted() && tokio::time::timeout(POLL_EVERY, terminate.recv()).await.is_err() {}
}

fn is_log_deleted() -> bool {
    fstat(io::stderr()).is_ok_and(|log| log.st_nlink == 0)
}

fn deliver(files: &AttemptFiles, report: &AttemptReport) -> anyhow::Result<()> {
    let json = serde_json::to_string(report)?;
    if let Err(error) = writeln!(io::stdout(), "{json}") {
        tracing::debug!(%error, "the agent has stopped, and will read the saved report");
    }
    if !is_log_deleted()
        && let Err(error) = files.save(json.as_bytes())
    {
        tracing::error!(%error, "could not save the report");
    }
    flock(io::stderr(), FlockOperation::Unlock).context("unlocking the log")
}

async fn run(order: &StepOrder, cancel: &CancellationToken) -> AttemptReport {
    let mask = order.secrets_file.mask();
    let ran = prepare_and_run(order, cancel).await;
    secret_files::remove(&order.files.run);
    let started_at = ran.is_ok().then_some(order.started_at);
    let (outcome, exit_code, output) = match ran {
        Ok(ran) => judge(&order.command, ran),
        Err(why) => (Outcome::Refused, None, why),
    };
    // Reads the secrets again, because one may have changed during the step.
    let output = order.secrets_file.mask().apply(mask.apply(output));
    let output = Mask::of(order.masked.iter().map(String::as_str)).apply(output);
    let output = beginning(&output, OUTPUT_BYTES_MAX).to_owned();
    let finished_at = order.started_at.plus(order.elapsed());
    AttemptReport { outcome, exit_code, started_at, finished_at, output }
}

/// An error says why the command was not started.
async fn prepare_and_run(
    order: &StepOrder,
    cancel: &CancellationToken,
) -> Result<CommandResult, String> {
    let (run, privileges) = (&order.files.run, &order.privileges);
    let account = Account::of(privileges).await?;
    let mut variables = order.variables.clone();
    variables.extend(account.iter().flat_map(|account| account.variables.clone()));
    variables.extend(order.secrets.variables.clone());
    let owner = account.as_ref().map(|account| account.uid);
    variables.extend(secret_files::write(run, &order.secrets.files, owner)?);
    let (mut cgroup, mut launcher) = (None, Vec::new());
    if privileges.is_restricted() {
        let explain = |error: &io::Error| tracing::info!(%error, "the command gets no cgroup");
        cgroup = Cgroup::create(run).inspect_err(explain).ok();
        launcher = launcher::prepare(privileges, account, cgroup.as_ref())?;
    }
    if let Some(mask) = variables.get(UMASK) {
        let mask = u32::from_str_radix(mask, 8).map_err(|error| format!("{UMASK}: {error}"))?;
        process::replace_umask(mask);
    }
    let delay = order.elapsed().saturating_sub(PREPARE_WITHIN);
    let timeout = order.timeout.checked_sub(delay);
    let options = RunOptions {
        guarded: true,
        input: order.input.clone().into_bytes(),
        run: Some(run.clone()),
        launcher,
        ..RunOptions::new(timeout.ok_or("the time limit was over before the command could start")?)
    };
    let (environment, output) =
        (Environment::from(variables), process::shared_output(options.output_max_bytes));
    let mut ran = tokio::select! {
        ran = process::run_into(&order.command, &environment, options, cancel, output.clone()) => ran,
        never = publish(order, output) => match never {},
    };
    if cgroup.is_some_and(|cgroup| cgroup.ran_out_of_memory()) {
        add_note(&mut ran.output, "a process was killed, because the step ran out of memory");
    }
    Ok(ran)
}

/// Keeps the output so far in a file, for people who follow the step.
async fn publish(order: &StepOrder, output: process::SharedOutput) -> std::convert::Infallible {
    let (first, mut saved) = (order.secrets_file.mask(), String::new());
    let given = Mask::of(order.masked.iter().map(String::as_str));
    loop {
        tokio::time::sleep(PUBLISH_EVERY).await;
        let text = output.lock().clone().into_text();
        if text == saved {
            continue;
        }
        saved.clone_from(&text);
        let masks = [first.clone(), order.secrets_file.mask(), given.clone()];
        let files = order.files.clone();
        // A slow disk must not delay the time limit of the command.
        let saving = node_disk::blocking::run_blocking(move || {
            files.save_output(&masks.iter().fold(text, |text, mask| mask.apply_to_unfinished(text)))
        });
        if let Err(error) = saving.await.map_err(io::Error::other).flatten() {
            tracing::debug!(%error, "the output can't be followed");
        }
    }
}

/// Returns the outcome, the exit code (if any) and the output.
fn judge(command: &Command, mut ran: CommandResult) -> (Outcome, Option<i32>, String) {
    if ssh::has_lost_its_command(command, &mut ran) {
        let note = format!("the connection ended ({}), so the command may still run", ran.end);
        add_note(&mut ran.output, &note);
        return (Outcome::Unknown, None, ran.output);
    }
    let (outcome, exit_code) = match &ran.end {
        ExitReason::Exited(0) => (Outcome::Succeeded, Some(0)),
        ExitReason::Exited(code) => (Outcome::Failed, Some(*code)),
        ExitReason::Signalled(_) | ExitReason::NotStarted(_) | ExitReason::Cancelled => {
            (Outcome::Failed, None)
        }
        ExitReason::TimedOut => (Outcome::TimedOut, None),
    };
    if exit_code.is_none() {
        add_note(&mut ran.output, &ran.end.to_string());
    }
    (outcome, exit_code, ran.output)
}

fn add_note(output: &mut String, note: &str) {
    if !output.is_empty() && !output.ends_with('\n') {
        output.push('\n');
    }
    output.push_str(&format!("[{note}]"));
}
