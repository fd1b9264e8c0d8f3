//! The two processes that start before the command of a step: its supervisor and its watchdog.
//!
//! The description of all commands takes milliseconds to build. A repair would wait for that, so
//! these two are recognized first.

use super::{arguments::GuardOptions, failures::failure, format};
use clap::Parser;
use node_actions::steps::supervisor;
use node_api::{Exit, Failure};
use node_daemon::logging::{self, LogFormat};
use node_system::process::watchdog::{self, Guarded, WatchdogConfig};
use std::{env::args_os, time::Duration};

#[derive(Parser)]
enum StepProcess {
    Supervise,
    Guard(GuardOptions),
}

/// Returns `None` for any other command line.
pub(super) fn run_if_named() -> Option<Result<(), Failure>> {
    Some(match StepProcess::try_parse_from(args_os()).ok()? {
        StepProcess::Supervise => supervise(),
        StepProcess::Guard(options) => guard(options),
    })
}

pub(super) fn supervise() -> Result<(), Failure> {
    logging::start(LogFormat::Text).and_then(|()| supervisor::supervise()).map_err(failure)
}

/// Runs the watchdog of one command. The agent that started the command holds the other end of
/// standard input.
pub(super) fn guard(options: GuardOptions) -> Result<(), Failure> {
    let GuardOptions { run, millis, leftovers_end } = options;
    let charge = WatchdogConfig { run, within: Duration::from_millis(millis), leftovers_end };
    let guarded = watchdog::guard(&charge, std::io::stdin());
    let guarded =
        guarded.map_err(|error| Failure::new(Exit::Failed, format!("the watchdog: {error}")))?;
    if let Guarded::Ended { gone, processes, survivors } = guarded {
        let why = if gone { "its parent process is gone" } else { "its time is over" };
        let left = if survivors.is_empty() {
            String::new()
        } else {
            format!("; these processes are stuck in the kernel: {survivors:?}")
        };
        format::message(&format!(
            "ended the command of a step ({processes} processes): {why}{left}"
        ));
    }
    Ok(())
}
