//! Finds the files of a running service: those that its unit or container names, those in `/etc` with its name, and
//! those that these refer to. Only a file that no other user can write leads to further ones.

use super::{
    access::Writer,
    scan::{self, Walk, is_packaged, is_script, is_setting},
};
use crate::{
    containers::Container,
    services::{
        listeners::{UnitSockets, oldest_members},
        members,
    },
    system::systemd_units::UnitState,
};
use protocol_changes::{Mentions, Role, Root, Scope, Service};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

const ROOTS_MAX: usize = 300;
const TEXTS_MAX: usize = 300;
const LOGS_MAX: usize = 4;

/// Folders in `/etc` that don't have the name of their unit.
const OTHER_NAMES: [(&str, &str); 4] =
    [("mariadb", "mysql"), ("mariadb", "my"), ("sshd", "ssh"), ("named", "bind")];

/// Their content says nothing about one service.
const SHARED: [&str; 14] = [
    "/",
    "/etc",
    "/etc/default",
    "/etc/sysconfig",
    "/etc/systemd",
    "/etc/ssl",
    "/etc/init.d",
    "/etc/passwd",
    "/etc/group",
    "/etc/hosts",
    "/root",
    "/home",
    "/usr/local/bin",
    "/usr/local/sbin",
];
const VOLATILE: [&str; 7] = ["/proc", "/sys", "/dev", "/run", "/tmp", "/var/run", "/var/tmp"];

#[derive(Debug, Default)]
struct Roots(BTreeSet<Root>);

impl Roots {
    /// Also watches the folders above it, and the links among them. A deploy often moves such a link.
    fn add(&mut self, path: &str, scope: Scope, role: Role) {
        let is_watched = |path: &Path| {
            path.is_absolute()
                && !VOLATILE.iter().any(|top| path.starts_with(top))
                && !SHARED.iter().any(|it| path == Path::new(it))
        };
        let given = Path::new(path);
        let is_trusted = |link: &Path| real_parent(link).is_some_and(|it| Writer::is_trusted(&it));
        let links = || given.ancestors().filter(|it| it.is_symlink());
        let real = given.canonicalize().ok().or_else(|| real_parent(given));
        let real =
            real.filter(|real| is_watched(given) && is_watched(real) && self.0.len() < ROOTS_MAX);
        // A user's link could lead to any file.
        let Some(real) = real.filter(|_| links().all(is_trusted)) else { return };
        let mut insert = |path: &Path, scope, role| {
            self.0.extend(path.to_str().map(|path| Root { path: path.to_owned(), scope, role }));
        };
        insert(&real, scope, role);
        for link in links().filter_map(real_parent).filter(|it| it.parent() != Some(Path::new("/")))
        {
            insert(&link, Scope::Tree, role);
        }
        for folder in real.ancestors().skip(1).filter(|it| is_watched(it)) {
            insert(folder, Scope::Access, Role::Configuration);
        }
    }

    /// Decides by the name what an argument or a mention is.
    fn add_named(&mut self, path: &str, scope: Scope) {
        let is_file = Path::new(path).is_file();
        match scope {
            _ if path.starts_with("/etc/") && is_file => {
                self.add(path, Scope::Tree, Role::Configuration)
            }
            _ if is_packaged(path) => {}
            _ if is_file && is_script(path) => self.add(path, Scope::Tree, Role::Program),
            _ if is_file && is_setting(path) => self.add(path, Scope::Tree, Role::Configuration),
            Scope::Application if is_file => self.add(path, Scope::Tree, Role::Configuration),
            Scope::Tree | Scope::Application | Scope::Pages | Scope::Access => {
                self.add(path, scope, Role::Configuration)
            }
        }
    }

    fn add_names(&mut self, unit: &str) {
        let stem = unit.split('@').next().unwrap_or(unit).trim_end_matches(".service");
        let first = stem.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or(stem);
        let others = OTHER_NAMES.iter().filter(|(name, _)| *name == stem).map(|(_, other)| *other);
        let is_folder =
            |name: &&str| Path::new("/etc").join(name).is_dir() && unit.contains(['.', '-']);
        // `php8.2-fpm` and `redis-server` have the folder of their first word.
        for name in [stem].into_iter().chain(Some(first).filter(is_folder)).chain(others) {
            for (folder, role) in [("default", Role::Environment), ("sysconfig", Role::Environment)]
            {
                let path = format!("/etc/{folder}/{name}");
                if Path::new(&path).exists() {
                    self.add(&path, Scope::Tree, role);
                }
            }
            let pattern = format!("/etc/{}", glob::Pattern::escape(name));
            let patterns = [pattern.clone(), format!("{pattern}.*")];
            for path in patterns.iter().flat_map(|it| crate::inventory::paths(it)) {
                self.add(&path.to_string_lossy(), Scope::Tree, Role::Configuration);
            }
        }
    }

