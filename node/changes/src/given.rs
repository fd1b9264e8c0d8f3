//! Collects what a service has got apart from its recorded files: its environment, its arguments, and the closed files
//! next to it. They only serve to hide its passwords, and stay in memory.

use crate::{
    file_kinds::{is_left_out, is_setting},
    identity,
};
use node_disk::file_names::{path_of, text_of};
use node_system::{
    access::is_in_closed_folder,
    managers::{engines::Container, systemd::UnitState},
    safe_open,
    services::{listeners::oldest_members, members},
};
use protocol_changes::{Given, Scope, Service, is_code};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fs,
    io::Read,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// The limits for one file, and for all of one service.
const FILE_BYTES_MAX: u64 = 64 << 10;
const BYTES_MAX: usize = 640 << 10;
const FOLDERS_MAX: usize = 200;

/// A database or an archive shows within its start that it is no text.
const START_BYTES: u64 = 4 << 10;

/// A file with one password or a few.
const SMALL_BYTES_MAX: u64 = 1 << 10;
const ENTRIES_MAX: usize = 200;
const SERVICES_MAX: usize = 1_200;

/// For each service, its latest run and the one before. A log has lines of both.
#[derive(Debug, Clone, Default)]
pub(super) struct Runs {
    of_services: BTreeMap<String, Vec<Given>>,
    /// Only has the names of the sites of the host.
    pub(super) sites: Given,
}

impl Runs {
    /// Returns whether it is new.
    pub(super) fn record(&mut self, service: &str, given: Given) -> bool {
        if self.of_services.len() >= SERVICES_MAX && !self.of_services.contains_key(service) {
            self.of_services.pop_first();
        }
        let runs = self.of_services.entry(service.to_owned()).or_default();
        // A service that has ended shows less.
        let covers = |run: &Given| {
            given.variables.is_subset(&run.variables)
                && given.commands.is_subset(&run.commands)
                && given.files.is_subset(&run.files)
                && given.large_files.is_subset(&run.large_files)
        };
        let is_news = !runs.iter().any(covers);
        if is_news {
            runs.drain(..runs.len().saturating_sub(1));
            runs.push(given);
        }
        is_news
    }

    pub(super) fn of(&self, service: &str) -> &[Given] {
        self.of_services.get(service).map_or(&[], Vec::as_slice)
    }

    pub(super) fn all(&self) -> Vec<&Given> {
        self.of_services.values().flatten().chain([&self.sites]).collect()
    }
}

/// This call blocks.
pub(super) fn of_unit(
    state: &UnitState,
    service: &Service,
    proc: &Path,
    private: &[PathBuf],
) -> Given {
    let name = &state.name;
    let mut given = Given {
        variables: state.environment.iter().cloned().collect(),
        names: [name, name.trim_end_matches(".service")]
            .into_iter()
            .chain(name.split(['@', '.']))
            .map(str::to_owned)
            .collect(),
        ..Given::default()
    };
    given.commands.extend(state.commands().map(|command| command.words.clone()));
    let mut pids = oldest_members(proc, &state.control_group);
    // The others are sessions and jobs.
    pids.truncate(if state.spares_children() { 1 } else { pids.len() });
    add_processes(&mut given, proc, &pids);
    for path in state.environment_files() {
        match read(Path::new(path), private, true) {
            Some(Closed::Text(path, text)) => given.files.extend([(path, text)]),
            Some(Closed::TooLarge(path)) => given.large_files.extend([path]),
            None => {}
        }
    }
    let folder = state.working_directory();
    let home = given.variables.iter().find_map(|variable| variable.strip_prefix("HOME="));
    let hidden = home.into_iter().flat_map(hidden_files);
    let arguments = given.commands.iter().flatten().chain(&given.variables);
    let named =
        arguments.filter_map(|word| word.rsplit('=').next()).filter(|it| it.starts_with('/'));
    let credentials = entries(&format!("/run/credentials/{name}"));
    let paths =
        named.map(path_of).chain(credentials).chain(hidden).chain(entries(folder)).collect();
    add_closed_files(&mut given, paths, service, private);
    given
}

/// This call blocks.
pub(super) fn of_container(
    container: &Container,
    service: &Service,
    proc: &Path,
    private: &[PathBuf],
) -> Given {
    let (variables, command) = container.details.environment_and_command();
    let mut given = Given {
        variables: variables.iter().cloned().collect(),
        commands: [command].into(),
        names: [container.name().to_owned()].into(),
        ..Given::default()
    };
    if container.details.state.pid > 0 {
        add_processes(&mut given, proc, &[container.details.state.pid]);
    }
    add_closed_files(
        &mut given,
        container.details.bind_mounts().map(PathBuf::from).collect(),
        service,
        private,
    );
    given
}

