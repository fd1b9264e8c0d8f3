//! Crontabs: each job becomes a check that expects it. Cron still runs the job, with a hook that reports it.

use crate::{
    cron_line::{JobLine, hook, job_name_in, variable},
    cron_quoted::unquoted,
    cron_script::job_programs,
    files::File,
    output::{Import, Keys, NoteKind, Output, Place},
    passwords,
};
use std::{io, path::Path};

/// The shells that understand the hook.
const SHELLS: [&str; 7] = ["sh", "bash", "dash", "ash", "ksh", "mksh", "zsh"];

/// The next comment is a line of a crontab.
const REPLACE: &str = "Replace that line with:";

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

pub fn cron(path: &Path, options: &CronOptions) -> io::Result<Import> {
    let (file, mut out) = (File::read(path)?, Output::default());
    let mut crontab = Crontab::new(&file, options, &mut out);
    for (at, text) in file.lines() {
        if crontab.read_variable(&at, text, &mut out) {
            continue;
        }
        out.import.found += 1;
        let line = file.foreign_lines.get(&at.line).map_or(text.as_bytes(), Vec::as_slice);
        let bare = unquoted(line).unwrap_or_else(|| line.to_vec());
        let Some(job) = crontab.watch(&at, &bare, job_name_in(line), &mut out) else { continue };
        let whole = str::from_utf8(&job.line).ok().filter(|it| !passwords::is_in_text(it));
        let comments = match whole {
            Some(line) => [REPLACE.to_owned(), format!("  {line}")].to_vec(),
            None if job.line == line => Vec::new(),
            None => {
                let text = "its line has a password or is not UTF-8, so the comment only has the part to add";
                out.note(&at, NoteKind::Approximated, text);
                [format!("Put this before its command: {}", hook(&options.program, &job.name))]
                    .to_vec()
            }
        };
        match out.add(&at, &Vec::from_iter(comments.iter().map(String::as_str)), job.check) {
            Ok(()) => out.import.translated += 1,
            Err(why) => out.note(&at, NoteKind::Mistake, why),
        }
    }
    Ok(out.finish())
}

