//! Says whether a service that runs would start again, and which change prevents that.
//!
//! Its manager and its own test have the last word. `clues` finds the changes that would break any program.
//! Any other change is merely not loaded yet.

mod clues;

use crate::{
    change::{Change, Host, Relations},
    history::History,
    service::{Role, Service, Services, folder_of, is_below},
    version::Kind,
};
use protocol_types::{
    risk::{Risk, RiskId, RiskKind},
    time::Timestamp,
};
use std::cell::LazyCell;

const CHANGES_MAX: usize = 200;

/// The facts that only the host can look up.
pub trait StartHost {
    fn groups_of(&self, uid: u32) -> Vec<u32>;
    /// `None` unless it has a general format, such as JSON or PEM.
    fn is_well_formed(&self, path: &str, text: &str) -> Option<bool>;
    /// Whether programs listen there without being told.
    fn is_usual_port(&self, port: u16) -> bool;
    /// Such as `on Monday`.
    fn day_of(&self, at: Timestamp) -> String;
    /// The words as one line for a shell.
    fn command(&self, words: &[&str]) -> String;
}

/// Something that its manager needs for the start, and won't find.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lack {
    /// The file whose change would explain it.
    pub path: String,
    /// Such as `its program /srv/shop/run is missing`.
    pub text: String,
}

/// One run of a test in the sandbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TestRun {
    Passed,
    Failed(String),
    /// With the reason.
    Impossible(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnTest {
    /// Such as `nginx -t`.
    pub name: String,
    /// The one file that it tests. `None` stands for all settings.
    pub path: Option<String>,
    /// It opens the files that the settings name.
    pub is_thorough: bool,
    pub run: TestRun,
    /// Its first run since the service has loaded its files, unless one of them had changed by then.
    pub usual: Option<TestRun>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outlook {
    pub risks: Vec<Risk>,
    /// Each says what could not be checked.
    pub unchecked: Vec<String>,
}

#[derive(Clone, Copy)]
pub struct NextStart<'a> {
    pub history: &'a History,
    pub name: &'a str,
    pub service: &'a Service,
    pub services: &'a Services,
    pub host: &'a dyn Host,
    pub relations: &'a dyn Relations,
    pub start_host: &'a dyn StartHost,
}

/// The reason why the start fails, with the change behind it.
struct Obstacle<'a> {
    key: &'a str,
    reason: String,
    change: Option<&'a Change>,
}

impl OwnTest {
    /// The sandbox lacks much. So a failure needs an earlier pass, or an error that points to a changed file.
    fn error(&self, edited: &[String]) -> Option<&str> {
        let TestRun::Failed(error) = &self.run else { return None };
        let shape = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
        let is_news = match &self.usual {
            Some(TestRun::Passed) => true,
            Some(TestRun::Failed(usual)) if shape(usual) == shape(error) => false,
            _ => edited.iter().any(|path| error.contains(name_of(path))),
        };
        is_news.then_some(error)
    }
}

fn name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn path_of(change: &Change) -> &str {
    change.subject.path().unwrap_or_default()
}

