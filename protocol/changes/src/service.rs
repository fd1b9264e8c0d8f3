//! A service that has run: its files, its ports, and when it has loaded them.

use protocol_types::{report::Server, time::Timestamp};
use regex::Regex;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, SocketAddr},
    sync::LazyLock,
    time::Duration,
};

const LOADS_MAX: usize = 6;
const READ_MAX: usize = 32;

/// Each health report has them. A service with more connections than this is a proxy or a crawler.
const SERVERS_MAX: usize = 4;

/// A load is good if a check has passed this long after it.
const PROVEN_AFTER: Duration = Duration::from_secs(10);

/// Smaller numbers in a configuration are rarely ports.
const UNPRIVILEGED: u16 = 1_024;

/// By the name of the unit with its type, or by the name of the container.
pub type Services = BTreeMap<String, Service>;

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Service {
    pub is_container: bool,
    pub roots: BTreeSet<Root>,
    /// Where it accepts connections, and what its files may name of other services.
    pub ports: BTreeSet<u16>,
    pub sockets: BTreeSet<String>,
    pub used_ports: BTreeSet<u16>,
    pub used_sockets: BTreeSet<String>,
    pub used_addresses: BTreeSet<Ipv4Addr>,
    /// The other ends of the connections that it had opened when it was examined.
    pub connections: BTreeSet<SocketAddr>,
    /// The ports and sockets that it has given up last. Its clients may still use them.
    pub former_ports: BTreeSet<u16>,
    pub former_sockets: BTreeSet<String>,
    /// The files that it has had open for its errors.
    pub logs: BTreeSet<String>,
    /// The programs and scripts that its manager starts, with and without their links resolved.
    pub programs: BTreeSet<String>,
    /// The users of its processes. Empty if they are not known.
    pub users: BTreeSet<u32>,
    /// Its roots that it sees read-only, or below `/etc` in its container.
    pub protected: BTreeSet<String>,
    /// The files among its roots that it has written, or has had open for that.
    pub written: BTreeSet<String>,
    /// Whether it has had files open for writing that are no logs, as a database has.
    pub keeps_data: bool,
    /// The paths of its SQLite files on the host, and whether it has had other data open.
    pub sqlite_files: BTreeSet<String>,
    pub has_other_data: bool,
    pub latest_edit: Option<crate::edit::Edit>,
    /// The cgroup of its processes. A program shares it with its manager.
    pub cgroup: String,
    /// The unit that runs this program or this container.
    pub manager: Option<String>,
    /// The command that creates this container anew.
    pub recreation: Option<String>,
    /// For a container: its project, the files from which Compose has made it, and the containers that it needs.
    pub project: Option<String>,
    pub sources: BTreeSet<String>,
    pub needs: BTreeSet<String>,
    /// The container whose network and address this one uses.
    pub network_of: Option<String>,
    /// The working directories of its processes.
    pub folders: BTreeSet<String>,
    /// Further folders in which it uses files, such as those of its libraries. Only their touches are known.
    pub surroundings: BTreeSet<String>,
    /// Its roots that it serves to visitors. A change there needs no reload.
    pub served: BTreeSet<String>,
    /// The links that lead to its code, such as `current`.
    pub releases: BTreeSet<String>,
    /// For each served root, the files that name it.
    pub named_in: BTreeMap<String, BTreeSet<String>>,
    /// The recorded files that it has opened after a change, and that no other root covers.
    pub read: BTreeSet<String>,
    /// When someone has restarted it before a failure. Such a run can be too short to be among its loads.
    pub tries: BTreeSet<Timestamp>,
    /// How many connections it has had on its ports.
    pub clients: usize,
    /// Changes with each start and reload.
    pub run: String,
    pub seen_at: Timestamp,
    /// Oldest first.
    loads: Vec<Timestamp>,
}

/// A path from which a scan begins.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Root {
    pub path: String,
    pub scope: Scope,
    pub role: Role,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Scope {
    /// The file, or everything in the folder.
    Tree,
    /// The settings and scripts in a folder that may also have data.
    Application,
    /// Only the owners and modes in the folder.
    Pages,
    /// Only the owner and the mode of this path.
    Access,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// A reload is enough for it.
    Configuration,
    Environment,
    Program,
    Unit,
}

