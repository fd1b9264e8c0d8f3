//! Finds the service whose restart could end a failure, and what speaks against that.

use super::{
    Search,
    routes::{Backend, ServerKind, SiteRoute},
};
use crate::{Suspect, reason_to_ask::ReasonToAsk};
use protocol_changes::ServiceNow;
use protocol_types::report::Server;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, net::IpAddr};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TargetKind {
    Unit,
    Program,
    Container,
    /// A web server that has kept the old address of its backend. A reload is enough.
    StaleProxy,
    StaleProxyInContainer,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RestartFindings {
    pub kind: TargetKind,
    /// Without the facts about its run.
    pub suspect: Suspect,
    /// One of its processes has used up its descriptors or its memory.
    pub is_spent: bool,
    /// Why the cause lies elsewhere.
    pub reason_to_ask: Option<ReasonToAsk>,
}

/// The findings of the search for the cause.
#[derive(Debug, Default)]
pub struct Causes<'a> {
    pub has_change: bool,
    pub has_shortage: bool,
    /// The service with a process that can't work.
    pub spent: Option<&'a str>,
    /// The server on another host that an error names.
    pub server: Option<&'a Server>,
    /// The same for an address in a network of containers.
    pub container: Option<&'a Server>,
}

/// The results of the checks of the site and the involved services.
#[derive(Debug, Default)]
pub struct Conditions {
    pub(crate) has_server_error: bool,
    /// A rule follows their state, and finds them running or stopped.
    pub(crate) open: BTreeSet<String>,
    /// That rule has no result since the start of the agent.
    pub(crate) awaited: BTreeSet<String>,
    pub(crate) interrupted: BTreeSet<String>,
    pub(crate) starting: BTreeSet<String>,
}

/// The questions that only the host can answer. A lookup is slow, so they are only asked if they matter.
pub trait Lookups {
    fn addresses_of(&self, host: &str) -> Vec<IpAddr>;
    fn is_own_address(&self, address: IpAddr) -> bool;
    /// Whether this container runs with other addresses. `None` if it is gone.
    fn runs_elsewhere(&self, container: &str, address: &str) -> Option<bool>;
}

/// Whether the server asks an address that the name of its backend no longer means.
fn is_stale(site: &SiteRoute, causes: &Causes<'_>, host: &dyn Lookups) -> Option<bool> {
    let have_moved: Vec<bool> = match site.server_kind {
        ServerKind::Unit => {
            let failing = causes.server?;
            let old: IpAddr = failing.host.parse().ok()?;
            let all = site.backends.iter().filter_map(|it| match it {
                Backend::Tcp { host: name, port } if Some(*port) == failing.port => {
                    Some(host.addresses_of(name))
                }
                Backend::Tcp { .. } | Backend::Socket(_) | Backend::Container(_) => None,
            });
            all.map(|now| !now.is_empty() && !now.contains(&old)).collect()
        }
        ServerKind::Container { keeps_addresses } => {
            let old = &causes.container.filter(|_| keeps_addresses)?.host;
            old.parse::<IpAddr>().ok()?;
            site.containers().filter_map(|it| host.runs_elsewhere(it, old)).collect()
        }
    };
    Some(!have_moved.is_empty() && have_moved.iter().all(|it| *it))
}

