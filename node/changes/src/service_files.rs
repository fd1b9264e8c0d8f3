//! Finds the files of a running service through its manager and its processes.

use crate::{
    actor::{cgroup_of, user_of},
    compose_files,
    databases::database_of,
    file_kinds::{is_error_log, is_packaged, is_volatile},
    roots::{ROOTS_MAX, Roots},
    touches::LOGS_MAX,
};
use node_disk::file_names::{path_of, text_of};
use node_system::{
    access::Writer,
    facts::{processes, sockets},
    managers::{engines::Container, systemd::UnitState},
    services::{
        listeners::{UnitSockets, oldest_members},
        members::{self, Members},
        open_logs::is_log_path,
    },
    words::{arguments_in, paths_in},
};
use protocol_changes::{Role, Root, Scope, Service};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

/// A larger file that a container has mounted is a database or a program.
const MOUNTED_SETTING_BYTES_MAX: u64 = 256 << 10;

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

/// Learns what its processes could write, what they have open for that, and their connections.
///
/// `on_host` says where the host has one of their paths.
fn record_processes(
    service: &mut Service,
    proc: &Path,
    pids: &[i32],
    on_host: impl Fn(&str) -> Option<String>,
) {
    service.users = pids.iter().filter_map(|pid| user_of(proc, *pid)).collect();
    let open = pids.iter().flat_map(|pid| members::written_files(proc, *pid)).map(text_of);
    let open = BTreeSet::from_iter(open.filter(|it| it.starts_with('/') && !it.ends_with(')')));
    let is_data = |path: &String| !is_log_path(path) && !is_volatile(Path::new(path));
    service.sqlite_files.retain(|it| database_of(it).is_some());
    for path in open.iter().filter(|it| is_data(it)).map(|it| on_host(it)) {
        service.keeps_data = true;
        // A lock has no content.
        let is_empty = |path: String| path_of(&path).metadata().is_ok_and(|it| it.len() == 0);
        match path.as_deref().and_then(database_of) {
            Some(file) if service.sqlite_files.len() < ROOTS_MAX => {
                service.sqlite_files.insert(file.to_owned());
            }
            Some(_) | None => service.has_other_data |= !path.is_some_and(is_empty),
        }
    }
    service.written =
        open.into_iter().filter(|it| !service.only_accesses(it)).take(ROOTS_MAX).collect();
    let connections = sockets::Connections::of(proc, pids);
    service.used_ports.extend(connections.local_ports);
    service.clients = connections.accepted;
    service.record_connections(connections.servers);
}

/// Adds the applications that these processes run, and the folders of their libraries and open files.
fn add_processes(roots: &mut Roots, service: &mut Service, proc: &Path, pids: &[i32]) {
    let pids = pids.iter().copied().filter(|pid| !processes::is_in_container(proc, *pid));
    let mut around = BTreeSet::new();
    service.folders.clear();
    for pid in pids {
        let folder = proc.join(format!("{pid}/cwd")).read_link().unwrap_or_default();
        let command = members::text(proc, pid, "cmdline");
        let words = arguments_in(&command);
        words.iter().take(2).for_each(|word| roots.add_environment_of(&folder.join(path_of(word))));
        // A user can give a process any title.
        let user = user_of(proc, pid).map_or(Writer::Unclear, Writer::User);
        let is_own = |path: &PathBuf| {
            user.run(|| node_system::access::open(path)?.metadata()).is_ok_and(|it| it.is_file())
        };
        let script = script_in(&words).map(|script| folder.join(path_of(script))).filter(is_own);
        let code = script.as_deref().and_then(Path::parent).filter(|it| !it.ends_with("bin"));
        let folders = [folder.as_path()].into_iter().chain(code).map(text_of);
        service.folders.extend(folders.filter(|it| !it.is_empty()));
        let maps = members::text(proc, pid, "maps");
        let mapped = maps.lines().filter_map(|line| Some(path_of(&line[line.find('/')?..])));
        let files = mapped.chain(members::open_files(proc, pid).take(256));
        around.extend(files.filter_map(|file| Some(file.parent()?.to_owned())));
    }
    let is_shared = |it: &str| {
        it.matches('/').count() < 2 || Path::new(it).parent() == Some(Path::new("/home"))
    };
    for folder in service.folders.iter().filter(|it| !is_shared(it)) {
        roots.add_application(folder, Role::Program);
    }
    around.iter().for_each(|folder| roots.add_surroundings(folder, 0));
}

