//! Says why a plugin gave no answer.

use crate::{checks::result::timed_out, plugins::phase::PRINTED_MAX_BYTES};
use node_system::process::{CommandResult, ExitReason};
use std::{
    fs::File,
    io::{ErrorKind, Read},
    time::Duration,
};

/// Checks whether this file can be a plugin at all. Without `#!`, a shell would run any text file
/// as a shell script, with unknown effects.
pub(super) fn preflight(argv: &[String]) -> Result<(), String> {
    let Some(path) = argv.first() else { return Err("the command is empty".to_owned()) };
    let mut beginning = Vec::new();
    let read = File::open(path).and_then(|file| {
        if file.metadata()?.is_file() {
            file.take(64).read_to_end(&mut beginning)
        } else {
            Err(ErrorKind::IsADirectory.into())
        }
    });
    let is_text = !beginning.iter().any(|byte| *byte < 0x20 && !b"\t\n\r".contains(byte));
    match read {
        Ok(0) => Err(format!("{path} is empty")),
        Ok(_) if is_text && !beginning.starts_with(b"#!") => {
            Err(format!("{path} is a text without a first line such as #!/bin/sh"))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => {
            Err(format!("{path}: no such program"))
        }
        Err(error) if error.kind() == ErrorKind::IsADirectory => Err(format!("{path} is no file")),
        // The file may be executable even if it is not readable.
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Returns the reason if the command did not end successfully.
pub(super) fn of(ran: &CommandResult, timeout: Duration) -> Option<String> {
    if ran.flooded {
        let most = PRINTED_MAX_BYTES >> 10;
        return Some(format!("the plugin printed more than {most} KiB and was ended"));
    }
    match &ran.end {
        ExitReason::Exited(0) => None,
        ExitReason::Exited(code) => {
            let last = ran.errors.lines().map(str::trim).rfind(|line| !line.is_empty());
            let text = last.map_or_else(String::new, |line| format!(": {line}"));
            Some(format!("the plugin ended with exit code {code}{text}"))
        }
        ExitReason::Signalled(signal) => Some(format!("the plugin was ended by signal {signal}")),
        ExitReason::TimedOut => Some(timed_out(timeout)),
        ExitReason::Cancelled => Some("the plugin was cancelled".to_owned()),
        ExitReason::NotStarted(_) => Some(ran.end.to_string()),
    }
}
