//! The difference between two versions, in words.

use crate::{
    diagnosis::Undo,
    host_texts::comparable,
    redaction::Privacy,
    service::Service,
    statements::statement,
    touch::{Author, Touch, TouchKind},
    version::{Kind, State, Subject},
};
use protocol_documents::redaction::BLOT;
use protocol_story::ChangeKind;
use protocol_types::{
    text::counted,
    text_order::reorders_text,
    time::{Timestamp, format_span},
};
use std::{collections::BTreeSet, time::Duration};

const QUOTE_CHARACTERS_MAX: usize = 80;
const LINE_CHARACTERS_MAX: usize = 200;
const LINES_MAX: usize = 20;

/// Which things have changed as one. Only the host can look that up.
pub trait Relations {
    /// Whether the entries of this folder have got its new owner too.
    fn has_given_entries_away(&self, undo: &Undo) -> bool;
    /// The file or folder that has left this path at that time, if it is still next to it. It has its `other_name`.
    fn renamed(&self, path: &str, before: &State, at: Timestamp) -> Option<State>;
    /// Whether these installed packages have one source, or one needs an exact version of the other.
    fn belong_together(&self, packages: [&str; 2]) -> bool;
}

/// The facts that only the host can look up.
pub trait Host {
    /// The copy with this hash, if it is a text.
    fn text(&self, hash: &str) -> Option<String>;
    /// Such as `root:www-data`.
    fn owner(&self, state: &State) -> String;
    /// Whether a service reads this path as its environment.
    fn is_environment(&self, path: &str) -> bool;
    /// Whether both versions can be written.
    fn can_undo(&self, undo: &Undo) -> bool;
    /// For the undo of a `chown -R`, the undos of the entries of its folder. One of them stands for all that are alike.
    fn entries_given_back(&self, _undo: &Undo) -> Vec<Undo> {
        Vec::new()
    }
    /// Whether one of these users could change or replace this version of the path.
    fn is_writable_by(&self, _users: &BTreeSet<u32>, _path: &str, _state: &State) -> bool {
        true
    }
    /// Whether a folder above the path keeps some users out.
    fn is_in_closed_folder(&self, _path: &str) -> bool {
        false
    }
    /// The names of users, groups and hosts, which every user can look up.
    fn public_names(&self) -> BTreeSet<String> {
        BTreeSet::new()
    }
    /// Whether the path leads to nothing, with all its links followed.
    fn is_missing(&self, _path: &str) -> bool {
        false
    }
    /// Whether this package has a program or a folder of the service.
    fn is_package_of(&self, _package: &str, _service: &Service) -> bool {
        false
    }
    /// The paths that an installed package has.
    fn files_of(&self, _package: &str) -> Vec<String> {
        Vec::new()
    }
    /// The command that installs this version of a package.
    fn install_command(&self, _package: &str, _version: &str) -> Option<String> {
        None
    }
}

#[derive(Debug, Clone)]
pub struct Change {
    pub subject: Subject,
    pub at: Timestamp,
    pub(crate) before: Option<State>,
    pub(crate) after: Option<State>,
    /// When the first version after `before` came.
    pub(crate) began_at: Timestamp,
    /// Both states with their links resolved.
    pub(crate) files: [Option<State>; 2],
    /// Both contents, if they differ and are known. That of a missing file is empty.
    pub(crate) texts: Option<[String; 2]>,
    /// Without comments and indentation.
    pub(crate) removed: Vec<String>,
    pub(crate) added: Vec<String>,
    pub(crate) privacy: Privacy,
    /// The changes of the owner, the mode and the attributes.
    pub(crate) access: Vec<String>,
    pub author: Option<Author>,
    /// A user has written each of its versions, so the service has written none.
    pub(crate) is_by_hand: bool,
    /// The kind of its touch, if no versions of it are kept.
    pub(crate) unrecorded: Option<TouchKind>,
    /// It is now a link that leads to nothing.
    pub(crate) dangles: bool,
    /// After `chown -R`, the entries that had another owner than their folder, or have got another mode.
    pub(crate) exceptions: Vec<Undo>,
}

