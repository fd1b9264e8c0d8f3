//! Fencing (STONITH): switches another host off or on, and confirms the result.
//!
//! A fence agent controls the power through a management controller, a power strip or a hypervisor.
//! It reads `key=value` lines on standard input and exits with 0 on success. For `action=status`,
//! it exits with 0 if the host is on and with 2 if it is off. Only the status after the action
//! counts, because controllers sometimes report a false success. A false "off" does harm: the next
//! step may move the address of a running host to another host.
//!
//! Shells and Python also exit with 2 after a syntax error or for a missing file. So "off" needs more
//! proof: the agent prints it, as in `Status: OFF`. Otherwise, it is believed only after it has
//! said "on" and has switched the host off, and only if it prints nothing new.
//!
//! All calls together end within the time limit of the step. The first status may use all of it,
//! because some controllers need 15 seconds for a login. If it is neither on nor off, the step ends
//! at once.

mod agent_output;
pub mod likeness;
pub mod risks;
pub mod verification;

use agent_output::{last_words, says_off, seems_login};
use node_system::{
    environment::Environment,
    inventory::FOLDERS,
    process::{self, ExitReason, RunOptions},
};
use protocol::{
    document::{Power, command::Command},
    explain::power::{LEFT_OFF, MAY_BE_OFF},
    types::{outcome::Outcome, refusal::Refusal},
};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// A later call may take twice as long as the first status, plus this time.
const SLACK: Duration = Duration::from_secs(5);

/// The shortest pause between two status calls while waiting for the power to change. Each call is
/// a login, so the pause grows to a second.
const LOOK_EVERY: Duration = Duration::from_millis(250);

const SILENT_OFF: &str =
    "exits with 2 and prints nothing, which is no proof: it has to print \"Status: OFF\"";

/// A request to switch the power of one host.
#[derive(Debug, Clone)]
pub struct FenceOrder {
    /// A name or an absolute path.
    pub agent: String,
    pub power: Power,
    /// Further parameters for the agent. They may contain secrets.
    pub params: BTreeMap<String, String>,
    /// Time limit for all calls together.
    pub timeout: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fenced {
    /// [`Outcome::Succeeded`] only if the status confirms it afterwards.
    pub outcome: Outcome,
    /// The exit code of the last call.
    pub exit_code: Option<i32>,
    /// The result in one sentence, then one line for each call. Secrets are not masked yet.
    pub output: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Seen {
    On,
    Off,
    /// The exit code says off, but no output confirms it.
    SilentOff,
    NoAnswer {
        within: Duration,
    },
    Neither(String),
    Cancelled,
}

impl Seen {
    /// The text that follows "status ".
    fn as_text(&self) -> String {
        match self {
            Self::On => "says on".to_owned(),
            Self::Off => "says off".to_owned(),
            Self::SilentOff => SILENT_OFF.to_owned(),
            Self::NoAnswer { within } => format!("does not answer within {}", seconds(*within)),
            Self::Neither(why) => why.clone(),
            Self::Cancelled => "was not waited for".to_owned(),
        }
    }
}

/// The outcome and its description.
type Failure = (Outcome, String);

/// Finds the agent's program.
pub fn find(agent: &str) -> Result<PathBuf, String> {
    if agent.starts_with('/') {
        let path = PathBuf::from(agent);
        return if path.is_file() { Ok(path) } else { Err(format!("there is no program {agent}")) };
    }
    let found = FOLDERS.iter().map(|folder| Path::new(folder).join(agent)).find(|at| at.is_file());
    found.ok_or_else(|| {
        let folders = FOLDERS.join(", ");
        format!("there is no program {agent} in {folders}: install the package that has it")
    })
}

/// Switches the power of a host and waits until the status confirms it.
pub async fn fence(
    order: &FenceOrder,
    environment: &Environment,
    cancel: &CancellationToken,
) -> Fenced {
    let mut calls = match Calls::new(order, environment, cancel) {
        Ok(calls) => calls,
        Err(why) => {
            let output = Refusal::NoProgram { why }.to_string();
            return Fenced { outcome: Outcome::Refused, exit_code: None, output };
        }
    };
    let (outcome, verdict) = match calls.carry_out().await {
        Ok(text) => (Outcome::Succeeded, text),
        Err(failure) => failure,
    };
    let output = std::iter::once(verdict).chain(calls.lines).collect::<Vec<_>>().join("\n");
    Fenced { outcome, exit_code: calls.exit_code, output }
}

/// Only reads whether a host is on. Secrets are not masked in the error.
pub async fn is_on(order: &FenceOrder) -> Result<bool, String> {
    let (environment, cancel) = Default::default();
    Calls::new(order, &environment, &cancel)?.ask().await.map_err(|(_, why)| why)
}

struct Calls<'a> {
    order: &'a FenceOrder,
    path: PathBuf,
    environment: &'a Environment,
    cancel: &'a CancellationToken,
    ends_at: Instant,
    /// How long an answer of this controller can take. `None` before the first one.
    answer_within: Option<Duration>,
    exit_code: Option<i32>,
    /// Whether the agent has said "on", and has then reported success for "off".
    has_switched_off: bool,
    printed_when_on: String,
    /// The calls and their results, in order.
    lines: Vec<String>,
}

impl<'a> Calls<'a> {
    fn new(
        order: &'a FenceOrder,
        environment: &'a Environment,
        cancel: &'a CancellationToken,
    ) -> Result<Self, String> {
        Ok(Self {
            order,
            path: find(&order.agent)?,
            environment,
            cancel,
            ends_at: Instant::now() + order.timeout,
            answer_within: None,
            exit_code: None,
            has_switched_off: false,
            printed_when_on: String::new(),
            lines: Vec::new(),
        })
    }

