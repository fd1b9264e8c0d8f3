//! Collects the paths of a service: those in `/etc` with its name, its applications, and those that its files refer to.
//! Only a file that no other user can write leads to further files.

use crate::{
    file_kinds::{is_error_log, is_left_out, is_packaged, is_setting, is_text, is_volatile},
    identity,
    scan::{self, Walk},
};
use node_disk::file_names::{matching, path_of, read_with_names, text_of};
use node_system::access::Writer;
use protocol::text::of_raw_bytes;
use protocol_changes::{Mentions, Role, Root, Scope, Service, is_code};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::Ipv4Addr,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

pub(super) const ROOTS_MAX: usize = 300;
const TEXTS_MAX: usize = 300;
const SURROUNDINGS_MAX: usize = 120;
const ENTRIES_MAX: usize = 100;

/// A web root such as `public` lies at most so deep in its application.
const DEPTH_MAX: usize = 2;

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

#[derive(Debug, Default)]
pub(super) struct Roots {
    pub(super) all: BTreeSet<Root>,
    pub(super) logs: BTreeSet<String>,
    surroundings: BTreeSet<String>,
    served: BTreeSet<String>,
    releases: BTreeSet<String>,
    /// The folders from which it loads settings, even if it serves them too.
    included: BTreeSet<String>,
    named_in: BTreeMap<String, BTreeSet<String>>,
}

fn is_watched(path: &Path) -> bool {
    !is_volatile(path) && !SHARED.iter().any(|it| path == Path::new(it))
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().take(ENTRIES_MAX).map(|it| it.path())
}

fn leads_to_text(path: &Path) -> bool {
    path.canonicalize().is_ok_and(|real| real.metadata().is_ok_and(|file| is_text(&real, &file)))
}

/// A user's link could lead to any file. So it must stay beside itself, or with that user's own files.
fn is_safe_link(link: &Path) -> bool {
    let Ok(target) = link.canonicalize() else { return true };
    let is_own = |uid| target.metadata().is_ok_and(|it| it.uid() == uid);
    match Writer::of(link) {
        Writer::Agent => true,
        Writer::User(uid) if is_own(uid) => true,
        Writer::User(_) | Writer::Unclear => link.parent().is_some_and(|it| target.starts_with(it)),
    }
}

pub(super) fn has_only_safe_links(path: &Path) -> bool {
    links_in(path).all(|it| is_safe_link(&it))
}

/// The links in this path, such as `current`.
fn links_in(path: &Path) -> impl Iterator<Item = PathBuf> {
    path.ancestors().filter(|it| it.is_symlink()).filter_map(real_parent)
}

/// The names in `/etc/hosts` that stand for other hosts.
fn other_hosts() -> Vec<(String, Ipv4Addr)> {
    let text = read_with_names("/etc/hosts").unwrap_or_default();
    let own = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let of_line = |line: &str| {
        let mut words = line.split('#').next()?.split_whitespace();
        let address: Ipv4Addr = words.next()?.parse().ok()?;
        let is_other = !address.is_loopback()
            && !address.is_unspecified()
            && !words.clone().any(|it| it == own);
        is_other.then(|| Vec::from_iter(words.map(|name| (name.to_owned(), address))))
    };
    text.lines().filter_map(of_line).flatten().take(ENTRIES_MAX).collect()
}

impl Roots {
    /// Also watches the folders above it, and the links among them. Returns the path without links.
    pub(super) fn add(&mut self, path: &str, scope: Scope, role: Role) -> Option<PathBuf> {
        let path = path_of(path);
        let given = Some(&*path).filter(|it| is_watched(it) && self.all.len() < ROOTS_MAX)?;
        let real = given.canonicalize().ok().or_else(|| real_parent(given));
        if real.as_ref().is_some_and(|real| !is_watched(real)) || !has_only_safe_links(given) {
            return None;
        }
        let mut insert = |path: &Path, scope, role| {
            self.all.insert(Root { path: text_of(path), scope, role });
        };
        for link in links_in(given).filter(|it| it.parent() != Some(Path::new("/"))) {
            insert(&link, Scope::Tree, role);
        }
        let real = real?;
        insert(&real, scope, role);
        for folder in real.ancestors().skip(1).filter(|it| is_watched(it)) {
            insert(folder, Scope::Access, Role::Configuration);
        }
        Some(real)
    }

