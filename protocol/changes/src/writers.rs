//! Tells settings and code from data, by who has written a file, and by what has followed.

use crate::{
    diagnosis::Undo,
    history::History,
    ranked::{Link, Origin, Ranked},
    record::Record,
    redaction::Privacy,
    service::{Role, Scope, Service, folder_of, is_below},
    suspects::{ONE_CHANGE_WITHIN, RESTARTS_WITHIN},
    touch::Author,
    values::is_code,
    version::{Kind, Subject},
};
use protocol_types::time::Timestamp;
use std::time::Duration;

/// People load their edits. A file that changes more often while its service keeps running is written by a program.
const UNLOADED_VERSIONS_MAX: usize = 2;

/// A deploy restarts its service within this time after a write.
const DEPLOYS_WITHIN: Duration = Duration::from_secs(120);

impl Record<'_> {
    /// Whether its undo could lose data. An owner or a mode holds none.
    pub(crate) fn may_be_data(&self, one: &Ranked, undo: &Undo) -> bool {
        !undo.is_of_same_file()
            && !self.is_vouched_for(one)
            && (self.changes_by_itself(one)
                || !(self.is_setting(one, undo) || self.is_likely_code(one)))
    }

    /// Root has chosen it, so less evidence is enough. No error has to name it, and no service has to have read it.
    pub(crate) fn is_vouched_for(&self, one: &Ranked) -> bool {
        let (change, path) = (&one.change, one.change.subject.path().unwrap_or_default());
        if one.origin == Origin::Failure || change.keeps_content() {
            return one.origin != Origin::Failure;
        } else if self.services.values().any(|it| it.written.contains(path)) {
            return false;
        }
        let mut owners = self.services.values().filter(|it| it.role_of(path).is_some());
        let keeps_changing = |it: &Service| {
            let since = it.loads().last().copied().unwrap_or_default();
            is_written(self.history, Some(it), &change.subject, [since, change.at])
        };
        let has_code = || {
            let mut all = self.history.subjects().filter_map(Subject::path);
            change.kinds()[0] == Some(Kind::Folder)
                && all.any(|it| is_below(it, path) && is_code(it))
        };
        // Under a trial, no one sees the lines, and the command may have imported data.
        let is_seen = one.origin >= Origin::Target;
        let is_setting = path.starts_with("/etc/")
            || owners.clone().any(|it| is_known_setting(it, path) || change.is_release_of(it))
            || self.services.values().any(|it| it.sources.contains(path))
            || change.checkout().is_some()
            || (is_code(path) && (change.before.is_some() || change.is_by_hand))
            || (is_seen && change.is_by_hand && change.kinds() == [Some(Kind::File); 2])
            || has_code();
        one.origin == Origin::Path
            || change.author.as_ref().is_some_and(Author::is_hearten)
            || (is_setting && (change.is_by_hand || !owners.any(keeps_changing)))
    }

    /// Whether only its writer and its load say that it is no data. Any sure setting comes before it.
    pub(crate) fn is_only_likely_code(&self, one: &Ranked) -> bool {
        self.is_likely_code(one)
            && !self.changes_by_itself(one)
            && one.change.undo().is_some_and(|undo| !self.is_setting(one, &undo))
    }

    /// An edit of a text that the service has loaded, whatever its name. A person has made it, or a restart has followed.
    fn is_likely_code(&self, one: &Ranked) -> bool {
        let (change, path) = (&one.change, one.change.subject.path().unwrap_or_default());
        let was_heard = self.history.touches.contains_key(path);
        let is_edit = change.kinds() == [Some(Kind::File); 2] && change.texts.is_some();
        let follows =
            |order: &Timestamp| (change.at..change.at.plus(RESTARTS_WITHIN)).contains(order);
        let is_deploy = || {
            self.involved.iter().flat_map(|now| &now.orders).any(follows)
                && self.owner(one).is_some_and(|it| {
                    !self.has_changed_in_service(one, it) && !lies_among_data(it, path)
                })
        };
        // A page needs no restart. Its own service would have been seen, because that lives long.
        let is_first_edit_of_page = one.link == Link::InError
            && one.has_path
            && change.author.is_none()
            && self.is_served(&change.subject)
            && self.history.states(&change.subject).count() == 2;
        was_heard
            && is_edit
            && (one.link >= Link::InLog || self.was_read(one))
            && (change.is_by_hand || is_first_edit_of_page || is_deploy())
    }

    /// Whether a job has written it before, and no load has followed. That is what an importer does.
    fn has_changed_in_service(&self, one: &Ranked, service: &Service) -> bool {
        let orders = self.involved.iter().flat_map(|now| &now.orders);
        let loads = service.loads().iter().chain(&service.tries).chain(orders);
        let is_unloaded = |at: Timestamp| {
            service.loads().first().is_none_or(|first| *first < at)
                && !loads.clone().any(|load| (at..at.plus(DEPLOYS_WITHIN)).contains(load))
        };
        let mut times = self.history.times_of_jobs(&one.change.subject);
        // The restart after this change has not loaded an earlier write on purpose.
        times.any(|at| {
            is_unloaded(at)
                || (at >= one.change.began_at && at.plus(RESTARTS_WITHIN) < one.change.at)
        })
    }

    fn was_read(&self, one: &Ranked) -> bool {
        self.involved.iter().any(|now| self.history.read_at(&one.change, &now.name).is_some())
    }

    /// A file outside of the settings that is new, or keeps changing, although no one is known to have written it.
    pub(crate) fn is_new_data(&self, one: &Ranked) -> bool {
        let (change, path) = (&one.change, one.change.subject.path().unwrap_or_default());
        let is_new = change.before.is_none() && !self.is_program(one);
        let is_setting =
            path.is_empty() || self.owner(one).is_none_or(|it| is_known_setting(it, path));
        let is_of_access = change.undo().is_some_and(|it| it.is_of_same_file());
        !is_setting
            && !is_of_access
            && (is_new || (change.author.is_none() && self.changes_by_itself(one)))
    }

    /// Whether a person has changed the code of the application. Its own writes would have been seen.
    pub(crate) fn is_program(&self, one: &Ranked) -> bool {
        let (change, path) = (&one.change, one.change.subject.path().unwrap_or_default());
        let was_read = self.was_read(one);
        change.is_by_hand
            && !path.starts_with("/etc/")
            && (is_code(path) || change.privacy == Privacy::Environment)
            && (was_read || change.may_hide())
    }

    pub(crate) fn changes_by_itself(&self, one: &Ranked) -> bool {
        let (subject, owner) = (&one.change.subject, self.owner(one));
        let since = owner.and_then(|it| it.good_load(self.passed_at)).unwrap_or_default();
        let path = subject.path().unwrap_or_default();
        // A deploy of pages needs no reload.
        let is_deploy = (one.change.is_by_hand || self.is_release(one)) && self.is_served(subject);
        self.services.values().any(|it| it.written.contains(path))
            || (!is_deploy && is_written(self.history, owner, subject, [since, self.passed_at]))
    }

    /// Whether all that was in this removed folder is recorded, and is no data.
    fn is_whole_folder(&self, one: &Ranked, path: &str) -> bool {
        let is_written = |it: &Service| it.written.iter().any(|file| is_below(file, path));
        one.change.kinds() == [Some(Kind::Folder), None]
            && self.history.roots.iter().any(|root| root.scope == Scope::Tree && root.covers(path))
            && !self.history.incomplete.iter().any(|root| root == path || is_below(path, root))
            && !self.services.values().any(is_written)
    }

    /// Whether there is evidence that restoring it loses no data.
    fn is_setting(&self, one: &Ranked, undo: &Undo) -> bool {
        let (path, change) = (undo.path.as_str(), &one.change);
        // The copy of a key is never read as a text.
        let is_key = || {
            undo.good.as_ref().is_some_and(|it| it.kind == Kind::File && !it.content.is_empty())
                && self.host.can_undo(undo)
        };
        let Some(service) = self.owner(one) else {
            let is_of_folder = undo.keeps_content() && undo.kind() == Some(Kind::Folder);
            return path.starts_with("/etc/")
                && undo.good.is_some()
                && (change.texts.is_some()
                    || is_of_folder
                    || is_key()
                    || self.is_whole_folder(one, path));
        };
        // Without the texts, a link may lead to a disk or a key.
        let is_readable = undo.keeps_content() || change.texts.is_some();
        if is_known_setting(service, path) {
            return is_readable
                || service.programs.contains(path)
                || is_key()
                || self.is_whole_folder(one, path);
        } else if self.is_program(one) {
            return is_readable;
        }
        let Some(good) = &undo.good else { return false };
        if undo.keeps_content() {
            return good.kind == Kind::Folder
                || service.is_page(path)
                || self.is_read_only(service, undo);
        }
        let was_read = self.was_read(one);
        let mut orders = self.involved.iter().flat_map(|now| &now.orders);
        let is_deployed = change.author.is_none()
            && orders.any(|at| (change.at..change.at.plus(ONE_CHANGE_WITHIN)).contains(at));
        let is_named_root =
            service.roots.iter().any(|root| root.path == path) && !service.read.contains(path);
        let is_loaded = one.link >= Link::InLog
            || is_named_root
            || (was_read && (change.is_by_hand || is_deployed));
        let is_page = self.is_served(&change.subject) && change.is_by_hand;
        is_loaded
            && is_readable
            && (is_page || !service.only_accesses(path))
            && self.is_read_only(service, undo)
    }

    fn is_read_only(&self, service: &Service, undo: &Undo) -> bool {
        let mut states = undo.good.iter().chain(&undo.replaced);
        let mut users = service.users.clone();
        // The first process of a web server only starts its workers.
        if users.len() > 1 && self.is_served(&Subject::File(undo.path.clone())) {
            users.remove(&0);
        }
        !users.is_empty()
            && !states.any(|state| self.host.is_writable_by(&users, &undo.path, state))
    }
}

/// Whether the service writes other files in this folder. The top of an application has both its code and its data.
pub(crate) fn lies_among_data(service: &Service, path: &str) -> bool {
    let folder = folder_of(path);
    service.roots.iter().all(|root| root.path != folder || root.scope != Scope::Application)
        && service.written.iter().any(|it| folder_of(it) == folder)
}

/// Its manager loads it, or it lies where settings belong.
pub(crate) fn is_known_setting(service: &Service, path: &str) -> bool {
    path.starts_with("/etc/")
        || (path.ends_with("/.htaccess") && !service.written.contains(path))
        || service.programs.contains(path)
        || service.protected.iter().any(|root| root == path || is_below(path, root))
        || service.roots.iter().any(|root| root.role == Role::Environment && root.path == path)
}

pub(crate) fn is_written(
    history: &History,
    owner: Option<&Service>,
    subject: &Subject,
    time: [Timestamp; 2],
) -> bool {
    let is_open = owner.zip(subject.path()).is_some_and(|(it, path)| it.written.contains(path));
    is_open || history.versions_within(subject, time) > UNLOADED_VERSIONS_MAX
}