    async fn carry_out(&mut self) -> Result<String, Failure> {
        let agent = self.order.agent.clone();
        let before = self.ask().await?;
        match (self.order.power, before) {
            (Power::Off, false) => Ok(format!("the host is off: {agent} says it was off already")),
            (Power::On, true) => Ok(format!("the host is on: {agent} says it was on already")),
            (Power::Off, true) => {
                let took = self.switch(false).await?;
                Ok(format!("the host is off: {agent} said on before, and off {took} later"))
            }
            (Power::On, false) => {
                let took = self.switch(true).await?;
                Ok(format!("the host is on: {agent} said off before, and on {took} later"))
            }
            (Power::Reboot, on) => {
                let after = |words, (outcome, text): Failure| (outcome, format!("{words}: {text}"));
                let off = if on {
                    // A controller that has accepted the order may still carry it out.
                    let took = self.switch(false).await.map_err(|failure| {
                        let stays_on = failure.0 == Outcome::Failed && !self.has_switched_off;
                        if stays_on { failure } else { after(MAY_BE_OFF, failure) }
                    });
                    format!("said off after {}", took?)
                } else {
                    "said that it was off already".to_owned()
                };
                let took = self.switch(true).await;
                let took = took.map_err(|it| if on { after(LEFT_OFF, it) } else { it })?;
                Ok(format!("the host was off and is on again: {agent} {off}, and on {took} later"))
            }
        }
    }

    /// Returns whether the host is on, before anything is switched.
    async fn ask(&mut self) -> Result<bool, Failure> {
        let failed = |text: String| (Outcome::Failed, text);
        let began = Instant::now();
        let seen = self.status().await;
        self.answer_within = Some(began.elapsed() * 2 + SLACK);
        match seen {
            // Switching on does no harm, so it needs no proof that the host is off.
            Seen::SilentOff if self.order.power == Power::On => Ok(false),
            Seen::On => Ok(true),
            Seen::Off => Ok(false),
            Seen::Cancelled => Err(failed("the agent stopped before anything was done".to_owned())),
            Seen::SilentOff | Seen::NoAnswer { .. } | Seen::Neither(_) => {
                let why = self.reason(&seen).await;
                Err(failed(format!("nothing was switched: {} {why}", self.order.agent)))
            }
        }
    }

    /// Asks once more, with verbose output, to learn why the status is unclear. Most agents print
    /// little by default.
    async fn reason(&mut self, seen: &Seen) -> String {
        let why = seen.as_text();
        if self.left() < Duration::from_millis(500) || matches!(seen, Seen::NoAnswer { .. }) {
            return why;
        }
        let (end, output) = self.call("status", true, self.answer_within.unwrap_or(SLACK)).await;
        let message = last_words(&output);
        if end == ExitReason::Exited(0) || end == ExitReason::Exited(2) || message.is_empty() {
            return why;
        }
        let all = message.join("; ");
        if message.iter().any(|line| seems_login(line)) {
            return format!("could not log in (wrong user name or password?): {all}");
        }
        format!("does not say whether the host is on: {all}")
    }

    /// Switches the power and waits until the status confirms it. Returns how long that took.
    async fn switch(&mut self, on: bool) -> Result<String, Failure> {
        let began = Instant::now();
        let word = if on { "on" } else { "off" };
        let agent = self.order.agent.clone();
        // Keep a third of the time for status calls, because an unconfirmed change does not count.
        let (end, output) = self.call(word, false, self.left() * 2 / 3).await;
        if end == ExitReason::Cancelled {
            let text = format!("the agent stopped while {agent} was switching the host {word}");
            return Err((Outcome::Unknown, text));
        }
        self.has_switched_off = !on && end == ExitReason::Exited(0);
        let claim = match (&end, last_words(&output).pop()) {
            (ExitReason::Exited(0), _) => String::new(),
            (end, Some(message)) => format!("; result of \"{word}\": {end}, {message}"),
            (end, None) => format!("; result of \"{word}\": {end}"),
        };
        let mut seen = None;
        while self.left() > Duration::ZERO {
            let last = self.status().await;
            match (&last, on) {
                (Seen::On, true) | (Seen::Off, false) => return Ok(seconds(began.elapsed())),
                (Seen::Cancelled, _) => {
                    let text = format!(
                        "the agent stopped before it could confirm that the host is {word}"
                    );
                    return Err((Outcome::Unknown, text));
                }
                (
                    Seen::On
                    | Seen::Off
                    | Seen::SilentOff
                    | Seen::NoAnswer { .. }
                    | Seen::Neither(_),
                    _,
                ) => {}
            }
            // Ignore a status call that the time limit cut short.
            if self.left() > Duration::ZERO || seen.is_none() {
                seen = Some(last);
            }
            let pause = (began.elapsed() / 4).clamp(LOOK_EVERY, LOOK_EVERY * 4);
            tokio::time::sleep(pause.min(self.left())).await;
        }
        let after = seconds(began.elapsed());
        let (outcome, says) = match seen {
            Some(seen @ (Seen::On | Seen::Off)) => (
                Outcome::Failed,
                format!("its status still {} {after} after \"{word}\"", seen.as_text()),
            ),
            Some(
                seen @ (Seen::SilentOff
                | Seen::NoAnswer { .. }
                | Seen::Neither(_)
                | Seen::Cancelled),
            ) => (Outcome::TimedOut, format!("its status {} after \"{word}\"", seen.as_text())),
            None => (
                Outcome::TimedOut,
                format!("there was no time to check its status after \"{word}\""),
            ),
        };
        let text = format!(
            "the host is not known to be {word}: {agent} was asked to switch it, but {says}{claim}"
        );
        Err((outcome, text))
    }

