//! `hearten try`: runs a command, and waits for the agent's verdict about its change.

use super::{
    arguments::TryOptions,
    format::{self, table},
};
use node_api::{
    Exit, Failure, client,
    host_requests::{HostRequest, TrialRequest},
    views::envelope::read,
};
use node_changes::trial::{TrialEnd, TrialResult};
use node_system::facts::ancestors::process_id;
use protocol::types::time::Timestamp;
use std::{
    env,
    ffi::OsString,
    io,
    os::unix::process::{CommandExt, ExitStatusExt},
    path::Path,
    process::{self, Command},
    time::{Duration, Instant},
};

const ASK_EVERY: Duration = Duration::from_millis(200);

/// The command may restart or upgrade the agent.
const AGENT_RETURNS_WITHIN: Duration = Duration::from_secs(120);

/// With the ID of a trial, it makes this program the command of that trial. So the agent knows its process before it runs.
const AS_COMMAND: &str = "_HEARTEN_TRIAL";

/// As in a shell.
const NOT_RUN: u8 = 126;
const NOT_FOUND: u8 = 127;
const FIRST_SIGNAL: i32 = 128;

pub(super) fn run(data: &Path, options: &TryOptions) -> Result<u8, Failure> {
    let ask = |request| -> Result<(Timestamp, TrialResult), Failure> {
        read(&client::call_host(data, &HostRequest::Trial(request))?)
    };
    let process = process_id(process::id()).ok_or_else(|| {
        Failure::new(Exit::Failed, "the command has not run: /proc is not mounted")
    })?;
    if let Some(id) = env::var(AS_COMMAND).ok().and_then(|it| it.parse().ok()) {
        ask(TrialRequest::Runs { id: Timestamp::from_millis(id), process })?;
        return Ok(become_command(&options.command));
    }
    let (id, _) =
        ask(TrialRequest::Begin { process, accepts_migration: options.accept_migration })?;
    let code = run_command(id);
    say("waiting until the services have served …");
    let (mut shown, mut heard_at) = (0, Instant::now());
    loop {
        match ask(TrialRequest::HasEnded { id }) {
            Ok((_, TrialResult { end, lines })) => {
                lines.iter().skip(shown).for_each(|line| say(line));
                (shown, heard_at) = (lines.len(), Instant::now());
                if let Some(end) = end {
                    return Ok(exit_code(end, code));
                }
            }
            Err(failure)
                if failure.exit_code == Exit::Unavailable
                    && heard_at.elapsed() < AGENT_RETURNS_WITHIN => {}
            Err(failure) => return Err(failure),
        }
        std::thread::sleep(ASK_EVERY);
    }
}

/// The output belongs to the command, so all of ours goes to stderr.
fn say(text: &str) {
    for line in text.lines() {
        format::message(table::flowed(line, "hearten: ", 2, format::terminal_width()).trim_end());
    }
}

/// It gets this process's input and output. Returns its exit code.
fn run_command(id: Timestamp) -> u8 {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("hearten").args(env::args_os().skip(1)).env(AS_COMMAND, id.millis().to_string());
    match command.status() {
        Ok(status) => {
            let code = status.code().or(status.signal().map(|it| FIRST_SIGNAL + it));
            code.and_then(|it| it.try_into().ok()).unwrap_or(u8::MAX)
        }
        Err(error) => {
            say(&format!("the command can't be run: {error}"));
            NOT_RUN
        }
    }
}

/// Only returns if it can't be run.
fn become_command(words: &[OsString]) -> u8 {
    let error = Command::new(&words[0]).args(&words[1..]).env_remove(AS_COMMAND).exec();
    say(&format!("{} can't be run: {error}", words[0].display()));
    if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_RUN }
}

const fn exit_code(end: TrialEnd, of_command: u8) -> u8 {
    match end {
        TrialEnd::TakenBack | TrialEnd::StillFails => Exit::Failed.code(),
        TrialEnd::NotProven if of_command == 0 => Exit::Unproven.code(),
        TrialEnd::Works | TrialEnd::NotProven => of_command,
    }
}
