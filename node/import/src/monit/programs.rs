//! Builds the steps for Monit's `start` and `restart`.
//!
//! Monit stops the services that depend on one before it restarts it, and starts them afterward. It stops only a
//! process that runs, and waits for its end. A dependent process that didn't run may have been stopped on purpose, so
//! it is left to its own check.

use super::{
    conditions::{Subject, arguments},
    ignore_rest,
    services::Service,
    words::Words,
};
use crate::output::{Keys, NoteKind, Output};
use protocol::{
    document::{
        careful_steps::{REPAIR, START_WITH},
        spec::ServiceName,
    },
    types::time::parse_span,
};
use protocol_watch::life::{IMPORTED_SCRIPT, only_started_by};
use std::collections::BTreeSet;
use toml_edit::Value;

/// Monit's own time limit for a program.
const USUAL_SECONDS: u64 = 30;

/// The rest of the first function, after [`IMPORTED_SCRIPT`], and a second one.
const FUNCTIONS: &str = r#"{ grep -qs '^State:.[^Z]' "/proc/${1:-none}/status"; }
wait_for() { for _ in $(seq "$1"); do eval "$2" && return; sleep 1; done; echo "still false: $2"; exit 1; }"#;

#[derive(Debug, Clone)]
struct Program {
    words: Vec<String>,
    user: Option<String>,
    group: Option<String>,
    timeout: Option<String>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Programs {
    start: Option<Program>,
    stop: Option<Program>,
    restart: Option<Program>,
    /// For a process: a command that prints its ID.
    pid: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Start,
    Restart,
    /// The restart of a process that has ended.
    Revive,
}

/// A program in a script, and the service that it belongs to.
enum Call<'a> {
    Start(&'a Programs, &'a Program),
    /// The start of a dependent service, if the script has stopped it.
    Resume(&'a Programs, &'a Program),
    Stop(&'a Programs, &'a Program),
    Restart(&'a Programs, &'a Program),
}

impl Program {
    fn read(words: &mut Words) -> Result<Self, String> {
        let command = arguments(&words.next().unwrap_or_default())?;
        Ok(Self {
            words: command,
            user: words.value("uid"),
            group: words.value("gid"),
            timeout: words.timeout(),
        })
    }

    fn keys(&self, run: Value) -> Keys {
        let found = [("user", &self.user), ("group", &self.group), ("timeout", &self.timeout)];
        let found =
            found.into_iter().filter_map(|(key, value)| Some((key, value.as_deref()?.into())));
        [("run", run)].into_iter().chain(found).collect()
    }

    fn seconds(&self) -> u64 {
        self.timeout
            .as_deref()
            .and_then(|text| parse_span(text).ok())
            .map_or(USUAL_SECONDS, |span| span.as_secs())
    }

    fn line(&self, names_account: bool) -> String {
        let mut words = Vec::new();
        if names_account && (self.user.is_some() || self.group.is_some()) {
            words.extend(["runuser", "-u", self.user.as_deref().unwrap_or("root")]);
            words.extend(self.group.iter().flat_map(|group| ["-g", group]));
            words.push("--");
        }
        words.extend(self.words.iter().map(String::as_str));
        Vec::from_iter(words.into_iter().map(quoted)).join(" ")
    }
}

/// The step for `exec`.
pub(super) fn exec(words: &mut Words) -> Result<Keys, String> {
    let program = Program::read(words)?;
    Ok([vec![("name", "run the program".into())], program.keys(Value::from_iter(&program.words))]
        .concat())
}

impl Programs {
    pub(super) fn read(service: &mut Service, subject: &Subject, out: &mut Output) -> Self {
        let mut all = Self::default();
        if let Subject::Process(key, value) = subject {
            let program = if *key == "pidfile" { "grep -sm 1 ." } else { "pgrep -of" };
            all.pid = Some(format!("{program} {}", quoted(value)));
        }
        for (kind, at, words) in &mut service.programs {
            let slot = match kind.as_str() {
                "start" => &mut all.start,
                "stop" => &mut all.stop,
                _ => &mut all.restart,
            };
            match Program::read(words) {
                Ok(program) => *slot = Some(program),
                // Half of a restart would stop the service for good.
                Err(why) => {
                    out.note(at, NoteKind::Mistake, why);
                    return Self::default();
                }
            }
            ignore_rest(words, at, out);
        }
        if let Some((_, at, _)) =
            service.programs.first().filter(|_| !all.can_start() && all.restart.is_none())
        {
            out.note(at, NoteKind::Skipped, "no action needs the stop program");
        }
        all
    }

    pub(super) const fn can_start(&self) -> bool {
        self.start.is_some()
    }

    /// The unit or container whose manager can do all that these programs do for a process that has ended.
    pub(super) fn managed_service(&self) -> Option<ServiceName> {
        let start = self.start.as_ref().filter(|it| {
            self.pid.is_some() && self.restart.is_none() && it.user.is_none() && it.group.is_none()
        })?;
        only_started_by(&Vec::from_iter(start.words.iter().map(String::as_str)))
    }

