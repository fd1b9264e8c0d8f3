//! `hearten job run`: wraps a cron job. The job must behave as it does without the wrapper, whatever
//! happens to the agent.

mod child;
mod output;
mod own_log;

use super::{format, session::Session};
use node_api::{
    Exit, Failure,
    job_socket::{self, JobReport},
};
use node_daemon::job_spool;
use protocol::types::job::Signal;
use std::{ffi::OsString, panic::resume_unwind, thread, time::SystemTime};

/// Returns the exit code of the command, or dies of the same signal.
pub(super) fn run(session: &Session, job: &str, command: &[OsString]) -> u8 {
    if let Some(error) = child::exec_if_child(command) {
        return child::not_started(command, &error).code;
    }
    let (data, log) = (session.data(), own_log::OwnLog::of(command));
    let start = JobReport {
        job: job.to_owned(),
        signal: Signal::Start,
        run: rand::random(),
        output: String::new(),
    };
    let (end, ended, has_waited, started) = thread::scope(|scope| {
        let starting = scope.spawn(|| job_socket::send(data, &start));
        let end = child::run(command).unwrap_or_else(|error| child::not_started(command, &error));
        let (ended, has_waited) = (SystemTime::now(), !starting.is_finished());
        (end, ended, has_waited, starting.join().unwrap_or_else(|panic| resume_unwind(panic)))
    });
    let signal = if end.code == 0 { Signal::Success } else { Signal::Fail(Some(end.code)) };
    let logged =
        log.filter(|_| end.code != 0 && end.output.is_empty()).and_then(|it| it.new_lines());
    let report = JobReport { signal, output: logged.unwrap_or(end.output), ..start };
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
        format::message(&format!("hearten: job \"{job}\" was not reported: {failure}{later}"));
    }
    if let Some(signal) = end.signal {
        child::die_of(signal);
    }
    end.code
}
