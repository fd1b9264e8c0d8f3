//! Says whether an earlier program may get the data of a service. Files of SQLite are copied first, so it may get those.

use crate::{
    change::Host,
    definition::ContainerVersion,
    diagnosis::Undo,
    service::{Service, Services},
    version::Kind,
};
use std::collections::BTreeSet;

impl Service {
    /// For a server such as PostgreSQL, whichever files it has open.
    pub const fn record_database(&mut self, is_database: bool) {
        self.keeps_data |= is_database;
        self.has_other_data |= is_database;
    }

    pub fn refuses_older_program(&self) -> bool {
        self.keeps_data && (self.has_other_data || self.sqlite_files.is_empty())
    }
}

/// The files of SQLite whose service gets an earlier image, package or release.
pub fn databases_of(all: &[Undo], services: &Services, host: &dyn Host) -> BTreeSet<String> {
    let replaces_program = |undo: &Undo, name: &str, service: &Service| match undo.kind() {
        Some(Kind::Image) => {
            let [good, replaced] = [&undo.good, &undo.replaced]
                .map(|it| Some(ContainerVersion::of(it.as_ref()?)?.image_id));
            undo.path == name && good != replaced
        }
        Some(Kind::Package) => host.is_package_of(&undo.path, service),
        Some(Kind::Commit) => !service.only_accesses(&undo.path),
        Some(Kind::Link) => service.releases.contains(&undo.path),
        Some(Kind::File | Kind::Folder | Kind::Dependencies) | None => false,
    };
    let users = services.iter().filter(|(name, service)| {
        !service.sqlite_files.is_empty() && all.iter().any(|it| replaces_program(it, name, service))
    });
    users.flat_map(|(_, it)| it.sqlite_files.iter().cloned()).collect()
}
