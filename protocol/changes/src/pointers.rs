//! Finds out whether a failure points to a change: by its path, by a new word, or by a port or a name that it uses.

use crate::{
    change::Change,
    log_lines::is_of_visitor,
    log_quote::is_warning,
    naming::{words, words_of_file},
    ranked::Link,
    ranking::Failure,
    record::{Record, ServiceNow},
    service::{Service, is_below},
    suspects::{ONE_CHANGE_WITHIN, UNNAMED_WITHIN, earlier},
    version::Subject,
};
use std::collections::BTreeSet;

const RESOLVERS: [&str; 3] = ["/etc/hosts", "/etc/resolv.conf", "/etc/nsswitch.conf"];
const NOT_RESOLVED: [&str; 5] =
    ["name resolution", "service not known", "resolve", "host not found", "no such host"];

/// Whether each program opens this file, so that doing so says nothing.
pub fn is_read_by_all(path: &str) -> bool {
    RESOLVERS.contains(&path) || crate::credentials::ACCOUNTS.iter().any(|it| path.starts_with(it))
}

/// How the failure points to a change.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Naming {
    pub(crate) link: Link,
    pub(crate) has_path: bool,
    pub(crate) word: Option<String>,
}

impl Record<'_> {
    /// The words of a change that the other files of its service lack. An error could be about those files.
    fn new_words<'a>(self, change: &'a Change, service: &Service) -> BTreeSet<&'a str> {
        let mut new = change.changed_words();
        let role = change.subject.path().and_then(|path| service.role_of(path));
        let is_sibling = |path: &str| service.role_of(path) == role && !change.is_link_to(path);
        let others = self.history.subjects().filter(|subject| {
            **subject != change.subject && subject.path().is_some_and(is_sibling)
        });
        let gained =
            change.texts.as_ref().map(|[_, after]| words_of_file(after)).unwrap_or_default();
        // One command may have put the same word into several files.
        let before = earlier(change.began_at, ONE_CHANGE_WITHIN);
        let text_before = |subject| {
            let (versions, place) = self.history.versions_at(subject, before);
            self.host.text(&versions.get(place)?.state.as_ref()?.content)
        };
        for text in others.filter_map(text_before) {
            let known = words_of_file(&text);
            new.retain(|word| !(gained.contains(word) && known.contains(word)));
        }
        new
    }

    fn links_to<'a>(&'a self, change: &'a Change) -> Vec<&'a str> {
        change.subject.path().into_iter().flat_map(|path| self.history.links_to(path)).collect()
    }

    /// How the logs of the involved services, or the summary of a check, point to a change. Words only count with an `owner`.
    pub(crate) fn named_in_lines(
        self,
        change: &Change,
        owner: Option<&Service>,
        has_worked: bool,
        summary: &str,
    ) -> Option<Naming> {
        let quotes = self.involved.iter().filter_map(|one| one.quote.as_deref());
        let errors = quotes.chain([summary]).map(|line| (Link::InError, line));
        let others = self.involved.iter().flat_map(|one| &one.lines);
        let lines = errors.chain(others.map(|line| (Link::InLog, line.as_str())));
        let mut changed = owner.map(|_| change.changed_words()).unwrap_or_default();
        // That reads all other files of the service.
        if let Some(service) = owner
            .filter(|_| lines.clone().any(|(_, line)| Change::word_in(&changed, line).is_some()))
        {
            changed = self.new_words(change, service);
        }
        let links = self.links_to(change);
        let found = lines.filter_map(|(link, line)| {
            let word = Change::word_in(&changed, line);
            let has_path = change.has_path_in(line, &links);
            let has_name =
                (owner.is_some() || (!has_worked && change.may_hide())) && change.has_name_in(line);
            let naming = || Naming { link, has_path, word: word.map(str::to_owned) };
            (word.is_some() || has_path || has_name).then(naming)
        });
        found.max()
    }

    /// Whether this service has logged an error with the path of the change. Warnings and mistakes of visitors don't count.
    pub(crate) fn is_in_error_of(self, now: &ServiceNow, change: &Change) -> bool {
        let links = self.links_to(change);
        let mut errors = now.lines.iter().filter(|it| !is_warning(it) && !is_of_visitor(it));
        errors.any(|line| change.has_path_in(line, &links))
    }
}

