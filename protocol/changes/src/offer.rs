//! The plan of an undo, and all that its question has to say about it.

use crate::{
    change::shortened,
    definition::ContainerVersion,
    diagnosis::{Difference, Undo},
    plan::{Operation, Plan},
    risk::{Risk, listed},
    service::is_below,
    version::{Kind, Subject},
};
use protocol_story::Offer;
use std::collections::BTreeSet;

/// A longer list of files is only on the page.
const LIST_BYTES_MAX: usize = 400;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UndoPlan {
    pub(crate) all: Vec<Undo>,
    pub(crate) risks: BTreeSet<Risk>,
    /// What the host has computed for its releases, packages and containers.
    pub(crate) effects: Plan,
    /// The paths and packages that stand for a whole release, and the services that then restart.
    pub(crate) releases: BTreeSet<String>,
    pub(crate) restarts: BTreeSet<String>,
    /// For a project of Compose, the files that still have the change.
    pub(crate) sources: Option<BTreeSet<String>>,
    /// The path that is tried alone, before the others.
    pub(crate) first: Option<String>,
    /// The changes that may be the cause too, and can't go back.
    pub(crate) left: BTreeSet<String>,
    /// It has files to which the failure doesn't point.
    pub(crate) is_widened: bool,
}

/// One undo for each path, and a folder before its entries. The undo of its content also restores its owner.
pub(crate) fn in_order(mut all: Vec<Undo>) -> Vec<Undo> {
    let renames = Vec::from_iter(all.iter().filter(|it| it.other_path().is_some()).cloned());
    all.retain(|it| renames.iter().all(|one| one == it || !one.moves(&it.path)));
    // A container starts with the restored files, and packages must be next to each other.
    let turn = |it: &Undo| [Kind::Image, Kind::Package].map(|kind| it.kind() == Some(kind));
    all.sort_by_cached_key(|it| (turn(it), it.path.clone(), it.keeps_content()));
    all.dedup_by(|a, b| a.path == b.path && turn(a) == turn(b));
    all
}

impl UndoPlan {
    pub(crate) fn merge(&mut self, other: Self) {
        self.all.extend(other.all);
        self.risks.extend(other.risks);
        self.releases.extend(other.releases);
        self.restarts.extend(other.restarts);
        if let Some(sources) = other.sources {
            self.sources.get_or_insert_default().extend(sources);
        }
    }

    /// Each check of an outage must offer the same undo.
    pub(crate) fn put_in_order(&mut self) {
        self.all = in_order(std::mem::take(&mut self.all));
    }

    pub(crate) fn has_credentials(&self) -> bool {
        self.risks.iter().any(Risk::is_of_credentials)
    }

    /// Whether its question names a risk, or doesn't show all.
    pub(crate) fn needs_person(&self) -> bool {
        self.risks.iter().any(|it| *it != Risk::Migration)
            || !self.left.is_empty()
            || self.is_widened
            || self.whole_list().is_none()
    }

    /// Whether this is one of its paths, packages or containers.
    pub(crate) fn has(&self, subject: &Subject, package: Option<&str>) -> bool {
        let name = match subject {
            Subject::File(name) | Subject::Container(name) => Some(name.as_str()),
            Subject::Packages | Subject::Firewall | Subject::Mounts => package,
        };
        self.all.iter().any(|it| Some(it.path.as_str()) == name)
    }

    fn containers(&self) -> impl Iterator<Item = &Undo> {
        self.all.iter().filter(|it| it.kind() == Some(Kind::Image))
    }

    fn files(&self) -> impl Iterator<Item = &Undo> {
        let all = self.all.iter().filter(|it| it.kind() != Some(Kind::Image));
        all.filter(|it| !self.releases.contains(&it.path) && it.other_path().is_none())
    }

    /// The longer list, for a plan that doesn't fit into a message.
    pub(crate) fn listing(&self) -> Option<Difference> {
        let mut all = self.effects.clone();
        for undo in self.whole_list().is_none().then(|| self.files()).into_iter().flatten() {
            let operation = match (&undo.good, &undo.replaced) {
                (None, _) => Operation::Remove,
                (_, None) => Operation::Add,
                _ => Operation::Change,
            };
            all.add(operation, &undo.path, false);
        }
        all.listing()
    }

    /// A long list names a removed folder instead of its entries. `None` if that is still too long.
    fn whole_list(&self) -> Option<String> {
        let join = |all: Vec<String>| all.join(", ");
        let lists = [self.list(Undo::is_recursive, join), self.list(is_whole_folder, join)];
        lists.into_iter().find(|it| it.len() <= LIST_BYTES_MAX)
    }

