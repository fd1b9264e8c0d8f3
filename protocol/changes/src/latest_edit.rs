//! Finds the latest edit among the files of a service, and what it means for the logins that the service has known.

use crate::{
    change::{Change, Host},
    edit::{Edit, Revoked},
    history::{FILES_COMPARED_MAX, History},
    service::Service,
    suspects::{UNNAMED_WITHIN, earlier},
    touch::Author,
    version::{Kind, Subject},
};
use std::{collections::BTreeSet, time::Duration};

impl History {
    /// `None` if its files are as they were found, or if an undo has written them last.
    pub fn latest_edit(&self, service: &Service, host: &dyn Host) -> Option<Edit> {
        let is_own =
            |path: &str| service.role_of(path).is_some() && !service.written.contains(path);
        let changed = self.subjects().filter_map(|it| Some((self.changed_at(it)?, it)));
        let own = changed.filter(|(_, it): &(_, &Subject)| {
            it.path().is_some_and(is_own)
                && self.current(it).is_none_or(|it| it.kind != Kind::Folder)
        });
        let mut edits = BTreeSet::from_iter(own).into_iter().rev().filter_map(|(at, subject)| {
            Some((at, self.change_since(subject, earlier(at, Duration::from_millis(1)), host)?))
        });
        let is_undo = |it: &Change| it.author.as_ref().is_some_and(Author::is_hearten);
        let (at, latest) = edits.next().filter(|it| !is_undo(&it.1))?;
        // An edit of another file doesn't bring the logins back.
        let recent = edits.take_while(|it| at.since(it.0) < UNNAMED_WITHIN);
        let mut recent = recent.take(FILES_COMPARED_MAX).filter(|it| !is_undo(&it.1));
        let has_lost_all = recent.any(|it| it.1.revoked_logins() == Revoked::All);
        Some(Edit {
            at,
            revokes: if has_lost_all { Revoked::All } else { latest.revoked_logins() },
        })
    }
}
