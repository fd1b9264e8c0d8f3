//! Tells the search for a cause where the sites of this host lead.

use crate::{
    managers::{engines::listing::Containers, programs, systemd::activation::Target},
    sites::{Routing, Site},
};
use protocol_watch::{Backend, Lookups, ServerKind, SiteRoute};
use std::net::{IpAddr, UdpSocket};

/// This call blocks.
pub(crate) fn route_of(site: &Site) -> SiteRoute {
    let backend = |target: &Target| match target.clone() {
        Target::Unix(path) => Backend::Socket(path.canonicalize().unwrap_or(path)),
        Target::Tcp { host, port } => Backend::Tcp { host, port },
        Target::Container(name) => Backend::Container(name),
    };
    SiteRoute {
        url: site.url.clone(),
        server: site.unit.clone(),
        server_key: site.server_key().clone(),
        server_kind: site.container.as_ref().map_or(ServerKind::Unit, |it| ServerKind::Container {
            keeps_addresses: matches!(it.routing, Routing::AtLoad(_)),
        }),
        backends: site.backends.iter().map(backend).collect(),
    }
}

/// Its calls block.
pub(super) struct HostLookups<'a>(pub(super) Option<&'a Containers>);

impl Lookups for HostLookups<'_> {
    fn addresses_of(&self, host: &str) -> Vec<IpAddr> {
        let all = node_net::resolve(&format!("{host}:80")).unwrap_or_default();
        all.iter().map(|it| it.ip()).collect()
    }

    fn is_own_address(&self, address: IpAddr) -> bool {
        UdpSocket::bind((address, 0)).is_ok()
    }

    fn runs_elsewhere(&self, container: &str, address: &str) -> Option<bool> {
        self.0?.named(container).map(|it| it.details.runs() && !it.has_address(address))
    }

    fn is_program(&self, service: &str) -> bool {
        programs::is_program(service)
    }
}