    /// Adds the code in or around a folder, with its release link and its dependencies. Returns the top, and the links.
    pub(super) fn add_application(&mut self, folder: &str, role: Role) -> Vec<String> {
        let is_own = |path: &Path| {
            is_watched(path)
                && path.components().count() > 2
                && path.parent() != Some(Path::new("/home"))
        };
        let mut links = BTreeSet::from_iter(links_in(&path_of(folder)));
        let real = self
            .add(folder, Scope::Access, Role::Configuration)
            .filter(|it| !is_packaged(&text_of(it)));
        let is_top = |it: &&Path| {
            is_own(it)
                && [".git", "composer.json", "package.json"]
                    .iter()
                    .any(|name| it.join(name).exists())
        };
        let top = real
            .as_deref()
            .map(|real| real.ancestors().take(DEPTH_MAX + 1).find(is_top).unwrap_or(real));
        if let Some(top) = top {
            self.add(&text_of(top), Scope::Application, role);
            // A process only shows the real path of its folder.
            let beside = top
                .ancestors()
                .skip(1)
                .take(DEPTH_MAX)
                .filter(|it| is_watched(it))
                .flat_map(entries);
            let leads_here =
                |it: &PathBuf| it.is_symlink() && it.canonicalize().is_ok_and(|it| it == top);
            let found = Vec::from_iter(beside.filter(leads_here));
            links.extend(found.into_iter().filter(|_| path_of(folder).starts_with(top)));
            for entry in entries(top) {
                if entry.is_symlink() && identity::kind_of(&entry).is_some() {
                    self.add(&text_of(&entry), Scope::Application, role);
                } else if entry.is_symlink() && entry.is_file() {
                    self.add(
                        &text_of(&entry),
                        if leads_to_text(&entry) { Scope::Tree } else { Scope::Access },
                        role,
                    );
                } else if entry.is_symlink() {
                    // No walk follows a link, such as the one to the uploads of all releases.
                    self.add_surroundings(&entry, 3);
                }
            }
        }
        links.retain(|link| link.parent() != Some(Path::new("/")) && is_safe_link(link));
        // A link above it only leads to another disk.
        let is_release = |link: &&PathBuf| {
            let target = link.canonicalize().ok();
            target.zip(top).is_none_or(|(target, top)| {
                top.ancestors().take(DEPTH_MAX + 1).any(|it| it == target)
                    && link.parent().is_some_and(|it| target.starts_with(it))
            })
        };
        self.releases.extend(links.iter().filter(is_release).map(text_of));
        self.all.extend(links.iter().map(|it| Root {
            path: text_of(it),
            scope: Scope::Tree,
            role,
        }));
        links.iter().map(PathBuf::as_path).chain(top).map(text_of).collect()
    }

    /// Adds the packages of the virtual environment of Python that has this program.
    pub(super) fn add_environment_of(&mut self, program: &Path) {
        let Some(top) = program.ancestors().nth(2).filter(|it| it.join("pyvenv.cfg").exists())
        else {
            return;
        };
        for folder in entries(&top.join("lib")) {
            self.add(&text_of(folder.join("site-packages")), Scope::Application, Role::Program);
        }
    }

    /// Only touches are recorded there, and no file is read.
    pub(super) fn add_surroundings(&mut self, folder: &Path, depth: u32) {
        let is_wanted = |it: &PathBuf| {
            let text = text_of(it);
            it.is_dir()
                && !is_volatile(it)
                && !is_left_out(&text)
                && identity::around(&format!("{text}/a")).is_none()
                && text != "/"
        };
        let Some(real) = folder.canonicalize().ok().filter(is_wanted) else { return };
        if self.surroundings.len() < SURROUNDINGS_MAX {
            self.surroundings.insert(text_of(&real));
            let inner =
                (depth > 0 && is_watched(&real)).then(|| entries(&real)).into_iter().flatten();
            inner
                .filter(|it| it.is_dir() && !it.is_symlink())
                .take(10)
                .for_each(|it| self.add_surroundings(&it, depth - 1));
        }
    }

    /// Replaces the paths of the service.
    pub(super) fn give_to(self, service: &mut Service) {
        let Self { all, logs, surroundings, mut served, releases, included, named_in } = self;
        served.retain(|path| !included.contains(path));
        served.retain(|path| {
            all.iter().all(|root| root.path != *path || root.role == Role::Configuration)
        });
        (service.roots, service.surroundings, service.served) = (all, surroundings, served);
        (service.releases, service.named_in) = (releases, named_in);
        service.logs = logs;
    }

    /// A text that is named as an argument or in a setting is recorded, whatever its name.
    pub(super) fn add_named(&mut self, path: &str, scope: Scope) {
        let is_file = path_of(path).is_file();
        match scope {
            _ if path.starts_with("/etc/") && is_file => {
                self.add(path, Scope::Tree, Role::Configuration)
            }
            _ if is_packaged(path) => None,
            _ if is_file && is_code(path) => self.add(path, Scope::Tree, Role::Program),
            _ if leads_to_text(&path_of(path)) => self.add(path, Scope::Tree, Role::Configuration),
            Scope::Application if is_file => self.add(path, Scope::Tree, Role::Configuration),
            Scope::Tree | Scope::Application | Scope::Pages | Scope::Access => {
                self.add(path, scope, Role::Configuration)
            }
        };
    }

