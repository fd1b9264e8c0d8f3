//! Finds the changes that would break a start, without knowing the program: they take away what something still names.

use super::{NextStart, name_of, path_of};
use crate::{
    change::Change,
    service::{Mentions, Role, folder_of, is_below},
    statements::statement,
    values::is_code,
    version::{Kind, State, Subject},
};

const TEXTS_MAX: usize = 300;

/// A line with one of these can do without the file that it names.
const OPTIONAL: [&str; 5] = ["optional", "exist", "test -", "[ -", "try"];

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

/// The keys and sections in a line of settings.
fn keys_in(line: &str) -> impl Iterator<Item = &str> {
    let is_outside = |c: char| !c.is_alphanumeric() && c != '_';
    let section = line.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let keys = line.match_indices(['=', ':']).take(2).filter_map(move |(end, _)| {
        line[..end].trim_end_matches([' ', '"', '\'']).rsplit(is_outside).next()
    });
    section.into_iter().chain(keys).filter(|it| it.len() > 2)
}

/// Whether this line of code reads the setting, and has no default for it.
fn demands(line: &str, key: &str) -> bool {
    let forms = [
        format!("[\"{key}\"]"),
        format!("['{key}']"),
        format!("fetch(\"{key}\")"),
        format!("fetch('{key}')"),
    ];
    forms.iter().any(|it| line.contains(it))
        && !["||", "??", " or ", "if "].iter().any(|it| line.contains(it))
}

impl NextStart<'_> {
    /// The settings and the code that it loads. A unit says by itself what it needs.
    pub(super) fn texts(&self) -> Vec<(&str, String)> {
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

    pub(super) fn is_named(
        &self,
        path: &str,
        command_line: &str,
        texts: &[(&str, String)],
    ) -> bool {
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
    pub(super) fn loss(&self, change: &Change, is_named: &dyn Fn() -> bool) -> Option<String> {
        let (service, path) = (self.service, path_of(change));
        let before = change.files[0].as_ref().or(change.before.as_ref())?;
        if change.after.is_none() || change.dangles {
            // It may create a log or a cache again.
            let is_input = before.kind == Kind::Folder
                || !service.only_accesses(path)
                || !self.host.is_writable_by(&service.users, path, before);
            // People remove code that is not used, but no one links it to nothing on purpose.
            let is_code = change.dangles && service.role_of(path) == Some(Role::Program);
            return (is_input && (is_code || is_named()))
                .then(|| "the service needs it".to_owned());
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

    /// A flaw of a new text that any program would refuse.
    pub(super) fn mistake(&self, change: &Change) -> Option<String> {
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

    /// A port that is in use, and that its settings don't name any more.
    pub(super) fn lost_port(&self, change: &Change, texts: &[(&str, String)]) -> Option<String> {
        let (service, [_, after]) = (self.service, change.texts.as_ref()?);
        if service.is_container || service.only_accesses(path_of(change)) {
            return None;
        }
        let [removed, added] =
            [&change.removed, &change.added].map(|it| Mentions::of(&it.join("\n")).ports);
        let owner = |port: &u16| {
            self.services.iter().find(|(_, it)| it.ports.contains(port)).map(|it| it.0)
        };
        let is_kept = |port: &u16| {
            let (mut all, number) = (texts.iter().map(|it| &it.1).chain([after]), port.to_string());
            all.any(|text| text.contains(&number) && Mentions::of(text).ports.contains(port))
        };
        let is_replaced = added.difference(&removed).any(|it| owner(it).is_none());
        removed.difference(&added).find_map(|port| {
            let owner = owner(port).filter(|_| !is_kept(port))?;
            if service.ports.contains(port) {
                let is_lost =
                    is_replaced || (added.is_empty() && !self.start_host.is_usual_port(*port));
                return is_lost.then(|| format!("it would no longer listen on port {port}"));
            }
            is_replaced.then(|| format!("it would no longer reach {owner} on port {port}"))
        })
    }

    /// A setting that its code reads, and that none of its files has any more.
    pub(super) fn lost_name(&self, change: &Change, texts: &[(&str, String)]) -> Option<String> {
        let (path, [_, after]) = (path_of(change), change.texts.as_ref()?);
        let settings = texts.iter().filter(|it| !is_code(it.0)).map(|it| &it.1).chain([after]);
        let is_kept = |key: &str| {
            let mut lines =
                settings.clone().filter(|it| it.contains(key)).flat_map(|it| it.lines());
            lines
                .any(|line| statement(line).is_some_and(|it| keys_in(it).any(|other| other == key)))
        };
        let is_setting = !is_code(path) && !self.service.only_accesses(path);
        let mut keys = change.removed.iter().filter(|_| is_setting).flat_map(|it| keys_in(it));
        keys.find_map(|key| {
            let mut code =
                texts.iter().filter(|(other, text)| is_code(other) && text.contains(key));
            let (reader, _) =
                code.find(|it| it.1.lines().filter_map(statement).any(|it| demands(it, key)))?;
            (!is_kept(key)).then(|| format!("{reader} needs {key}"))
        })
    }
}
