//! Tells the watcher where a site leads.

use super::{Routing, Site};
use crate::managers::systemd::activation::Target;
use protocol_watch::{Backend, ServerKind, SiteRoute};

/// This call blocks.
pub fn route_of(site: &Site) -> SiteRoute {
    let backend = |target: &Target| match target.clone() {
        Target::Unix(path) => Backend::Socket(path.canonicalize().unwrap_or(path)),
        Target::Tcp { host, port } => Backend::Tcp { host, port },
        Target::Container(name) => Backend::Container(name),
    };
    SiteRoute {
        url: site.url.clone(),
        server: site.unit.clone(),
        server_id: site.server_id(),
        server_kind: site.container.as_ref().map_or(ServerKind::Unit, |it| ServerKind::Container {
            keeps_addresses: matches!(it.routing, Routing::AtLoad(_)),
        }),
        backends: site.backends.iter().map(backend).collect(),
    }
}