    /// The step that starts a [managed service](Self::managed_service) after a crash.
    pub(super) fn repair(&self, service: &ServiceName) -> Option<Keys> {
        let words = match service {
            ServiceName::Unit(name) => vec!["start", name],
            ServiceName::Container(_) => vec!["start-container"],
        };
        let run = Value::from_iter(REPAIR.into_iter().chain(words));
        Some([vec![("name", "start".into())], self.start.as_ref()?.keys(run)].concat())
    }

    /// `dependents` are in the order of their starts. `None` if the service has no program for this action.
    pub(super) fn step(&self, action: Action, dependents: &[&Self]) -> Option<Keys> {
        let mut calls = Vec::new();
        if action != Action::Start {
            calls.extend(
                dependents.iter().rev().filter_map(|one| Some(Call::Stop(one, one.stop.as_ref()?))),
            );
        }
        if let Some(restart) = self.restart.as_ref().filter(|_| action != Action::Start) {
            calls.push(Call::Restart(self, restart));
        } else {
            calls.extend(
                self.stop
                    .iter()
                    .filter(|_| action == Action::Restart)
                    .map(|stop| Call::Stop(self, stop)),
            );
            calls.push(Call::Start(self, self.start.as_ref()?));
        }
        if action != Action::Start {
            calls.extend(
                dependents.iter().filter_map(|one| Some(Call::Resume(one, one.start.as_ref()?))),
            );
        }
        let (program, script) = match calls[..] {
            [Call::Restart(_, only)] => (only.clone(), None),
            [Call::Start(_, only)] if action == Action::Revive || self.pid.is_none() => {
                (only.clone(), None)
            }
            _ => script(&calls),
        };
        let run = match script {
            Some(script) if action != Action::Revive => script.into(),
            // A host then runs it without a quorum too.
            _ if action == Action::Revive => {
                Value::from_iter(START_WITH.map(str::to_owned).iter().chain(&program.words))
            }
            _ => Value::from_iter(&program.words),
        };
        let name = if action == Action::Start { "start" } else { "restart" };
        Some([vec![("name", name.into())], program.keys(run)].concat())
    }
}

/// The shell that makes these calls, and its script.
fn script(calls: &[Call<'_>]) -> (Program, Option<String>) {
    let programs = Vec::from_iter(calls.iter().map(
        |(Call::Start(_, it) | Call::Resume(_, it) | Call::Stop(_, it) | Call::Restart(_, it))| *it,
    ));
    let accounts =
        BTreeSet::from_iter(programs.iter().map(|it| (it.user.clone(), it.group.clone())));
    let is_mixed = accounts.len() > 1;
    let lines = (1..).zip(calls).map(|(number, call)| {
        let (Call::Start(service, program)
        | Call::Resume(service, program)
        | Call::Stop(service, program)
        | Call::Restart(service, program)) = call;
        let (line, seconds) = (program.line(is_mixed), program.seconds());
        let Some(pid) = &service.pid else { return line };
        let wait = format!("; wait_for {seconds} {}", quoted(&format!("runs $({pid})")));
        // The check verifies the last call.
        let wait = if number < calls.len() { wait.as_str() } else { "" };
        match call {
            Call::Stop(..) => format!(
                "pid=$({pid}); if runs $pid; then ran_{number}=yes; {line}; wait_for {seconds} '! runs $pid'; fi"
            ),
            Call::Resume(..) => {
                let is_stop = |it: &Call<'_>| matches!(it, Call::Stop(own, _) if std::ptr::eq(*own, *service));
                calls.iter().position(is_stop).map_or(":".to_owned(), |at| {
                    format!("if [ \"$ran_{}\" ]; then runs $({pid}) || {line}{wait}; fi", at + 1)
                })
            }
            Call::Start(..) => format!("runs $({pid}) || {line}{wait}"),
            Call::Restart(..) => format!("{line}{wait}"),
        }
    });
    // A script on the command line would make a stop by pattern end this shell too.
    let text = format!(
        "{IMPORTED_SCRIPT}{FUNCTIONS}\n{{\n{}\n}} </dev/null\nEND\n",
        Vec::from_iter(lines).join("\n")
    );
    let (user, group) = accounts.into_iter().next().filter(|_| !is_mixed).unwrap_or_default();
    let timeout = Some(format!("{}s", programs.iter().map(|it| 2 * it.seconds()).sum::<u64>()));
    (
        Program {
            words: vec!["/bin/sh".to_owned(), "-c".to_owned(), text.clone()],
            user,
            group,
            timeout,
        },
        Some(text),
    )
}

fn quoted(word: &str) -> String {
    // Only a NUL can't be quoted, and no imported file has one.
    shlex::try_quote(word).unwrap_or_default().into_owned()
}
