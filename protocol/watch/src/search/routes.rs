//! Where the server of a site passes its requests on to.

use crate::ServiceId;
use protocol_changes::Service;
use std::path::PathBuf;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SiteRoute {
    pub url: String,
    /// The unit or the container of its server, and the key of that in the watcher.
    pub server: String,
    pub server_id: ServiceId,
    pub server_kind: ServerKind,
    pub backends: Vec<Backend>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerKind {
    Unit,
    /// `keeps_addresses` is true if it only looks its backends up when it loads its settings.
    Container {
        keeps_addresses: bool,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Backend {
    /// With its links resolved.
    Socket(PathBuf),
    Tcp {
        host: String,
        port: u16,
    },
    Container(String),
}

impl SiteRoute {
    pub(crate) fn containers(&self) -> impl Iterator<Item = &String> {
        let all = self.backends.iter();
        all.filter_map(|it| if let Backend::Container(name) = it { Some(name) } else { None })
    }

    /// Whether it passes requests on to a port or a socket of this service.
    pub fn leads_to(&self, service: &Service) -> bool {
        self.backends.iter().any(|it| it.is((&String::new(), service)))
    }

    /// Whether its server is no proxy, but an application that has published its port.
    pub(crate) fn is_direct(&self) -> bool {
        self.containers().any(|it| *it == self.server)
    }
}

impl Backend {
    /// A service that has just left this place still counts.
    pub(crate) fn is(&self, (name, service): (&String, &Service)) -> bool {
        match self {
            Self::Container(own) => own == name,
            Self::Tcp { port, .. } => {
                service.ports.contains(port) || service.former_ports.contains(port)
            }
            Self::Socket(path) => {
                let mut all = service.sockets.union(&service.former_sockets);
                all.any(|it| path.ends_with(it.trim_start_matches('/')))
            }
        }
    }
}
