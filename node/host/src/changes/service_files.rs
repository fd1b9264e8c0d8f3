//! Finds the files of a running service: those that its unit or container names, those in `/etc` with its name, and
//! those that these refer to. Only a file that no other user can write leads to further ones.

use super::{
    access::Writer,
    scan::{self, Walk, is_packaged, is_script, is_setting},
};
use crate::{
    containers::Container,
    managers::systemd::UnitState,
    services::{
        listeners::{UnitSockets, oldest_members},
        members,
    },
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

/// The script in a command whose program is an interpreter. Such a file often has no extension.
fn script_in<'a>(words: &[&'a str]) -> Option<&'a str> {
    const INTERPRETERS: [&str; 9] =
        ["sh", "bash", "dash", "python", "perl", "ruby", "node", "nodejs", "php"];
    let is_interpreter = |word: &&str| {
        let name = word.rsplit('/').next().unwrap_or(word);
        INTERPRETERS.contains(&name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.'))
    };
    let arguments = &words[words.iter().position(is_interpreter)? + 1..];
    let script = arguments.iter().position(|word| !word.starts_with('-'))?;
    // A module or a text follows these options.
    let has_file = !arguments[..script].iter().any(|option| ["-m", "-c", "-e"].contains(option));
    has_file.then_some(arguments[script])
}

/// Learns what its processes could write, and what they have open for that.
fn record_processes(service: &mut Service, proc: &Path, pids: &[i32]) {
    let user = |pid: &i32| {
        let status = members::text(proc, *pid, "status");
        status
            .lines()
            .find_map(|line| line.strip_prefix("Uid:")?.split_whitespace().nth(1)?.parse().ok())
    };
    service.users = pids.iter().filter_map(user).collect();
    let open = pids.iter().flat_map(|pid| members::written_files(proc, *pid));
    let open = open.filter_map(|path| path.into_os_string().into_string().ok());
    service.written = open.filter(|path| !service.only_accesses(path)).take(ROOTS_MAX).collect();
}

/// The path with the links above it resolved.
fn real_parent(path: &Path) -> Option<PathBuf> {
    Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
}

/// Replaces what is known about the files and the sockets of a unit. This call blocks.
pub(super) fn of_unit(service: &mut Service, state: &UnitState, proc: &Path, private: &[PathBuf]) {
    let (mut roots, name) = (Roots::default(), &state.name);
    let own = [format!("/etc/systemd/system/{name}"), format!("/etc/systemd/system/{name}.d")];
    for path in own.into_iter().chain(state.files().cloned()) {
        if path.starts_with("/etc/") {
            roots.0.insert(Root { path, scope: Scope::Tree, role: Role::Unit });
        }
    }
    state.environment_files().for_each(|path| roots.add(path, Scope::Tree, Role::Environment));
    let folder = state.working_directory();
    service.programs.clear();
    for command in state.commands().filter(|command| !command.words.is_empty()) {
        // The script of a shell names files too.
        let words = Vec::from_iter(command.words.iter().flat_map(|word| word.split([' ', '\n'])));
        let script = script_in(&words).map(|script| Path::new(folder).join(script));
        for program in script
            .into_iter()
            .chain([PathBuf::from(words[0])])
            .filter(|it| it.is_absolute() && it.is_file())
        {
            roots.add(&program.to_string_lossy(), Scope::Tree, Role::Program);
            let paths = program.canonicalize().into_iter().chain([program.components().collect()]);
            service
                .programs
                .extend(paths.filter_map(|path| path.into_os_string().into_string().ok()));
        }
        let paths = words[1..].iter().flat_map(|word| word.split(['=', '"']));
        paths
            .filter(|word| word.starts_with('/'))
            .for_each(|path| roots.add_named(path, Scope::Access));
    }
    let variables = state.environment.iter().flat_map(|line| line.split([' ', '=', '"']));
    variables
        .filter(|word| word.starts_with('/'))
        .for_each(|path| roots.add_named(path, Scope::Access));
    let has_data = folder.starts_with("/var/lib/") || is_packaged(folder);
    roots.add(folder, if has_data { Scope::Access } else { Scope::Application }, Role::Program);
    roots.add_names(name);
    let pids = oldest_members(proc, &state.control_group);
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
    record_processes(service, proc, &pids);
    // As with `ProtectSystem=strict`. A folder may have a writable one below it.
    let is_read_only = |path: &&String| {
        let seen = pids
            .first()
            .map(|pid| proc.join(format!("{pid}/root{path}")))
            .filter(|it| it.is_file());
        let flags = seen.and_then(|seen| rustix::fs::statvfs(seen).ok()).map(|it| it.f_flag);
        flags.is_some_and(|flags| flags.contains(rustix::fs::StatVfsMountFlags::RDONLY))
    };
    let loaded =
        service.roots.iter().filter(|root| root.scope == Scope::Tree).map(|root| &root.path);
    service.protected = loaded.filter(is_read_only).cloned().collect();
}

/// Like [`of_unit`]. Its files are the settings and scripts among its bind mounts.
pub(super) fn of_container(
    service: &mut Service,
    container: &Container,
    proc: &Path,
    private: &[PathBuf],
) {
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
    service.protected = container.details.protected_mounts().map(str::to_owned).collect();
    record_processes(service, proc, &members::around(proc, container.details.state.pid));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_argument_of_an_interpreter_is_its_script() {
        for (command, script) in [
            ("/usr/bin/python3.11 -u main.py /srv/state.py", Some("main.py")),
            ("/usr/bin/env node /srv/a/index", Some("/srv/a/index")),
            ("/usr/bin/python3 -m http.server", None),
            ("/opt/shop/start.sh /srv/state.ini", None),
        ] {
            assert_eq!(script_in(&Vec::from_iter(command.split(' '))), script, "{command}");
        }
    }
}