impl Failure<'_> {
    /// The current text of each file that an involved service has loaded, apart from the tables of the system.
    fn own_texts(&self) -> impl Iterator<Item = String> {
        // A chroot has copies of them.
        let is_copy = |path: &str| {
            let original = path
                .rfind("/etc/")
                .filter(|at| *at > 0)
                .map(|at| Subject::File(path[at..].to_owned()));
            original.is_some_and(|it| self.history.current(&it).is_some())
        };
        self.history.subjects().filter_map(move |subject| {
            let path = subject.path().filter(|it| !is_read_by_all(it) && !is_copy(it))?;
            self.record().known().find_map(|(_, service)| service.role_of(path))?;
            self.host.text(&self.history.current(subject)?.content)
        })
    }

    pub(crate) fn named(
        &self,
        change: &Change,
        owner: Option<&Service>,
        has_worked: bool,
    ) -> Option<Naming> {
        let quotes = || self.involved.iter().filter_map(|one| one.quote.as_deref());
        let is_recent = self.failed_at.since(change.at) < UNNAMED_WITHIN || !has_worked;
        let of_host = match change.subject.path() {
            // No name can suspend a process, or fill a disk.
            Some(path) if RESOLVERS.contains(&path) && !self.shortages.is_empty() => None,
            Some(path) if RESOLVERS.contains(&path) => self.used_name(change).or_else(|| {
                let fails = |line: &str| NOT_RESOLVED.iter().any(|it| line.contains(it));
                (path != RESOLVERS[0] && quotes().any(fails)).then(String::new)
            }),
            Some(_) => self.new_limit(change).filter(|_| owner.is_some() && !has_worked),
            None => self.rule_or_mount(change),
        };
        if let Some(word) = of_host.filter(|_| is_recent) {
            return Some(Naming { link: Link::InError, has_path: false, word: Some(word) });
        }
        // Only its whole path points to a change that has worked, or to the file of another site.
        let owner =
            owner.filter(|_| !has_worked && !change.is_of_other_site(self.sites, self.summary));
        self.record().named_in_lines(change, owner, has_worked, self.summary)
    }

    /// A new number in the file that is also the amount of what has run out.
    fn new_limit(&self, change: &Change) -> Option<String> {
        let numbers = change
            .added
            .iter()
            .flat_map(|line| words(line))
            .map(|it| it.trim_end_matches(char::is_alphabetic));
        let mut numbers = numbers.filter(|it| it.len() > 1 && it.parse::<u32>().is_ok());
        let is_amount = |number: &&str| {
            self.shortages
                .iter()
                .any(|it| !it.contains(" port ") && words(it).any(|word| word == *number))
        };
        numbers.find(is_amount).map(str::to_owned)
    }

    /// A name in the changed lines of `/etc/hosts` that an involved service has in its files.
    fn used_name(&self, change: &Change) -> Option<String> {
        let names = |lines: &[String]| -> BTreeSet<(String, String)> {
            let of_line = |line: &String| {
                let address = words(line).next().unwrap_or_default().to_owned();
                Vec::from_iter(words(line).skip(1).map(|name| (name.to_owned(), address.clone())))
            };
            lines.iter().flat_map(of_line).collect()
        };
        let (before, after) = (names(&change.removed), names(&change.added));
        let changed: BTreeSet<&str> =
            before.symmetric_difference(&after).map(|(name, _)| name.as_str()).collect();
        self.own_texts().find_map(|text| {
            let lines = text.lines().filter_map(crate::statements::statement);
            let mut all = lines.flat_map(words).flat_map(|word| word.split(['/', '@']));
            all.find(|word| changed.contains(word)).map(str::to_owned)
        })
    }

    fn rule_or_mount(&self, change: &Change) -> Option<String> {
        let ports = self.record().known().flat_map(|(_, service)| service.ports.clone()).collect();
        let is_used = |point: &&str| {
            let mut roots = self.record().known().flat_map(|(_, service)| &service.roots);
            roots.any(|root| root.path == *point || is_below(&root.path, point))
        };
        change
            .blocking_rule(&ports)
            .or_else(|| change.mount_points().find(is_used))
            .map(str::to_owned)
    }
}
