//! Runs a program from blocking code, and ends it with all its children when its time is up.
//!
//! The `timeout` of uutils doesn't pass SIGKILL on to them, and they would keep the pipe open.

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};
use std::{
    io,
    os::unix::process::CommandExt,
    process::{ChildStdout, Command, ExitStatus, Stdio},
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

/// `read` gets the output while it comes. This call blocks.
pub fn run_within<T>(
    command: &mut Command,
    limit: Duration,
    read: impl FnOnce(ChildStdout) -> io::Result<T>,
) -> io::Result<(ExitStatus, T)> {
    let mut child = command.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
    let (pid, output) =
        (Pid::from_child(&child), child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?);
    let (done, ending) = mpsc::channel::<()>();
    let watchdog = thread::Builder::new().spawn(move || {
        if ending.recv_timeout(limit) != Err(RecvTimeoutError::Timeout) {
            return Ok(());
        }
        kill_process_group(pid, Signal::KILL)?;
        Err(io::Error::new(io::ErrorKind::TimedOut, format!("no result within {limit:?}")))
    });
    let watchdog = match watchdog {
        Ok(watchdog) => watchdog,
        Err(error) => return child.kill().and(child.wait()).and(Err(error)),
    };
    let value = read(output);
    // Until it is reaped, no other process can get its ID.
    let waited = rustix::io::retry_on_intr(|| {
        waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT)
    });
    drop(done);
    let in_time = watchdog.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    let status = child.wait()?;
    waited?;
    in_time.and(value).map(|value| (status, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grandchild_that_holds_the_pipe_ends_too() {
        let run = |script, limit| {
            run_within(Command::new("sh").args(["-c", script]), limit, io::read_to_string)
        };
        let (status, output) = run("echo a; exit 3", Duration::from_secs(600)).unwrap();
        assert_eq!((status.code(), output.as_str()), (Some(3), "a\n"));
        for script in ["sleep infinity & wait", "sleep infinity &", "exec sleep infinity >&-"] {
            let error = run(script, Duration::from_millis(100)).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::TimedOut, "{script}");
        }
    }
}
