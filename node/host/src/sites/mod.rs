//! Finds the sites of the local web servers in their configuration.
//!
//! The configuration only gives names and ports. A site is asked only on a socket that its server
//! has open on this host, so no line in a file can direct a request elsewhere.
//!
//! - `files` reads a configuration with its includes.
//! - `nginx`, `apache`, `caddy` and `haproxy` each read one syntax.
//! - `apache_dump` and `caddy_json` get the view of the server itself.
//! - `firewall` says whether visitors can reach a port at all, and `ruleset` reads its rules.

mod apache;
mod apache_dump;
mod caddy;
mod caddy_json;
mod files;
pub(crate) mod firewall;
mod haproxy;
mod nginx;
pub(crate) mod ruleset;
#[cfg(test)]
mod tests;

use crate::{
    managers::systemd::activation::Target,
    services::{
        listeners::{UnitSockets, oldest_members},
        members,
    },
    system::{Facts, Found},
};
use files::{Files, WrittenSite};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    path::PathBuf,
    sync::Arc,
};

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
        usual_files: &["/etc/apache2/apache2.conf", "/etc/httpd/conf/httpd.conf"],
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
        usual_files: &["/etc/haproxy/haproxy.cfg"],
        syntax: Syntax::Haproxy,
    },
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Site {
    /// Such as `https://shop.example`. A site without a name is `localhost`.
    pub(crate) url: String,
    pub(crate) name: Option<String>,
    pub(crate) address: SocketAddr,
    pub(crate) unit: String,
    /// Only the first site of a block has it, so that one error is reported once.
    pub(crate) error_log: Option<PathBuf>,
    /// Whether a neighbor connects to its port. That is true for one site of each port that is open to all.
    pub(crate) stands_for_port: bool,
    /// Where its server may pass a request on to.
    pub(crate) backends: Vec<Target>,
}

#[cfg(test)]
impl Site {
    pub(crate) fn example() -> Self {
        Self {
            url: "http://localhost".to_owned(),
            name: None,
            address: ([127, 0, 0, 1], 80).into(),
            unit: String::new(),
            error_log: None,
            stands_for_port: false,
            backends: Vec::new(),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Sites {
    pub(crate) sites: Vec<Site>,
    /// The files and sites that are left out, each with its reason.
    pub(crate) problems: Vec<String>,
    /// The servers that run.
    units: BTreeSet<String>,
}

/// The server of each site that was found before.
#[derive(Default)]
struct EarlierSites(Mutex<BTreeMap<String, String>>);

/// Whether a process with this name has sites.
pub(crate) fn is_server(program: &str) -> bool {
    SERVERS.iter().any(|server| server.units.contains(&program))
}

pub(crate) async fn all(facts: &Facts) -> Found<Sites> {
    if !facts.places().systemd.exists() {
        return Arc::new(Ok(Sites::default()));
    }
    let (units, proc) = (facts.recent_unit_states().await, facts.places().proc.clone());
    let host = facts.clone();
    facts
        .recent(move || {
            let mut found = Sites::default();
            for state in units.as_ref().as_ref()? {
                let name =
                    state.name.strip_suffix(".service").and_then(|name| name.split('@').next());
                let Some(server) =
                    SERVERS.iter().find(|server| name.is_some_and(|it| server.units.contains(&it)))
                else {
                    continue;
                };
                let pids = oldest_members(&proc, &state.control_group);
                let Some(first) = pids.first() else { continue };
                let mut files = Files::default();
                let command_line = members::text(&proc, *first, "cmdline");
                let saved = (server.syntax == Syntax::Caddy)
                    .then(|| caddy_json::saved_by(&proc, *first, state.started()));
                let paths =
                    saved.flatten().map_or_else(|| server.files(&command_line), |path| vec![path]);
                let mut written = server.read(&mut files, &paths);
                if server.syntax == Syntax::Apache {
                    host.shared::<apache_dump::Dumps>().correct(
                        state,
                        &command_line,
                        &mut files,
                        &mut written,
                    );
                }
                found.add(&state.name, written, &UnitSockets::of(&proc, &pids, false));
                found.units.insert(state.name.clone());
                found.problems.extend(
                    files.problems.iter().map(|why| format!("sites of {}: {why}", state.name)),
                );
            }
            found.record_removals(&host);
            Ok(found)
        })
        .await
}

impl Server {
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
    fn files(&self, command_line: &str) -> Vec<PathBuf> {
        let words: Vec<&str> = command_line.split(['\0', ' ', '=']).collect();
        let named = words
            .windows(2)
            .filter(|pair| self.options.contains(&pair[0]) && pair[1].starts_with('/'));
        let named: Vec<PathBuf> = named.map(|pair| pair[1].into()).collect();
        let usual = self.usual_files.iter().map(PathBuf::from).find(|path| path.exists());
        if named.is_empty() {
            usual.or(self.usual_files.first().map(PathBuf::from)).into_iter().collect()
        } else {
            named
        }
    }
}

impl Sites {
    fn record_removals(&self, facts: &Facts) {
        let earlier = facts.shared::<EarlierSites>();
        let (mut earlier, urls) =
            (earlier.0.lock(), BTreeSet::from_iter(self.sites.iter().map(|it| &it.url)));
        let record = |url: &str, is_gone| {
            if facts.services().ask(|it| it.has_answered(url)) {
                facts.services().record_site(url, is_gone);
            }
        };
        let gone =
            earlier.extract_if(.., |url, unit| !urls.contains(url) && self.units.contains(unit));
        gone.for_each(|(url, _)| record(&url, true));
        for Site { url, unit, .. } in &self.sites {
            if earlier.insert(url.clone(), unit.clone()).is_none() {
                record(url, false);
            }
        }
    }

    /// Leaves out the sites on ports that the server doesn't have open. Their edit is not loaded yet.
    fn add(&mut self, unit: &str, written: Vec<WrittenSite>, sockets: &UnitSockets) {
        let mut urls = BTreeSet::from_iter(self.sites.iter().map(|site| site.url.clone()));
        for WrittenSite { name, ports, mut error_log, backends } in written {
            let is_closed =
                ports.iter().map(|it| sockets.local_address(it.ip, it.number).is_none()).min();
            if let (Some(name), Some(true)) = (&name, is_closed) {
                self.problems.push(format!("sites of {unit}: {name} is not asked, because its address is not open on this host"));
            }
            for port in ports {
                let Some(address) = sockets.local_address(port.ip, port.number) else { continue };
                let url = port.url(name.as_deref().unwrap_or("localhost"));
                if !urls.insert(url.clone()) {
                    continue;
                }
                let is_public = sockets
                    .tcp
                    .keys()
                    .any(|one| one.port() == port.number && !one.ip().is_loopback());
                let is_first = self.sites.iter().all(|other| other.address.port() != port.number);
                self.sites.push(Site {
                    url,
                    name: name.clone(),
                    address,
                    unit: unit.to_owned(),
                    error_log: error_log.take(),
                    stands_for_port: is_public && is_first,
                    backends: backends.clone(),
                });
            }
        }
    }
}
