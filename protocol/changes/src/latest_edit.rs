//! Finds the latest edit among the files of a service, and what it means for the logins that the service has known.

use crate::{
    change::Host,
    edit::Edit,
    history::History,
    service::Service,
    suspects::earlier,
    touch::Author,
    version::{Kind, Subject},
};
use std::time::Duration;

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
        let (at, subject) = own.max()?;
        let change = self.change_since(subject, earlier(at, Duration::from_millis(1)), host)?;
        let is_undo = change.author.as_ref().is_some_and(Author::is_hearten);
        (!is_undo).then(|| Edit { at, revokes: change.revoked_logins() })
    }
}