/// This call blocks.
pub(super) fn of_program(
    name: &str,
    pids: &[i32],
    service: &Service,
    proc: &Path,
    private: &[PathBuf],
) -> Given {
    let mut given = Given {
        names: name.split(['/', '.', ':']).map(str::to_owned).collect(),
        ..Given::default()
    };
    add_processes(&mut given, proc, pids);
    add_closed_files(&mut given, Vec::new(), service, private);
    given
}

/// Adds the scripts of a job, and the closed files that they, its commands or its variables name. This call blocks.
pub(crate) fn add_files_of_job(given: &mut Given, home: Option<&str>) {
    let words = given.commands.iter().flatten().chain(&given.variables);
    let mut paths = Vec::from_iter(words.flat_map(|it| paths_in(it, home)));
    for script in paths.clone() {
        // A large file is data, and a device may never end.
        let is_small = script.metadata().is_ok_and(|it| it.is_file() && it.len() <= FILE_BYTES_MAX);
        let text = is_small.then(|| fs::read(&script).ok()).flatten().unwrap_or_default();
        if text.starts_with(b"#!") || is_code(&script.to_string_lossy()) {
            paths.extend(paths_in(&protocol::text::decode_output(&text), home));
        }
    }
    paths.extend(home.into_iter().flat_map(hidden_files));
    // The large ones are what the job works on, such as a dump.
    paths.retain(|it| it.metadata().is_ok_and(|file| file.len() <= FILE_BYTES_MAX));
    add_closed_files(given, paths, &Service::default(), &[]);
}

fn paths_in(text: &str, home: Option<&str>) -> Vec<PathBuf> {
    let words = text.split(|c: char| c.is_whitespace() || "\"'`=:;,()<>|&@".contains(c));
    let path = |word: &str| {
        let below_home = ["~/", "$HOME/", "${HOME}/"].iter().find_map(|it| word.strip_prefix(it));
        let in_home = home.zip(below_home).map(|(home, rest)| Path::new(home).join(rest));
        in_home.or_else(|| word.contains('/').then(|| PathBuf::from(word)))
    };
    let is_of_kernel =
        |it: &PathBuf| ["/proc", "/sys", "/dev"].iter().any(|top| it.starts_with(top));
    words.filter_map(path).filter(|it| !is_of_kernel(it)).collect()
}

fn hidden_files(home: &str) -> impl Iterator<Item = PathBuf> + use<> {
    let hidden = entries(home).filter(|it| it.to_string_lossy().contains("/."));
    // The large ones belong to editors and shells.
    hidden.filter(|it| it.metadata().is_ok_and(|file| file.len() <= FILE_BYTES_MAX))
}

fn add_processes(given: &mut Given, proc: &Path, pids: &[i32]) {
    for pid in pids {
        let words = |file: &str| -> Vec<String> {
            members::text(proc, *pid, file)
                .split('\0')
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
                .collect()
        };
        // A log has a password that is no UTF-8 in its lossy form.
        let lossy =
            |it: String| String::from_utf8_lossy(&protocol::text::raw_bytes(&it)).into_owned();
        given.variables.extend(words("environ").into_iter().flat_map(|it| [it.clone(), lossy(it)]));
        let command = Vec::from_iter(words("cmdline").into_iter().map(lossy));
        given.commands.extend(Some(command).filter(|all| all.len() > 1));
        // A single word is the program, or a title that has replaced the arguments.
        given.commands.extend(Some(words("cmdline")).filter(|all| all.len() > 1));
    }
}

fn entries(folder: &str) -> impl Iterator<Item = PathBuf> + use<> {
    let all = fs::read_dir(path_of(folder)).into_iter().flatten().flatten();
    all.take(ENTRIES_MAX).map(|entry| entry.path())
}

fn add_closed_files(
    given: &mut Given,
    mut paths: Vec<PathBuf>,
    service: &Service,
    private: &[PathBuf],
) {
    for root in &service.roots {
        paths.push(path_of(&root.path));
        paths.extend(
            matches!(root.scope, Scope::Tree | Scope::Application)
                .then(|| entries(&root.path))
                .into_iter()
                .flatten(),
        );
    }
    let tops =
        service.roots.iter().filter(|it| matches!(it.scope, Scope::Tree | Scope::Application));
    let below = in_subfolders(tops.map(|it| it.path.as_str())).into_iter();
    paths.extend(below.filter(|it| !service.written.contains(&text_of(it))));
    let (mut seen, mut left) = (BTreeSet::new(), BYTES_MAX);
    paths.retain(|path| !service.logs.contains(&text_of(path)) && seen.insert(path.clone()));
    for file in paths.iter().filter_map(|path| read(path, private, false)) {
        match file {
            Closed::Text(path, text) if text.len() <= left => {
                left -= text.len();
                given.files.insert((path, text));
            }
            // The service's own data is no setting.
            Closed::Text(path, _) | Closed::TooLarge(path) if !service.written.contains(&path) => {
                given.large_files.insert(path);
            }
            Closed::Text(..) | Closed::TooLarge(_) => {}
        }
    }
}

