//! Finds the errors of a job that its command line sends to a log.

use protocol::{text::decode_output, types::job::BODY_BYTES_MAX};
use std::{
    ffi::OsString,
    fs::{self, File},
    os::unix::fs::FileExt,
};

/// A log, and its length before the job.
pub(super) struct OwnLog(String, u64);

/// The file that gets the standard error of the script, and whether it is appended to.
fn target_in(script: &str) -> Option<(&str, bool)> {
    let before = script.rsplit_once("2>&1").map_or(script, |(before, _)| before);
    let (command, target) = before.rsplit_once('>')?;
    let has_errors = before != script || command.trim_end_matches('>').ends_with(['2', '&']);
    let path = target.split_whitespace().next()?.trim_matches(['"', '\'', ';']);
    // Any other file may be the product of the job, such as a dump.
    let is_log = path.split(['/', '.', '_', '-']).any(|it| ["log", "logs", "err"].contains(&it));
    (has_errors && is_log).then_some((path, command.ends_with('>')))
}

impl OwnLog {
    pub(super) fn of(command: &[OsString]) -> Option<Self> {
        let [_shell, option, script] = command else { return None };
        let (path, is_appended) = target_in(script.to_str().filter(|_| option == "-c")?)?;
        let length = fs::metadata(path).ok().filter(|_| is_appended).map_or(0, |it| it.len());
        Some(Self(path.to_owned(), length))
    }

    /// The end of what the job has added.
    pub(super) fn new_lines(&self) -> Option<String> {
        let Self(path, before) = self;
        let length = fs::metadata(path).ok().filter(fs::Metadata::is_file)?.len();
        let start = length.saturating_sub(u64::try_from(BODY_BYTES_MAX / 2).ok()?).max(*before);
        let mut bytes = vec![0; length.checked_sub(start)?.try_into().ok()?];
        File::open(path).ok()?.read_exact_at(&mut bytes, start).ok()?;
        let text = decode_output(&bytes);
        // Half of a password can't be masked.
        let whole = if start > *before { text.split_once('\n')?.1 } else { &text };
        Some(whole.trim().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_log_that_gets_the_errors_is_quoted() {
        for (script, expected) in [
            ("backup >>/var/log/backup.log 2>&1", Some(("/var/log/backup.log", true))),
            ("dump >/srv/dump.sql 2> /tmp/dump.err", Some(("/tmp/dump.err", false))),
            ("dump >/srv/dump.sql 2>&1", None),
            ("report >>/var/log/report.log", None),
        ] {
            assert_eq!(target_in(script), expected, "{script}");
        }
    }

    #[test]
    fn lines_of_earlier_runs_are_left_out() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("job.log");
        fs::write(&path, "old\n").unwrap();
        let log = OwnLog::of(
            &["sh", "-c", &format!("job >>{} 2>&1", path.display())].map(OsString::from),
        )
        .unwrap();
        fs::write(&path, "old\nno tape\n").unwrap();
        assert_eq!(log.new_lines().as_deref(), Some("no tape"));
    }
}
