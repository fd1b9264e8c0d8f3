//! The changes that replace a whole application: its release link, its commit or its package.

use crate::{
    change::{Change, Host, Relations, shortened},
    credentials::has_replaced_password,
    diagnosis::Undo,
    history::target_of,
    offer::UndoPlan,
    ranked::Ranked,
    record::Record,
    refusal::{Cannot, MustNot, Refusal},
    risk::Risk,
    service::{Service, is_below},
    suspects::{INSTALLS_WITHIN, ONE_CHANGE_WITHIN, earlier},
    version::{Kind, State, Subject},
};
use std::collections::BTreeSet;

const TITLE_CHARACTERS_MAX: usize = 40;

impl Change {
    /// The folder, if this is another commit of a checkout.
    pub(crate) fn checkout(&self) -> Option<&str> {
        self.subject
            .path()?
            .strip_suffix("/.git")
            .filter(|_| self.kinds() == [Some(Kind::Commit); 2])
    }

    /// Whether it moves the checkout or the release link of this service.
    pub(crate) fn is_release_of(&self, service: &Service) -> bool {
        let Some(path) = self.subject.path().filter(|_| !self.keeps_content()) else {
            return false;
        };
        let leads_to_code = service.releases.contains(path)
            || service.programs.iter().any(|program| is_below(program, path));
        self.checkout().is_some() || (self.kinds() == [Some(Kind::Link); 2] && leads_to_code)
    }

    /// The folders of the earlier and of the present release.
    pub(crate) fn release_folders(&self) -> Option<[String; 2]> {
        let (path, states) = (self.subject.path()?, [self.before.as_ref()?, self.after.as_ref()?]);
        Some(
            states.map(|it| {
                self.checkout().map_or_else(|| target_of(path, &it.content), str::to_owned)
            }),
        )
    }

    /// Such as `release 41 → 42`.
    pub(crate) fn release_summary(&self) -> Option<String> {
        let (before, after) = self.before.as_ref().zip(self.after.as_ref())?;
        if self.checkout().is_some() {
            let title = shortened(&after.title, TITLE_CHARACTERS_MAX);
            let title = if title.is_empty() { title } else { format!(" \"{title}\"") };
            return Some(format!(
                "commit {} → {}{title}",
                before.short_commit(),
                after.short_commit()
            ));
        }
        let [old, new] = self.release_folders()?;
        let ((folder, old), (other, new)) = old.rsplit_once('/').zip(new.rsplit_once('/'))?;
        (folder == other && !self.dangles).then(|| format!("release {old} → {new}"))
    }

    /// The name of each package that has come, gone or changed.
    pub(crate) fn packages(&self) -> impl Iterator<Item = &str> {
        let lines =
            self.removed.iter().chain(&self.added).filter(|_| self.subject == Subject::Packages);
        lines.filter_map(|line| line.split(' ').next())
    }

    /// This undo of a package, and then those of the packages that must have the same version.
    pub(crate) fn with_siblings(&self, undo: &Undo, relations: &dyn Relations) -> Vec<Undo> {
        let is_sibling = |it: &Undo| {
            it.path != undo.path
                && (&it.good, &it.replaced) == (&undo.good, &undo.replaced)
                && relations.belong_together([&undo.path, &it.path])
        };
        let names = BTreeSet::from_iter(self.packages());
        let siblings =
            names.into_iter().filter_map(|it| self.undo_of_package(it)).filter(is_sibling);
        [undo.clone()].into_iter().chain(siblings).collect()
    }

    /// `None` for a package that is new.
    pub(crate) fn undo_of_package(&self, name: &str) -> Option<Undo> {
        let [good, replaced] = [&self.removed, &self.added].map(|lines| {
            let version =
                lines.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
            Some(State { kind: Kind::Package, content: version.to_owned(), ..State::default() })
        });
        Some(Undo { path: name.to_owned(), good: Some(good?), replaced })
    }
}

