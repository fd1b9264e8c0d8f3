//! Finds the changes that the next start of a service would load.
//!
//! The times of the inodes say what is newer than its start, also where the record has no earlier version. The record
//! then excuses what has the same content as before, and what the service has written itself. A new file counts.

use crate::{
    change::Host,
    history::History,
    service::{Role, Service, Services},
    touch::{Author, TouchKind},
    values::is_code,
    version::{Kind, Subject},
    writers::{is_known_setting, is_written, lies_among_data},
};
use protocol_types::time::Timestamp;
use std::{collections::BTreeMap, time::Duration};

/// A script that starts a service writes its settings within this time.
const START_WRITES_WITHIN: Duration = Duration::from_secs(5);

/// When a service has last loaded its files with success.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LoadTimes {
    pub code: Timestamp,
    /// A reload is enough for these.
    pub settings: Timestamp,
}

impl LoadTimes {
    pub fn of(self, role: Option<Role>) -> Timestamp {
        match role {
            None | Some(Role::Configuration) => self.settings,
            Some(Role::Environment | Role::Program | Role::Unit) => self.code,
        }
    }
}

/// A file, a link or a checkout whose inode has changed since it was loaded.
#[derive(Debug, Clone, Copy)]
pub struct NewerFile {
    pub at: Timestamp,
    pub uid: u32,
    /// It is a link, a checkout or a folder of dependencies, or the manager names it as a setting.
    pub is_loaded_for_sure: bool,
}

pub struct NextLoad<'a> {
    pub history: &'a History,
    pub services: &'a Services,
    pub host: &'a dyn Host,
    pub name: &'a str,
    pub service: &'a Service,
    pub is_database: bool,
    pub times: LoadTimes,
    /// By their paths.
    pub newer: &'a BTreeMap<String, NewerFile>,
}

impl NextLoad<'_> {
    /// The paths that someone else has changed, added or removed.
    pub fn changes(&self) -> impl Iterator<Item = &str> {
        let recorded = self.history.subjects().filter_map(Subject::path);
        let others =
            recorded.filter(|it| !self.service.only_accesses(it) && !self.newer.contains_key(*it));
        self.newer.keys().map(String::as_str).chain(others).filter(|it| self.is_change(it))
    }

    fn is_change(&self, path: &str) -> bool {
        let (subject, loaded) =
            (Subject::File(path.to_owned()), self.times.of(self.service.role_of(path)));
        let touch = self.history.touches.get(path).filter(|it| it.at > loaded);
        let (file, author) = match self.history.change_since(&subject, loaded, self.host) {
            Some(change) if change.keeps_content() || !change.is_significant() => return false,
            Some(change) => {
                let state = change.after.as_ref().or(change.before.as_ref());
                let Some(state) = state.filter(|it| it.kind != Kind::Folder) else { return false };
                let is_loaded_for_sure = state.kind != Kind::File;
                let removed = NewerFile { at: change.at, uid: state.uid, is_loaded_for_sure };
                (self.newer.get(path).copied().unwrap_or(removed), change.author)
            }
            None => {
                // Without a touch, the record may only have begun after the change.
                let is_recorded =
                    self.history.current(&subject).is_some_and(|it| !it.content.is_empty());
                let is_same = touch.is_some_and(|it| is_recorded || it.kind == TouchKind::Access);
                let Some(file) = self.newer.get(path).filter(|_| !is_same) else { return false };
                (*file, touch.and_then(|it| it.author.clone()))
            }
        };
        if self.services.values().any(|it| it.written.contains(path) || it.logs.contains(path)) {
            return false;
        }
        match author {
            Some(Author::User(_)) => true,
            Some(Author::Unit(unit)) if unit == self.name => false,
            _ if file.at < self.times.code.plus(START_WRITES_WITHIN) => false,
            _ if file.is_loaded_for_sure || is_code(path) => true,
            _ if is_known_setting(self.service, path) => true,
            // A program has written it, and its name says nothing.
            Some(Author::Unit(_)) | None => {
                let is_routine = touch.is_some_and(|it| it.is_routine())
                    || is_written(self.history, None, &subject, [loaded, file.at]);
                let is_own = self.service.users.contains(&file.uid)
                    && (touch.is_none() || self.is_database || lies_among_data(self.service, path));
                !is_routine && !is_own
            }
        }
    }
}
