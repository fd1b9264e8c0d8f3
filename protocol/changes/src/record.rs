//! The record of a host, with the present state of the services that matter.

use crate::{
    change::{Change, Host, Relations},
    diagnosis::Undo,
    history::History,
    passwords::Given,
    ranked::{Link, Origin, Ranked},
    service::{Service, Services},
    version::{Kind, Subject},
};
use protocol_types::time::Timestamp;

/// The state of a service at the time of the failure.
#[derive(Debug, Clone, Default)]
pub struct ServiceNow {
    pub name: String,
    /// When it has ended. `None` if it runs.
    pub down_since: Option<Timestamp>,
    /// Its latest start or reload, or the attempt at one.
    pub loaded_at: Timestamp,
    /// It runs with its earlier settings, because its latest reload has failed.
    pub has_rejected_reload: bool,
    /// Its new lines, and the part of them that says most.
    pub lines: Vec<String>,
    pub quote: Option<String>,
    /// The environment and arguments of its latest runs.
    pub given: Vec<Given>,
    /// When it has started lately, and when someone has stopped, restarted or reloaded it. Oldest first.
    pub starts: Vec<Timestamp>,
    pub orders: Vec<Timestamp>,
    /// A sentence about what its workers wait for, or about the job that has stopped it.
    pub waiting: Option<String>,
}

#[derive(Clone, Copy)]
pub struct Record<'a> {
    pub history: &'a History,
    pub services: &'a Services,
    pub host: &'a dyn Host,
    pub relations: &'a dyn Relations,
    pub involved: &'a [ServiceNow],
    /// When these services have last worked.
    pub passed_at: Timestamp,
}

impl<'a> Record<'a> {
    /// The involved services that are recorded, each with its place.
    pub(crate) fn known(self) -> impl Iterator<Item = (usize, &'a Service)> {
        let all = self.involved.iter().enumerate();
        all.filter_map(move |(place, one)| Some((place, self.services.get(&one.name)?)))
    }

    pub(crate) fn owner(self, one: &Ranked) -> Option<&'a Service> {
        self.services.get(&self.involved.get(one.owner?)?.name)
    }

    /// Whether a web server has it among its pages, so that it is live at once.
    pub(crate) fn is_served(self, subject: &Subject) -> bool {
        subject
            .path()
            .is_some_and(|path| self.known().any(|(_, it)| it.served_root(path).is_some()))
    }

    pub(crate) fn is_release(self, one: &Ranked) -> bool {
        self.owner(one).is_some_and(|service| one.change.is_release_of(service))
    }

    /// For a change that no search has ranked.
    pub(crate) fn candidate(self, change: Change, origin: Origin) -> Ranked {
        let path = change.subject.path().unwrap_or_default();
        let has_it = |(place, it): &(usize, &Service)| match &change.subject {
            Subject::Container(name) => self.involved[*place].name == *name,
            Subject::File(_) | Subject::Packages | Subject::Firewall | Subject::Mounts => {
                it.role_of(path).is_some()
            }
        };
        let owners = self.known().filter(has_it);
        let owner =
            owners.max_by_key(|(_, it)| (change.is_release_of(it), !it.only_accesses(path)));
        Ranked {
            owner: owner.map(|(place, _)| place),
            change,
            parts: Vec::new(),
            link: Link::Loaded,
            word: None,
            has_path: false,
            has_worked: false,
            origin,
        }
    }

    /// The services that have one of these paths, packages or containers. With `loads`, using a path is not enough.
    pub(crate) fn users_of(self, all: &[Undo], loads: bool) -> Vec<String> {
        let is_its = |name: &String, service: &Service, it: &Undo| match it.kind() {
            Some(Kind::Image) => it.path == *name,
            Some(Kind::Package) => self.host.is_package_of(&it.path, service),
            _ if loads => !it.keeps_content() && !service.only_accesses(&it.path),
            _ => service.role_of(&it.path).is_some(),
        };
        let users = self.services.iter();
        let users = users.filter(|(name, service)| all.iter().any(|it| is_its(name, service, it)));
        users.map(|(name, _)| name.clone()).collect()
    }
}
