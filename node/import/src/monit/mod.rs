//! Monit: a service becomes a check, and each of its tests another one that depends on it. An action
//! that starts a program becomes a runbook. Without a runbook, Hearten notifies, like `alert`.

mod conditions;
mod network;
mod services;
mod tokens;
mod words;

use crate::{
    files::File,
    output::{Import, Keys, NoteKind, Output, Place, inline, table},
};
use conditions::{Condition, Subject, arguments};
use protocol::{document::careful_steps::START_WITH, types::id::Labels};
use services::{Service, Test, restart_limit};
use std::{collections::BTreeMap, io, path::Path};
use toml_edit::Value;
use words::Words;

/// The checks are for the hosts with these labels.
pub fn monit(path: &Path, labels: &Labels) -> io::Result<Import> {
    let mut out = Output::for_hosts(labels);
    let tokens = tokens::read(&File::read(path)?, &mut out);
    let all = services::read(&tokens, &mut out);
    let mut services = Vec::new();
    // The own check of each service that has one.
    let mut checks = BTreeMap::new();
    for mut service in all.services {
        match subject(&mut service, &mut out) {
            Ok(subject) => {
                let is_this_host = matches!(subject, Subject::System);
                let name = out.name(if is_this_host { "system" } else { &service.name });
                checks.extend(
                    subject
                        .existence()
                        .filter(|_| service.must_exist())
                        .map(|_| (service.name.clone(), name.clone())),
                );
                services.push((service, subject, name));
            }
            Err((kind, why)) => {
                out.note(&service.at, kind, why);
                let programs = service.programs.iter().map(|(_, at, _)| at);
                for at in service.tests.iter().map(|test| &test.at).chain(programs) {
                    out.note(at, NoteKind::Skipped, "its service is not translated");
                }
            }
        }
    }
    let mut dependencies = Dependencies { checks, edges: Vec::new() };
    for (service, subject, name) in services {
        let depends_on = dependencies.of(&service, &name, &mut out);
        let every = all.cycle_seconds.saturating_mul(service.every_cycles);
        let mut writer = Writer {
            subject,
            name,
            every,
            depends_on,
            restart: None,
            repeat: None,
            ignored: String::new(),
            written: Vec::new(),
        };
        writer.service(service, &mut out);
    }
    Ok(out.finish())
}

fn subject(service: &mut Service, out: &mut Output) -> Result<Subject, (NoteKind, String)> {
    let (mistake, skipped) =
        (|why| (NoteKind::Mistake, why), |why: &str| (NoteKind::Skipped, why.to_owned()));
    if service.kind == "network" && service.subject.has("address") {
        return Err(skipped("Hearten needs the name of the interface"));
    }
    if service.kind == "program" && service.has_schedule {
        return Err(skipped(
            "a check would run this program all the time: start it from cron, with `hearten job run`",
        ));
    }
    let subject = Subject::read(&service.kind, &mut service.subject).map_err(mistake)?;
    if let Some(keys) = subject.existence() {
        // Other checks depend on this one, so it must not be refused later.
        Output::default().add(&service.at, &[], out.check("trial", keys)).map_err(mistake)?;
    }
    ignore_rest(&service.subject, &service.at, out);
    Ok(subject)
}

fn ignore_rest(words: &Words, at: &Place, out: &mut Output) {
    if let Some(rest) = words.rest() {
        out.note(at, NoteKind::Approximated, format!("ignored \"{rest}\""));
    }
}

struct Dependencies {
    checks: BTreeMap<String, String>,
    edges: Vec<(String, String)>,
}

impl Dependencies {
    fn of(&mut self, service: &Service, own: &str, out: &mut Output) -> Vec<String> {
        let mut all = Vec::new();
        for (at, name) in &service.depends_on {
            match self.checks.get(name) {
                Some(check) if self.leads_to(check, own) => {
                    out.note(
                        at,
                        NoteKind::Mistake,
                        format!("{name} and {} depend on each other", service.name),
                    );
                }
                Some(check) => {
                    self.edges.push((own.to_owned(), check.clone()));
                    all.push(check.clone());
                }
                None => out.note(
                    at,
                    NoteKind::Skipped,
                    format!("{name} is no process, file or file system in these files"),
                ),
            }
        }
        all
    }

    fn leads_to(&self, from: &str, to: &str) -> bool {
        from == to || self.edges.iter().any(|(start, end)| start == from && self.leads_to(end, to))
    }
}

/// Writes the documents of one service.
struct Writer {
    subject: Subject,
    name: String,
    /// In seconds.
    every: i64,
    depends_on: Vec<String>,
    /// The step that restarts the service.
    restart: Option<Keys>,
    repeat: Option<Value>,
    /// A pattern for the lines of its log that don't count.
    ignored: String,
    /// The texts of the checks so far, without their names.
    written: Vec<String>,
}