fn finish(mut roots: Roots, service: &mut Service, proc: &Path, pids: &[i32], private: &[PathBuf]) {
    let open = std::mem::take(&mut roots.logs);
    (service.used_ports, service.used_sockets, service.used_addresses) = Default::default();
    roots.follow_mentions(service, private);
    let named = std::mem::take(&mut roots.logs);
    roots.logs = open.into_iter().chain(named).take(LOGS_MAX).collect();
    roots.give_to(service);
    let sockets = UnitSockets::of(proc, pids, true);
    service.record_listeners(
        sockets.tcp.keys().map(std::net::SocketAddr::port).collect(),
        sockets.unix,
    );
    record_processes(service, proc, pids, |it| Some(it.to_owned()));
}

/// Like [`of_unit`], for a program of supervisord, pm2 or a user.
pub(super) fn of_program(
    service: &mut Service,
    name: &str,
    (pids, manager): (&[i32], i32),
    proc: &Path,
    private: &[PathBuf],
) {
    let (mut roots, Some(&first)) = (Roots::default(), pids.first()) else { return };
    add_processes(&mut roots, service, proc, pids);
    service.protected.clear();
    let home = user_of(proc, first).and_then(node_net::accounts::User::with_id).map(|it| it.home);
    if let Some((home, unit)) =
        home.zip(name.strip_prefix("systemd/").and_then(|it| it.rsplit('/').next()))
    {
        let settings = format!("{home}/.config/{}", unit.split(['@', '.']).next().unwrap_or(unit));
        service
            .protected
            .extend(roots.add(&settings, Scope::Tree, Role::Configuration).map(text_of));
        for end in ["", ".d"] {
            roots.add(&format!("{home}/.config/systemd/user/{unit}{end}"), Scope::Tree, Role::Unit);
        }
    }
    roots.logs = logs_of_program(proc, name, pids, manager);
    service.cgroup = cgroup_of(proc, first).unwrap_or_default();
    finish(roots, service, proc, pids, private);
}