impl<'a> Search<'a> {
    /// The site of a check of sites.
    pub(crate) fn site(&self) -> Option<&'a SiteRoute> {
        let (_, url) = self.check.split_once(':')?;
        self.sites.iter().find(|it| it.url == url)
    }

    fn is_server(&self, name: &str) -> bool {
        self.sites.iter().any(|it| it.server == name && !it.is_direct())
    }

    /// The services of this host that a site passes requests on to. A manager may hold the port of its program.
    fn backends_of(&self, site: &SiteRoute, host: &dyn Lookups) -> BTreeSet<&'a String> {
        let is_local = |backend: &&Backend| {
            let Backend::Tcp { host: name, .. } = backend else { return true };
            host.addresses_of(name).into_iter().any(|it| host.is_own_address(it))
        };
        let local = Vec::from_iter(site.backends.iter().filter(is_local));
        let all =
            Vec::from_iter(self.services.iter().filter(|it| local.iter().any(|at| at.is(*it))));
        let has_container = all.iter().any(|(_, it)| it.is_container);
        let own = all.iter().filter(|(name, it)| {
            (it.is_container || !has_container)
                && all.iter().all(|(_, other)| other.manager.as_ref() != Some(*name))
        });
        own.map(|(name, _)| *name).collect()
    }

    /// `None` if no restart could help.
    pub fn restart(
        &self,
        involved: &[ServiceNow],
        (causes, conditions): (&Causes<'_>, &Conditions),
        host: &dyn Lookups,
    ) -> Option<RestartFindings> {
        let target = match self.site() {
            Some(_) if !conditions.has_server_error => return None,
            Some(site) if is_stale(site, causes, host) == Some(true) => {
                let kind = match site.server_kind {
                    ServerKind::Unit => TargetKind::StaleProxy,
                    ServerKind::Container { .. } => TargetKind::StaleProxyInContainer,
                };
                let suspect = Suspect { id: site.server_id.clone(), ..Suspect::default() };
                return Some(RestartFindings {
                    kind,
                    suspect,
                    is_spent: false,
                    reason_to_ask: None,
                });
            }
            Some(site) => {
                let all = self.backends_of(site, host);
                let shows_it = |it: &ServiceNow| {
                    it.quote.is_some() || it.down_since.is_some() || it.waiting.is_some()
                };
                let mut found = involved
                    .iter()
                    .filter(|it| all.contains(&it.name) && (all.len() == 1 || shows_it(it)));
                found.next().filter(|_| found.next().is_none())?
            }
            None => involved.first()?,
        };
        let (name, service) =
            (&target.name, self.services.get(&target.name).cloned().unwrap_or_default());
        let is_open = conditions.awaited.contains(name) || conditions.open.contains(name);
        if self.is_server(name) || !is_open || (service.is_container && service.manager.is_some()) {
            return None;
        }
        let own = Vec::from_iter(
            self.sites.iter().filter(|it| self.backends_of(it, host).contains(name)),
        );
        let is_only_backend = |server: &String| {
            let mut all =
                self.sites.iter().filter(|it| it.server == *server && !it.backends.is_empty());
            all.all(|it| own.contains(&it))
        };
        let suspect = Suspect {
            id: name.as_str().into(),
            sites: own.iter().map(|it| it.url.clone()).collect(),
            proxy: own.first().map(|it| it.server_id.clone()),
            is_only_backend: own.first().is_some_and(|it| is_only_backend(&it.server)),
            keeps_data: service.keeps_data,
            ..Suspect::default()
        };
        let kind = match (service.is_container, crate::is_program(name)) {
            (true, _) => TargetKind::Container,
            (false, true) => TargetKind::Program,
            (false, false) => TargetKind::Unit,
        };
        let reason_to_ask = self.reason_to_ask(target, involved, causes, conditions);
        Some(RestartFindings { kind, suspect, is_spent: causes.spent == Some(name), reason_to_ask })
    }

    fn reason_to_ask(
        &self,
        target: &ServiceNow,
        involved: &[ServiceNow],
        causes: &Causes<'_>,
        conditions: &Conditions,
    ) -> Option<ReasonToAsk> {
        let has_problem = |it: &&ServiceNow| {
            conditions.interrupted.contains(&it.name)
                || it.down_since.is_some()
                || it.waiting.is_some()
                || causes.spent == Some(&it.name)
        };
        let mut others =
            involved.iter().filter(|it| it.name != target.name && !self.is_server(&it.name));
        // Whatever has changed, a colleague would try to start a backend that was stopped.
        if causes.has_change && target.down_since.is_none() {
            Some(ReasonToAsk::Change)
        } else if causes.has_shortage || causes.spent.is_some_and(|it| self.is_server(it)) {
            Some(ReasonToAsk::Shortage)
        } else if let Some(other) =
            others.clone().find(has_problem).map(|it| &it.name).or(causes.server.map(|it| &it.host))
        {
            Some(ReasonToAsk::Backend(other.clone()))
        } else if target.down_since.is_none() && target.loaded_at > self.passed_at {
            Some(ReasonToAsk::NeverServed)
        } else if conditions.awaited.contains(&target.name) {
            Some(ReasonToAsk::NotYet)
        } else {
            let starting = others.find(|it| conditions.starting.contains(&it.name));
            starting.map(|it| ReasonToAsk::StartingBackend(it.name.clone()))
        }
    }
}