impl Writer {
    fn service(&mut self, mut service: Service, out: &mut Output) {
        self.restart = restart_step(&mut service, out);
        self.ignored = service.ignored.join("|");
        service.tests.retain(|test| !self.limit_restarts(test, out));
        let existence = self.subject.existence().filter(|_| service.must_exist());
        let (own, others): (Vec<Test>, Vec<Test>) = service.tests.into_iter().partition(|test| {
            self.subject.translate(&mut test.condition.clone()).is_ok_and(|it| it.topic.is_empty())
        });
        if let Some(keys) = existence {
            let added = own
                .into_iter()
                .map(|test| self.test(test, service.is_passive, out))
                .filter(|added| *added)
                .count();
            if added == 0 {
                let step = self.restart.clone().filter(|_| !service.is_passive);
                if let Err(why) = self.add(&service.at, &Condition::new("", keys), step, out) {
                    out.note(&service.at, NoteKind::Skipped, format!("its repair: {why}"));
                    self.restart = None;
                    let keys = self.subject.existence().unwrap_or_default();
                    if let Err(why) = self.add(&service.at, &Condition::new("", keys), None, out) {
                        return out.note(&service.at, NoteKind::Mistake, why);
                    }
                }
            }
            self.depends_on = vec![self.name.clone()];
        } else if !own.is_empty() {
            own.iter().for_each(|test| {
                out.note(&test.at, NoteKind::Skipped, "it contradicts `if exist`")
            });
        } else if others.is_empty() {
            out.note(&service.at, NoteKind::Skipped, "the service has no test");
        }
        for test in others {
            self.test(test, service.is_passive, out);
        }
    }

    /// Returns whether the test is about the number of restarts.
    fn limit_restarts(&mut self, test: &Test, out: &mut Output) -> bool {
        let Some((times, cycles)) = restart_limit(test) else { return false };
        let difference =
            match test.action.clone().next().unwrap_or_default().to_lowercase().as_str() {
                "alert" => "Hearten notifies you of the third repair in a row",
                "timeout" | "unmonitor" | "stop" if self.repeat.is_none() => {
                    let within = format!("{}s", cycles.saturating_mul(self.every).clamp(1, 86_400));
                    self.repeat = Some(inline(vec![
                        ("times", times.clamp(1, 1_000).into()),
                        ("within", within.into()),
                    ]));
                    "after so many restarts, Hearten notifies you, and keeps checking"
                }
                _ => {
                    out.note(
                        &test.at,
                        NoteKind::Skipped,
                        "a runbook has one limit for restarts, and only notifies after it",
                    );
                    return true;
                }
            };
        out.import.translated += 1;
        out.note(&test.at, NoteKind::Approximated, difference);
        true
    }

    /// Returns whether the test has a check now.
    fn test(&mut self, mut test: Test, is_passive: bool, out: &mut Output) -> bool {
        let added = self.subject.translate(&mut test.condition).and_then(|mut condition| {
            if condition.topic.is_empty() {
                condition.keys = self.subject.existence().unwrap_or_default();
            }
            if let [("log", Value::InlineTable(log))] = condition.keys.as_mut_slice()
                && !self.ignored.is_empty()
            {
                log.insert("ignore", self.ignored.as_str().into());
                log.fmt();
            }
            if let Some(cycles) = test.cycles {
                condition.keys.push(("fail_after", cycles.times.clamp(1, 100).into()));
                if cycles.times != cycles.within {
                    condition = condition
                        .but(&format!("the {} failures must follow each other", cycles.times));
                }
            }
            let (step, difference) = self.action(&mut test.action, is_passive)?;
            condition.differences.extend(difference.map(str::to_owned));
            self.add(&test.at, &condition, step, out)?;
            Ok(condition.differences)
        });
        match &added {
            Ok(differences) => {
                out.import.translated += 1;
                differences
                    .iter()
                    .for_each(|text| out.note(&test.at, NoteKind::Approximated, text));
                ignore_rest(&test.condition, &test.at, out);
                ignore_rest(&test.action, &test.at, out);
            }
            Err(why) => out.note(&test.at, NoteKind::Skipped, why),
        }
        added.is_ok()
    }

