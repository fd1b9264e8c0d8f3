//! Crontabs: each job becomes a check that expects it. Cron still runs the job, with a wrapper.

use crate::{
    cron_script::{
        has_marked_bytes, quoted, script_length, with_harmless_guards, with_marked_bytes,
        without_discard,
    },
    files::File,
    output::{Import, Keys, NoteKind, Output, Place},
};
use std::{collections::BTreeMap, io, path::Path};

/// With a longer one, Debian's cron ignores the whole file.
const COMMAND_BYTES_MAX: usize = 990;

/// The facts that a crontab doesn't contain.
#[derive(Debug, Clone)]
pub struct CronOptions {
    pub host: String,
    /// The owner of a user's crontab. Without it, the lines may name their users.
    pub user: Option<String>,
    /// The lines certainly name their users.
    pub is_of_the_system: bool,
    /// The accounts of this host.
    pub known_users: Vec<String>,
    pub time_zone: Option<String>,
    /// How a shell calls `hearten`.
    pub program: String,
}

struct Job<'a> {
    schedule: String,
    /// The user and the command, or only the command.
    rest: &'a str,
}

/// By their numbers.
pub(crate) type NewLines = BTreeMap<usize, String>;

pub fn cron(path: &Path, options: &CronOptions) -> io::Result<Import> {
    translate(path, options, &|_| true).map(|(import, _)| import)
}

/// The name under which a line reports its job.
pub(crate) fn job_name_in(line: &str) -> Option<&str> {
    line.split_once(" job run ")
        .filter(|(before, _)| before.contains("hearten"))
        .map(|(_, rest)| first_word(rest).0)
}

/// Only for the jobs whose lines are wanted.
pub(crate) fn translate(
    path: &Path,
    options: &CronOptions,
    is_wanted: &dyn Fn(&str) -> bool,
) -> io::Result<(Import, NewLines)> {
    let (file, mut out, mut new_lines) = (File::read(path)?, Output::default(), NewLines::new());
    for name in file.lines().filter(|(_, it)| !is_wanted(it)).filter_map(|(_, it)| job_name_in(it))
    {
        out.unique_name(name);
    }
    let names_users =
        options.is_of_the_system || (options.user.is_none() && is_of_the_system(&file, options));
    let owner = options.user.clone().or_else(|| {
        let name = path.file_name().filter(|_| path.starts_with("/var/spool/cron"))?;
        Some(name.to_string_lossy().into_owned())
    });
    let origin = origin(path, owner.as_deref());
    let (mut shell, mut zone) = ("/bin/sh", options.time_zone.as_deref());
    for (at, line) in file.lines() {
        match variable(line) {
            Some(("SHELL", value)) => shell = value,
            Some(("CRON_TZ", value)) => {
                zone = Some(value);
                let text = "CRON_TZ became time_zone, which is wrong for Debian's cron: it ignores this line";
                out.note(&at, NoteKind::Approximated, text);
            }
            Some((name, _)) => {
                out.note(&at, NoteKind::Skipped, format!("{name} stays in the crontab"))
            }
            None if !is_wanted(line) => {}
            None => {
                out.import.found += 1;
                let (owner, origin) = (owner.as_deref(), origin.as_str());
                let job = Line { at: &at, options, owner, origin, names_users, shell, zone };
                let exact = file.foreign_lines.get(&at.line).map(|bytes| with_marked_bytes(bytes));
                match job.translate(exact.as_deref().unwrap_or(line), &mut out) {
                    Ok(new_line) => {
                        out.import.translated += 1;
                        new_lines.insert(at.line, new_line);
                    }
                    Err((kind, why)) => out.note(&at, kind, why),
                }
            }
        }
    }
    Ok((out.finish(), new_lines))
}

/// The name that tells the jobs of this file from those of the other crontabs of its host. `/etc/crontab` needs nothing.
fn origin(path: &Path, owner: Option<&str>) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    match owner {
        Some(owner) => format!("user-{owner}"),
        None if name == "crontab" || path.starts_with("/dev") || path.starts_with("/proc") => {
            String::new()
        }
        None => name.into_owned(),
    }
}

fn variable(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.split_once('=')?;
    let name = name.trim().trim_matches(['"', '\'']);
    (!name.is_empty() && !name.contains(char::is_whitespace))
        .then(|| (name, value.trim().trim_matches(['"', '\''])))
}

fn first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim_start())
}

fn job(line: &str) -> Job<'_> {
    let (mut fields, mut rest) = (Vec::new(), line);
    for _ in 0..if line.starts_with('@') { 1 } else { 5 } {
        let (field, after) = first_word(rest);
        fields.push(field);
        rest = after;
    }
    Job { schedule: fields.join(" "), rest }
}

/// Whether the lines name their users, as in `/etc/crontab`. A copy is recognized by such a line.
fn is_of_the_system(file: &File, options: &CronOptions) -> bool {
    let folder = file.path.parent().and_then(Path::file_name).unwrap_or_default();
    let names_user = |line: &str| {
        let (user, command) = first_word(job(line).rest);
        // Some accounts are named like programs.
        let is_program = ["sync", "mail", "man", "lp", "mysql", "backup"].contains(&user);
        !command.is_empty()
            && (user == "root"
                || (!is_program && options.known_users.iter().any(|known| known == user)))
    };
    let mut jobs = file.lines().filter(|(_, line)| variable(line).is_none());
    !file.path.starts_with("/var/spool/cron")
        && (folder == "cron.d"
            || file.path.ends_with("etc/crontab")
            || jobs.any(|(_, line)| names_user(line)))
}