impl Root {
    pub fn covers(&self, path: &str) -> bool {
        path == self.path || (self.scope != Scope::Access && is_below(path, &self.path))
    }
}

pub(crate) fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

pub(crate) fn is_below(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

/// Whether systemd generates this unit from that file. The record of a service doesn't list it.
pub(crate) fn is_quadlet_of(path: &str, unit: &str) -> bool {
    let name = path.strip_suffix(".container").and_then(|it| it.rsplit('/').next());
    name.is_some() && name == unit.strip_suffix(".service")
}

impl Service {
    /// `None` if the file is not its own.
    pub fn role_of(&self, path: &str) -> Option<Role> {
        self.roots.iter().filter(|root| root.covers(path)).map(|root| root.role).max()
    }

    /// Whether it only uses this path, and doesn't load it.
    pub fn only_accesses(&self, path: &str) -> bool {
        let mut roots = self.roots.iter().filter(|root| root.covers(path));
        roots.all(|root| {
            matches!(root.scope, Scope::Access | Scope::Pages) || self.served.contains(&root.path)
        })
    }

    /// Whether it serves this file to visitors.
    pub(crate) fn is_page(&self, path: &str) -> bool {
        self.roots.iter().any(|root| root.scope == Scope::Pages && root.covers(path))
    }

    /// The served root that has this path.
    pub fn served_root(&self, path: &str) -> Option<&String> {
        self.served.iter().rfind(|root| *root == path || is_below(path, root))
    }

    /// Whether both run the code of the same folder, as a site and its workers do.
    pub fn shares_code_with(&self, other: &Self) -> bool {
        let is_code = |root: &Root| (root.scope, root.role) == (Scope::Application, Role::Program);
        !self.releases.is_disjoint(&other.releases)
            || self.roots.intersection(&other.roots).any(is_code)
    }

    /// Makes a file its own that it was seen to open. Only a restart is sure to load it.
    pub fn adopt(&mut self, path: &str) {
        if self.only_accesses(path) && self.read.len() < READ_MAX {
            self.read.insert(path.to_owned());
            self.roots.insert(Root {
                path: path.to_owned(),
                scope: Scope::Tree,
                role: Role::Program,
            });
        }
    }

    pub fn loads(&self) -> &[Timestamp] {
        &self.loads
    }

    pub fn record_load(&mut self, at: Timestamp) {
        // The same load is computed anew from two clocks.
        self.loads.retain(|known| known.plus(Duration::from_secs(1)) < at);
        self.loads.push(at);
        self.loads.drain(..self.loads.len().saturating_sub(LOADS_MAX));
    }

    /// When it has loaded the state with which a check has last passed.
    pub fn good_load(&self, passed_at: Timestamp) -> Option<Timestamp> {
        let proven = self.loads.iter().rfind(|at| at.plus(PROVEN_AFTER) <= passed_at);
        proven.or(self.loads.first().filter(|at| **at <= passed_at)).copied()
    }

    pub fn record_listeners(&mut self, ports: BTreeSet<u16>, sockets: BTreeSet<String>) {
        if !self.ports.is_subset(&ports) || !self.sockets.is_subset(&sockets) {
            (self.former_ports, self.former_sockets) =
                (&self.ports - &ports, &self.sockets - &sockets);
        }
        (self.ports, self.sockets) = (ports, sockets);
    }

    /// Whether it listens on one of these ports, or on a socket in this error.
    pub fn is_named(&self, ports: &BTreeSet<u16>, error: &str) -> bool {
        !self.ports.is_disjoint(ports) || self.sockets.iter().any(|path| error.contains(path))
    }

    /// Like [`Self::is_named`], for where it has listened before.
    pub fn was_named(&self, ports: &BTreeSet<u16>, error: &str) -> bool {
        !self.former_ports.is_disjoint(ports)
            || self.former_sockets.iter().any(|path| error.contains(path))
    }

    /// The servers that it was connected to, and the other addresses in its files.
    pub fn servers(&self) -> BTreeSet<Server> {
        let connected = self.connections.iter().map(|it| (it.ip(), Some(it.port())));
        let named = self
            .used_addresses
            .iter()
            .filter(|address| self.connections.iter().all(|it| it.ip() != **address));
        let all = connected.chain(named.map(|address| ((*address).into(), None)));
        all.take(SERVERS_MAX).map(|(host, port)| Server { host: host.to_string(), port }).collect()
    }

    pub fn only_server(&self) -> Option<Server> {
        let mut servers = self.servers();
        servers.pop_first().filter(|_| servers.is_empty())
    }

    /// Keeps the earlier ones if there is none, because an idle service closes them.
    pub fn record_connections(&mut self, remotes: BTreeSet<SocketAddr>) {
        if remotes.len() > SERVERS_MAX {
            self.connections.clear();
        } else if !remotes.is_empty() {
            self.connections = remotes;
        }
    }

    /// Whether its files name a port or a socket of the other one.
    pub fn uses(&self, other: &Self) -> bool {
        !self.used_ports.is_disjoint(&other.ports) || !self.used_sockets.is_disjoint(&other.sockets)
    }
}

/// The paths and ports in a configuration or a script.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Mentions {
    /// Each with what a scan should do with it.
    pub paths: BTreeSet<(String, Scope)>,
    /// Without those of the loopback interface.
    pub addresses: BTreeSet<Ipv4Addr>,
    pub ports: BTreeSet<u16>,
}