    /// The step for an action, and how the result differs from the original.
    fn action(
        &self,
        words: &mut Words,
        is_passive: bool,
    ) -> Result<(Option<Keys>, Option<&'static str>), String> {
        let action = words.next().unwrap_or_default().to_lowercase();
        Ok(match action.as_str() {
            "alert" => (None, None),
            "start" | "restart" if is_passive => (None, None),
            "start" | "restart" if self.restart.is_none() => {
                (None, Some("the service has no start program, so Hearten only notifies"))
            }
            "start" | "restart" => (self.restart.clone(), None),
            "exec" | "execute" => {
                let command = arguments(&words.next().unwrap_or_default())?;
                let mut step =
                    vec![("name", "run the program".into()), ("run", Value::from_iter(command))];
                step.extend(options(words));
                (
                    Some(step),
                    Some("the program gets variables such as HEARTEN_CHECK, and not MONIT_SERVICE"),
                )
            }
            "stop" => (None, Some("Hearten notifies you, and doesn't stop the service")),
            "unmonitor" | "timeout" => (None, Some("Hearten notifies you, and keeps checking")),
            _ => return Err(format!("\"{action}\" is no action")),
        })
    }

    fn is_restart(&self, step: Option<&Keys>) -> bool {
        step.zip(self.restart.as_ref())
            .is_some_and(|(step, restart)| table("", step) == table("", restart))
    }

    fn add(
        &mut self,
        at: &Place,
        condition: &Condition,
        step: Option<Keys>,
        out: &mut Output,
    ) -> Result<(), String> {
        let is_start = condition.topic.is_empty()
            && matches!(self.subject, Subject::Process(..))
            && self.is_restart(step.as_ref());
        let step = step.map(|step| if is_start { as_start(step) } else { step });
        let mut keys = condition.keys.clone();
        // Monit starts a process however often it ends.
        keys.extend(is_start.then(|| ("flapping", false.into())));
        keys.extend((self.every != 30).then(|| ("every", format!("{}s", self.every).into())));
        keys.extend(
            (!self.depends_on.is_empty())
                .then(|| ("depends_on", Value::from_iter(&self.depends_on))),
        );
        let step = step.map(|step| table("[[runbook.step]]", &step));
        let content = table("", &keys) + step.as_deref().unwrap_or_default();
        if self.written.contains(&content) {
            return Ok(());
        }
        let is_own = condition.topic.is_empty() && self.written.is_empty();
        let name = if is_own {
            self.name.clone()
        } else {
            out.name(&format!("{}-{}", self.name, condition.topic))
        };
        let mut text = out.check(&name, keys);
        if let Some(step) = step {
            let mut runbook: Keys = vec![
                ("name", name.as_str().into()),
                ("on", inline(vec![("check", name.as_str().into())])),
            ];
            let unlimited = is_start.then(|| inline(vec![("within", "0s".into())]));
            runbook.extend(self.repeat.clone().or(unlimited).map(|repeat| ("repeat", repeat)));
            text += &(table("[[runbook]]", &runbook) + &step);
        }
        out.add(at, &[], text)?;
        self.written.push(content);
        Ok(())
    }
}

/// Marks the step as the start of a process that has ended. A host then runs it without a quorum too.
fn as_start(mut step: Keys) -> Keys {
    for (_, run) in step.iter_mut().filter(|(key, _)| *key == "run") {
        let script = run.as_str().unwrap_or_default();
        *run = Value::from_iter(START_WITH.into_iter().chain(["/bin/sh", "-c", script]));
    }
    step
}

/// The account and the time limit of a program.
fn options(words: &mut Words) -> Keys {
    let found =
        [("user", words.value("uid")), ("group", words.value("gid")), ("timeout", words.timeout())];
    found.into_iter().filter_map(|(key, value)| Some((key, value?.into()))).collect()
}

/// Monit restarts a service with its restart program, or else stops and starts it.
fn restart_step(service: &mut Service, out: &mut Output) -> Option<Keys> {
    let has = |wanted: &str| service.programs.iter().any(|(kind, ..)| kind == wanted);
    let used: &[&str] = if has("restart") {
        &["restart"]
    } else if has("start") {
        &["stop", "start"]
    } else {
        &[]
    };
    let (mut lines, mut keys) = (Vec::new(), Keys::new());
    service.programs.sort_by_key(|(kind, ..)| kind != "stop");
    for (kind, at, words) in &mut service.programs {
        if !used.contains(&kind.as_str()) {
            out.note(at, NoteKind::Skipped, format!("no action needs the {kind} program"));
            continue;
        }
        let line = arguments(&words.next().unwrap_or_default()).and_then(|command| {
            shlex::try_join(command.iter().map(String::as_str)).map_err(|error| error.to_string())
        });
        match line {
            Ok(line) => lines.push(line),
            // Half of a restart would stop the service for good.
            Err(why) => {
                out.note(at, NoteKind::Mistake, why);
                return None;
            }
        }
        let own = options(words);
        if kind != "stop" {
            keys = own;
        } else if !own.is_empty() {
            out.note(
                at,
                NoteKind::Approximated,
                "it gets the account and the time limit of the start program",
            );
        }
        ignore_rest(words, at, out);
    }
    let step = [("name", "restart".into()), ("run", lines.join("; ").into())];
    (!lines.is_empty()).then(|| step.into_iter().chain(keys).collect())
}
