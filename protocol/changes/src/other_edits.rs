//! Finds the edits that a service would load with an undo, although no one has asked for that.

use crate::{
    change::Change,
    diagnosis::Undo,
    history::History,
    record::{Record, ServiceNow},
    service::{Role, Service, is_below, is_quadlet_of},
    suspects::ONE_CHANGE_WITHIN,
    version::{Kind, Subject},
    writers::{is_known_setting, is_written},
};

/// These lines of a unit, a Quadlet or the record of a container say where its data is.
const PLACES: [&str; 5] = ["Volume=", "Mount=", "BindPaths=", "StateDirectory=", "mount "];

pub(crate) fn is_place_of_data(line: &str) -> bool {
    !line.ends_with(":ro") && PLACES.iter().any(|it| line.starts_with(it))
}

fn defines(subject: &Subject, name: &str, service: &Service) -> bool {
    match subject {
        Subject::Container(container) => container == name,
        Subject::File(path) => {
            service.role_of(path) == Some(Role::Unit) || is_quadlet_of(path, name)
        }
        Subject::Firewall | Subject::Mounts | Subject::Packages => false,
    }
}

/// Whether the latest move of this checkout has made the change.
fn is_of_checkout(history: &History, undo: &Undo, change: &Change) -> bool {
    let folder = undo.path.strip_suffix("/.git").zip(change.subject.path());
    let moved_at = history.changed_at(&Subject::File(undo.path.clone()));
    folder.is_some_and(|(folder, path)| is_below(path, folder))
        && moved_at.is_some_and(|at| (change.at..=change.at.plus(ONE_CHANGE_WITHIN)).contains(&at))
}

impl Record<'_> {
    /// The further files that the involved services have not loaded yet, and would with this undo.
    pub fn other_edits(self, undo: &[Undo]) -> Vec<Change> {
        let all = self.known().map(|(place, it)| self.unloaded_by(&self.involved[place], it, undo));
        all.flatten().collect()
    }

    fn unloaded_by(self, now: &ServiceNow, service: &Service, undo: &[Undo]) -> Vec<Change> {
        let Self { history, host, .. } = self;
        let loads = |path: &str| !service.only_accesses(path) || is_quadlet_of(path, &now.name);
        let is_restored = undo.iter().any(|one| match one.kind() {
            Some(Kind::Image) => one.path == now.name,
            Some(Kind::Package) => host.is_package_of(&one.path, service),
            _ => !one.keeps_content() && loads(&one.path),
        });
        let Some(loaded_at) = now.down_since.or(is_restored.then_some(now.loaded_at)) else {
            return Vec::new();
        };
        let is_edit = |change: &Change| {
            let path = change.subject.path().unwrap_or_default();
            let is_data = !is_known_setting(service, path) && change.before.is_none();
            let since = service.loads().last().copied().unwrap_or_default();
            change.is_significant()
                && !change.keeps_content()
                && !is_data
                && !undo.iter().any(|one| is_of_checkout(history, one, change))
                && !service.written.contains(path)
                && (is_known_setting(service, path)
                    || !is_written(history, Some(service), &change.subject, [since, change.at]))
        };
        let is_other =
            |path: &str| loads(path) && undo.iter().all(|one| one.path != path && !one.moves(path));
        let own = history.subjects().filter(|subject| subject.path().is_some_and(is_other));
        let changes = own.filter_map(|subject| history.change_since(subject, loaded_at, host));
        changes.filter(is_edit).collect()
    }

    /// The edits that have moved a volume. With them, a service could start without its data.
    ///
    /// Only a service that is down counts. One that runs has loaded that edit already.
    pub(crate) fn moves_of_data(self) -> Vec<Change> {
        let mut all = Vec::new();
        for (place, service) in self.known() {
            let now = &self.involved[place];
            let Some(good) = now.down_since.and(service.good_load(self.passed_at)) else {
                continue;
            };
            let own = self.history.subjects().filter(|it| defines(it, &now.name, service));
            let changes = own.filter_map(|it| self.history.change_since(it, good, self.host));
            all.extend(changes.filter(|it| it.removed.iter().any(|it| is_place_of_data(it))));
        }
        all
    }
}
