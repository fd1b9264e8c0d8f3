//! Finds the sites of the local web servers in their configuration.
//!
//! The configuration only gives names and ports. A site is asked only on a socket that its server
//! has open on this host, so no line in a file can direct a request elsewhere.
//!
//! - `files` reads a configuration with its includes.
//! - `nginx`, `apache`, `caddy` and `haproxy` each read one syntax.
//! - `apache_dump` and `caddy_json` get the view of the server itself.
//! - `containers` finds the servers in containers, and the other containers that speak HTTP. `traefik` reads its routers.
//! - `firewall` says whether visitors can reach a port at all, and `ruleset` reads its rules.

mod apache;
mod apache_dump;
mod caddy;
mod caddy_json;
mod containers;
mod files;
pub mod firewall;
mod haproxy;
mod nginx;
pub mod route;
pub mod ruleset;
#[cfg(test)]
mod tests;
mod traefik;

use crate::{
    HostResult,
    facts::{FRESH, Facts, Found, RECENT},
    managers::{engines::listing, systemd::activation::Target},
    services::{
        listeners::{UnitSockets, oldest_members},
        members,
    },
    words::arguments_in,
};
pub use containers::is_starting;
use files::{Files, Port, Root, WrittenSite};
use protocol_watch::Input;
use protocol_watch::ServiceId;
use std::{
    collections::BTreeSet,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

/// Only one in a container is read.
pub const TRAEFIK: &str = "traefik";

struct Server {
    /// The names of its unit, without an instance and the type.
    units: &'static [&'static str],
    /// The options that name its configuration.
    options: &'static [&'static str],
    usual_files: &'static [&'static str],
    syntax: Syntax,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Nginx,
    Apache,
    Caddy,
    Haproxy,
}

const SERVERS: [Server; 4] = [
    Server {
        units: &["nginx", "openresty"],
        options: &["-c"],
        usual_files: &["/etc/nginx/nginx.conf", "/usr/local/openresty/nginx/conf/nginx.conf"],
        syntax: Syntax::Nginx,
    },
    Server {
        units: &["apache2", "httpd"],
        options: &["-f"],
        usual_files: &[
            "/etc/apache2/apache2.conf",
            "/etc/httpd/conf/httpd.conf",
            "/usr/local/apache2/conf/httpd.conf",
        ],
        syntax: Syntax::Apache,
    },
    Server {
        units: &["caddy"],
        options: &["--config"],
        usual_files: &["/etc/caddy/Caddyfile"],
        syntax: Syntax::Caddy,
    },
    Server {
        units: &["haproxy"],
        options: &["-f"],
        usual_files: &["/etc/haproxy/haproxy.cfg", "/usr/local/etc/haproxy/haproxy.cfg"],
        syntax: Syntax::Haproxy,
    },
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Site {
    /// Such as `https://shop.example`. A site without a name is `localhost`.
    pub url: String,
    pub name: Option<String>,
    pub address: SocketAddr,
    /// The unit of its server, or the name of its container.
    pub unit: String,
    pub container: Option<ServerContainer>,
    /// Only the first site of a block has it, so that one error is reported once.
    pub error_log: Option<PathBuf>,
    /// Whether a neighbor connects to its port. That is true for one site of each port that is open to all.
    pub stands_for_port: bool,
    /// Where its server may pass a request on to.
    pub backends: Vec<Target>,
}

/// The container of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerContainer {
    id: ServiceId,
    /// Its latest start, or that of a container whose labels it follows.
    pub loaded: Duration,
    pub routing: Routing,
}

/// How a server finds the containers behind it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Routing {
    /// It keeps their addresses until this process gets SIGHUP.
    AtLoad(i32),
    /// It drops the route of a container that is down, or not healthy.
    ByLabels,
    Other,
}

impl Site {
    pub fn server_id(&self) -> ServiceId {
        self.container.as_ref().map_or_else(|| self.unit.as_str().into(), |it| it.id.clone())
    }

    pub fn backend_containers(&self) -> impl Iterator<Item = &String> {
        let all = self.backends.iter();
        all.filter_map(|it| if let Target::Container(name) = it { Some(name) } else { None })
    }
}

#[derive(Debug, Default)]
pub struct Sites {
    pub sites: Vec<Site>,
    /// The files and sites that are left out, each with its reason.
    pub problems: Vec<String>,
    /// The servers that run.
    pub units: BTreeSet<String>,
    /// The first process of each server in a container.
    pub container_pids: Vec<i32>,
}

/// Whether a process with this name has sites.
pub fn is_server(program: &str) -> bool {
    SERVERS.iter().any(|server| server.units.contains(&program))
}

/// Each run of each site asks, so even the look at the containers must be shared.
pub async fn all(facts: &Facts) -> Found<Sites> {
    let host = facts.clone();
    facts.no_older_than(RECENT, async move { Box::pin(read(&host)).await }).await
}

