//! Finds the package of a service, and installs its earlier version.

use crate::{
    archives::{self, Archive},
    host_texts, package_files,
    store::Store,
};
use node_disk::file_names::{matching, read_with_names};
use node_system::{
    access::{Writer, has_acl},
    facts::{
        installed::{LISTS, PACKAGES},
        package_managers::PackageManager,
    },
};
use parking_lot::Mutex;
use protocol_changes::{Operation, Plan, Service, Undo};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::Path,
};

const PLAN_SECONDS: u32 = 20;
const INSTALL_SECONDS: u32 = 400;

/// This call blocks.
pub(super) fn is_of(package: &str, service: &Service) -> bool {
    !service.is_container && has_part_of(&files_of(package), service)
}

pub(super) fn has_part_of(files: &[String], service: &Service) -> bool {
    // Each package lists the folders above its files.
    let is_its_folder =
        |path: &str| service.folders.contains(path) && path.matches('/').count() > 1;
    files.iter().any(|path| service.programs.contains(path) || is_its_folder(path))
}

/// A library has one list for each architecture. This call blocks.
pub(super) fn files_of(package: &str) -> Vec<String> {
    let list = read_with_names(format!("{LISTS}/{package}.list")).unwrap_or_else(|_none| {
        let pattern = format!("{LISTS}/{}:*.list", glob::Pattern::escape(package));
        matching(&pattern).filter_map(|it| read_with_names(it).ok()).collect()
    });
    list.lines().map(str::to_owned).collect()
}

/// The package of one of these files, if dpkg has begun to install it, and has not finished. This call blocks.
pub(super) fn unconfigured(paths: &[&String]) -> Result<Option<String>, String> {
    if paths.is_empty() || !Path::new(LISTS).exists() {
        return Ok(None);
    }
    let query = ["dpkg-query", "--show", "--showformat=${db:Status-Status} ${Package}\n"];
    let all = Writer::Agent.output(PLAN_SECONDS, &query).map_err(|error| error.to_string())?;
    let unfinished = all.lines().filter_map(|it| it.split_once(' '));
    let mut unfinished = unfinished
        .filter(|(status, _)| ["half-installed", "unpacked", "half-configured"].contains(status));
    // A package may know /usr/lib as /lib.
    let is_among = |file: &String| {
        paths.iter().any(|it| it.trim_start_matches("/usr") == file.trim_start_matches("/usr"))
    };
    Ok(unfinished.find(|(_, name)| files_of(name).iter().any(is_among)).map(|it| it.1.to_owned()))
}

pub(super) fn install_command(name: &str, version: &str) -> Option<String> {
    if Path::new(LISTS).exists() {
        return Some(format!("apt-get install {name}={version}"));
    }
    Some(match PackageManager::of_this_host()? {
        PackageManager::Rpm(_) if Path::new("/usr/bin/zypper").exists() => {
            format!("zypper install --oldpackage {name}={version}")
        }
        PackageManager::Rpm(_) => format!("dnf install {name}-{version}"),
        PackageManager::Pacman => format!("pacman -U /var/cache/pacman/pkg/{name}-{version}-*.zst"),
    })
}

/// Whether the version is installed that the undo replaces. This call blocks.
pub(super) fn is_unchanged(undo: &Undo) -> bool {
    let status = fs::read(PACKAGES).unwrap_or_default();
    let line = undo.replaced.as_ref().map(|it| format!("{} {}", undo.path, it.content));
    host_texts::packages(&String::from_utf8_lossy(&status))
        .lines()
        .any(|it| Some(it) == line.as_deref())
}

