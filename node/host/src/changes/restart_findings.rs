//! Finds the service whose restart could end a failure, and what speaks against that.

use super::{investigation::Investigation, involved::is_at};
use crate::{
    managers::{engines::listing::Containers, programs, systemd::activation::Target},
    services::uptime,
    sites::{Routing, Site},
    system::Facts,
};
use protocol::internal::Server;
use protocol_changes::ServiceNow;
use protocol_watch::internal::{ReasonToAsk, Suspect};
use std::{collections::BTreeSet, net::UdpSocket};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TargetKind {
    Unit,
    Program,
    Container,
    /// A web server that has kept the old address of its backend. A reload is enough.
    StaleProxy,
    StaleProxyInContainer,
}

#[derive(Debug, Clone)]
pub struct RestartFindings {
    pub kind: TargetKind,
    /// Without the facts about its run.
    pub suspect: Suspect,
    /// One of its processes has used up its descriptors or its memory.
    pub is_spent: bool,
    /// Why the cause lies elsewhere.
    pub reason_to_ask: Option<ReasonToAsk>,
}

/// What the search for the cause has found.
#[derive(Debug, Default)]
pub(super) struct Causes<'a> {
    pub(super) has_change: bool,
    pub(super) has_shortage: bool,
    /// The service with a process that can't work.
    pub(super) spent: Option<&'a str>,
    /// The server on another host that an error names.
    pub(super) server: Option<&'a Server>,
    /// The same for an address in a network of containers.
    pub(super) container: Option<(&'a Server, &'a Containers)>,
}

/// This call blocks.
fn is_local(target: &Target) -> bool {
    let Target::Tcp { host, port } = target else { return true };
    let all = node_net::internal::resolve(&format!("{host}:{port}")).unwrap_or_default();
    all.iter().any(|it| UdpSocket::bind((it.ip(), 0)).is_ok())
}

/// Whether the site has a name for the port that fails, and that name now means other addresses. This call blocks.
fn has_moved(site: &Site, failing: &Server) -> bool {
    let Ok(old) = failing.host.parse::<std::net::IpAddr>() else { return false };
    let addresses = site.backends.iter().filter_map(|target| match target {
        Target::Tcp { host, port } if Some(*port) == failing.port => {
            Some(node_net::internal::resolve(&format!("{host}:{port}")).unwrap_or_default())
        }
        Target::Tcp { .. } | Target::Unix(_) | Target::Container(_) => None,
    });
    let addresses = Vec::from_iter(addresses);
    !addresses.is_empty()
        && addresses.iter().all(|all| !all.is_empty() && all.iter().all(|it| it.ip() != old))
}

/// Whether nginx asks an address that none of the site's containers has any more, although they run.
fn has_new_container(site: &Site, (failing, all): (&Server, &Containers)) -> bool {
    let backends = Vec::from_iter(site.backend_containers().filter_map(|it| all.named(it)));
    site.container.as_ref().is_some_and(|it| matches!(it.routing, Routing::AtLoad(_)))
        && failing.host.parse::<std::net::IpAddr>().is_ok()
        && !backends.is_empty()
        && backends.iter().all(|it| it.details.runs() && !it.has_address(&failing.host))
}

impl Investigation {
    /// The services of this host that a site passes requests on to. A manager may hold the port of its program.
    fn backends_of(&self, site: &Site) -> BTreeSet<&String> {
        let targets = Vec::from_iter(site.backends.iter().filter(|it| is_local(it)));
        let all = Vec::from_iter(
            self.services.iter().filter(|it| targets.iter().any(|at| is_at(*it, at))),
        );
        let has_container = all.iter().any(|(_, it)| it.is_container);
        let own = all.iter().filter(|(name, it)| {
            (it.is_container || !has_container)
                && all.iter().all(|(_, other)| other.manager.as_ref() != Some(*name))
        });
        own.map(|(name, _)| *name).collect()
    }

    /// This call blocks.
    pub(super) fn restart_findings(
        &self,
        facts: &Facts,
        sites: &[Site],
        involved: &[ServiceNow],
        causes: &Causes<'_>,
    ) -> Option<RestartFindings> {
        let is_server = |name: &String| sites.iter().any(|it| it.unit == *name && !it.is_direct());
        let url = self.symptom.check.split_once(':').map(|it| it.1);
        let target = match sites.iter().find(|it| Some(it.url.as_str()) == url) {
            Some(site) if !facts.services().ask(|it| it.has_server_error(&site.url)) => {
                return None;
            }
            Some(site)
                if causes
                    .server
                    .is_some_and(|it| site.container.is_none() && has_moved(site, it))
                    || causes.container.is_some_and(|it| has_new_container(site, it)) =>
            {
                let suspect = Suspect { key: site.unit.clone(), ..Suspect::default() };
                return Some(RestartFindings {
                    kind: if site.container.is_some() {
                        TargetKind::StaleProxyInContainer
                    } else {
                        TargetKind::StaleProxy
                    },
                    suspect,
                    is_spent: false,
                    reason_to_ask: None,
                });
            }
            Some(site) => {
                let all = self.backends_of(site);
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
        let is_early = facts.services().ask(|it| it.awaits_state_of(name));
        let is_open = is_early || facts.services().ask(|it| it.is_open_to_restart(name, uptime()));
        if is_server(name) || !is_open || (service.is_container && service.manager.is_some()) {
            return None;
        }
        let has_problem = |it: &&ServiceNow| {
            let fails = facts.services().ask(|watch| watch.is_interrupted(&it.name, uptime()));
            fails
                || it.down_since.is_some()
                || it.waiting.is_some()
                || causes.spent == Some(&it.name)
        };
        let others = involved.iter().filter(|it| it.name != *name && !is_server(&it.name));
        // Whatever has changed, a colleague would try to start a backend that was stopped.
        let reason_to_ask = if causes.has_change && target.down_since.is_none() {
            Some(ReasonToAsk::Change)
        } else if causes.has_shortage || causes.spent.is_some_and(|it| is_server(&it.to_owned())) {
            Some(ReasonToAsk::Shortage)
        } else if let Some(other) =
            others.clone().find(has_problem).map(|it| &it.name).or(causes.server.map(|it| &it.host))
        {
            Some(ReasonToAsk::Backend(other.clone()))
        } else if target.down_since.is_none() && target.loaded_at > self.passed_at {
            Some(ReasonToAsk::NeverServed)
        } else if is_early {
            Some(ReasonToAsk::NotYet)
        } else {
            let starts =
                |it: &String| facts.services().ask(|watch| watch.is_starting(it, uptime()));
            others.map(|it| it.name.clone()).find(starts).map(ReasonToAsk::StartingBackend)
        };
        let own = Vec::from_iter(sites.iter().filter(|it| self.backends_of(it).contains(name)));
        let is_only_backend = |unit: &String| {
            let mut all = sites.iter().filter(|it| it.unit == *unit && !it.backends.is_empty());
            all.all(|it| own.contains(&it))
        };
        let suspect = Suspect {
            key: name.clone(),
            sites: own.iter().map(|it| it.url.clone()).collect(),
            proxy: own
                .first()
                .filter(|it| is_only_backend(&it.unit))
                .map(|it| it.server_key().clone()),
            keeps_data: service.keeps_data,
            ..Suspect::default()
        };
        let kind = match (service.is_container, programs::is_program(name)) {
            (true, _) => TargetKind::Container,
            (false, true) => TargetKind::Program,
            (false, false) => TargetKind::Unit,
        };
        Some(RestartFindings { kind, suspect, is_spent: causes.spent == Some(name), reason_to_ask })
    }
}