/// The settings that apply to a line.
struct Line<'a> {
    at: &'a Place,
    options: &'a CronOptions,
    owner: Option<&'a str>,
    origin: &'a str,
    names_users: bool,
    shell: &'a str,
    zone: Option<&'a str>,
}

impl Line<'_> {
    /// Returns the line that reports the job.
    fn translate(&self, line: &str, out: &mut Output) -> Result<String, (NoteKind, String)> {
        let Job { schedule, rest } = job(line);
        let (column, command) = if self.names_users { first_word(rest) } else { ("", rest) };
        if command.is_empty() {
            let form = if self.names_users { "a user and a command" } else { "a command" };
            return Err((
                NoteKind::Mistake,
                format!("a job needs five fields for the time, and then {form}"),
            ));
        }
        if schedule == "@reboot" {
            return Err((
                NoteKind::Skipped,
                "@reboot has no time at which the job can be expected".to_owned(),
            ));
        }
        let host = &self.options.host;
        let wrapped_name =
            command.split_once("hearten job run ").map(|(_, rest)| first_word(rest).0);
        let prefix = format!("{host}-{}-", self.origin);
        let name = out.unique_name(
            &wrapped_name.map_or_else(|| format!("{prefix}{}", subject(command)), str::to_owned),
        );
        let user = Some(column).filter(|_| self.names_users).or(self.owner);
        let mut keys: Keys =
            vec![("job", name.as_str().into()), ("cron", schedule.as_str().into())];
        keys.extend(self.zone.map(|zone| ("time_zone", zone.into())));
        keys.push(("host", host.into()));
        keys.extend(user.filter(|user| *user != "root").map(|user| ("user", user.into())));
        let input = command.split_at(script_length(command)).1;
        if has_marked_bytes(if wrapped_name.is_some() { command } else { input }) {
            return Err((
                NoteKind::Skipped,
                "this line is not UTF-8: wrap the job by hand".to_owned(),
            ));
        }
        let wrapped =
            if wrapped_name.is_some() { command.to_owned() } else { self.wrap(&name, command) };
        if wrapped.len() > COMMAND_BYTES_MAX {
            let why = "its line would be too long for cron: move the command into a script";
            return Err((NoteKind::Skipped, why.to_owned()));
        }
        let new_line =
            [schedule.as_str(), column, &wrapped].into_iter().filter(|part| !part.is_empty());
        let new_line = format!("  {}", new_line.collect::<Vec<_>>().join(" "));
        // The job keeps the name that its line reports. A host such as redis-1 is no recipe.
        let check_name =
            if name.starts_with(&prefix) { name.clone() } else { out.apart_from_recipes(&name) };
        let check = out.check(&check_name, keys);
        out.add(self.at, &["Replace that line with:", &new_line], check)
            .map_err(|why| (NoteKind::Mistake, why))?;
        if user.is_none() {
            let text = "it was read as a job of root: name the owner with --user, or add --system if the line names a user";
            out.note(self.at, NoteKind::Approximated, text);
        }
        Ok(new_line.trim_start().to_owned())
    }

    fn wrap(&self, name: &str, command: &str) -> String {
        let (script, input) = command.split_at(script_length(command));
        let (script, discard) = without_discard(script);
        let quoted = if self.shell.ends_with("csh") {
            quoted(script)
        } else {
            quoted(&with_harmless_guards(script))
        };
        let (program, shell) = (&self.options.program, self.shell);
        let wrapper = format!("{program} job run {name} --");
        // The job must outlive an uninstall. The shell would not remove quotes from the output of `echo`.
        let is_plain = program.starts_with('/')
            && !program.contains(['\'', '"', '\\'])
            && !shell.ends_with("csh");
        let wrapper = if is_plain {
            format!("$(test -x {} && echo {wrapper})", first_word(program).0)
        } else {
            wrapper
        };
        format!("{wrapper} {shell} -c {quoted}{discard}{input}")
    }
}

/// A name for a job: the script that its last command runs.
fn subject(command: &str) -> &str {
    let command = command.split(" #").next().unwrap_or(command);
    let is_word = |word: &&str| {
        word.contains(char::is_alphabetic)
            && !word.starts_with(['-', '$'])
            && !word.contains('=')
            && !["sudo", "env", "nice", "then", "fi", "done", "true"].contains(word)
    };
    let named = |command: &'_ str| command.split_whitespace().filter(is_word).count() > 0;
    let commands =
        command.split("||").flat_map(|part| part.split("&&")).flat_map(|part| part.split(';'));
    let last = commands
        .filter_map(|one| one.split(['>', '|', '%']).next())
        .filter(|one| named(one))
        .last();
    let words: Vec<&str> = last.unwrap_or("job").split_whitespace().filter(is_word).collect();
    let word = words.iter().take(2).rfind(|word| word.contains('/')).or(words.first());
    word.and_then(|word| word.trim_end_matches('/').rsplit('/').next()).unwrap_or("job")
}