/// Fails unless both versions of each are at hand, and no other package would change. This call blocks.
pub(super) fn plan(store: &Store, all: &[Undo]) -> io::Result<Plan> {
    let mut plan = Plan::in_folder("/".as_ref());
    let names = all.iter().map(|it| it.path.as_str());
    let verify = Vec::from_iter(["dpkg", "--verify", "--"].into_iter().chain(names.clone()));
    let verified = Writer::Agent.output(INSTALL_SECONDS, &verify)?;
    // A line is `??5?????? c /etc/a`. dpkg keeps an edited file only if it has that `c`.
    let edited = verified.lines().filter(|it| it.get(2..3) == Some("5"));
    let edited = BTreeSet::from_iter(edited.filter_map(|it| it.get(10..)?.split_at_checked(2)));
    for (_, path) in edited.iter().filter(|(kind, _)| *kind != "c ") {
        plan.add(Operation::Change, path, true);
    }
    if !plan.effects.is_empty() {
        return Ok(plan);
    }
    let files = all.iter().map(|it| both_files(store, it)).collect::<io::Result<Vec<_>>>()?;
    let simulate = ["apt-get", "--simulate", "--no-install-recommends", "install"];
    let simulate =
        Vec::from_iter(simulate.into_iter().chain(files.iter().map(|it| it[0].as_str())));
    let is_action = |line: &&str| line.starts_with("Inst ") || line.starts_with("Remv ");
    if Writer::Agent.output(PLAN_SECONDS, &simulate)?.lines().filter(is_action).count() != all.len()
    {
        return Err(io::Error::other("other packages would change too"));
    }
    let own = BTreeSet::from_iter(names.flat_map(files_of));
    if let Some(path) =
        own.iter().map(Path::new).find(|it| it.is_file() && has_acl(it) && !it.starts_with("/etc"))
    {
        return Err(io::Error::other(format!("{} would lose its ACL", path.display())));
    }
    for (operation, path) in differences(files)? {
        if !edited.contains(&("c ", &path)) {
            let is_in_the_way = !own.contains(&path) && fs::symlink_metadata(&path).is_ok();
            plan.add(operation, &path, is_in_the_way);
        }
    }
    Ok(plan)
}

type Differences = Vec<(Operation, String)>;

/// A failure is investigated again and again, so the latest result is kept.
fn differences(files: Vec<[String; 2]>) -> io::Result<Differences> {
    static LATEST: Mutex<Option<(Vec<[String; 2]>, Differences)>> = Mutex::new(None);
    let mut latest = LATEST.lock();
    if let Some((_, known)) = latest.as_ref().filter(|(of, _)| *of == files) {
        return Ok(known.clone());
    }
    let read = |side: usize| {
        let each =
            files.iter().map(|it| archives::digests(&["dpkg-deb", "--fsys-tarfile", &it[side]]));
        each.collect::<io::Result<Vec<_>>>()
            .map(|all| BTreeMap::from_iter(all.into_iter().flatten()))
    };
    let (mut earlier, mut all) = (read(0)?, Vec::new());
    for (path, digest) in read(1)? {
        match earlier.remove(&path) {
            Some(other) => all.extend((other != digest).then_some((Operation::Change, path))),
            None => all.push((Operation::Remove, path)),
        }
    }
    all.extend(earlier.into_keys().map(|path| (Operation::Add, path)));
    Ok(latest.insert((files, all)).1.clone())
}

/// This call blocks.
pub(super) fn compare_passwords(store: &Store, undo: &Undo) -> io::Result<BTreeSet<String>> {
    let [earlier, present] = both_files(store, undo)?;
    let [earlier, present] =
        [&earlier, &present].map(|file| ["dpkg-deb", "--fsys-tarfile", file.as_str()]);
    archives::compare([&earlier[..], &present].map(Archive::OfCommand), |_| true)
}

fn earlier_file(store: &Store, undo: &Undo) -> io::Result<String> {
    let good = undo.good.as_ref().ok_or(io::ErrorKind::InvalidData)?;
    package_files::file_of(store, &undo.path, &good.content)
}

/// The earlier version comes first.
fn both_files(store: &Store, undo: &Undo) -> io::Result<[String; 2]> {
    Ok([earlier_file(store, undo)?, earlier_file(store, &undo.reversed())?])
}

/// Settings that someone has edited stay. This call blocks.
pub(super) fn install(store: &Store, all: &[Undo]) -> io::Result<()> {
    let files = all.iter().map(|it| earlier_file(store, it)).collect::<io::Result<Vec<_>>>()?;
    let words = ["env", "DEBIAN_FRONTEND=noninteractive", "dpkg", "--force-confold", "--install"];
    let words = Vec::from_iter(words.into_iter().chain(files.iter().map(String::as_str)));
    Writer::Agent.run_to_its_end(INSTALL_SECONDS, &words)
}
