//! The changes that replace a whole application: its release link, its commit or its package.

use crate::{
    change::{Change, Host, Relations, shortened},
    credentials::has_replaced_password,
    diagnosis::Undo,
    history::target_of,
    plan::{Obstacle, Planner},
    ranking::Failure,
    service::{Service, is_below},
    suspects::{Link, ONE_CHANGE_WITHIN, Ranked, earlier},
    version::{Kind, State, Subject},
    way_back::{Objection, WayBack, other_edit},
};
use std::collections::BTreeSet;

const TITLE_CHARACTERS_MAX: usize = 40;
pub(crate) const INSTALLS_WITHIN: std::time::Duration = std::time::Duration::from_secs(120);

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

/// The command that installs the earlier versions of these packages.
pub(crate) fn install_command(all: &[Undo], host: &dyn Host) -> Option<String> {
    let mut each = all.iter().map(|it| host.install_command(&it.path, &it.good.as_ref()?.content));
    let mut command = each.next()??;
    for other in each {
        command += &format!(" {}", other?.rsplit(' ').next()?);
    }
    Some(command)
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

impl Failure<'_> {
    /// For a change that is no single file.
    pub(crate) fn way_back_of_release(
        &self,
        one: &Ranked,
        suspects: &[&Ranked],
        planner: Planner<'_>,
    ) -> WayBack {
        let (change, Some(service)) = (&one.change, self.owner(one)) else { return WayBack::None };
        let undo = match &change.subject {
            Subject::File(_) => change.undo(),
            Subject::Packages => one.word.as_ref().and_then(|name| change.undo_of_package(name)),
            Subject::Container(_) => return self.way_back_of_containers(one, suspects, planner),
            Subject::Firewall | Subject::Mounts => None,
        };
        let Some(undo) = undo else { return WayBack::None };
        let is_package = undo.kind() == Some(Kind::Package);
        let all = if is_package {
            change.with_siblings(&undo, self.relations)
        } else {
            vec![undo.clone()]
        };
        let is_its = |it: &Service| {
            if is_package {
                all.iter().any(|undo| self.host.is_package_of(&undo.path, it))
            } else {
                !it.only_accesses(&undo.path)
            }
        };
        // An older program may damage the files of a newer one.
        if is_package
            && (service.keeps_data || self.services.values().any(|it| it.keeps_data && is_its(it)))
        {
            return WayBack::Left(format!("the files of {}", undo.path), Objection::Data);
        }
        let plan = (!is_package || is_its(service)).then(|| planner(&all));
        let Some(plan) = plan.filter(|it| !(is_package && matches!(it, Err(Obstacle::Inexact(_)))))
        else {
            return install_command(&all, self.host).map_or(WayBack::None, |it| {
                WayBack::ByHand(format!("run `{it}`. Migrations stay as they are"))
            });
        };
        let objection = self.objection_to_release(one, suspects).or_else(|| {
            other_edit((self.history, self.services, self.host), self.involved, &all)
                .map(Objection::OtherEdit)
        });
        let users = self
            .known()
            .filter(|(_, it)| is_its(it))
            .map(|(place, _)| self.involved[place].name.clone());
        let users = users.collect();
        match objection.map_or(plan.map_err(Objection::Declined), Err) {
            Ok(plan) => WayBack::Release(all, users, plan.into()),
            Err(why) => WayBack::Left(change.name(), why),
        }
    }

    fn objection_to_release(&self, one: &Ranked, suspects: &[&Ranked]) -> Option<Objection> {
        let Some([old, new]) = one.change.release_folders() else {
            // A package brings its settings along.
            let all = self
                .history
                .changes_since(earlier(one.change.began_at, INSTALLS_WITHIN), self.host);
            let mut settings =
                all.iter().filter(|it| it.at <= one.change.at && it.name().starts_with("/etc/"));
            let has_password = |it: &Change| {
                it.texts.as_ref().is_some_and(|[a, b]| has_replaced_password(&it.name(), [a, b]))
            };
            return settings.any(has_password).then_some(Objection::Credentials);
        };
        let is_rival = |other: &&&Ranked| {
            other.change.subject != one.change.subject
                && one.link < Link::InLog
                && other.change.kinds()[0] == Some(Kind::File)
                && !self.is_new_data(other)
        };
        let mut written = self.services.values().flat_map(|it| &it.written);
        let has_data = written.any(|path| {
            let time = [earlier(one.change.began_at, ONE_CHANGE_WITHIN), one.change.at];
            is_below(path, &new)
                && self.history.versions_within(&Subject::File(path.clone()), time) > 0
        });
        if let Some(rival) = suspects.iter().find(is_rival) {
            Some(Objection::Rival(rival.change.name()))
        } else if has_data || self.changes_by_itself(one) {
            Some(Objection::Data)
        } else {
            self.host.is_missing(&old).then_some(Objection::ReleaseIsGone)
        }
    }
}
