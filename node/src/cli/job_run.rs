//! `hearten job run`: wraps a cron job. The job must behave as it does without the wrapper, whatever
//! happens to the agent.

use super::{format, session::Session};
use node_api::job_socket::{self, JobReport};
use protocol::{
    text::decode_output,
    types::job::{BODY_BYTES_MAX, Signal},
};
use std::{
    ffi::OsString,
    io::{self, Read, Write},
    os::unix::process::ExitStatusExt,
    process::{Command, Stdio},
    sync::{Mutex, PoisonError, mpsc},
    time::Duration,
};

/// A program that the job has left running can keep the output open. The report doesn't wait for it.
const LAST_OUTPUT_WITHIN: Duration = Duration::from_secs(1);

/// The exit codes of a shell.
const NOT_FOUND: u8 = 127;
const NOT_EXECUTABLE: u8 = 126;
const SIGNAL_BASE: i32 = 128;

/// Returns the exit code of the command.
pub(super) fn run(session: &Session, job: &str, command: &[OsString]) -> u8 {
    let run = rand::random();
    let report = |signal, output| {
        let report = JobReport { job: job.to_owned(), signal, run, output };
        if let Err(failure) = job_socket::send(session.data(), &report) {
            format::message(&format!("hearten: job \"{job}\" was not reported: {failure}"));
        }
    };
    report(Signal::Start, String::new());
    let end = |code, output| {
        report(if code == 0 { Signal::Success } else { Signal::Fail(Some(code)) }, output);
        code
    };
    watch(command, end).unwrap_or_else(|error| {
        let why = format!("{}: {error}", command[0].display());
        format::message(&format!("hearten: {why}"));
        end(if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE }, why)
    })
}

/// Calls `end` with the exit code and the last output.
fn watch(command: &[OsString], end: impl FnOnce(u8, String) -> u8) -> io::Result<u8> {
    let mut child = Command::new(&command[0])
        .args(&command[1..])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let (last, (open, closed)) = (&Mutex::new(Vec::new()), mpsc::channel::<()>());
    let (output, errors) = (child.stdout.take(), child.stderr.take());
    std::thread::scope(|scope| {
        let also_open = open.clone();
        scope.spawn(move || output.map(|from| pass_on(from, io::stdout(), last, open)));
        scope.spawn(move || errors.map(|from| pass_on(from, io::stderr(), last, also_open)));
        let status = child.wait()?;
        let code = status.code().or(status.signal().map(|signal| SIGNAL_BASE + signal));
        // Nothing is ever sent, so this ends when both pipes are closed.
        while closed.recv_timeout(LAST_OUTPUT_WITHIN).is_ok() {}
        let output = last_lines(&last.lock().unwrap_or_else(PoisonError::into_inner));
        Ok(end(code.and_then(|code| code.try_into().ok()).unwrap_or(u8::MAX), output))
    })
}

/// Copies the output, and keeps its end. If a pipe breaks, the job notices that as usual.
fn pass_on(
    mut from: impl Read,
    mut to: impl Write,
    last: &Mutex<Vec<u8>>,
    _open: mpsc::Sender<()>,
) {
    let mut buffer = [0; 8 << 10];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
        last.extend(&buffer[..length]);
        let excess = last.len().saturating_sub(buffer.len());
        last.drain(..excess);
        drop(last);
        if to.write_all(&buffer[..length]).and_then(|()| to.flush()).is_err() {
            return;
        }
    }
}

/// Whole lines if possible, because half of a secret could not be masked.
fn last_lines(bytes: &[u8]) -> String {
    let text = decode_output(bytes);
    let text = text.trim_end();
    let start = text.ceil_char_boundary(text.len().saturating_sub(BODY_BYTES_MAX));
    let end = &text[start..];
    end.split_once('\n').filter(|_| start > 0).map_or(end, |(_, whole)| whole).to_owned()
}
