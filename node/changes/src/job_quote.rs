//! The only part of a job's output that may leave its host: its error, without the values that the job was given.

use crate::given::add_files_of_job;
use protocol::document::error_lines::is_error;
use protocol_changes::{Given, History, Host, Passwords, State, Undo};

const LINES_MAX: usize = 3;

/// Cron, a login or a shell sets these.
const USUAL_VARIABLES: [&str; 8] =
    ["USER", "LOGNAME", "HOME", "PWD", "SHELL", "PATH", "LANG", "TERM"];

/// A job has no recorded files.
struct NoFiles;

impl Host for NoFiles {
    fn text(&self, _hash: &str) -> Option<String> {
        None
    }

    fn owner(&self, _state: &State) -> String {
        String::new()
    }

    fn is_environment(&self, _path: &str) -> bool {
        false
    }

    fn can_undo(&self, _undo: &Undo) -> bool {
        false
    }
}

/// `commands` has the words of each command of the job. The names of its `programs` stay. This call blocks.
pub fn job_quote(
    output: &str,
    commands: Vec<Vec<String>>,
    programs: Vec<String>,
    variables: impl Iterator<Item = (String, String)>,
) -> String {
    let (usual, own): (Vec<_>, Vec<_>) =
        variables.partition(|(name, _)| USUAL_VARIABLES.contains(&name.as_str()));
    let (home, own) = (usual.iter().find(|(name, _)| name == "HOME"), own.into_iter());
    let assignments = commands.iter().flatten().filter(|it| it.contains('=')).cloned();
    let mut given = Given {
        variables: own.map(|(name, value)| format!("{name}={value}")).chain(assignments).collect(),
        commands: commands.into_iter().collect(),
        names: programs.into_iter().collect(),
        ..Given::default()
    };
    add_files_of_job(&mut given, home.map(|(_, it)| it.as_str()));
    let passwords = Passwords::with_given(&History::default(), &[], &[&given], &NoFiles);
    if let Some(reason) = passwords.instead_of_log() {
        return reason;
    }
    // With `set -x`, a shell prints each command with all its values.
    let mut lines =
        output.lines().rev().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('+'));
    let mut chosen = Vec::from_iter(lines.clone().filter(|it| is_error(it)).take(LINES_MAX));
    chosen.extend(lines.next().filter(|_| chosen.is_empty()));
    chosen.reverse();
    passwords.hide(chosen.join(" / "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_is_quoted_without_arguments_variables_and_traces() {
        let words =
            "DB=plum-inline /srv/dump -pplum-glued -u anna:plum-login http://db/plum8hq2 /mnt/tape";
        let output = "row 1: pear\n+ curl --fail -u anna:pear\n\
            dump: cannot use plum-inline plum-glued plum-login plum8hq2 plum-variable for /mnt/tape\nbye";
        let quote = |output| {
            let commands = vec![words.split(' ').map(str::to_owned).collect()];
            let variables = [("LOGIN".to_owned(), "plum-variable".to_owned())];
            job_quote(output, commands, vec!["dump".to_owned()], variables.into_iter())
        };
        let hidden = ["[redacted]"; 5].join(" ");
        assert_eq!(quote(output), format!("dump: cannot use {hidden} for /mnt/tape"));
        assert_eq!(quote("row 1: pear\nno tape\n+ exit 1"), "no tape");
    }

    #[test]
    fn values_of_its_script_and_of_the_closed_files_that_it_uses_are_hidden() {
        use std::{fs, os::unix::fs::PermissionsExt};
        let folder = tempfile::tempdir().unwrap();
        let home = folder.path().display().to_string();
        let script = "#!/bin/sh\nLOGIN=plum-script\n. ~/dump.env\necho 'dump: cannot log in'\n";
        for (name, text) in
            [("dump", script), ("dump.env", "WHO=pear-sourced"), (".my.cnf", "user=kiwi-of-home")]
        {
            fs::write(folder.path().join(name), text).unwrap();
            fs::set_permissions(folder.path().join(name), fs::Permissions::from_mode(0o700))
                .unwrap();
        }
        let quote = job_quote(
            "dump: cannot log in with plum-script pear-sourced kiwi-of-home",
            vec![vec![format!("{home}/dump")]],
            vec!["dump".to_owned()],
            [("HOME".to_owned(), home)].into_iter(),
        );
        assert_eq!(quote, "dump: cannot log in with [redacted] [redacted] [redacted]");
    }
}
