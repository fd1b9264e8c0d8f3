//! Runs the additional phases of plugins: healing as a runbook step, and analysis as evidence.

use crate::context::Daemon;
use node_probes::plugins::{Answer, PhaseRun, phase::Phase, run_phase};
use node_system::{environment::Environment, process::ExitReason};
use protocol::{
    document::{Check, Probe, spec::PluginSpec},
    ledger::incident::ANALYSIS_MAX,
    types::{id::Name, outcome::Outcome},
};
use std::time::{Duration, Instant};

/// The outcome, exit code (if any) and output of an attempt.
type Ended = (Outcome, Option<i32>, String);

/// Runs the heal phase of a check's plugin, within the step's time limit.
///
/// The plugin receives its earlier answers. If they are missing, for example after a restart of the
/// agent, the earlier phases run first.
pub(crate) async fn heal(
    daemon: &Daemon,
    check: &Check,
    environment: &Environment,
    timeout: Duration,
) -> Ended {
    let Probe::Plugin(probe) = &check.probe else {
        let text =
            format!("check \"{}\" has no heal phase, because it is not a plugin", check.name);
        return (Outcome::Refused, None, text);
    };
    let ends_at = Instant::now() + timeout;
    for phase in [Phase::Scan, Phase::Analyse] {
        let left = ends_at.saturating_duration_since(Instant::now());
        if daemon.host.plugins.answer(&check.name, phase).is_none() {
            let before = run(daemon, phase, (check, probe), environment, left).await;
            if let Err(fault) = before.answer {
                return ended(&before.end, format!("{}: {fault}\n", phase.as_str()));
            }
        }
    }
    let message =
        [Phase::Analyse, Phase::Scan].map(|phase| daemon.host.plugins.answer(&check.name, phase));
    if message.into_iter().flatten().find_map(|answer| answer.wants_heal) == Some(false) {
        let text = "the plugin says that healing would not help".to_owned();
        return (Outcome::Failed, None, text);
    }
    let left = ends_at.saturating_duration_since(Instant::now());
    let healed = run(daemon, Phase::Heal, (check, probe), environment, left).await;
    let mut text = match &healed.answer {
        Ok(answer) => reported(answer),
        Err(fault) => format!("{fault}\n"),
    };
    if !healed.errors.is_empty() {
        text.push_str(&healed.errors);
    }
    match &healed.answer {
        Err(_) => ended(&healed.end, text),
        // If the plugin still finds problems, healing has failed.
        Ok(answer) if !answer.findings.is_empty() => (Outcome::Failed, Some(0), text),
        Ok(_) => (Outcome::Succeeded, Some(0), text),
    }
}

/// Asks the check's plugin to analyze an incident before anything is changed. Returns an empty text
/// if the incident is not about a plugin's check.
pub(crate) async fn analyse(daemon: &Daemon, environment: &Environment) -> String {
    let named = environment.get("HEARTEN_CHECK").and_then(|name| Name::parse(name).ok());
    // Runs only checks that operators have signed and that are meant for this host.
    let tried = named.and_then(|name| daemon.agent().signed_check(&name).ok());
    let Some((check, _)) = tried else { return String::new() };
    let Probe::Plugin(probe) = &check.probe else { return String::new() };
    let within = check.timeout.min(ANALYSIS_MAX);
    let run = run(daemon, Phase::Analyse, (&check, probe), environment, within).await;
    report(&run)
}

/// All that an analysis has printed, even if it then crashed or timed out.
fn report(run: &PhaseRun) -> String {
    let answer = match &run.answer {
        Ok(answer) => reported(answer),
        Err(fault) => format!("{fault}\n{}\n", run.output.trim_end()),
    };
    answer + &run.errors
}

async fn run(
    daemon: &Daemon,
    phase: Phase,
    subject: (&Check, &PluginSpec),
    environment: &Environment,
    timeout: Duration,
) -> PhaseRun {
    let mask = daemon.host.secrets.mask();
    run_phase(
        phase,
        subject,
        environment,
        &daemon.tools(),
        timeout,
        &daemon.shutdown.cancel_commands,
        &mask,
    )
    .await
}

fn ended(end: &ExitReason, text: String) -> Ended {
    match end {
        ExitReason::Exited(code) => (Outcome::Failed, Some(*code), text),
        ExitReason::TimedOut => (Outcome::TimedOut, None, text),
        ExitReason::Signalled(_) | ExitReason::Cancelled | ExitReason::NotStarted(_) => {
            (Outcome::Failed, None, text)
        }
    }
}

/// Formats the answer of a phase as text.
fn reported(answer: &Answer) -> String {
    let mut text = String::new();
    for action in &answer.actions {
        text.push_str(&format!("done: {action}\n"));
    }
    for finding in &answer.findings {
        text.push_str(&format!("found: {}\n", finding.text));
        for (key, value) in &finding.details {
            text.push_str(&format!("  {key}: {value}\n"));
        }
    }
    let lines = answer.lines.iter().filter_map(|line| line.as_object());
    let lines = lines.filter(|line| line.contains_key("evidence") && !line.contains_key("finding"));
    for (evidence, line) in answer.evidence.iter().zip(lines) {
        text.push_str(&format!("{}:\n{}\n", evidence.name, evidence.text.trim_end()));
        for (key, value) in line.iter().filter(|(key, _)| *key != "evidence" && *key != "text") {
            text.push_str(&format!("  {key}: {value}\n"));
        }
    }
    if let Some(wants) = answer.wants_heal {
        text.push_str(&format!("wants_heal: {wants}\n"));
    }
    text
}