    /// Such as `restore /etc/a, /etc/b and remove /etc/c`.
    fn list(&self, is_whole: fn(&Undo) -> bool, join: fn(Vec<String>) -> String) -> String {
        let tops = Vec::from_iter(self.files().filter(|it| is_whole(it)));
        let is_inside = |undo: &Undo| {
            tops.iter().any(|top| {
                is_below(&undo.path, &top.path) && undo.keeps_content() == top.keeps_content()
            })
        };
        let name = |undo: &Undo| {
            let path = shortened(&undo.path, usize::MAX);
            match (is_whole(undo), undo.is_recursive()) {
                (_, true) => format!("the owner of {path} and of all in it"),
                (true, false) => format!("{path} with all in it"),
                (false, false) => path,
            }
        };
        let part = |verb: &str, is_restored: bool| {
            let all = self.files().filter(|it| it.good.is_some() == is_restored && !is_inside(it));
            let paths = Vec::from_iter(all.map(name));
            (!paths.is_empty()).then(|| format!("{verb} {}", join(paths)))
        };
        Vec::from_iter(part("restore", true).into_iter().chain(part("remove", false))).join(" and ")
    }

    fn action(&self) -> String {
        let releases = self.all.iter().filter(|it| self.releases.contains(&it.path));
        let (packages, others): (Vec<_>, Vec<_>) =
            releases.partition(|it| it.kind() == Some(Kind::Package));
        let package = packages.split_first().and_then(|(first, siblings)| {
            let siblings = siblings.iter().map(|it| format!(", {}", it.path));
            Some(first.release_text()? + &String::from_iter(siblings).replacen(',', ", with", 1))
        });
        let framed =
            |verb: &str, names: String| (!names.is_empty()).then(|| format!("{verb}{names}"));
        let files = self.whole_list().unwrap_or_else(|| self.list(is_whole_folder, listed));
        let containers = Vec::from_iter(self.containers().map(recreation_text)).join(", and ");
        let all = (others.iter().filter_map(|it| it.release_text()))
            .chain(package)
            .chain(self.all.iter().filter_map(Undo::rename_text))
            .chain(framed("", files))
            .chain(framed("create ", containers))
            .chain(framed("restart ", listed(&self.restarts)));
        Vec::from_iter(all).join(", and ")
    }

    pub(crate) fn offer(&self) -> Offer {
        let (has_container, has_release) =
            (self.containers().next().is_some(), !self.releases.is_empty());
        let (mut effects, mut details) = (Vec::new(), Vec::new());
        // The files of a release are expected to change, and those of a container are not.
        if has_container { &mut effects } else { &mut details }
            .extend(self.effects.effect_sentences());
        effects.extend(
            (!self.left.is_empty())
                .then(|| format!("It leaves the change of {}", listed(&self.left))),
        );
        let first = self.first.iter();
        let next_up = self.sources.as_ref().map(|files| {
            let files = Vec::from_iter(files.iter().cloned()).join(" and ");
            let files = if files.is_empty() { "it first" } else { &files };
            format!("The next `up` brings the change back, unless you correct {files}")
        });
        let notes = [
            (
                self.all.iter().any(Undo::is_recursive),
                "Its newest files may keep their present owner",
            ),
            (has_release, "Data and migrations stay as they are"),
            (has_container, "Volumes and migrations stay as they are"),
        ];
        let details = (first
            .map(|it| format!("It first tries {} alone", shortened(it, usize::MAX))))
        .chain(details)
        .chain(self.effects.place_sentence())
        .chain(notes.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()))
        .chain(next_up);
        Offer {
            action: self.action(),
            only: self.only(),
            risks: Risk::sentences(&self.risks),
            effects,
            details: details.collect(),
        }
    }

    /// The question says more if it removes a file, renames one, or walks a folder.
    fn only(&self) -> Option<String> {
        let [one] = &self.all[..] else { return None };
        match one.kind()? {
            _ if one.is_recursive() || one.other_path().is_some() => None,
            Kind::Image => Some(Subject::Container(one.path.clone()).to_string()),
            Kind::Commit => Some(one.path.trim_end_matches("/.git").to_owned()),
            Kind::File | Kind::Folder | Kind::Link | Kind::Dependencies | Kind::Package => {
                Some(one.path.clone())
            }
        }
    }
}

fn is_whole_folder(undo: &Undo) -> bool {
    undo.is_recursive() || (undo.kind() == Some(Kind::Folder) && undo.replaced.is_none())
}

fn recreation_text(undo: &Undo) -> String {
    let [good, replaced] =
        [&undo.good, &undo.replaced].map(|it| ContainerVersion::of(it.as_ref()?));
    match good.filter(|good| replaced.is_none_or(|it| it.image_id != good.image_id)) {
        Some(good) => format!("{} anew from the image {} {}", undo.path, good.image, good.image_id),
        None => format!("{} anew with its earlier settings", undo.path),
    }
}
