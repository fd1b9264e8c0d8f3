//! Learns two things that the line of a cron job hides: the errors that it discards, and whether its guard was true.
//!
//! The shell writes them to pipes of the wrapper, which it opens by their paths in `/proc`. So the programs of the job
//! inherit no further descriptor, and get the same arguments, standard output and exit codes.

use node_import::{discarded_errors, end_of_guards};
use rustix::io::ioctl_fionread;
use std::{
    ffi::{OsStr, OsString},
    fs::File,
    io::{self, PipeReader, PipeWriter},
    os::{
        fd::AsRawFd,
        unix::ffi::{OsStrExt, OsStringExt},
    },
};

pub(super) type Pipe = (PipeReader, PipeWriter);

#[derive(Default)]
pub(super) struct Taps {
    pub(super) errors: Option<Pipe>,
    /// It gets a byte if the guards are true.
    guards: Option<Pipe>,
}

/// `None` if the shell could not open it. The line then stays as it is.
fn pipe_with_path() -> Option<(Pipe, String)> {
    let (reader, writer) = io::pipe().ok()?;
    let path = format!("/proc/{}/fd/{}", std::process::id(), writer.as_raw_fd());
    File::options().write(true).open(&path).ok()?;
    Some(((reader, writer), path))
}

impl Taps {
    /// Also returns the script that writes to them.
    pub(super) fn of(script: &OsStr) -> (Self, OsString) {
        let (mut taps, mut script) = (Self::default(), script.as_bytes().to_vec());
        if let Some(place) = discarded_errors(&script)
            && let Some((pipe, path)) = pipe_with_path()
        {
            script.splice(place, format!("2>{path}").into_bytes());
            taps.errors = Some(pipe);
        }
        if let Some(end) = end_of_guards(&script)
            && let Some((pipe, path)) = pipe_with_path()
        {
            script.splice(end..end, format!(" echo >{path} &&").into_bytes());
            taps.guards = Some(pipe);
        }
        (taps, OsString::from_vec(script))
    }

    /// Whether a false guard has skipped the job. A guard with a mistake has another exit code, or prints an error.
    pub(super) fn has_skipped(&self, code: u8, output: &str) -> bool {
        // In dash, `command -v` fails with 127.
        (code == 1 || (code == 127 && output.is_empty()))
            && self.guards.as_ref().is_some_and(|(reader, _)| ioctl_fionread(reader) == Ok(0))
    }
}
