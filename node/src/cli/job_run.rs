//! `hearten job run`: wraps a cron job. The job must behave as it does without the wrapper, whatever
//! happens to the agent.

mod child;
pub(super) mod cron_hook;
mod output;
mod own_log;
mod taps;

use super::{format, session::Session};
use node_api::{
    Exit, Failure,
    job_socket::{self, JobReport},
};
use node_changes::job_quote::job_quote;
use node_daemon::job_spool;
use node_import::{command_words, job_programs};
use protocol::types::job::{BODY_BYTES_MAX, Signal};
use std::{ffi::OsString, panic::resume_unwind, path::Path, thread, time::SystemTime};
use taps::Taps;

struct Job<'a> {
    data: &'a Path,
    name: &'a str,
    command: &'a [OsString],
    /// The hook has handed it over, so its command is a shell with a script.
    is_of_cron: bool,
}

/// Returns the exit code of the command, or dies of the same signal.
pub(super) fn run(session: &Session, name: &str, command: &[OsString]) -> u8 {
    if let Some(error) = child::exec_if_child(command) {
        return child::not_started(command, &error).code;
    }
    Job { data: session.data(), name, command, is_of_cron: false }.run()
}

impl Job<'_> {
    fn quote(&self, output: &str) -> String {
        // Half of a password can't be masked.
        if output.len() + size_of::<char>() > BODY_BYTES_MAX && !output.contains('\n') {
            return String::new();
        }
        let text = |it: &OsString| it.to_string_lossy().into_owned();
        let words = Vec::from_iter(self.command.iter().map(text));
        let script = match &words[..] {
            [_shell, option, script] if option == "-c" => script.clone(),
            // No argument has a NUL.
            _ => shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default(),
        };
        let variables = std::env::vars_os().map(|(name, value)| (text(&name), text(&value)));
        job_quote(
            output,
            command_words(script.as_bytes()),
            job_programs(script.as_bytes()),
            variables,
        )
    }

    /// Reports why the command doesn't run. Cron must see no failure.
    fn give_way(&self, reason: &str) -> u8 {
        let (job, output, quote) = (self.name.to_owned(), reason.to_owned(), reason.to_owned());
        let report =
            JobReport { job, signal: Signal::Fail(None), run: rand::random(), output, quote };
        if let Err(failure) = job_socket::send(self.data, &report) {
            cron_hook::log(&format!("job \"{}\": {reason}; not reported: {failure}", self.name));
        }
        0
    }

    fn run(&self) -> u8 {
        let Self { data, name: job, command, is_of_cron } = *self;
        let (log, mut command, mut taps) =
            (own_log::OwnLog::of(command), command.to_vec(), Taps::default());
        if let Some(script) = command.last_mut().filter(|_| is_of_cron) {
            (taps, *script) = Taps::of(script);
        }
        let start = JobReport {
            job: job.to_owned(),
            signal: Signal::Start,
            run: rand::random(),
            output: String::new(),
            quote: String::new(),
        };
        let (end, ended, has_waited, started) = thread::scope(|scope| {
            let starting = scope.spawn(|| job_socket::send(data, &start));
            let end = child::run(&command, taps.errors.take())
                .unwrap_or_else(|error| child::not_started(&command, &error));
            let (ended, has_waited) = (SystemTime::now(), !starting.is_finished());
            (end, ended, has_waited, starting.join().unwrap_or_else(|panic| resume_unwind(panic)))
        });
        let has_failed = end.code != 0 && !taps.has_skipped(end.code, &end.output);
        let signal = if has_failed { Signal::Fail(Some(end.code)) } else { Signal::Success };
        let logged =
            log.filter(|_| has_failed && end.output.is_empty()).and_then(|it| it.new_lines());
        let output = logged.unwrap_or(end.output);
        let quote = if has_failed { self.quote(&output) } else { String::new() };
        let report = JobReport { signal, output, quote, ..start };
        let is_temporary = |failure: &Failure| failure.exit_code == Exit::Unavailable;
        let sent = match started {
            // The caller doesn't wait twice for the same outage.
            Err(failure) if has_waited && is_temporary(&failure) => Err(failure),
            Ok(()) | Err(_) => job_socket::send(data, &report),
        };
        if let Err(failure) = sent {
            let later = match is_temporary(&failure).then(|| job_spool::keep(data, report, ended)) {
                Some(Ok(())) => "; the result is kept, and the agent records it later".to_owned(),
                Some(Err(error)) => format!("; the result could not be kept for later: {error}"),
                None => String::new(),
            };
            let text = format!("job \"{job}\" was not reported: {failure}{later}");
            if is_of_cron {
                cron_hook::log(&text);
            } else {
                format::message(&format!("hearten: {text}"));
            }
        }
        if let Some(signal) = end.signal {
            child::die_of(signal);
        }
        end.code
    }
}