/// The upper ones come first. In a closed application, each template is closed too, and all its words would be hidden.
fn in_subfolders<'a>(tops: impl Iterator<Item = &'a str>) -> Vec<PathBuf> {
    let (mut open, mut all) = (VecDeque::from_iter(tops.map(str::to_owned)), Vec::new());
    for _ in 0..FOLDERS_MAX {
        let Some(folder) = open.pop_front() else { break };
        for path in entries(&folder) {
            let (Ok(file), name) = (path.symlink_metadata(), text_of(&path)) else {
                continue;
            };
            let is_wanted = file.mode() & 0o044 == 0
                || is_setting(&name)
                || name.ends_with(".json")
                || (file.len() <= SMALL_BYTES_MAX && !is_code(&name));
            if !file.is_dir() {
                all.extend(is_wanted.then_some(path));
            } else if !is_left_out(&name)
                && entries(&name).count() < ENTRIES_MAX
                && identity::kind_of(&path).is_none()
            {
                open.push_back(name);
            }
        }
    }
    all
}

/// A text that not every user can read, or that is an environment. Each has its real path.
enum Closed {
    Text(String, String),
    TooLarge(String),
}

fn read(path: &Path, private: &[PathBuf], is_environment: bool) -> Option<Closed> {
    let is_large = path.metadata().ok().filter(fs::Metadata::is_file)?.len() > FILE_BYTES_MAX;
    let (file, real) = safe_open::open_through_links(path).ok()?;
    let is_closed = file.metadata().ok()?.mode() & 0o004 == 0 || is_in_closed_folder(&real);
    // Each word of a log or a history would be hidden.
    let name = real.file_name()?.to_string_lossy();
    let unrotated = name.trim_end_matches(|c: char| c.is_ascii_digit() || ".-".contains(c));
    let is_log = ["log", "history", ".out"].iter().any(|end| unrotated.ends_with(end));
    if !(is_closed || is_environment) || is_log || private.iter().any(|it| real.starts_with(it)) {
        return None;
    }
    let mut bytes = Vec::new();
    file.take(if is_large { START_BYTES } else { FILE_BYTES_MAX }).read_to_end(&mut bytes).ok()?;
    let text = protocol::text::decode_output(&bytes);
    let path = text_of(&real);
    if text.contains('\0') {
        None
    } else if is_large {
        Some(Closed::TooLarge(path))
    } else {
        Some(Closed::Text(path, without_certificates(&text)))
    }
}

/// They are public, and long.
fn without_certificates(text: &str) -> String {
    let parts = text.split("-----BEGIN CERTIFICATE-----");
    parts
        .map(|it| it.split_once("-----END CERTIFICATE-----").map_or(it, |(_, rest)| rest))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_changes::{Role, Root};
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn closed_file_counts_in_any_subfolder_and_encoding_and_beside_a_certificate() {
        let (folder, mut service) = (tempfile::tempdir().unwrap(), Service::default());
        fs::set_permissions(&folder, fs::Permissions::from_mode(0o700)).unwrap();
        fs::create_dir_all(folder.path().join("a/b/c")).unwrap();
        for (name, text) in [
            ("a/b/c/smtp", &b"one"[..]),
            ("a/mail.ini", b"f\xfcr"),
            ("a/page.html", &[b'a'; 2_000]),
            ("large.json", &vec![b'a'; 70_000]),
            ("large.log.1", &vec![b'a'; 70_000]),
            ("large.db", &vec![0; 70_000]),
            ("b.json", b"two -----BEGIN CERTIFICATE-----x-----END CERTIFICATE-----three"),
        ] {
            fs::write(folder.path().join(name), text).unwrap();
            fs::set_permissions(folder.path().join(name), fs::Permissions::from_mode(0o644))
                .unwrap();
        }
        let path = folder.path().display().to_string();
        service.roots.insert(Root { path, scope: Scope::Application, role: Role::Program });
        let Given { files: found, large_files, .. } =
            of_program("shop", &[], &service, Path::new("/proc"), &[]);
        assert_eq!(large_files, [folder.path().join("large.json").display().to_string()].into());
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| it.1.as_str())),
            ["one", "für", "two three"]
        );
    }

    #[test]
    fn closed_file_beyond_the_budget_counts_as_unsearched() {
        let (folder, mut given) = (tempfile::tempdir().unwrap(), Given::default());
        let paths = Vec::from_iter((0..11).map(|it| folder.path().join(format!("{it}.ini"))));
        for path in &paths {
            fs::write(path, vec![b'a'; 64_000]).unwrap();
            fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
        }
        add_closed_files(&mut given, paths, &Service::default(), &[]);
        assert_eq!((given.files.len(), given.large_files.len()), (10, 1));
    }
}