impl NextStart<'_> {
    /// The changes of its paths since it has loaded them. A folder comes before its files.
    pub fn changes(&self) -> Vec<Change> {
        let Self { history, service, host, .. } = *self;
        let Some(loaded_at) = service.loads().last() else { return Vec::new() };
        let own = history.subjects().filter(|it| {
            history.changed_at(it).is_some_and(|at| at > *loaded_at)
                && it.path().is_some_and(|path| service.role_of(path).is_some())
        });
        let all = own.filter_map(|it| history.change_since(it, *loaded_at, host));
        let is_own_work =
            |it: &Change| service.written.contains(path_of(it)) && !it.keeps_content();
        all.filter(|it| it.is_significant() && !is_own_work(it)).take(CHANGES_MAX).collect()
    }

    /// The files among these changes that it loads, and that have another text. Each has its earlier one.
    pub fn rewritten(&self, changes: &[Change]) -> Vec<(String, String)> {
        let edits = changes.iter().filter(|it| it.kinds() == [Some(Kind::File); 2]);
        let edits = edits.filter(|it| !self.service.only_accesses(path_of(it)));
        edits
            .filter_map(|it| Some((path_of(it).to_owned(), it.texts.as_ref()?[0].clone())))
            .collect()
    }

    /// `edited` has its files that have changed since its start, also before the record began.
    pub fn outlook(
        &self,
        changes: &[Change],
        (lacks, command_line): (&[Lack], &str),
        (tests, edited): (&[OwnTest], &[String]),
    ) -> Outlook {
        let mut edited = edited.to_vec();
        edited.extend(changes.iter().map(|it| path_of(it).to_owned()));
        let at = |path: &str| {
            changes.iter().find(|it| path_of(it) == path || is_below(path, path_of(it)))
        };
        let lack = lacks.first().map(|it| Obstacle {
            key: &it.path,
            reason: it.text.clone(),
            change: at(&it.path),
        });
        let failed = || {
            tests.iter().find_map(|test| {
                let error = test.error(&edited)?;
                let named = || changes.iter().find(|it| error.contains(name_of(path_of(it))));
                let only = || {
                    changes.first().filter(|top| {
                        changes
                            .iter()
                            .all(|it| at(path_of(it)).is_some_and(|it| it.subject == top.subject))
                    })
                };
                let change = test.path.as_deref().and_then(at).or_else(named).or_else(only);
                let reason = format!("`{}` fails: {error}", test.name);
                Some(Obstacle { key: change.map_or(&test.name, path_of), reason, change })
            })
        };
        let is_tested = |change: &Change| {
            let role = self.service.role_of(path_of(change));
            tests.iter().filter(|it| it.run == TestRun::Passed).any(|test| {
                test.path.is_none() && test.is_thorough && role == Some(Role::Configuration)
            })
        };
        let texts = LazyCell::new(|| self.texts());
        let mut untested = changes.iter().filter(|it| !is_tested(it));
        let guessed = || {
            changes.iter().find_map(|change| {
                let is_named = || self.is_named(path_of(change), command_line, &texts);
                let unchecked = || self.loss(change, &is_named).or_else(|| self.mistake(change));
                // No test knows what other programs expect.
                let reason = (!is_tested(change)).then(unchecked).flatten().or_else(|| {
                    self.lost_port(change, &texts).or_else(|| self.lost_name(change, &texts))
                })?;
                Some(Obstacle { key: path_of(change), reason, change: Some(change) })
            })
        };
        if let Some(obstacle) = lack.or_else(failed).or_else(guessed) {
            return Outlook { risks: vec![self.risk(&obstacle)], unchecked: Vec::new() };
        }
        let name = self.name.trim_end_matches(".service");
        let impossible = tests.iter().filter_map(|test| match &test.run {
            TestRun::Passed => None,
            TestRun::Failed(why) | TestRun::Impossible(why) => {
                Some(format!("{name}: `{}` doesn't work in the sandbox: {why}", test.name))
            }
        });
        let unloaded = untested.find(|it| !self.service.only_accesses(path_of(it))).map(|it| {
            format!("{name}: {} is not loaded yet, and no test covers all of it", it.name())
        });
        Outlook { risks: Vec::new(), unchecked: impossible.chain(unloaded).collect() }
    }

    fn risk(&self, Obstacle { key, reason, change }: &Obstacle<'_>) -> Risk {
        let described = change.map(|change| {
            let path = path_of(change);
            let is_gone = change.after.is_none();
            let before = change.before.as_ref().filter(|_| is_gone);
            let renamed = before.and_then(|it| self.relations.renamed(path, it, change.at));
            let verb = if renamed.is_some() { "was renamed" } else { change.verb() };
            let by = change.author.as_ref().map(|it| format!(", by {it}")).unwrap_or_default();
            let day = self.start_host.day_of(change.at);
            let summary = Some(change.summary(None)).filter(|it| !it.is_empty());
            let summary = summary.map(|it| format!(" ({it})")).unwrap_or_default();
            let command = match renamed {
                Some(it) => {
                    let other = format!("{}/{}", folder_of(path), it.other_name);
                    self.start_host.command(&["mv", "-nT", &other, path])
                }
                None if change.undo().is_some_and(|it| self.host.can_undo(&it)) => {
                    // Without a time, only the latest edit would go back, and the one before may be wrong too.
                    let load = self.service.loads().last().filter(|_| change.began_at < change.at);
                    let to = load.map(|at| format!(" --to {at}")).unwrap_or_default();
                    self.start_host.command(&["hearten", "undo", path]) + &to
                }
                None => String::new(),
            };
            let lead = format!("{} {verb} {day}{by}{summary}", change.name());
            (format!("{lead}, and {reason}"), command)
        });
        let (cause, command) = described.unwrap_or_else(|| (reason.clone(), String::new()));
        let name = self.name.trim_end_matches(".service");
        Risk {
            id: RiskId::of(RiskKind::Start, &[self.name, key]),
            kind: RiskKind::Start,
            subject: self.name.to_owned(),
            effect: format!("{name} won't survive its next restart"),
            cause,
            command,
            is_near: false,
        }
    }
}
