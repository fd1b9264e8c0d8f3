//! Compares the settings of a service that has never worked here with those on a healthy host.
//!
//! Lines are redacted first, so not even a digest tells anything about a secret. The healthy host sends digests, and
//! then only the few lines that this host lacks.

use crate::{
    change::{Host, shortened},
    diagnosis::{Diagnosis, Difference},
    history::{History, target_of},
    host_names::split,
    redaction::Privacy,
    service::{Role, Services},
    statements::statement,
    values::is_code,
    version::{Kind, Subject},
};
use protocol_story::{Cause, HostFindings};
use protocol_types::{shared_change::EditId, text::printable};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// So many lines travel. With more, the hosts are not alike.
pub const LINES_MAX: usize = 12;
const FILES_MAX: usize = 200;
const DIGESTS_MAX: usize = 4_000;
const LINE_CHARACTERS_MAX: usize = 100;

/// The digest of a line, and that of the line without the names and addresses of hosts. One equal digest is enough.
pub type LineDigest = [EditId; 2];

/// By path.
pub type Digests = BTreeMap<String, Vec<LineDigest>>;

pub struct Comparison<'a> {
    pub history: &'a History,
    pub services: &'a Services,
    pub host: &'a dyn Host,
    /// Hides the passwords and secrets that the host knows.
    pub mask: &'a dyn Fn(String) -> String,
    /// The names and addresses of this host, and of the others.
    pub names: &'a BTreeSet<String>,
    /// A new one for each comparison.
    pub key: u64,
}

/// The difference in one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    path: String,
    only_here: Vec<String>,
    pub only_there: Vec<LineDigest>,
    /// Whether this host has the file, and whether the other one has.
    exists: [bool; 2],
}

impl Comparison<'_> {
    /// The settings of these services, and of those that they use.
    fn paths_of(&self, names: &[String]) -> impl Iterator<Item = &str> {
        let named = Vec::from_iter(names.iter().filter_map(|it| self.services.get(it)));
        let used = self.services.values().filter(|it| {
            named.iter().any(|user| {
                !user.used_ports.is_disjoint(&it.ports)
                    || !user.used_sockets.is_disjoint(&it.sockets)
            })
        });
        let all = Vec::from_iter(used.chain(named.clone()));
        self.history.subjects().filter_map(Subject::path).filter(move |path| {
            all.iter().any(|it| {
                let is_setting =
                    it.role_of(path).is_some_and(|role| role != Role::Program) && !is_code(path);
                (is_setting || path.starts_with("/etc/"))
                    && !it.only_accesses(path)
                    && !it.written.contains(*path)
            })
        })
    }

    /// `None` if no such text is recorded. A link has its target as its only line.
    fn lines_of(&self, path: &str) -> Option<Vec<(LineDigest, String)>> {
        let state = self.history.current(&Subject::File(path.to_owned()))?;
        let lines = if state.kind == Kind::Link {
            vec![format!("link to {}", target_of(path, &state.content))]
        } else {
            let privacy = Privacy::of(path, &[Some(state.clone())], self.host);
            let text = self
                .host
                .text(&state.content)
                .filter(|it| privacy != Privacy::Secret && !it.contains("-----BEGIN "))?;
            text.lines().filter_map(statement).map(|it| (self.mask)(privacy.shown(it))).collect()
        };
        let digest = |line: &str| EditId::of(&(self.key, path, line));
        Some(
            lines
                .into_iter()
                .map(|it| ([digest(&it), digest(&self.without_hosts(&it))], it))
                .collect(),
        )
    }

    fn without_hosts(&self, line: &str) -> String {
        split(line, self.names).0
    }

    /// Empty if there are too many.
    pub fn digests(&self, services: &[String]) -> Digests {
        let files = self.paths_of(services).filter_map(|path| {
            Some((path.to_owned(), Vec::from_iter(self.lines_of(path)?.into_iter().map(|it| it.0))))
        });
        let all = Digests::from_iter(files.take(FILES_MAX + 1));
        if is_small(&all) { all } else { Digests::new() }
    }

    pub fn lines(
        &self,
        services: &[String],
        wanted: &[LineDigest],
    ) -> BTreeMap<LineDigest, String> {
        let wanted = &wanted[..wanted.len().min(LINES_MAX)];
        let all = self
            .paths_of(services)
            .take(4 * FILES_MAX)
            .filter_map(|it| self.lines_of(it))
            .flatten();
        all.filter(|(digest, _)| wanted.contains(digest)).collect()
    }

    /// The files with few differences. A file comes first if the `errors` refer to it.
    pub fn mismatches(&self, services: &[String], theirs: &Digests, errors: &str) -> Vec<Mismatch> {
        if theirs.is_empty() || !is_small(theirs) {
            return Vec::new();
        }
        // A service that has never run here has no known files. Its folders on the other host stand in.
        let folder = |path: &str| path.rsplit_once('/').unwrap_or_default().0.to_owned();
        let folders = BTreeSet::from_iter(theirs.keys().map(|it| folder(it)));
        let named = self.history.subjects().filter_map(Subject::path);
        let named =
            named.filter(|it| errors.contains(it) && folders.iter().any(|top| it.starts_with(top)));
        let paths = BTreeSet::from_iter(
            self.paths_of(services).chain(named).chain(theirs.keys().map(String::as_str)),
        );
        let mut all = Vec::from_iter(
            paths.into_iter().filter_map(|path| self.mismatch(path, theirs.get(path))),
        );
        all.sort_by_cached_key(|it| {
            let mut words =
                it.only_here.iter().flat_map(|line| line.split(|c: char| !c.is_alphanumeric()));
            let has_word = words.any(|word| word.len() > 3 && errors.contains(word));
            (Reverse((errors.contains(&it.path), it.exists == [true; 2], has_word)), it.size())
        });
        let mut room = LINES_MAX;
        all.retain(|it| room.checked_sub(it.size()).map(|left| room = left).is_some());
        all
    }

    fn mismatch(&self, path: &str, theirs: Option<&Vec<LineDigest>>) -> Option<Mismatch> {
        let mut found = Mismatch {
            path: path.to_owned(),
            only_here: Vec::new(),
            only_there: Vec::new(),
            exists: [true; 2],
        };
        let (own, theirs) = match (self.lines_of(path), theirs) {
            (Some(own), Some(theirs)) => (own, theirs),
            _ if self.without_hosts(path) != path => return None,
            (Some(_), None) => return Some(Mismatch { exists: [true, false], ..found }),
            (None, _) => {
                let is_missing = theirs.is_some()
                    && self.history.roots.iter().any(|it| it.covers(path))
                    && self.host.is_missing(path);
                return is_missing.then_some(Mismatch { exists: [false, true], ..found });
            }
        };
        found.only_there.clone_from(theirs);
        for ([exact, plain], line) in own {
            match found.only_there.iter().position(|it| it[0] == exact || it[1] == plain) {
                Some(place) => drop(found.only_there.remove(place)),
                None => found.only_here.push(line),
            }
        }
        (found.only_here.len() + found.only_there.len() > 0).then_some(found)
    }
}