fn only_in(text: &str, other: &str) -> Vec<String> {
    let mut known: Vec<&str> = other.lines().filter_map(statement).collect();
    known.sort_unstable();
    let mut used = BTreeSet::new();
    let mut is_known = |line: &str| {
        let first = known.partition_point(|one| *one < line);
        let mut equal = (first..known.len()).take_while(|place| known[*place] == line);
        equal.any(|place| used.insert(place))
    };
    text.lines().filter_map(statement).filter(|line| !is_known(line)).map(str::to_owned).collect()
}

fn without_end(line: &str) -> &str {
    Some(line.trim_end_matches([';', ' ', '}'])).filter(|it| !it.is_empty()).unwrap_or(line)
}

pub(crate) fn shortened(text: &str, max: usize) -> String {
    let short: String = text
        .chars()
        .take(max)
        .map(|c| if c.is_control() || reorders_text(c) { ' ' } else { c })
        .collect();
    if text.chars().count() > max { format!("{short}…") } else { short }
}

impl Change {
    /// `targets` are the paths to which its links lead.
    pub(crate) fn new(
        subject: Subject,
        [began_at, at]: [Timestamp; 2],
        [before, after]: [Option<State>; 2],
        (files, targets): ([Option<State>; 2], &[String]),
        host: &dyn Host,
    ) -> Self {
        let text = |state: &Option<State>, file: &Option<State>| match (state, file) {
            (None, _) => Some(String::new()),
            (_, file) => host.text(&file.as_ref().filter(|it| it.kind != Kind::Commit)?.content),
        };
        let both = before.as_ref().zip(after.as_ref());
        let differs = both.is_none_or(|(a, b)| !a.has_content_of(b));
        let dangles = after.as_ref().is_some_and(|it| it.kind == Kind::Link)
            && subject.path().is_some_and(|path| host.is_missing(path));
        let now = || if dangles { Some(String::new()) } else { text(&after, &files[1]) };
        let texts = differs.then(|| Some([text(&before, &files[0])?, now()?]));
        let texts = texts.flatten().map(|it| comparable(&subject, it));
        let [removed, added] =
            texts.as_ref().map(|[a, b]| [only_in(a, b), only_in(b, a)]).unwrap_or_default();
        let mut access = Vec::new();
        if let [Some(a), Some(b)] = &files {
            if (a.uid, a.gid) != (b.uid, b.gid) {
                access.push(format!("owner {} → {}", host.owner(a), host.owner(b)));
            }
            if a.mode != b.mode {
                access.push(format!("mode {:o} → {:o}", a.mode, b.mode));
            }
            if !a.has_attributes_of(b) {
                access.push("another ACL, label or attribute".to_owned());
            }
        }
        let paths = subject.path().into_iter().chain(targets.iter().map(String::as_str));
        let privacy = paths.map(|path| Privacy::of(path, &files, host)).max();
        let has_file = files.iter().flatten().any(|it| it.kind != Kind::Dependencies);
        let of_container = matches!(subject, Subject::Container(_)).then_some(Privacy::Definition);
        let privacy = of_container.or(privacy.filter(|_| has_file)).unwrap_or(Privacy::Public);
        Self {
            subject,
            at,
            before,
            after,
            began_at,
            files,
            texts,
            removed,
            added,
            privacy,
            access,
            author: None,
            is_by_hand: false,
            unrecorded: None,
            dangles,
            exceptions: Vec::new(),
        }
    }

    pub(crate) fn of_touch(path: &str, touch: &Touch, host: &dyn Host) -> Self {
        // It may have been a folder.
        let unknown = State { kind: Kind::Folder, ..State::default() };
        let before =
            touch.state.clone().or(Some(unknown)).filter(|_| touch.kind != TouchKind::Created);
        let (subject, states) = (Subject::File(path.to_owned()), [before, touch.state.clone()]);
        let access = touch.state.iter().filter(|it| it.kind != Kind::Link);
        // The earlier owner and mode are not known. After a write, they are rarely what has changed.
        let start =
            if touch.kind == TouchKind::Written { "new content, with" } else { "it now has" };
        Self {
            access: access
                .map(|it| format!("{start} owner {} and mode {:o}", host.owner(it), it.mode))
                .collect(),
            author: touch.author.clone(),
            unrecorded: Some(touch.kind),
            ..Self::new(subject, [touch.at; 2], states, ([None, None], &[]), host)
        }
    }

