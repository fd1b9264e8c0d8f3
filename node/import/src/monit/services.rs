//! Groups words into statements, and statements into services.

use super::{
    tokens::Token,
    words::{Cycles, Words},
};
use crate::output::{NoteKind, Output, Place};

/// The words with which the statements of a service begin.
const STARTS: &str = "check set if start stop restart group depend depends dependson every mode onreboot alert noalert ignore";

/// Monit's own default for `set daemon`.
const CYCLE_SECONDS: i64 = 30;

pub(super) struct Configuration {
    pub(super) cycle_seconds: i64,
    pub(super) services: Vec<Service>,
}

pub(super) struct Service {
    pub(super) at: Place,
    /// `process`, `file` and so on, in lower case.
    pub(super) kind: String,
    pub(super) name: String,
    /// `with pidfile /run/x.pid`
    pub(super) subject: Words,
    /// `start`, `stop` or `restart`, and the rest of the statement.
    pub(super) programs: Vec<(String, Place, Words)>,
    pub(super) depends_on: Vec<(Place, String)>,
    pub(super) every_cycles: i64,
    /// Monit then only sends alerts.
    pub(super) is_passive: bool,
    /// Monit only checks it at certain times.
    pub(super) has_schedule: bool,
    /// Patterns for the lines of a log that don't count.
    pub(super) ignored: Vec<String>,
    pub(super) tests: Vec<Test>,
}

/// `if CONDITION for CYCLES then ACTION`
pub(super) struct Test {
    pub(super) at: Place,
    pub(super) condition: Words,
    pub(super) cycles: Option<Cycles>,
    pub(super) action: Words,
}

pub(super) fn read(mut tokens: &[Token], out: &mut Output) -> Configuration {
    let mut all = Configuration { cycle_seconds: CYCLE_SECONDS, services: Vec::new() };
    // The statements after a broken `check` must not go to the service before it.
    let mut is_in_service = false;
    while let Some(first) = tokens.first() {
        let (statement, rest) = tokens.split_at(length(tokens));
        tokens = rest;
        if first.is("check") {
            let service = service(statement, out);
            is_in_service = service.is_some();
            all.services.extend(service);
        } else if first.is("set") {
            all.set(statement, out);
        } else if let Some(service) = all.services.last_mut().filter(|_| is_in_service) {
            service.add(statement, out);
        } else {
            out.import.found += usize::from(first.is("if"));
            let text =
                format!("\"{}\" must follow a line such as \"check process NAME …\"", first.text);
            out.note(&first.at, NoteKind::Mistake, text);
        }
    }
    all
}

/// The number of words in the first statement.
fn length(tokens: &[Token]) -> usize {
    let first = &tokens[0];
    // Names can be keywords.
    let at_least = if first.is("check") { 3 } else { 1 + usize::from(first.is("group")) };
    let mut is_in_condition = first.is("if");
    for (at, pair) in (1..).zip(tokens.windows(2)) {
        let (before, token) = (&pair[0], &pair[1]);
        let ends = if first.is("set") {
            token.is("check set")
        } else if is_in_condition {
            token.is("check if")
        } else {
            token.is(STARTS) && !before.is("then else repeat")
        };
        if ends && at >= at_least {
            return at;
        }
        is_in_condition = (is_in_condition || token.is("if")) && !token.is("then");
    }
    tokens.len()
}

fn service(statement: &[Token], out: &mut Output) -> Option<Service> {
    let [check, kind, name, subject @ ..] = statement else {
        out.note(&statement[0].at, NoteKind::Mistake, "\"check\" needs a type and a name");
        return None;
    };
    Some(Service {
        at: check.at.clone(),
        kind: kind.text.to_lowercase(),
        name: name.text.clone(),
        subject: Words::new(subject),
        programs: Vec::new(),
        depends_on: Vec::new(),
        every_cycles: 1,
        is_passive: false,
        has_schedule: false,
        ignored: Vec::new(),
        tests: Vec::new(),
    })
}