    async fn status(&mut self) -> Seen {
        // Half of the time is left for another call if this one hangs.
        let left = self.left();
        let within = self.answer_within.map_or(left, |usual| usual.max(left / 2).min(left));
        let (end, output) = self.call("status", false, within).await;
        match end {
            ExitReason::Exited(0) => {
                self.printed_when_on = output;
                Seen::On
            }
            ExitReason::Exited(2) if self.proves_off(&output) => Seen::Off,
            ExitReason::Exited(2) if output.trim().is_empty() => Seen::SilentOff,
            ExitReason::Cancelled => Seen::Cancelled,
            ExitReason::TimedOut => Seen::NoAnswer { within },
            ExitReason::NotStarted(why) => Seen::Neither(format!("cannot be started: {why}")),
            end @ (ExitReason::Exited(_) | ExitReason::Signalled(_)) => {
                let message = last_words(&output)
                    .pop()
                    .map_or(String::new(), |message| format!(", {message}"));
                Seen::Neither(format!("does not say whether the host is on: {end}{message}"))
            }
        }
    }

    /// Whether the exit code 2 with this output means that the power is off.
    fn proves_off(&self, output: &str) -> bool {
        let is_usual = output.trim().is_empty() || output == self.printed_when_on;
        says_off(output) || (self.has_switched_off && is_usual)
    }

    /// Calls the agent once and adds the result to `lines`.
    async fn call(
        &mut self,
        action: &str,
        verbose: bool,
        within: Duration,
    ) -> (ExitReason, String) {
        let mut input = format!("action={action}\n");
        if verbose {
            input.push_str("verbose=1\n");
        }
        for (key, value) in &self.order.params {
            input.push_str(&format!("{key}={value}\n"));
        }
        let command = Command::Argv(vec![self.path.display().to_string()]);
        let options = RunOptions {
            input: input.into_bytes(),
            kill_leftovers: true,
            guarded: true,
            ..RunOptions::new(within.min(self.left()))
        };
        let ran = process::run(&command, self.environment, options, self.cancel).await;
        if let ExitReason::Exited(code) = ran.end {
            self.exit_code = Some(code);
        }
        let message = last_words(&ran.output).join("; ");
        let meaning = match (action, &ran.end) {
            ("status", ExitReason::Exited(0)) => "on".to_owned(),
            ("status", ExitReason::Exited(2)) if self.proves_off(&ran.output) => "off".to_owned(),
            (_, end) => end.to_string(),
        };
        let message = if message.is_empty() { message } else { format!(": {message}") };
        self.lines.push(format!("{action}: {meaning} after {}{message}", seconds(ran.took)));
        (ran.end, ran.output)
    }

    fn left(&self) -> Duration {
        self.ends_at.saturating_duration_since(Instant::now())
    }
}

/// Formats a duration like `1.2s`.
fn seconds(span: Duration) -> String {
    format!("{:.1}s", span.as_secs_f64())
}

#[cfg(test)]
mod tests;

/// The calls that switch nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FenceQuestion {
    List,
    VerboseStatus,
}

/// Returns all that the agent prints. Secrets are masked neither there nor in the error.
pub(crate) async fn ask_fence_agent(
    order: &FenceOrder,
    question: FenceQuestion,
) -> Result<String, String> {
    let (environment, cancel) = Default::default();
    let (action, is_verbose) = match question {
        FenceQuestion::List => ("list", false),
        FenceQuestion::VerboseStatus => ("status", true),
    };
    let mut calls = Calls::new(order, &environment, &cancel)?;
    let (end, output) = calls.call(action, is_verbose, order.timeout).await;
    if end.is_success() || (is_verbose && calls.exit_code == Some(2)) {
        return Ok(output);
    }
    Err(format!(
        "{} has failed for \"{action}\": {end}, {}",
        order.agent,
        last_words(&output).join("; ")
    ))
}
