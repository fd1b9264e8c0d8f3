//! Names the change and the new packages behind a failure, for other hosts.

use crate::{
    change::Change,
    diagnosis::Undo,
    host_names::HostNames,
    passwords::Passwords,
    ranked::Ranked,
    ranking::Failure,
    redaction::Privacy,
    suspects::{INSTALLS_WITHIN, ONE_CHANGE_WITHIN, UNNAMED_WITHIN, earlier},
    version::{Kind, State, Subject},
};
use protocol_types::shared_change::{EditId, Packages};

/// Each failing check reports them. More suspects would also hold too many harmless updates.
const PACKAGES_MAX: usize = 8;

impl Change {
    /// Templates give each host its own file, so only the changed lines count. But the digest of a hidden line could be
    /// guessed, and a person can't approve it for a file that is not the same.
    fn edit(&self, passwords: &Passwords, hosts: &HostNames) -> EditId {
        let lines = || self.removed.iter().chain(&self.added);
        let is_shown = |line: &String| {
            passwords.hide(self.privacy.shown(line)).split(' ').eq(line.split_whitespace())
        };
        let has_lines = self.privacy <= Privacy::Private
            && self.kinds().into_iter().flatten().all(|it| it == Kind::File)
            && lines().next().is_some()
            && lines().all(is_shown);
        let contents = [&self.before, &self.after]
            .map(|it| content(it).filter(|_| !has_lines && !self.keeps_content()));
        EditId::of(&(
            &self.subject,
            self.kinds(),
            &self.access,
            contents,
            has_lines.then(|| hosts.template_of([&self.removed, &self.added])),
        ))
    }
}

fn content(state: &Option<State>) -> Option<&String> {
    state.as_ref().map(|it| &it.content)
}

impl Undo {
    /// It covers each path of the undo. `None` for an empty undo.
    pub(crate) fn edit_of(
        all: &[Self],
        ranked: &[Ranked],
        passwords: &Passwords,
        hosts: &HostNames,
    ) -> Option<EditId> {
        let edits = all.iter().map(|undo| {
            let mut changes = ranked.iter().flat_map(|one| one.parts.iter().chain([&one.change]));
            let change = changes.find(|it| it.undo().as_ref() == Some(undo));
            change.map_or_else(
                || EditId::of(&(&undo.path, content(&undo.good), content(&undo.replaced))),
                |it| it.edit(passwords, hosts),
            )
        });
        (!all.is_empty()).then(|| EditId::of(&Vec::from_iter(edits)))
    }
}

impl Ranked {
    /// For a change without an undo.
    pub(crate) fn edit(&self, passwords: &Passwords, hosts: &HostNames) -> EditId {
        let word = self.word.as_ref().filter(|_| self.change.subject == Subject::Packages);
        let package = word.and_then(|name| self.change.undo_of_package(name));
        package.map_or_else(
            || self.change.edit(passwords, hosts),
            |it| EditId::of(&(&it.path, content(&it.replaced))),
        )
    }
}

impl Failure<'_> {
    pub(crate) fn bad_packages(&self, lead: Option<&Ranked>, ranked: &[Ranked]) -> Packages {
        let suspects = Some(self.suspect_updates(lead, ranked)).filter(|it| !it.is_empty());
        let all = suspects.or_else(|| self.own_update().filter(|_| lead.is_none()));
        let mut all = all.unwrap_or_default();
        // A version that replaces a fresh one during the outage may be its fix.
        let changes = [earlier(self.failed_at, UNNAMED_WITHIN), self.failed_at]
            .map(|at| self.history.change_since(&Subject::Packages, at, self.host));
        for (name, version) in &mut all {
            let known = changes.each_ref().map(|it| it.as_ref()?.undo_of_package(name)?.good);
            if let [Some(before), Some(at_failure)] = known
                && before.content != at_failure.content
            {
                *version = at_failure.content;
            }
        }
        all
    }

    /// A fresh update of the failing service itself. It may have run for a moment, or want a port that is taken.
    fn own_update(&self) -> Option<Packages> {
        let update = self.history.change_since(
            &Subject::Packages,
            earlier(self.failed_at, UNNAMED_WITHIN),
            self.host,
        )?;
        let (place, name) =
            self.package_in(&update).filter(|_| update.began_at <= self.failed_at)?;
        let version = update.undo_of_package(&name)?.replaced?.content;
        self.focus().is_none_or(|it| it == place).then(|| [(name, version)].into())
    }

    /// The updates that have brought the leading change. If none leads, those that the service has just failed to start with.
    fn suspect_updates(&self, lead: Option<&Ranked>, ranked: &[Ranked]) -> Packages {
        let own = ranked.iter().find(|it| it.change.subject == Subject::Packages && !it.has_worked);
        let since = lead.map_or(self.passed_at, |it| it.change.at.min(self.passed_at));
        let recent =
            || self.history.change_since(&Subject::Packages, Self::began_at(since), self.host);
        let update = own.map(|it| it.change.clone()).or_else(recent);
        let Some(update) = update.filter(|_| self.shortages.is_empty()) else {
            return Packages::new();
        };
        let new = update.packages().filter_map(|name| update.undo_of_package(name));
        let mut all =
            Packages::from_iter(new.filter_map(|it| Some((it.path, it.replaced?.content))));
        let during = earlier(update.began_at, INSTALLS_WITHIN)..=update.at.plus(ONE_CHANGE_WITHIN);
        match lead.or(own).map(|it| (it, &it.change.subject)) {
            Some((one, Subject::Packages)) => all.retain(|name, _| one.word.as_ref() == Some(name)),
            Some((one, Subject::File(path))) if during.contains(&one.change.at) => {
                // dpkg may know /usr/lib as /lib.
                let is_it = |file: &String| {
                    file.trim_start_matches("/usr") == path.trim_start_matches("/usr")
                };
                all.retain(|name, _| self.host.files_of(name).iter().any(is_it));
            }
            Some(_) => all.clear(),
            None => {
                let named = Packages::from_iter(
                    all.clone().into_iter().filter(|(name, _)| self.is_named(name)),
                );
                let has_ended_with_it = self.involved.iter().any(|it| {
                    it.down_since.is_some()
                        && it.orders.iter().any(|order| {
                            order.since(update.at) < INSTALLS_WITHIN && order >= during.start()
                        })
                });
                if !named.is_empty() || !has_ended_with_it || self.failed_at < *during.start() {
                    all = named;
                }
            }
        }
        if all.len() > PACKAGES_MAX { Packages::new() } else { all }
    }

    /// Whether a new error names a library or a script of this package.
    fn is_named(&self, package: &str) -> bool {
        let lines = || self.involved.iter().flat_map(|it| &it.lines);
        self.host.files_of(package).iter().any(|path| {
            let name = path.rsplit('/').next().unwrap_or(path);
            let word = if name.contains(".so") { name } else { path };
            (name.contains(".so") || crate::values::is_code(path))
                && lines().any(|line| line.contains(word))
        })
    }
}