fn is_small(all: &Digests) -> bool {
    all.len() <= FILES_MAX && all.values().map(Vec::len).sum::<usize>() <= DIGESTS_MAX
}

impl Mismatch {
    fn size(&self) -> usize {
        self.only_here.len().max(self.only_there.len()).max(1)
    }
}

/// Puts the differences into a hint. They prove nothing, so they are no cause and get no undo.
pub fn describe(
    all: &[Mismatch],
    peer: &str,
    theirs: &BTreeMap<LineDigest, String>,
) -> Option<Diagnosis> {
    let shown = |text: &String| shortened(&printable(text), LINE_CHARACTERS_MAX);
    let difference = |one: &Mismatch| {
        let here = Vec::from_iter(one.only_here.iter().map(shown));
        let there =
            Vec::from_iter(one.only_there.iter().filter_map(|it| theirs.get(it)).map(shown));
        let how = match (one.exists, here.first(), there.first()) {
            ([false, _], ..) => "is missing here".to_owned(),
            ([_, false], ..) => "is only used here".to_owned(),
            (_, Some(here), Some(there)) => format!("has `{here}` here, and `{there}` there"),
            (_, Some(here), None) => format!("has `{here}` only here"),
            (_, None, there) => format!("lacks `{}` here", there?),
        };
        let lines =
            there.iter().map(|it| format!("- {it}")).chain(here.iter().map(|it| format!("+ {it}")));
        Some(Difference {
            title: format!("{} {how}", shown(&one.path)),
            lines: lines.collect(),
            is_undone: false,
        })
    };
    let differences = Vec::from_iter(all.iter().filter_map(difference));
    let (host, first) = (peer.to_owned(), differences.first()?.title.clone());
    let more = all.iter().map(Mismatch::size).sum::<usize>() - 1;
    let findings = HostFindings::of(Cause::Differs { host, first, more });
    Some(Diagnosis { findings, differences, ..Diagnosis::default() })
}
