//! Follows the errors from one service to the next. Without an error that names a port, its files lead the way.

use super::{
    Search,
    routes::{Backend, SiteRoute},
};
use protocol_changes::{Failure, Service, ServiceNow, log_lines::ports_in};
use std::collections::BTreeSet;

/// A service that may be the reason why another one fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dependency<'a> {
    pub name: &'a str,
    /// An error names its port or its socket.
    is_named: bool,
}

impl<'a> Search<'a> {
    /// The services to look at after `user`. `manager` is the unit that runs it, according to its latest sample.
    pub fn dependencies_of(
        &self,
        user: &ServiceNow,
        manager: Option<&String>,
    ) -> Vec<Dependency<'a>> {
        let (own, quote) =
            (self.services.get(&user.name), user.quote.as_deref().unwrap_or_default());
        let is_foreign = |port: &u16| own.is_none_or(|own| !own.ports.contains(port));
        // The result of a check is about this failure. A log can have others.
        let is_checked = self.service == Some(&user.name) && self.site().is_none();
        let foreign_in = |text| BTreeSet::from_iter(ports_in(text).into_iter().filter(is_foreign));
        let of_check = Some(foreign_in(self.summary)).filter(|it| is_checked && !it.is_empty());
        let ports = of_check.unwrap_or_else(|| foreign_in(quote));
        let has_moved = !self.services.values().any(|it| it.is_named(&ports, quote));
        let is_named = |other: &Service| {
            other.is_named(&ports, quote) || (has_moved && other.was_named(&ports, quote))
        };
        // If a service can't start and its error is about no connection, other services don't matter.
        let may_need_others =
            user.down_since.is_none() || quote.is_empty() || quote.contains("onnect");
        let has_lead = !ports.is_empty() || self.services.values().any(is_named);
        // The other sites of a server have backends of their own.
        let backends = self.backends_of_site().filter(|_| self.service == Some(&user.name));
        let uses = |other: (&String, &Service)| match backends {
            Some(all) => all.iter().any(|it| it.is(other)),
            None => own.is_some_and(|own| own.uses(other.1)),
        };
        // A port in an error says nothing here, because each container has its own ports.
        let needs = |name: &String| match backends {
            Some(all) if !all.contains(&Backend::Container(user.name.clone())) => {
                all.contains(&Backend::Container(name.clone()))
            }
            Some(_) | None => {
                let served = self.sites.iter().filter(|it| it.server == user.name);
                own.is_some_and(|own| own.needs.contains(name))
                    || served.flat_map(SiteRoute::containers).any(|it| it == name)
            }
        };
        let manager = own.and_then(|it| it.manager.as_ref()).or(manager);
        let found = self.services.iter().filter_map(|(name, other)| {
            let is_used = (may_need_others && (needs(name) || (!has_lead && uses((name, other)))))
                || manager == Some(name)
                // Its address also leads to each container in its network.
                || (user.down_since.is_none() && other.network_of.as_ref() == Some(&user.name))
                || own.is_some_and(|own| own.shares_code_with(other));
            let is_inside = other.is_container && other.manager.as_ref() == Some(&user.name);
            let is_named = is_named(other);
            (!is_inside && (is_named || is_used)).then_some(Dependency { name, is_named })
        });
        found.collect()
    }

    /// One that had ended long before the failure is only involved if an error names it.
    pub fn is_involved(&self, dependency: Dependency<'_>, found: &ServiceNow) -> bool {
        dependency.is_named
            || found.down_since.is_none_or(|at| at >= Failure::began_at(self.passed_at))
    }

    /// `None` unless a site fails whose backend is a known service.
    fn backends_of_site(&self) -> Option<&'a [Backend]> {
        let url = self.summary.split(' ').next()?;
        let all = &self.sites.iter().find(|site| site.url == url)?.backends;
        self.services.iter().any(|it| all.iter().any(|at| at.is(it))).then_some(all)
    }
}