impl Configuration {
    fn set(&mut self, statement: &[Token], out: &mut Output) {
        let (at, mut words) = (&statement[0].at, Words::new(&statement[1..]));
        let seconds = words.value("daemon").and_then(|seconds| seconds.parse().ok());
        if let Some(seconds) = seconds.filter(|seconds| *seconds > 0) {
            self.cycle_seconds = seconds;
            if let Some(rest) = words.rest() {
                out.note(
                    at,
                    NoteKind::Approximated,
                    format!("ignored \"{rest}\": services get two minutes after a boot"),
                );
            }
            return;
        }
        let is_mail = words.has("alert mailserver mail-format");
        let why = match (is_mail, words.has("ssl tls")) {
            (true, _) => "use `hearten notifier add smtp`",
            (false, true) => "to verify certificates, remove `insecure` from the checks",
            (false, false) => "it is a setting of Monit itself",
        };
        let name = statement.get(1).map_or("", |name| &name.text);
        let last = statement.last().map_or(at.line, |last| last.at.line);
        let lines = if last > at.line { format!(" (up to line {last})") } else { String::new() };
        out.note(at, NoteKind::Skipped, format!("set {name}{lines}: {why}"));
    }
}

impl Service {
    /// With `if exist`, Monit expects the opposite.
    pub(super) fn must_exist(&self) -> bool {
        !self
            .tests
            .iter()
            .any(|test| test.condition.has("exist exists") && !test.condition.has("not"))
    }
    fn add(&mut self, statement: &[Token], out: &mut Output) {
        let (first, rest) = (&statement[0], &statement[1..]);
        let (at, keyword, mut words) =
            (first.at.clone(), first.text.to_lowercase(), Words::new(rest));
        match keyword.as_str() {
            "if" => {
                out.import.found += 1;
                match rest
                    .iter()
                    .position(|token| token.is("then"))
                    .filter(|then| then + 1 < rest.len())
                {
                    Some(then) => {
                        let (condition, cycles) = Words::with_cycles(&rest[..then]);
                        self.tests.push(Test {
                            at,
                            condition,
                            cycles,
                            action: Words::new(&rest[then + 1..]),
                        });
                    }
                    None => out.note(&at, NoteKind::Mistake, "\"if\" needs \"then\" and an action"),
                }
                return;
            }
            "start" | "stop" | "restart" => return self.programs.push((keyword, at, words)),
            "depend" | "depends" | "dependson" => {
                self.depends_on
                    .extend(std::iter::from_fn(|| words.next()).map(|name| (at.clone(), name)));
            }
            "mode" => {
                self.is_passive =
                    words.keyword("active passive manual").is_some_and(|mode| mode == "passive")
            }
            "every" if words.flag("cycle cycles") => {
                self.every_cycles = words.next().and_then(|count| count.parse().ok()).unwrap_or(1);
            }
            "ignore" => self.ignored.extend(words.value("content match")),
            "every" => {
                self.has_schedule = true;
                return out.note(
                    &at,
                    NoteKind::Skipped,
                    "checks have no schedule, but can have service_hours",
                );
            }
            "group" => {
                words.next();
                out.note(&at, NoteKind::Skipped, "Hearten has no groups of services");
            }
            "alert" | "noalert" => {
                return out.note(
                    &at,
                    NoteKind::Skipped,
                    "routes choose who is notified: see `hearten help notifications`",
                );
            }
            _ => {
                return out.note(
                    &at,
                    NoteKind::Skipped,
                    format!("Hearten has nothing like \"{keyword}\""),
                );
            }
        }
        if let Some(rest) = words.rest() {
            out.note(&at, NoteKind::Skipped, format!("\"{rest}\" is unknown"));
        }
    }
}

/// Reads `if 5 restarts within 20 cycles`.
pub(super) fn restart_limit(test: &Test) -> Option<(i64, i64)> {
    let mut condition = test.condition.clone();
    condition.keyword("restart restarts")?;
    let times = condition.next()?.parse().ok()?;

    Some((times, test.cycles?.within))
}