async fn read(facts: &Facts) -> HostResult<Sites> {
    let has_systemd = facts.places().systemd.exists();
    let units = if has_systemd { facts.recent_unit_states().await } else { Ok(Vec::new()).into() };
    let (mut containers, proc) = (listing::all(facts, RECENT).await, facts.places().proc.clone());
    if containers.as_ref().as_ref().is_ok_and(|all| all.iter().any(|it| it.has_ended(&proc))) {
        containers = listing::all(facts, FRESH).await;
    }
    let host = facts.clone();
    let reading = node_disk::blocking::run_blocking(move || {
        let mut found = Sites::default();
        for state in units.as_ref().as_ref()? {
            let name = state.name.strip_suffix(".service").and_then(|name| name.split('@').next());
            let Some(server) =
                SERVERS.iter().find(|server| name.is_some_and(|it| server.units.contains(&it)))
            else {
                continue;
            };
            let pids = oldest_members(&proc, &state.control_group);
            let Some(first) = pids.first() else { continue };
            let mut files = Files::default();
            let command_line = members::text(&proc, *first, "cmdline");
            let mut written = server.read_loaded(&mut files, &proc, *first, state.started());
            if server.syntax == Syntax::Apache {
                host.shared::<apache_dump::Dumps>().correct(
                    state,
                    &command_line,
                    &mut files,
                    &mut written,
                );
            }
            let sockets = UnitSockets::of(&proc, &pids, false);
            found.add((&state.name, None), written, &files, &Ports::Own(sockets));
        }
        containers::add(&mut found, containers.as_ref().as_ref()?, &proc, host.services());
        let urls = found.sites.iter().map(|it| it.url.clone()).collect();
        host.services().tell(Input::SitesListed { urls, servers: found.units.clone() });
        Ok(found)
    });
    reading.await?
}

/// Where a server can be reached from this host.
enum Ports {
    Own(UnitSockets),
    /// Each port of a container, with an address of the host.
    Published(Vec<(u16, SocketAddr)>),
}

impl Ports {
    fn address_of(&self, port: Port) -> Option<SocketAddr> {
        match self {
            Self::Own(sockets) => sockets.local_address(port.ip, port.number),
            Self::Published(all) => {
                let own = all.iter().filter(|(number, _)| *number == port.number);
                let sockets = UnitSockets {
                    tcp: own.map(|it| (it.1, 0)).collect(),
                    ..UnitSockets::default()
                };
                sockets.tcp.keys().find_map(|it| sockets.local_address(None, it.port()))
            }
        }
    }

    /// The firewall's rules for the host itself don't apply to a published port.
    fn is_public(&self, port: u16) -> bool {
        let is_open = |it: &SocketAddr| it.port() == port && !it.ip().is_loopback();
        matches!(self, Self::Own(sockets) if sockets.tcp.keys().any(is_open))
    }
}

impl Server {
    /// Reads the configuration of the server with this first process.
    fn read_loaded(
        &self,
        files: &mut Files,
        proc: &Path,
        pid: i32,
        started: Duration,
    ) -> Vec<WrittenSite> {
        let saved = (self.syntax == Syntax::Caddy)
            .then(|| caddy_json::saved_by(proc, &files.root, pid, started));
        let named = || self.files(&files.root, &members::text(proc, pid, "cmdline"));
        let paths = saved.flatten().map_or_else(named, |path| vec![path]);
        self.read(files, &paths)
    }

    fn read(&self, files: &mut Files, paths: &[PathBuf]) -> Vec<WrittenSite> {
        let read = match self.syntax {
            Syntax::Nginx => nginx::read,
            Syntax::Apache => apache::read,
            Syntax::Caddy => caddy::read,
            Syntax::Haproxy => return haproxy::read(files, paths),
        };
        paths.iter().flat_map(|path| read(files, path)).collect()
    }

    /// nginx keeps its arguments in its title.
    fn files(&self, root: &Root, command_line: &str) -> Vec<PathBuf> {
        let words =
            Vec::from_iter(arguments_in(command_line).into_iter().flat_map(|it| it.splitn(2, '=')));
        let named = words
            .windows(2)
            .filter(|pair| self.options.contains(&pair[0]) && pair[1].starts_with('/'));
        let named: Vec<PathBuf> = named.map(|pair| pair[1].into()).collect();
        let usual =
            self.usual_files.iter().map(PathBuf::from).find(|path| root.outside(path).exists());
        if named.is_empty() {
            usual.or(self.usual_files.first().map(PathBuf::from)).into_iter().collect()
        } else {
            named
        }
    }
}

impl Sites {
    /// Leaves out the sites on ports that the server doesn't have open. Their edit is not loaded yet.
    fn add(
        &mut self,
        (unit, container): (&str, Option<ServerContainer>),
        written: Vec<WrittenSite>,
        files: &Files,
        open: &Ports,
    ) {
        let mut urls = BTreeSet::from_iter(self.sites.iter().map(|site| site.url.clone()));
        for WrittenSite { name, ports, mut error_log, backends } in written {
            let is_closed = ports.iter().map(|it| open.address_of(*it).is_none()).min();
            if let (Some(name), Some(true)) = (&name, is_closed) {
                self.problems.push(format!("sites of {unit}: {name} is not asked, because its address is not open on this host"));
            }
            for port in ports {
                let Some(address) = open.address_of(port) else { continue };
                let port = Port { number: address.port(), ..port };
                let url = port.url(name.as_deref().unwrap_or("localhost"));
                if !urls.insert(url.clone()) {
                    continue;
                }
                let is_first = self.sites.iter().all(|other| other.address.port() != port.number);
                self.sites.push(Site {
                    url,
                    name: name.clone(),
                    address,
                    unit: unit.to_owned(),
                    container: container.clone(),
                    // The check `work` reads the logs of a container.
                    error_log: error_log.take().filter(|_| container.is_none()),
                    stands_for_port: open.is_public(port.number) && is_first,
                    backends: backends.clone(),
                });
            }
        }
        self.units.insert(unit.to_owned());
        self.problems.extend(files.problems.iter().map(|why| format!("sites of {unit}: {why}")));
    }
}
