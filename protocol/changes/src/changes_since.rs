//! The changes since a time, each as a whole. Root chooses among them, and no failure has to point to them.

use crate::{
    change::Change,
    events::PAUSE_MAX,
    ranked::{Origin, Ranked},
    record::{Record, ServiceNow},
    service::is_below,
    version::{Kind, Subject},
};
use protocol_types::time::Timestamp;
use std::collections::BTreeSet;

impl Ranked {
    /// For one of [`Record::candidates`].
    pub(crate) fn name(&self) -> String {
        let package = self.word.as_ref().filter(|_| self.change.subject == Subject::Packages);
        package.map_or_else(|| self.change.name(), |it| format!("the package {it}"))
    }
}

impl Record<'_> {
    /// The involved services, and then all others. Nothing is known about the runs of those.
    pub(crate) fn with_idle_services(self) -> Vec<ServiceNow> {
        let others =
            self.services.keys().filter(|it| self.involved.iter().all(|now| now.name != **it));
        let others = others.map(|name| ServiceNow { name: name.clone(), ..ServiceNow::default() });
        self.involved.iter().cloned().chain(others).collect()
    }

    /// One `chown -R` is one change.
    pub(crate) fn changes_since(
        self,
        to: Timestamp,
        covers: impl Fn(&Subject) -> bool,
    ) -> Vec<Change> {
        let Self { history, host, relations, .. } = self;
        let own = history.subjects().filter(|it| covers(it));
        let mut all: Vec<Change> = Vec::new();
        for change in own.filter_map(|it| history.change_since(it, to, host)) {
            if !all.iter().any(|it| it.has_given_away(&change)) {
                all.push(history.given_away_with(&change, to, (host, relations)).unwrap_or(change));
            }
        }
        all
    }

    /// Without the files that go back with a release or a package.
    pub(crate) fn as_wholes(
        self,
        changes: Vec<Change>,
        candidates: impl Fn(&Change) -> Vec<Ranked>,
    ) -> Vec<Ranked> {
        let mut all = Vec::from_iter(changes.iter().flat_map(candidates));
        let packages =
            all.iter().filter_map(|it| Some((it, it.change.undo_of_package(it.word.as_ref()?)?)));
        let packages =
            packages.flat_map(|(one, undo)| one.change.with_siblings(&undo, self.relations));
        let packaged = BTreeSet::from_iter(packages.flat_map(|it| self.host.files_of(&it.path)));
        let is_release = |it: &Change| self.services.values().any(|one| it.is_release_of(one));
        let releases = Vec::from_iter(changes.into_iter().filter(is_release));
        all.retain(|Ranked { change, .. }| {
            let path = change.subject.path().unwrap_or_default();
            let has_brought = |release: &Change| {
                release.subject != change.subject
                    && (release.checkout().is_none() || change.at <= release.at.plus(PAUSE_MAX))
                    && release.release_folders().iter().flatten().any(|top| is_below(path, top))
            };
            !packaged.contains(path) && !releases.iter().any(has_brought)
        });
        all
    }

    /// Each of these packages is one, together with those of its source. Its name is the `word`.
    pub(crate) fn candidates(
        self,
        change: &Change,
        origin: Origin,
        has_package: impl Fn(&str) -> bool,
    ) -> Vec<Ranked> {
        let one = || self.candidate(change.clone(), origin);
        match &change.subject {
            // The files in a new folder are changes of their own.
            Subject::File(_) if change.kinds() == [None, Some(Kind::Folder)] => Vec::new(),
            Subject::File(_) => vec![one()],
            Subject::Container(_) => Vec::from_iter(change.container_states().map(|_| one())),
            Subject::Packages => {
                let (mut all, mut covered) = (Vec::new(), BTreeSet::new());
                let own =
                    BTreeSet::from_iter(change.packages()).into_iter().filter(|it| has_package(it));
                for undo in own.filter_map(|name| change.undo_of_package(name)) {
                    if !covered.contains(&undo.path) {
                        covered.extend(
                            change
                                .with_siblings(&undo, self.relations)
                                .into_iter()
                                .map(|it| it.path),
                        );
                        all.push(Ranked { word: Some(undo.path), ..one() });
                    }
                }
                all
            }
            Subject::Firewall | Subject::Mounts => Vec::new(),
        }
    }
}
