//! Monit: a service becomes a check, and each of its tests another one that depends on it. An action
//! that starts a program becomes a runbook. Without a runbook, Hearten notifies, like `alert`.

mod conditions;
mod dependencies;
mod network;
mod programs;
mod services;
mod tokens;
mod words;

use crate::{
    files::File,
    output::{Import, Keys, NoteKind, Output, Place, inline, table},
};
use conditions::{Condition, Subject};
use dependencies::Dependencies;
use programs::{Action, Programs};
use protocol::{document::spec::ServiceName, types::id::Labels};
use services::{Service, Test, restart_limit};
use std::{collections::BTreeMap, io, path::Path};
use toml_edit::Value;
use words::Words;

const STEP: &str = "[[runbook.step]]";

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
    let (mut dependencies, mut programs, mut parents) =
        (Dependencies::new(checks), BTreeMap::new(), Vec::new());
    for (service, subject, name) in &mut services {
        parents.push(dependencies.add(service, name, &mut out));
        programs.insert(name.clone(), Programs::read(service, subject, &mut out));
    }
    for ((service, subject, name), depends_on) in services.into_iter().zip(parents) {
        let dependents = dependencies.dependents(&name).unwrap_or_else(|| {
            if !service.programs.is_empty() {
                out.note(
                    &service.at,
                    NoteKind::Approximated,
                    "so many services depend on it that its restart leaves them running",
                );
            }
            Vec::new()
        });
        let dependents: Vec<_> = dependents
            .into_iter()
            .map(|name| &programs[name])
            .filter(|it| it.can_start())
            .collect();
        let every = all.cycle_seconds.saturating_mul(service.every_cycles);
        // The script of another service stops it too, and its manager would take that for the stop of a person.
        let is_alone = dependents.is_empty() && depends_on.is_empty();
        let mut writer = Writer {
            managed: programs[&name].managed_service().filter(|_| is_alone),
            programs: &programs[&name],
            dependents,
            subject,
            name,
            every,
            depends_on,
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

/// Writes the documents of one service.
struct Writer<'a> {
    subject: Subject,
    name: String,
    /// In seconds.
    every: i64,
    depends_on: Vec<String>,
    programs: &'a Programs,
    /// The check of its process then follows this service, and `hearten repair` starts it.
    managed: Option<ServiceName>,
    /// The services that are restarted with this one.
    dependents: Vec<&'a Programs>,
    repeat: Option<Value>,
    /// A pattern for the lines of its log that don't count.
    ignored: String,
    /// The texts of the checks so far, without their names.
    written: Vec<String>,
}

impl Writer<'_> {
    fn service(&mut self, mut service: Service, out: &mut Output) {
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
                let step = self.step(Action::Restart, true).filter(|_| !service.is_passive);
                if let Err(why) = self.add(&service.at, &Condition::new("", keys), step, out) {
                    out.note(&service.at, NoteKind::Skipped, format!("its repair: {why}"));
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
            let (step, difference) =
                self.action(&mut test.action, is_passive, condition.topic.is_empty())?;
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
        is_missing: bool,
    ) -> Result<(Option<Keys>, Option<&'static str>), String> {
        let action = words.next().unwrap_or_default().to_lowercase();
        Ok(match action.as_str() {
            "alert" => (None, None),
            "start" | "restart" if is_passive => (None, None),
            "start" | "restart" => {
                let step = self.step(
                    if action == "start" { Action::Start } else { Action::Restart },
                    is_missing,
                );
                let lacks = step
                    .is_none()
                    .then_some("the service has no start program, so Hearten only notifies");
                (step, lacks)
            }
            "exec" | "execute" => {
                let difference =
                    "the program gets variables such as HEARTEN_CHECK, and not MONIT_SERVICE";
                (Some(programs::exec(words)?), Some(difference))
            }
            "stop" => (None, Some("Hearten notifies you, and doesn't stop the service")),
            "unmonitor" | "timeout" => (None, Some("Hearten notifies you, and keeps checking")),
            _ => return Err(format!("\"{action}\" is no action")),
        })
    }

    /// `is_missing` says that the test is whether the service exists.
    fn step(&self, action: Action, is_missing: bool) -> Option<Keys> {
        if !is_missing || !matches!(self.subject, Subject::Process(..)) {
            return self.programs.step(action, &self.dependents);
        } else if let Some(service) = &self.managed {
            return self.programs.repair(service);
        }
        self.programs
            .step(Action::Revive, if action == Action::Start { &[] } else { &self.dependents })
    }

    fn add(
        &mut self,
        at: &Place,
        condition: &Condition,
        step: Option<Keys>,
        out: &mut Output,
    ) -> Result<(), String> {
        let value =
            |key: &str| step.iter().flatten().find(|(own, _)| *own == key).map(|(_, value)| value);
        let is_repair =
            value("name").and_then(Value::as_str).is_some_and(|name| name.ends_with("start"));
        let is_start =
            is_repair && condition.topic.is_empty() && matches!(self.subject, Subject::Process(..));
        let retries = is_start && self.repeat.is_none();
        let mut keys = condition.keys.clone();
        let managed = self.managed.as_ref().filter(|_| is_start).map(|service| match service {
            ServiceName::Unit(name) => name.clone(),
            ServiceName::Container(name) => format!("container:{name}"),
        });
        keys.extend(managed.as_deref().map(|it| ("service", it.into())));
        // Monit starts a process however often it ends.
        keys.extend(is_start.then(|| ("flapping", false.into())));
        keys.extend((self.every != 30).then(|| ("every", format!("{}s", self.every).into())));
        keys.extend(
            (!self.depends_on.is_empty())
                .then(|| ("depends_on", Value::from_iter(&self.depends_on))),
        );
        let step = step.map(|step| {
            table(STEP, &step) + &if retries { question_after(step) } else { String::new() }
        });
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
        if is_repair {
            let text = if retries {
                "if a start fails, Hearten notifies you, and tries again at growing intervals for six hours"
            } else {
                "if its program doesn't help, Hearten notifies you, and doesn't repeat it in each cycle"
            };
            out.note(at, NoteKind::Approximated, text);
        }
        if let Some(service) = managed {
            let text = format!(
                "Hearten starts {service} after a crash, so its manager must start it at boot"
            );
            out.note(at, NoteKind::Approximated, text);
        }
        self.written.push(content);
        Ok(())
    }
}

/// While a person is asked about this step, the start before it is tried again.
fn question_after(mut start: Keys) -> String {
    start[0].1 = "try again now".into();
    start.push(("approve", inline(vec![("within", "7d".into())])));
    table(STEP, &start)
}