    pub(super) fn add_names(&mut self, unit: &str) {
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
            for path in patterns.iter().flat_map(|it| matching(it)) {
                self.add(&text_of(path), Scope::Tree, Role::Configuration);
            }
        }
    }

    /// Follows what the files mention, and then what those mention.
    pub(super) fn follow_mentions(&mut self, service: &mut Service, private: &[PathBuf]) {
        let (mut read, hosts) = (BTreeSet::new(), other_hosts());
        for _ in 0..2 {
            let walk = Walk::of(&self.all, private);
            let files =
                walk.paths.iter().filter(|(path, found)| found.has_content && !is_packaged(path));
            for (path, found) in files {
                let is_small = |file: &&fs::Metadata| file.is_file() && file.len() < 256 << 10;
                let Some(file) = found.file.as_ref().filter(is_small) else { continue };
                let served = self
                    .served
                    .iter()
                    .rfind(|root| found.is_of_application && Path::new(path).starts_with(root));
                let is_page = served.is_some();
                // The settings of a site lie at its top.
                let is_deep =
                    served.is_some_and(|root| Path::new(path).parent() != Some(Path::new(root)));
                let is_other = found.is_of_application && !is_setting(path) && !is_code(path);
                if is_deep || is_other || read.len() >= TEXTS_MAX || !read.insert(path.clone()) {
                    continue;
                }
                let bytes =
                    scan::read(&path_of(path), file, true).1.filter(|bytes| !bytes.contains(&0));
                let text = of_raw_bytes(bytes.as_deref().unwrap_or_default());
                let Mentions { paths, addresses, ports } = Mentions::of(&text);
                let words = || {
                    text.lines().flat_map(|it| it.split('#').next()).flat_map(|it| {
                        it.split(|c: char| !c.is_alphanumeric() && !"-._".contains(c))
                    })
                };
                let named = hosts
                    .iter()
                    .filter(|(name, _)| text.contains(name) && words().any(|it| it == name));
                service.used_addresses.extend(named.map(|(_, address)| address));
                service.used_ports.extend(ports);
                service.used_addresses.extend(addresses);
                for (mentioned, scope) in paths {
                    if mentioned.ends_with(".sock") {
                        service.used_sockets.insert(mentioned.replace("/var/run/", "/run/"));
                    } else if !is_page {
                        self.add_mention(path, &mentioned, scope);
                    }
                }
            }
        }
    }

    /// Many databases own their settings. Those may name a folder of the same user, but nothing in it or above it.
    fn add_own_folder(&mut self, path: &Path, writer: Writer) {
        let folder = path.ancestors().take(2).find(|it| it.is_dir());
        let is_own = |it: fs::Metadata| it.is_dir() && writer == Writer::User(it.uid());
        if let Some(real) = folder.and_then(|it| it.canonicalize().ok())
            && real.symlink_metadata().is_ok_and(is_own)
            && is_watched(&real)
            && self.all.len() < ROOTS_MAX
        {
            self.all.insert(Root {
                path: text_of(&real),
                scope: Scope::Access,
                role: Role::Configuration,
            });
        }
    }

    fn add_mention(&mut self, file: &str, path: &str, scope: Scope) {
        let writer = Writer::of(&path_of(file));
        let is_own = |it: fs::Metadata| {
            it.is_file() && [Writer::Agent, Writer::User(it.uid())].contains(&writer)
        };
        // A service may only open its log for each line.
        if path.ends_with(".log")
            && is_error_log(path)
            && fs::symlink_metadata(path_of(path)).is_ok_and(is_own)
        {
            self.logs.insert(path.to_owned());
        }
        if scope == Scope::Access && !is_packaged(path) && is_watched(Path::new(path)) {
            self.add_surroundings(&path_of(path), 3);
        }
        if writer != Writer::Agent {
            self.add_own_folder(&path_of(path), writer);
            return;
        }
        self.add_named(path, scope);
        if scope == Scope::Application {
            self.included.extend(path_of(path).canonicalize().iter().map(text_of));
        }
        if scope == Scope::Pages && !path.starts_with("/etc/") {
            for root in self.add_application(path, Role::Configuration) {
                self.named_in.entry(root.clone()).or_default().insert(file.to_owned());
                self.served.insert(root);
            }
        }
    }
}

/// The path with the links above it resolved.
fn real_parent(path: &Path) -> Option<PathBuf> {
    Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
}
