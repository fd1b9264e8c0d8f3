//! Says whether a service that runs would start again, and which change prevents that.
//!
//! Its manager and its own test have the last word. Without them, only a change counts that takes away what the
//! service names. Any other change is merely not loaded yet.

use crate::{
    change::{Change, Host, Relations},
    history::History,
    service::{Mentions, Role, Service, is_below},
    statements::statement,
    values::is_code,
    version::{Kind, State, Subject},
};
use protocol_types::{
    internal::risk::{Risk, RiskId, RiskKind},
    time::Timestamp,
};
use std::cell::LazyCell;

const TEXTS_MAX: usize = 300;
const CHANGES_MAX: usize = 200;

/// A line with one of these can do without the file that it names.
const OPTIONAL: [&str; 5] = ["optional", "exist", "test -", "[ -", "try"];

/// What only the host can look up.
pub trait StartHost {
    fn groups_of(&self, uid: u32) -> Vec<u32>;
    /// `None` unless the name of the file says that it has a general format, such as JSON.
    fn is_well_formed(&self, path: &str, text: &str) -> Option<bool>;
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

fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

fn path_of(change: &Change) -> &str {
    change.subject.path().unwrap_or_default()
}

fn is_part_of_name(c: char) -> bool {
    c.is_alphanumeric() || "._-".contains(c)
}

/// Whether the line has this path or a path below it, the name of the file, or that of its module.
fn names(line: &str, path: &str, is_nearby: bool, may_import: bool) -> bool {
    let name = name_of(path);
    let module = name.rsplit_once('.').filter(|_| may_import && is_code(name)).map(|it| it.0);
    let mut words = line.split(|c: char| !is_part_of_name(c) && c != '/');
    words.any(|word| {
        if word.starts_with('/') && (word == path || is_below(word, path)) {
            return true;
        }
        let is_relative = !word.starts_with('/') && is_nearby;
        let mut parts = word.split(['/', '.']);
        is_relative
            && ((name.contains('.') && name_of(word) == name) || parts.any(|it| Some(it) == module))
    })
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
            untested.clone().find_map(|change| {
                let is_named = || self.is_named(path_of(change), command_line, &texts);
                let reason = self.loss(change, &is_named).or_else(|| self.mistake(change))?;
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

    /// The settings and the code that it loads. A unit says by itself what it needs.
    fn texts(&self) -> Vec<(&str, String)> {
        let Self { history, service, host, .. } = *self;
        let text = |subject: &'_ Subject| {
            let path = subject.path().filter(|it| !service.only_accesses(it))?;
            let is_loaded =
                service.role_of(path) != Some(Role::Unit) && !service.written.contains(path);
            host.text(
                &history.current(subject).filter(|it| is_loaded && it.kind == Kind::File)?.content,
            )
        };
        history.subjects().filter_map(|it| it.path().zip(text(it))).take(TEXTS_MAX).collect()
    }

    fn is_named(&self, path: &str, command_line: &str, texts: &[(&str, String)]) -> bool {
        let is_in_own_folder = self.service.folders.iter().any(|it| is_below(path, it));
        let mut others = texts.iter().filter(|(other, _)| *other != path && !is_below(other, path));
        names(command_line, path, is_in_own_folder, true)
            || others.any(|(other, text)| {
                text.lines().filter_map(statement).any(|line| {
                    let imports = line.contains("import") || line.contains("require");
                    names(line, path, is_below(path, folder_of(other)), imports)
                        && !OPTIONAL.iter().any(|it| line.to_lowercase().contains(it))
                })
            })
    }

    /// Why it can't use a path any more that it needs.
    fn loss(&self, change: &Change, is_named: &dyn Fn() -> bool) -> Option<String> {
        let (service, path) = (self.service, path_of(change));
        let before = change.files[0].as_ref().or(change.before.as_ref())?;
        if change.after.is_none() || change.dangles {
            // It may create a log or a cache again.
            let is_input = before.kind == Kind::Folder
                || !service.only_accesses(path)
                || !self.host.is_writable_by(&service.users, path, before);
            return (is_input && is_named()).then(|| "it is still needed".to_owned());
        }
        // Its manager reads these as root.
        let is_its = !matches!(service.role_of(path), Some(Role::Environment | Role::Unit));
        let after = change.files[1].as_ref().filter(|it| is_its && it.has_attributes_of(before))?;
        let mut written = service.written.iter().chain(&service.logs);
        let writes = written.any(|it| it == path || folder_of(it) == path);
        let needed = if after.kind == Kind::Folder { 1 } else { 4 } | if writes { 2 } else { 0 };
        let has_lost =
            |uid: &u32| self.rights(before, *uid) & !self.rights(after, *uid) & needed != 0;
        let is_locked_out = !service.users.contains(&0) && service.users.iter().any(has_lost);
        (is_locked_out && (writes || is_named())).then(|| "its user has lost access".to_owned())
    }

    fn rights(&self, state: &State, uid: u32) -> u32 {
        let is_in_group = || self.start_host.groups_of(uid).contains(&state.gid);
        let shift = if state.uid == uid {
            6
        } else if is_in_group() {
            3
        } else {
            0
        };
        state.mode >> shift & 7
    }

    /// What is wrong with a new text in any program.
    fn mistake(&self, change: &Change) -> Option<String> {
        let (path, [before, after]) = (path_of(change), change.texts.as_ref()?);
        if self.service.only_accesses(path) || change.kinds() != [Some(Kind::File); 2] {
            return None;
        } else if [before, after].map(|it| self.start_host.is_well_formed(path, it))
            == [Some(true), Some(false)]
        {
            return Some("it now has a syntax error".to_owned());
        }
        let is_unit = self.service.role_of(path) == Some(Role::Unit);
        let is_known = |lines: &[String]| {
            let value = |line: &'_ String| {
                line.strip_prefix("User=").or(line.strip_prefix("Group=")).map(str::to_owned)
            };
            let name =
                lines.iter().find_map(value).filter(|it| it.starts_with(char::is_alphabetic))?;
            Some(self.host.public_names().contains(&name))
        };
        if is_unit
            && [is_known(&change.removed), is_known(&change.added)] == [Some(true), Some(false)]
        {
            return Some("it now names an account that doesn't exist".to_owned());
        }
        let [old, new] = [before, after].map(|it| Mentions::of(it).paths);
        let is_lasting =
            |it: &&String| !["/run/", "/var/run/", "/tmp/"].iter().any(|top| it.starts_with(top));
        let mut replaced = old.difference(&new).map(|it| &it.0).filter(is_lasting);
        let old_path =
            replaced.find(|it| !self.service.is_container && !self.host.is_missing(it))?;
        let was_input = !self.service.only_accesses(old_path)
            || self
                .history
                .current(&Subject::File(old_path.clone()))
                .is_some_and(|it| it.kind == Kind::Folder);
        let mut added = new.difference(&old).map(|it| &it.0).filter(is_lasting);
        added
            .any(|it| self.host.is_missing(if was_input { it } else { folder_of(it) }))
            .then(|| "it now names a path that doesn't exist".to_owned())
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
                    self.start_host.command(&["hearten", "undo", path])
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
