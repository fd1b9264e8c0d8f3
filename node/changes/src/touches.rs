//! Sorts what the watcher has heard into the data of services, and the touches of everyone else.

use crate::{
    actor::Actor,
    file_kinds::{is_error_log, is_left_out},
    identity,
    scan::{self, Walk},
    watcher::{Heard, Write},
};
use node_disk::file_names::path_of;
use node_system::facts::installed::PACKAGES;
use protocol_changes::{Service, Services, Subject, Touch, TouchKind, is_code};
use std::{collections::BTreeMap, path::Path, time::Duration};

const TOUCHES_MAX: usize = 400;
const WRITTEN_MAX: usize = 300;
pub(super) const LOGS_MAX: usize = 8;

/// Touches of one path within the first time are one, and within the second one a routine.
const ONE_TOUCH_WITHIN: Duration = Duration::from_secs(3);
const ROUTINE_WITHIN: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub(super) struct Touches {
    pub(super) all: BTreeMap<String, Touch>,
    /// The stored history lacks some.
    pub(super) are_unsaved: bool,
}

/// The services whose data this is, if the actor is one of them. PHP writes among the pages of its web server.
fn owners(services: &Services, actor: &Actor, path: &str) -> Vec<String> {
    let folder = path.rsplit_once('/').unwrap_or_default().0;
    let has = |it: &Service| it.role_of(path).is_some() || it.surroundings.contains(folder);
    let is_owner = |(_, writer): &(&String, &Service)| {
        has(writer) || services.values().any(|it| it.served_root(path).is_some() && it.uses(writer))
    };
    actor.services(services).into_iter().filter(is_owner).map(|(name, _)| name.clone()).collect()
}

impl Touches {
    /// Returns whether a scan may find a change. This call blocks.
    pub(super) fn add(&mut self, heard: Heard, services: &mut Services) -> bool {
        let mut is_news = heard.has_gap;
        for (path, writes) in heard.writes {
            let whole = identity::around(&path).map(str::to_owned);
            let key = if path == PACKAGES {
                Subject::Packages.into()
            } else {
                whole.unwrap_or(path.clone())
            };
            if is_left_out(&key)
                || key.starts_with("/var/log/")
                || Path::new(&key).parent() == Path::new(PACKAGES).parent()
            {
                continue;
            }
            let mut writes = Vec::from_iter(writes);
            writes.sort_by_key(|(_, write)| write.at);
            for (actor, write) in writes {
                let owners =
                    actor.as_ref().map(|it| owners(services, it, &path)).unwrap_or_default();
                // A process closes its files as it ends, which is too late to ask who it was.
                let is_known_data = || {
                    services
                        .values()
                        .any(|it| it.written.contains(&path) || it.logs.contains(&path))
                };
                if write.kind == TouchKind::Written && actor.is_none() && is_known_data() {
                    continue;
                } else if owners.is_empty() {
                    let kind = if key == path { write.kind } else { TouchKind::Written };
                    is_news |= self.add_one(&key, actor.as_deref(), &Write { kind, ..write });
                } else if write.kind != TouchKind::Access && !path_of(&path).is_dir() {
                    for (_, service) in
                        services.iter_mut().filter(|(name, _)| owners.contains(name))
                    {
                        is_news |= add_written(service, &key, write.kind);
                    }
                }
            }
        }
        for (path, reads) in heard.reads {
            let Some(touch) = self.all.get_mut(&path) else { continue };
            for (actor, at) in reads {
                for (name, _) in actor.services(services) {
                    self.are_unsaved |= !touch.read_by.contains_key(name);
                    touch.read_by.entry(name.clone()).or_insert(at);
                }
            }
        }
        // Uploads must not push the edits out.
        let mut ages = Vec::from_iter(self.all.iter().map(|(path, it)| {
            (it.kind != TouchKind::Created || path.starts_with("/etc/"), it.at, path.clone())
        }));
        ages.sort_unstable();
        ages.iter().rev().skip(TOUCHES_MAX).for_each(|(.., path)| drop(self.all.remove(path)));
        is_news
    }

    fn add_one(&mut self, path: &str, actor: Option<&Actor>, &Write { at, kind }: &Write) -> bool {
        let earlier = self.all.remove(path).filter(|it| at.since(it.at) < ROUTINE_WITHIN);
        let is_same = earlier.as_ref().is_some_and(|it| at.since(it.at) < ONE_TOUCH_WITHIN);
        let first = earlier
            .as_ref()
            .map(|it| it.kind)
            .filter(|it| is_same || (*it, kind) == (TouchKind::Created, TouchKind::Removed));
        let Some(kind) = first.map_or(Some(kind), |first| first.then(kind)) else { return true };
        let file = path_of(path).symlink_metadata().ok();
        let touch = Touch {
            at,
            kind,
            // One command has many processes, and one of them is enough.
            author: actor
                .map(Actor::author)
                .or_else(|| earlier.clone().filter(|_| is_same)?.author),
            seat: actor
                .map(|it| it.seat.clone())
                .or_else(|| Some(earlier.clone().filter(|_| is_same)?.seat))
                .unwrap_or_default(),
            state: file.map(|file| scan::read(&path_of(path), &file, false).0),
            read_by: BTreeMap::new(),
            repeats: earlier.map_or(0, |it| it.repeats.saturating_add((!is_same).into())),
        };
        let is_news = !touch.is_routine() || is_code(path) || path.starts_with("/etc/");
        self.are_unsaved |= is_news;
        self.all.insert(path.to_owned(), touch);
        is_news
    }

    /// Gives each service the recorded files that it has opened, and limits the list of those that it has written.
    pub(super) fn assign(&self, walk: &Walk, services: &mut Services) {
        for (path, touch) in &self.all {
            let is_recorded = walk.paths.get(path).is_some_and(|it| it.has_content);
            if is_recorded && services.values().all(|it| it.served_root(path).is_none()) {
                let readers =
                    services.iter_mut().filter(|(name, _)| touch.read_by.contains_key(*name));
                readers.for_each(|(_, service)| service.adopt(path));
            }
        }
        separate_managers(services);
        for service in services.values_mut().filter(|it| it.written.len() > WRITTEN_MAX) {
            service.written.retain(|path| walk.paths.contains_key(path));
        }
    }
}

/// A manager names and opens the files of its programs. Its restart would end them all, so it only keeps its settings.
fn separate_managers(services: &mut Services) {
    let programs = Vec::from_iter(
        services.values().filter(|it| !it.is_container && it.manager.is_some()).cloned(),
    );
    for program in programs {
        let Some(manager) = program.manager.as_ref().and_then(|it| services.get_mut(it)) else {
            continue;
        };
        let is_of_program = |path: &str| !path.starts_with("/etc/") && !program.only_accesses(path);
        manager.roots.retain(|root| !is_of_program(&root.path));
        manager.read.retain(|path| !is_of_program(path));
        manager.folders.retain(|path| !program.folders.contains(path));
    }
}

/// Returns whether the list has to be shortened.
fn add_written(service: &mut Service, path: &str, kind: TouchKind) -> bool {
    if is_error_log(path) && kind != TouchKind::Removed && service.logs.len() < LOGS_MAX {
        service.logs.insert(path.to_owned());
    }
    service.written.insert(path.to_owned()) && service.written.len() > 4 * WRITTEN_MAX
}