/// A file of `hearten import cron`, as the mesh gets it. Any line of a crontab may have a password.
pub fn without_crontab_lines(text: &str) -> String {
    let mut is_next = false;
    String::from_iter(text.split_inclusive('\n').map(|line| {
        let is_announced = line.strip_prefix("# ").is_some_and(|it| it.trim_end() == REPLACE);
        // The numbers of the lines stay.
        if std::mem::replace(&mut is_next, is_announced) && line.starts_with('#') {
            "#\n"
        } else {
            line
        }
    }))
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

/// Whether the lines name their users, as in `/etc/crontab`. A copy is recognized by such a line.
fn is_of_the_system(file: &File, options: &CronOptions) -> bool {
    let folder = file.path.parent().and_then(Path::file_name).unwrap_or_default();
    let names_user = |line: &str| {
        let JobLine { user, command, .. } = JobLine::of(line.as_bytes(), true);
        let user = user.as_deref().unwrap_or_default();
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

/// The settings that apply to the next line.
pub(crate) struct Crontab<'a> {
    options: &'a CronOptions,
    owner: Option<String>,
    /// The beginning of the names of its jobs.
    prefix: String,
    pub(crate) names_users: bool,
    shell: String,
    zone: Option<String>,
}

pub(crate) struct WatchedLine {
    pub(crate) name: String,
    /// In TOML.
    pub(crate) check: String,
    pub(crate) line: Vec<u8>,
}

impl<'a> Crontab<'a> {
    /// It reserves the names of the jobs that report already.
    pub(crate) fn new(file: &File, options: &'a CronOptions, out: &mut Output) -> Self {
        for name in file.lines().filter_map(|(_, it)| job_name_in(it.as_bytes())) {
            out.reserve(name);
        }
        let owner = options.user.clone().or_else(|| {
            let name =
                file.path.file_name().filter(|_| file.path.starts_with("/var/spool/cron"))?;
            Some(name.to_string_lossy().into_owned())
        });
        Self {
            options,
            prefix: format!("{}-{}-", options.host, origin(&file.path, owner.as_deref())),
            owner,
            names_users: options.is_of_the_system
                || (options.user.is_none() && is_of_the_system(file, options)),
            shell: "/bin/sh".to_owned(),
            zone: options.time_zone.clone(),
        }
    }

    /// Returns whether the line sets one.
    pub(crate) fn read_variable(&mut self, at: &Place, line: &str, out: &mut Output) -> bool {
        match variable(line) {
            Some(("SHELL", value)) => value.clone_into(&mut self.shell),
            Some(("CRON_TZ", value)) => {
                self.zone = Some(value.to_owned());
                let text = "CRON_TZ became time_zone, which is wrong for Debian's cron: it ignores this line";
                out.note(at, NoteKind::Approximated, text);
            }
            Some((name, _)) => {
                out.note(at, NoteKind::Skipped, format!("{name} stays in the crontab"));
            }
            None => return false,
        }
        true
    }

    /// Whether this name comes from a program of the line, and not from an argument.
    pub(crate) fn is_named_after_program(&self, name: &str, line: &[u8]) -> bool {
        let numbered = name.rsplit_once('-').filter(|(_, it)| it.parse::<u16>().is_ok());
        let programs = job_programs(JobLine::of(line, self.names_users).script());
        programs.iter().any(|program| {
            let usual = Output::default().unique_name(&format!("{}{program}", self.prefix));
            usual == name || numbered.is_some_and(|(base, _)| base == usual)
        })
    }

    /// The job keeps `name`, if it has one. If it can't be watched, a note says why.
    pub(crate) fn watch(
        &self,
        at: &Place,
        line: &[u8],
        name: Option<String>,
        out: &mut Output,
    ) -> Option<WatchedLine> {
        let job = JobLine::of(line, self.names_users);
        let user = job.user.as_deref().or(self.owner.as_deref());
        let watched = self.translate(&job, user, name, out);
        let watched = watched.map_err(|(kind, why)| out.note(at, kind, why)).ok()?;
        if user.is_none() {
            let text = "it was read as a job of root: name the owner with --user, or add --system if the line names a user";
            out.note(at, NoteKind::Approximated, text);
        }
        Some(watched)
    }

    fn translate(
        &self,
        job: &JobLine<'_>,
        user: Option<&str>,
        name: Option<String>,
        out: &mut Output,
    ) -> Result<WatchedLine, (NoteKind, String)> {
        let skipped = |why: &str| Err((NoteKind::Skipped, why.to_owned()));
        if job.command.is_empty() {
            let form = if self.names_users { "a user and a command" } else { "a command" };
            let why = format!("a job needs five fields for the time, and then {form}");
            return Err((NoteKind::Mistake, why));
        }
        if job.schedule == "@reboot" {
            return skipped("@reboot has no time at which the job can be expected");
        }
        let reports = job_name_in(job.command).is_some();
        if !reports && !SHELLS.contains(&self.shell.rsplit('/').next().unwrap_or_default()) {
            return skipped(
                "its SHELL is no POSIX shell: wrap the job in `hearten job run` by hand",
            );
        }
        let name = match name {
            Some(name) => out.claim(&name),
            None => {
                let program = job_programs(job.script()).into_iter().next();
                out.unique_name(&format!("{}{}", self.prefix, program.as_deref().unwrap_or("job")))
            }
        };
        let hook = if reports { String::new() } else { hook(&self.options.program, &name) };
        if hook.contains('%') {
            return skipped("cron can't call a `hearten` that has a % in its path");
        }
        if hook.len() + job.command.len() > COMMAND_BYTES_MAX {
            return skipped("its line would be too long for cron: move the command into a script");
        }
        let mut keys: Keys =
            vec![("job", name.as_str().into()), ("cron", job.schedule.as_str().into())];
        keys.extend(self.zone.as_ref().map(|zone| ("time_zone", zone.into())));
        keys.push(("host", self.options.host.as_str().into()));
        keys.extend(user.filter(|user| *user != "root").map(|user| ("user", user.into())));
        // The job keeps the name that its line reports. A host such as redis-1 is no recipe.
        let is_usual = name.starts_with(self.prefix.trim_end_matches('-'));
        let check_name = if is_usual { name.clone() } else { out.apart_from_recipes(&name) };
        let check = out.check(&check_name, keys);
        Output::validate(&check).map_err(|why| (NoteKind::Mistake, why))?;
        Ok(WatchedLine { name, check, line: [job.head, hook.as_bytes(), job.command].concat() })
    }
}
