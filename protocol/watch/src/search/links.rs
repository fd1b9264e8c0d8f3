//! Finds what a service or a site depends on, and what depends on it.

use super::routes::SiteRoute;
use protocol_changes::{Service, Services};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Links {
    /// The addresses of the sites that it serves, also behind a proxy.
    pub sites: BTreeSet<String>,
    pub uses: BTreeSet<String>,
    pub used_by: BTreeSet<String>,
}

type Named<'a> = (&'a String, &'a Service);

fn leads_to(site: &SiteRoute, service: Named<'_>) -> bool {
    site.server == *service.0 || site.backends.iter().any(|it| it.is(service))
}

fn uses((name, own): Named<'_>, other: Named<'_>, sites: &[SiteRoute]) -> bool {
    let mut local = own.connections.iter().filter(|it| it.ip().to_canonical().is_loopback());
    name != other.0
        && (own.needs.contains(other.0)
            || own.uses(other.1)
            || (!own.is_container && local.any(|it| other.1.ports.contains(&it.port())))
            || sites.iter().any(|site| site.server == *name && leads_to(site, other)))
}

impl Links {
    /// `name` is that of a service, or the address of a site.
    pub fn of(name: &str, services: &Services, sites: &[SiteRoute]) -> Self {
        let names = |fits: &dyn Fn(Named<'_>) -> bool| {
            services.iter().filter(|it| fits(*it)).map(|(name, _)| name.clone()).collect()
        };
        if let Some(site) = sites.iter().find(|it| it.url == name) {
            return Self { uses: names(&|it| leads_to(site, it)), ..Self::default() };
        }
        let Some(own) = services.get_key_value(name) else { return Self::default() };
        Self {
            sites: sites.iter().filter(|it| leads_to(it, own)).map(|it| it.url.clone()).collect(),
            uses: names(&|other| uses(own, other, sites)),
            used_by: names(&|other| uses(other, own, sites)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::routes::{Backend, ServerKind};

    #[test]
    fn site_leads_through_its_proxy_to_the_application_and_its_database() {
        let service = |port: u16, used: &[u16]| {
            let mut one = Service::default();
            (one.ports, one.used_ports) = ([port].into(), used.iter().copied().collect());
            one
        };
        let all = [("nginx", 80, vec![]), ("shop", 8000, vec![8000, 5432]), ("db", 5432, vec![])];
        let all = all.map(|(name, port, used)| (name.to_owned(), service(port, &used))).into();
        let site = SiteRoute {
            url: "http://shop/".to_owned(),
            server: "nginx".to_owned(),
            server_id: "nginx".into(),
            server_kind: ServerKind::Unit,
            backends: vec![Backend::Tcp { host: "127.0.0.1".to_owned(), port: 8000 }],
        };
        let shown = |name| {
            let Links { sites, uses, used_by } = Links::of(name, &all, std::slice::from_ref(&site));
            [sites, used_by, uses].map(|it| Vec::from_iter(it).join(" "))
        };
        assert_eq!(shown("shop"), ["http://shop/", "nginx", "db"]);
        assert_eq!(shown("db"), ["", "shop", ""]);
        assert_eq!(shown("http://shop/"), ["", "", "nginx shop"]);
        assert_eq!(shown("gone"), ["", "", ""]);
    }
}