    /// Follows what the files mention, and then what those mention.
    fn follow_mentions(&mut self, service: &mut Service, private: &[PathBuf]) {
        let mut read = BTreeSet::new();
        for _ in 0..2 {
            let walk = Walk::of(&self.0, private);
            let files =
                walk.paths.iter().filter(|(path, found)| found.has_content && !is_packaged(path));
            for (path, found) in files {
                let is_small = |file: &&std::fs::Metadata| file.is_file() && file.len() < 256 << 10;
                let Some(file) = found.file.as_ref().filter(is_small) else { continue };
                if read.len() >= TEXTS_MAX || !read.insert(path.clone()) {
                    continue;
                }
                let bytes =
                    scan::read(Path::new(path), file, true).1.filter(|bytes| !bytes.contains(&0));
                let Mentions { paths, addresses, ports } =
                    Mentions::of(&String::from_utf8_lossy(&bytes.unwrap_or_default()));
                service.used_ports.extend(ports);
                service.used_addresses.extend(addresses);
                let is_trusted = Writer::is_trusted(Path::new(path));
                for (mentioned, scope) in paths {
                    if mentioned.ends_with(".sock") {
                        service.used_sockets.insert(mentioned.replace("/var/run/", "/run/"));
                    } else if is_trusted {
                        self.add_named(&mentioned, scope);
                    }
                }
            }
        }
    }
}

/// Whether an interpreter gets this path as its script. Such a file often has no extension.
fn is_script_in(command: &str, path: &str) -> bool {
    let before = command.split(&format!(" {path}")).next().unwrap_or_default();
    let program = before.rsplit(' ').find(|word| !word.starts_with('-')).unwrap_or_default();
    let program = program.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    before.len() < command.len()
        && ["sh", "python", "perl", "ruby", "node", "php"]
            .iter()
            .any(|name| program.ends_with(name))
}

/// The path with the links above it resolved.
fn real_parent(path: &Path) -> Option<PathBuf> {
    Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
}

/// Replaces what is known about the files and the sockets of a unit. This call blocks.
pub(super) fn of_unit(service: &mut Service, state: &UnitState, proc: &Path, private: &[PathBuf]) {
    let (mut roots, name) = (Roots::default(), &state.unit.name);
    let own = [format!("/etc/systemd/system/{name}"), format!("/etc/systemd/system/{name}.d")];
    for path in own.into_iter().chain(state.words("FragmentPath")).chain(state.words("DropInPaths"))
    {
        if path.starts_with("/etc/") {
            roots.0.insert(Root { path, scope: Scope::Tree, role: Role::Unit });
        }
    }
    for line in state.all("EnvironmentFiles") {
        roots.add(
            line.rsplit_once(" (").map_or(line, |(path, _)| path),
            Scope::Tree,
            Role::Environment,
        );
    }
    let commands =
        ["ExecStartPre", "ExecStart", "ExecStartPost"].into_iter().flat_map(|key| state.all(key));
    for line in commands.chain(state.all("Environment")) {
        let program = line.split_once("path=").and_then(|(_, rest)| rest.split_once(" ; "));
        program.into_iter().for_each(|(path, _)| roots.add(path, Scope::Tree, Role::Program));
        let words = line.split([' ', '=', '"']).filter(|word| word.starts_with('/'));
        for path in words.filter(|word| program.is_none_or(|(path, _)| path != *word)) {
            let is_run = Path::new(path).is_file() && is_script_in(line, path);
            roots.add_named(path, if is_run { Scope::Application } else { Scope::Access });
        }
    }
    let folder = state.text("WorkingDirectory").trim_start_matches(['!', '-']);
    let has_data = folder.starts_with("/var/lib/") || is_packaged(folder);
    roots.add(folder, if has_data { Scope::Access } else { Scope::Application }, Role::Program);
    roots.add_names(name);
    let pids = oldest_members(proc, state.text("ControlGroup"));
    if let Some(Ok(folder)) = pids.first().map(|pid| proc.join(format!("{pid}/cwd")).read_link()) {
        roots.add(&folder.to_string_lossy(), Scope::Access, Role::Configuration);
    }
    (service.used_ports, service.used_sockets, service.used_addresses) = Default::default();
    roots.follow_mentions(service, private);
    let sockets = UnitSockets::of(proc, &pids, true);
    service.record_listeners(
        sockets.tcp.keys().map(std::net::SocketAddr::port).collect(),
        sockets.unix,
    );
    service.record_connections(crate::system::sockets::servers_of(proc, &pids));
    (service.roots, service.logs) = (roots.0, logs_of(proc, &pids));
}

/// Like [`of_unit`]. Its files are the settings and scripts among its bind mounts.
pub(super) fn of_container(service: &mut Service, container: &Container, private: &[PathBuf]) {
    let mut roots = Roots::default();
    for path in container.details.bind_mounts() {
        let is_folder = Path::new(path).is_dir();
        if is_folder && !path.starts_with("/var/lib/") && !is_packaged(path) {
            roots.add(path, Scope::Application, Role::Program);
        } else {
            roots.add_named(path, Scope::Access);
        }
    }
    // Its paths are not those of the host.
    let mut unused = Roots(roots.0.clone());
    unused.follow_mentions(service, private);
    service.roots = roots.0;
    service.record_listeners(container.details.published_ports(), BTreeSet::new());
}

fn logs_of(proc: &Path, pids: &[i32]) -> BTreeSet<String> {
    let open = pids.iter().take(2).flat_map(|pid| members::open_files(proc, *pid).take(256));
    let is_log = |path: &String| {
        path.starts_with("/var/log/")
            && !path.contains("access")
            && !path.contains("/journal/")
            && !path.ends_with(')')
    };
    let all: BTreeSet<String> =
        open.filter_map(|path| path.into_os_string().into_string().ok()).filter(is_log).collect();
    all.into_iter().take(LOGS_MAX).collect()
}