/// Replaces what is known about the files and the sockets of a unit. This call blocks.
pub(super) fn of_unit(
    service: &mut Service,
    state: &UnitState,
    manager: Option<i32>,
    proc: &Path,
    private: &[PathBuf],
) {
    let (mut roots, name) = (Roots::default(), &state.name);
    let own = [format!("/etc/systemd/system/{name}"), format!("/etc/systemd/system/{name}.d")];
    for path in own.into_iter().chain(state.files().cloned()) {
        if path.starts_with("/etc/") {
            roots.all.insert(Root { path, scope: Scope::Tree, role: Role::Unit });
        }
    }
    for path in state.environment_files() {
        roots.add(path, Scope::Tree, Role::Environment);
    }
    let folder = state.working_directory();
    service.programs.clear();
    for command in state.commands().filter(|command| !command.words.is_empty()) {
        // The script of a shell names files too.
        let words =
            command.words.iter().flat_map(|word| match Path::new(folder).join(word).exists() {
                true => vec![word.as_str()],
                false => word.split([' ', '\n']).collect(),
            });
        let words = Vec::from_iter(words);
        let script = script_in(&words).map(|script| Path::new(folder).join(script));
        for program in script
            .into_iter()
            .chain([PathBuf::from(words[0])])
            .filter(|it| it.is_absolute() && it.is_file())
        {
            roots.add(&text_of(&program), Scope::Tree, Role::Program);
            roots.add_environment_of(&program);
            let paths = program.canonicalize().into_iter().chain([program.components().collect()]);
            service.programs.extend(paths.map(text_of));
        }
        let paths = command.words[1..].iter().flat_map(|word| paths_in(word));
        paths.for_each(|path| roots.add_named(path, Scope::Access));
    }
    let variables = state.environment.iter().flat_map(|line| paths_in(line));
    variables.for_each(|path| roots.add_named(path, Scope::Access));
    roots.add_application(folder, Role::Program);
    roots.add_names(name);
    let mut pids = oldest_members(proc, &state.control_group);
    // Its programs are services of their own.
    pids.retain(|pid| manager.is_none_or(|manager| *pid == manager));
    // The other processes are sessions and jobs.
    let own = if state.spares_children() && state.main_pid != 0 {
        &pids[..pids.len().min(1)]
    } else {
        &pids
    };
    add_processes(&mut roots, service, proc, own);
    roots.logs = logs_of(proc, own).collect();
    service.cgroup.clone_from(&state.control_group);
    finish(roots, service, proc, &pids, private);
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
    service.protected = container.details.protected_mounts().map(str::to_owned).collect();
    let is_setting = |path: &str| {
        let is_small =
            |it: std::fs::Metadata| it.is_file() && it.len() <= MOUNTED_SETTING_BYTES_MAX;
        service.protected.contains(path) && path_of(path).metadata().is_ok_and(is_small)
    };
    for path in container.details.bind_mounts() {
        let is_folder = path_of(path).is_dir();
        if is_folder && !path.starts_with("/var/lib/") && !is_packaged(path) {
            roots.add(path, Scope::Application, Role::Program);
        } else if is_setting(path) {
            roots.add(path, Scope::Tree, Role::Configuration);
        } else {
            roots.add_named(path, Scope::Access);
        }
    }
    // Its paths are not those of the host.
    let mut unused = Roots::default();
    unused.all.clone_from(&roots.all);
    unused.follow_mentions(service, private);
    let (details, pid) = (&container.details, container.details.state.pid);
    if let Some(folder) = details.compose_folder() {
        roots.add_surroundings(Path::new(folder), 0);
    }
    roots.give_to(service);
    let pids = Members::Container(pid).pids(proc);
    (service.cgroup, service.manager) =
        (cgroup_of(proc, pid).unwrap_or_default(), details.unit().map(str::to_owned));
    service.recreation = details.recreation();
    (service.project, service.sources) =
        (details.project().map(str::to_owned), compose_files::of(details));
    record_processes(service, proc, &pids, |it| details.path_on_host(it));
    // It has such sockets if it shares the network of the host.
    let own = UnitSockets::of(proc, &pids, false).tcp.into_keys().map(|address| address.port());
    service.record_listeners(own.chain(details.published_ports()).collect(), BTreeSet::new());
}

/// The logs that these processes have open.
pub(super) fn logs_of(proc: &Path, pids: &[i32]) -> impl Iterator<Item = String> {
    let own = pids.iter().take(4).filter(move |pid| !processes::is_in_container(proc, **pid));
    let open = own.flat_map(move |pid| members::written_files(proc, *pid));
    open.map(text_of).filter(|path| path.starts_with('/') && is_error_log(path))
}

/// Its manager writes them, and names them after it.
pub(super) fn logs_of_program(
    proc: &Path,
    name: &str,
    pids: &[i32],
    manager: i32,
) -> BTreeSet<String> {
    let names = Vec::from_iter(
        name.rsplit('/').take(1).flat_map(|it| it.split(':')).filter(|it| it.len() > 1),
    );
    let is_its = |path: &String| {
        path.rsplit('/').take(2).any(|part| names.iter().any(|it| part.starts_with(it)))
    };
    logs_of(proc, &[manager]).filter(is_its).chain(logs_of(proc, pids)).collect()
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