    pub(crate) fn kinds(&self) -> [Option<Kind>; 2] {
        [&self.before, &self.after].map(|state| state.as_ref().map(|it| it.kind))
    }

    /// Whether a program may now fail to open it. The kernel reports no such attempt.
    pub(crate) fn may_hide(&self) -> bool {
        self.subject.path().is_some()
            && (self.after.is_none() || self.keeps_content() || self.dangles)
    }

    /// Whether the earlier content of a file is needed, and only its hash is known.
    pub(crate) fn lacks_copy(&self, host: &dyn Host) -> bool {
        let earlier = self.files[0].as_ref().filter(|it| it.kind == Kind::File);
        !self.keeps_content() && earlier.is_some_and(|it| host.text(&it.content).is_none())
    }

    fn has_new_line_ends(&self) -> bool {
        self.texts.as_ref().is_some_and(|[a, b]| !a.contains("\r\n") && b.contains("\r\n"))
    }

    fn is_reordered(&self) -> bool {
        let differs = |[a, b]: &[String; 2]| {
            a.lines().filter_map(statement).ne(b.lines().filter_map(statement))
        };
        self.removed.is_empty() && self.added.is_empty() && self.texts.as_ref().is_some_and(differs)
    }

    /// Whether a program could notice it. Indentation has a meaning in some languages.
    pub(crate) fn is_significant(&self) -> bool {
        let code = |text: &str| -> Vec<String> {
            let with_margin = |line: &str| {
                Some(format!("{} {}", line.len() - line.trim_start().len(), statement(line)?))
            };
            text.lines().filter_map(with_margin).collect()
        };
        // The files in a new folder are changes of their own.
        if self.before.is_none() && self.after.as_ref().is_some_and(|it| it.kind == Kind::Folder) {
            return false;
        }
        !self.access.is_empty()
            || self.has_new_line_ends()
            || self.texts.as_ref().is_none_or(|[a, b]| code(a) != code(b))
    }

    /// Whether one of its versions is a link to a file of this name.
    pub(crate) fn is_link_to(&self, path: &str) -> bool {
        let mut links = self.before.iter().chain(&self.after).filter(|it| it.kind == Kind::Link);
        links.any(|link| link.content.rsplit('/').next() == path.rsplit('/').next())
    }

    /// Whether only the owner, the mode or the attributes differ.
    pub(crate) fn keeps_content(&self) -> bool {
        self.unrecorded == Some(TouchKind::Access)
            || self.undo().is_some_and(|undo| undo.keeps_content())
    }

    pub fn undo(&self) -> Option<Undo> {
        let path = self.subject.path().filter(|_| self.unrecorded.is_none())?.to_owned();
        Some(Undo { path, good: self.before.clone(), replaced: self.after.clone() })
    }

    /// Such as `3m before`.
    pub(crate) fn time(&self, failed_at: Timestamp) -> Option<String> {
        let (span, side) = if self.at <= failed_at {
            (failed_at.since(self.at), "before")
        } else {
            (self.at.since(failed_at), "later")
        };
        let unit = [3_600, 60, 1].into_iter().find(|unit| span.as_secs() >= 2 * unit).unwrap_or(1);
        let span = format_span(Duration::from_secs((span.as_secs() / unit * unit).max(1)));
        // Their time is that of the next scan.
        let has_time = !matches!(self.subject, Subject::Firewall | Subject::Mounts);
        has_time.then(|| format!("{span} {side}"))
    }

    /// Its subject for people. A checkout is known by its folder.
    pub(crate) fn name(&self) -> String {
        shortened(self.checkout().unwrap_or(&self.subject.to_string()), LINE_CHARACTERS_MAX)
    }

    pub(crate) const fn kind(&self) -> ChangeKind {
        match (&self.before, &self.after) {
            (None, _) => ChangeKind::Created,
            (_, None) => ChangeKind::Removed,
            _ => ChangeKind::Changed,
        }
    }