/// The advice to install the earlier versions of these packages.
pub(crate) fn install_command(all: &[Undo], host: &dyn Host) -> Option<String> {
    let packages = all.iter().filter(|it| it.kind() == Some(Kind::Package));
    let mut each = packages.map(|it| host.install_command(&it.path, &it.good.as_ref()?.content));
    let mut command = each.next()??;
    for other in each {
        command += &format!(" {}", other?.rsplit(' ').next()?);
    }
    Some(format!("run `{command}`. Migrations stay as they are"))
}

impl Undo {
    /// The kind of the version that it brings back.
    pub fn kind(&self) -> Option<Kind> {
        self.good.as_ref().map(|state| state.kind)
    }

    /// Describes it, if it takes a release back.
    pub(crate) fn release_text(&self) -> Option<String> {
        let (path, good) = (&self.path, self.good.as_ref()?);
        match good.kind {
            Kind::Link => Some(format!("move {path} back to {}", good.content)),
            Kind::Commit => Some(format!(
                "move {} back to commit {}",
                path.strip_suffix("/.git")?,
                good.short_commit()
            )),
            Kind::Package => Some(format!("install {path} {} again", good.content)),
            Kind::File | Kind::Folder | Kind::Dependencies | Kind::Image => None,
        }
    }
}

impl Record<'_> {
    pub(crate) fn part_of_release(self, one: &Ranked) -> Result<UndoPlan, Refusal> {
        let change = &one.change;
        let (Some(undo), Some([old, new])) = (change.undo(), change.release_folders()) else {
            return Err(Refusal::of(change.name(), Cannot::NotRecorded));
        };
        let has_data = self.services.values().flat_map(|it| &it.written).any(|path| {
            let time = [earlier(change.began_at, ONE_CHANGE_WITHIN), change.at];
            is_below(path, &new)
                && self.history.versions_within(&Subject::File(path.clone()), time) > 0
        });
        if has_data || (self.changes_by_itself(one) && !self.is_vouched_for(one)) {
            Err(Refusal::of(change.name(), MustNot::MayBeData))
        } else if self.host.is_missing(&old) {
            Err(Refusal::of(change.name(), Cannot::ReleaseIsGone))
        } else {
            Ok(self.as_release(vec![undo]))
        }
    }

    /// The `word` of this change is the name of the package.
    pub(crate) fn part_of_package(self, one: &Ranked) -> Result<UndoPlan, Refusal> {
        let change = &one.change;
        let undo = one.word.as_ref().and_then(|name| change.undo_of_package(name));
        let undo = undo.ok_or_else(|| Refusal::of(change.name(), Cannot::OfHost))?;
        let mut plan = self.as_release(change.with_siblings(&undo, self.relations));
        let users = self.users_of(&plan.all, true);
        let mut services =
            users.iter().filter_map(|it| self.services.get(it)).chain(self.owner(one));
        if services.any(|it| it.refuses_older_program()) {
            return Err(Refusal::of(undo.path, MustNot::OlderProgram));
        } else if plan.restarts.is_empty() {
            let advice = install_command(&plan.all, self.host);
            return Err(Refusal { advice, ..Refusal::of(change.name(), Cannot::OfHost) });
        }
        // A package brings its settings along.
        let all = self.history.changes_since(earlier(change.began_at, INSTALLS_WITHIN), self.host);
        let settings = all.iter().filter(|it| it.at <= change.at && it.name().starts_with("/etc/"));
        let has_password = |it: &&Change| {
            it.texts.as_ref().is_some_and(|[a, b]| has_replaced_password(&it.name(), [a, b]))
        };
        plan.risks.extend(settings.filter(has_password).map(|it| Risk::Credentials(it.name())));
        Ok(plan)
    }

    fn as_release(self, all: Vec<Undo>) -> UndoPlan {
        let users = self.users_of(&all, true).into_iter();
        UndoPlan {
            releases: all.iter().map(|it| it.path.clone()).collect(),
            restarts: users.filter(|it| self.involved.iter().any(|now| now.name == *it)).collect(),
            all,
            ..UndoPlan::default()
        }
    }
}
