//! Plugins: executables in any language that find, analyze and repair problems.
//!
//! A plugin reads one JSON object on standard input and writes JSON lines to standard output. Its
//! standard error is for people. Hearten decides when a plugin runs, enforces the time limit on its
//! whole process tree, and keeps the evidence.
//!
//! Plugins are not trusted. Whatever a plugin prints and however it ends, each failure has its own
//! message, and a partial answer is never used.
//!
//! - `input`: what a plugin reads.
//! - [`output`]: what it answers.
//! - [`phase_results`]: its answers in earlier phases.
//! - This file runs a phase.

mod error;
mod input;
pub mod output;
pub mod phase;
pub mod phase_results;

use crate::{
    checks::{result::CheckRun, tools::Tools},
    plugins::phase::{PRINTED_MAX_BYTES, Phase},
};
use node_system::{
    environment::Environment,
    process::{self, ExitReason, RunOptions, bounded_output::beginning},
    secrets::Mask,
};
pub use output::{Answer, Evidence};
use protocol::{
    document::{Check, command::Command, spec::PluginSpec},
    types::verdict::Verdict,
};
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// Limit for the output that is kept for people to read.
const SHOWN_MAX_BYTES: usize = 4096;

#[derive(Debug)]
pub struct PhaseRun {
    /// The parsed answer, or the reason why there is none.
    pub answer: Result<Answer, String>,
    pub end: ExitReason,
    pub output: String,
    /// Standard error.
    pub errors: String,
    /// How many leftover processes were ended.
    pub leftovers: usize,
    /// How many of its processes could not be ended.
    pub survivors: usize,
    pub took: Duration,
}

/// Runs one phase of a check's plugin, within a time limit.
///
/// The answer is stored in `Tools::plugins` for later phases. Processes that a scan or an analysis
/// leaves running are ended. The heal phase may leave a service running.
///
/// Masks the output before it is cut or quoted. The answer stays unchanged, for later phases.
pub async fn run_phase(
    phase: Phase,
    (check, probe): (&Check, &PluginSpec),
    environment: &Environment,
    tools: &Tools,
    timeout: Duration,
    cancel: &CancellationToken,
    mask: &Mask,
) -> PhaseRun {
    let started = Instant::now();
    let command = Command::Argv(probe.argv.clone());
    let argv = environment.expand(&command);
    if let Err(reason) = argv.and_then(|argv| error::preflight(&argv)) {
        let end = ExitReason::NotStarted(reason);
        return PhaseRun {
            answer: Err(end.to_string()),
            end,
            output: String::new(),
            errors: String::new(),
            leftovers: 0,
            survivors: 0,
            took: started.elapsed(),
        };
    }
    let input = input::of(phase, check, probe, tools).await;
    let options = RunOptions {
        output_max_bytes: 2 * PRINTED_MAX_BYTES,
        guarded: phase == Phase::Heal,
        input,
        apart: true,
        floods_end: true,
        kill_leftovers: phase != Phase::Heal,
        launcher: umask_launcher(environment).filter(|_| phase == Phase::Heal).unwrap_or_default(),
        ..RunOptions::new(timeout)
    };
    let mut ran = process::run(&command, environment, options, cancel).await;
    ran.errors = mask.apply(ran.errors);
    let shown = mask.apply(ran.output.clone());
    let answer = match error::of(&ran, timeout) {
        Some(fault) => Err(fault),
        // An error quotes the beginning of a line.
        None => {
            Answer::parse(&ran.output).map_err(|why| Answer::parse(&shown).err().unwrap_or(why))
        }
    };
    match &answer {
        Ok(answer) => tools.plugins.remember(&check.name, phase, answer),
        Err(_) if phase == Phase::Scan => tools.plugins.forget(&check.name),
        Err(_) => {}
    }
    // All that an analysis prints is evidence.
    let kept_bytes = if phase == Phase::Analyse { usize::MAX } else { SHOWN_MAX_BYTES };
    PhaseRun {
        answer,
        end: ran.end,
        output: beginning(&shown, kept_bytes).to_owned(),
        errors: beginning(&ran.errors, kept_bytes).to_owned(),
        leftovers: ran.leftovers,
        survivors: ran.survivors.len(),
        took: started.elapsed(),
    }
}

/// Runs a check whose probe is a plugin.
pub(super) async fn scan(
    check: &Check,
    probe: &PluginSpec,
    environment: &Environment,
    tools: &Tools,
    mask: &Mask,
) -> CheckRun {
    let cancel = CancellationToken::new();
    let subject = (check, probe);
    let run =
        run_phase(Phase::Scan, subject, environment, tools, check.timeout, &cancel, mask).await;
    let (verdict, mut summary, findings) = match run.answer {
        Ok(answer) => (answer.verdict(), answer.summary(), answer.findings),
        // A timeout is a failure, as for every other probe.
        Err(why) if run.end == ExitReason::TimedOut => (Verdict::Fail, why, Vec::new()),
        Err(why) => (Verdict::Unknown, why, Vec::new()),
    };
    for (count, what) in [
        (run.leftovers, "it left running and that were ended"),
        (run.survivors, "could not be ended"),
    ] {
        if count > 0 {
            summary = format!("{summary} [processes that {what}: {count}]");
        }
    }
    CheckRun {
        output: run.output,
        errors: run.errors,
        findings,
        command: environment.expand(&Command::Argv(probe.argv.clone())).unwrap_or_default(),
        end: Some(run.end),
        ..CheckRun::new(verdict, summary)
    }
}

/// The agent can't change its own umask for one command.
fn umask_launcher(environment: &Environment) -> Option<Vec<String>> {
    let mask = environment.get(protocol::agent::environment::UMASK)?;
    Some(["/bin/sh", "-c", "umask \"$0\" && exec \"$@\"", mask].map(str::to_owned).into())
}

#[cfg(test)]
mod tests;
