//! The `command` check: runs a program that reports like a monitoring plugin (Nagios, Icinga), with
//! exit codes, long output and performance data.

use crate::checks::result::{CheckRun, timed_out};
use node_system::{
    environment::Environment,
    process::{self, ExitReason, RunOptions},
    secrets::Mask,
};
use protocol::{
    document::{command::Command, host_probes::ExitCodes},
    types::{perfdata::PluginOutput, verdict::Verdict},
};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Limit for reading the program's output. It is higher than the limit for storing it, because the
/// performance data is at the end.
const PRINTED_MAX_BYTES: usize = 64 << 10;

pub(super) async fn run(
    command: &Command,
    codes: ExitCodes,
    environment: &Environment,
    timeout: Duration,
    mask: &Mask,
) -> CheckRun {
    let options =
        RunOptions { output_max_bytes: PRINTED_MAX_BYTES, apart: true, ..RunOptions::new(timeout) };
    let ran = process::run(command, environment, options, &CancellationToken::new()).await;
    // A short secret must not change the numbers.
    let data = PluginOutput::parse(&ran.output).data;
    let (output, errors) = (mask.apply(ran.output), mask.apply(ran.errors));
    let printed = PluginOutput::parse(&output);
    let first_line = || {
        let errors = errors.lines().map(str::trim).find(|line| !line.is_empty());
        match (printed.summary.as_str(), errors) {
            ("", Some(error)) => error.to_owned(),
            ("", None) => ran.end.to_string(),
            (summary, _) => summary.to_owned(),
        }
    };
    let (verdict, summary) = match &ran.end {
        ExitReason::Exited(code) if *code != 0 && codes == ExitCodes::Plain => {
            (Verdict::Fail, first_line())
        }
        ExitReason::Exited(code) => (Verdict::from_exit_code(*code), first_line()),
        ExitReason::TimedOut => (Verdict::Fail, timed_out(timeout)),
        ExitReason::Signalled(_) | ExitReason::NotStarted(_) | ExitReason::Cancelled => {
            (Verdict::Unknown, ran.end.to_string())
        }
    };
    CheckRun {
        output,
        errors,
        long: printed.long,
        data,
        command: environment.expand(command).unwrap_or_default(),
        end: Some(ran.end),
        ..CheckRun::new(verdict, summary)
    }
}