    pub const fn verb(&self) -> &'static str {
        self.kind().as_str()
    }

    /// The change in a few words, without secrets.
    pub fn summary(&self, word: Option<&str>) -> String {
        let links = self.before.iter().chain(&self.after).filter(|it| it.kind == Kind::Link);
        let content = match &links.collect::<Vec<_>>()[..] {
            _ if self.after.is_none() => None,
            [.., new] if self.dangles => {
                Some(format!("it now links to {}, which doesn't exist", new.content))
            }
            [a, b] if a.content != b.content => Some(format!("link {} → {}", a.content, b.content)),
            _ if self.checkout().is_some() => self.release_summary(),
            _ if self.privacy == Privacy::Definition => self.definition_summary(word),
            _ if self.has_new_line_ends() => Some("it now has Windows line ends".to_owned()),
            _ if self.is_reordered() => Some("its lines are in another order".to_owned()),
            _ => self.line_summary(word),
        };
        let parts: Vec<String> = self.access.iter().cloned().chain(content).collect();
        shortened(&parts.join(", "), 2 * QUOTE_CHARACTERS_MAX)
    }

    fn line_summary(&self, word: Option<&str>) -> Option<String> {
        let has_word = |line: &&String| word.is_some_and(|word| line.contains(word));
        let key = |line: &str| line.split([' ', '\t', '=', ':']).next().map(str::to_owned);
        let is_content = |line: &&String| !line.starts_with('[') && !line.ends_with(['{', '}']);
        let all = || self.added.iter().chain(&self.removed);
        let line = all().find(has_word).or_else(|| all().find(is_content)).or(all().next())?;
        let (own, others) = (
            |one: &&String| *one == line,
            |one: &&String| key(one) == key(line) || has_word(one) || all().count() == 2,
        );
        let (old, new) = if self.added.contains(line) {
            (self.removed.iter().find(others), self.added.iter().find(own))
        } else {
            (self.removed.iter().find(own), self.added.iter().find(others))
        };
        let rest = all().count() - old.iter().chain(&new).count();
        let [old, new] = [old, new].map(|line| line.map(|line| self.privacy.shown(line)));
        let only_end_differs = old.as_deref().map(without_end) == new.as_deref().map(without_end);
        let quote = |line: &str| {
            let keeps_end = only_end_differs && old != new;
            shortened(if keeps_end { line } else { without_end(line) }, QUOTE_CHARACTERS_MAX)
        };
        let text = match (old.as_deref(), new.as_deref()) {
            (Some(BLOT), Some(BLOT)) => "one line differs".to_owned(),
            (Some(old), Some(new)) if old == new => format!("another value in {}", quote(old)),
            (Some(old), Some(new)) => {
                let same = old.split(' ').zip(new.split(' ')).take_while(|(a, b)| a == b).count();
                let same = same.min(new.split(' ').count() - 1);
                // The word before the difference says what it is.
                let is_name = |place: &usize| old.split(' ').nth(*place) != Some("=");
                let context = (0..same).rfind(is_name).unwrap_or(0);
                // A word that was added or removed only shows beside the others.
                let is_replaced = old.split(' ').count() == new.split(' ').count();
                let same = if is_replaced && !only_end_differs { same } else { context };
                let [old, new] = [(old, context), (new, same)].map(|(line, skipped)| {
                    line.split(' ').skip(skipped).collect::<Vec<_>>().join(" ")
                });
                format!("{} → {}", quote(&old), quote(&new))
            }
            (Some(old), None) => format!("removed `{}`", quote(old)),
            (None, new) => format!("added `{}`", quote(new?)),
        };
        Some(if rest == 0 { text } else { format!("{text} (and {})", counted(rest, "more line")) })
    }

    /// The changed lines with `-` and `+`, without secrets.
    pub fn lines(&self) -> Vec<String> {
        let signed = |sign: char, lines: &[String]| -> Vec<String> {
            let shown = |line: &String| shortened(&self.privacy.shown(line), LINE_CHARACTERS_MAX);
            let rest = lines.len().checked_sub(LINES_MAX).filter(|rest| *rest > 0);
            let all = lines.iter().take(LINES_MAX).map(shown);
            let all = all.chain(rest.map(|rest| format!("… and {}", counted(rest, "more line"))));
            all.map(|line| format!("{sign} {line}")).collect()
        };
        [signed('-', &self.removed), signed('+', &self.added)].concat()
    }
}