impl Mentions {
    pub fn of(text: &str) -> Self {
        // A quoted text may be a path with spaces, or a command.
        static PATHS: LazyLock<[Regex; 2]> = LazyLock::new(|| {
            let quoted = r#""(/[^"$*?{:/]+/[^"$*?{:]*)"|'(/[^'$*?{:/]+/[^'$*?{:]*)'"#;
            let plain =
                r#"(?:^|[\s="'(,]|unix:)(/[A-Za-z0-9_.@+-]+/(?:[A-Za-z0-9_./@+-]|[^\x00-\x7f])*)"#;
            [quoted, plain].map(|it| Regex::new(it).expect("the tests use it"))
        });
        let mut found = Self::default();
        for line in text.lines().filter_map(crate::statements::statement) {
            let before = |end: usize| {
                let start = line[..end].trim_end_matches(['"', '\'']);
                start.split_whitespace().last().map(str::to_lowercase)
            };
            let all = PATHS.iter().flat_map(|it| it.captures_iter(line));
            for path in all.filter_map(|all| all.get(1).or(all.get(2))) {
                // The beginning of `"/srv/$name"` or `"/srv/my blog"` is another folder.
                let is_cut = line[..path.start()].ends_with(['"', '\''])
                    && !line[path.end()..].starts_with(['"', '\'']);
                let scope = match before(path.start()).filter(|_| !is_cut).as_deref() {
                    Some("root" | "documentroot" | "alias") => Scope::Pages,
                    Some("include" | "includeoptional" | "import" | "source") => Scope::Application,
                    _ => Scope::Access,
                };
                if !path.as_str().contains("/..") {
                    found.paths.insert((path.as_str().trim_end_matches('/').to_owned(), scope));
                }
            }
            let words = line.split(|c: char| !c.is_ascii_alphanumeric() && c != '.');
            let addresses = words.clone().filter_map(|word| word.parse::<Ipv4Addr>().ok());
            found
                .addresses
                .extend(addresses.filter(|it| !it.is_loopback() && !it.is_unspecified()));
            let numbers = words.filter_map(|word| word.parse::<u16>().ok());
            found.ports.extend(
                numbers.filter(|port| *port >= UNPRIVILEGED || line.contains(&format!(":{port}"))),
            );
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_in_a_setting_can_have_any_name() {
        for (line, path, scope) in [
            ("root \"/srv/my blog\";", "/srv/my blog", Scope::Pages),
            ("include '/etc/a,b/c.conf';", "/etc/a,b/c.conf", Scope::Application),
            ("source \"/opt/$APP/env\"", "/opt", Scope::Access),
            ("file = /srv/café/menu", "/srv/café/menu", Scope::Access),
            ("command = \"/usr/bin/shop /etc/shop.conf\"", "/etc/shop.conf", Scope::Access),
        ] {
            assert!(Mentions::of(line).paths.contains(&(path.to_owned(), scope)), "{line}");
        }
    }
}
