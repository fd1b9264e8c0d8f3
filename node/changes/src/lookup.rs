//! Answers the questions that `protocol_changes` has about this host.

use crate::{compose_files, contract, owners, package_files, packages, renames, store::Store};
use node_disk::file_names::path_of;
use node_net::accounts::{Group, User};
use node_system::access::{self, Writer};
use protocol::types::time::Timestamp;
use protocol_changes::{Host, Kind, Relations, Role, Service, Services, State, Undo};
use std::{collections::BTreeSet, fs, io};

/// The store, together with the services of this host.
pub(super) struct Lookup<'a>(pub(super) &'a Store, pub(super) &'a Services);

impl Relations for Lookup<'_> {
    fn has_given_entries_away(&self, undo: &Undo) -> bool {
        owners::has_given_entries_away(undo)
    }

    fn renamed(&self, path: &str, before: &State, at: Timestamp) -> Option<State> {
        renames::find(path, before, at)
    }

    fn belong_together(&self, packages: [&str; 2]) -> bool {
        package_files::belong_together(packages)
    }
}

impl Host for Lookup<'_> {
    fn text(&self, hash: &str) -> Option<String> {
        let bytes = self.0.copy_unless_key(hash).filter(|bytes| !bytes.contains(&0))?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    fn owner(&self, state: &State) -> String {
        format!("{}:{}", User::name_of(state.uid), Group::name_of(state.gid))
    }

    fn is_environment(&self, path: &str) -> bool {
        let mut roots = self.1.values().flat_map(|service| &service.roots);
        roots.any(|root| root.role == Role::Environment && root.covers(path))
            || (compose_files::is_environment(path)
                && self.1.values().any(|it| it.sources.contains(path)))
    }

    fn can_undo(&self, undo: &Undo) -> bool {
        contract::plan(self.0, undo).is_ok()
    }

    fn entries_given_back(&self, undo: &Undo) -> Vec<Undo> {
        owners::kinds_of_entries(self.0, undo)
    }

    fn is_writable_by(&self, users: &BTreeSet<u32>, path: &str, state: &State) -> bool {
        let is_shared = state.kind != Kind::Link && state.mode & 0o022 != 0;
        let by_folder = match Writer::above(&path_of(path)) {
            Writer::Agent => false,
            Writer::User(uid) => users.contains(&uid),
            Writer::Unclear => true,
        };
        is_shared || by_folder || users.contains(&0) || users.contains(&state.uid)
    }

    fn is_in_closed_folder(&self, path: &str) -> bool {
        access::is_in_closed_folder(&path_of(path))
    }

    fn public_names(&self) -> BTreeSet<String> {
        let services =
            self.1.keys().flat_map(|name| name.split(['/', '.', ':', '@']).chain([name.as_str()]));
        access::public_names().into_iter().chain(services.map(str::to_owned)).collect()
    }

    fn is_missing(&self, path: &str) -> bool {
        fs::metadata(path_of(path)).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    }

    fn is_package_of(&self, package: &str, service: &Service) -> bool {
        packages::is_of(package, service)
    }

    fn files_of(&self, package: &str) -> Vec<String> {
        packages::files_of(package)
    }

    fn install_command(&self, package: &str, version: &str) -> Option<String> {
        packages::install_command(package, version)
    }
}
