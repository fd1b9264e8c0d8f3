//! Finds the package of a service, and installs its earlier version from the cache of apt.

use super::{access::Writer, archives, host_texts};
use crate::{inventory, system::package_managers::PackageManager};
use protocol_changes::{Service, State, Undo};
use std::{fs, io, path::Path};

const CACHE: &str = "/var/cache/apt/archives";
const LISTS: &str = "/var/lib/dpkg/info";
const PLAN_SECONDS: u32 = 20;
const INSTALL_SECONDS: u32 = 400;

/// This call blocks.
pub(super) fn is_of(package: &str, service: &Service) -> bool {
    // Each package lists the folders above its files.
    let is_its_folder =
        |path: &str| service.folders.contains(path) && path.matches('/').count() > 1;
    !service.is_container
        && files_of(package)
            .iter()
            .any(|path| service.programs.contains(path) || is_its_folder(path))
}

/// A library has one list for each architecture. This call blocks.
pub(super) fn files_of(package: &str) -> Vec<String> {
    let list = fs::read_to_string(format!("{LISTS}/{package}.list")).unwrap_or_else(|_none| {
        let pattern = format!("{LISTS}/{}:*.list", glob::Pattern::escape(package));
        inventory::paths(&pattern).filter_map(|it| fs::read_to_string(it).ok()).collect()
    });
    list.lines().map(str::to_owned).collect()
}

/// Whether the file is as a package of dpkg has installed it. This call blocks.
pub(crate) fn is_as_shipped(path: &str) -> bool {
    let dpkg = |verb: &str, what: &str| {
        let output = Writer::Agent.output(PLAN_SECONDS, &["dpkg", verb, what]);
        output.inspect_err(|error| tracing::debug!(%error, "a file has no known package")).ok()
    };
    let owner = dpkg("--search", path).unwrap_or_default();
    let changed = owner.split_once(": ").and_then(|(package, _)| dpkg("--verify", package));
    changed.is_some_and(|all| !all.lines().any(|line| line.ends_with(path)))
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

fn cached(name: &str, state: Option<&State>) -> Option<String> {
    let start = format!("{CACHE}/{name}_{}_", state?.content.replace(':', "%3a"));
    let found =
        Vec::from_iter(inventory::paths(&format!("{}*.deb", glob::Pattern::escape(&start))));
    let [file] = &found[..] else { return None };
    Writer::is_trusted(file).then(|| file.to_string_lossy().into_owned())
}

/// Whether the version is installed that the undo replaces. This call blocks.
pub(super) fn is_unchanged(undo: &Undo) -> bool {
    let status = fs::read(host_texts::PACKAGES).unwrap_or_default();
    let line = undo.replaced.as_ref().map(|it| format!("{} {}", undo.path, it.content));
    host_texts::packages(&String::from_utf8_lossy(&status))
        .lines()
        .any(|it| Some(it) == line.as_deref())
}

/// Whether both versions are at hand, and no other package would change. This call blocks.
pub(super) fn is_possible(undo: &Undo) -> bool {
    let files =
        cached(&undo.path, undo.good.as_ref()).zip(cached(&undo.path, undo.replaced.as_ref()));
    let Some((file, _)) = files else { return false };
    let plan = Writer::Agent.output(
        PLAN_SECONDS,
        &["apt-get", "--simulate", "--no-install-recommends", "install", &file],
    );
    let plan = plan.inspect_err(|error| tracing::debug!(%error, "the earlier package doesn't fit"));
    let is_action = |line: &&str| line.starts_with("Inst ") || line.starts_with("Remv ");
    plan.is_ok_and(|plan| plan.lines().filter(is_action).count() == 1)
}

/// This call blocks.
pub(super) fn compare_passwords(undo: &Undo) -> io::Result<()> {
    let (earlier, present) = (earlier_file(undo)?, earlier_file(&undo.reversed())?);
    let [earlier, present] =
        [&earlier, &present].map(|file| ["dpkg-deb", "--fsys-tarfile", file.as_str()]);
    archives::compare([&earlier, &present], |_| true)
}

fn earlier_file(undo: &Undo) -> io::Result<String> {
    cached(&undo.path, undo.good.as_ref())
        .ok_or_else(|| io::Error::other("the package is no longer in the cache"))
}

/// Settings that someone has edited stay. This call blocks.
pub(super) fn install(undo: &Undo) -> io::Result<()> {
    let file = earlier_file(undo)?;
    // In a separate unit, dpkg outlasts the agent and its time limit.
    let unit = [
        "systemd-run",
        "--quiet",
        "--wait",
        "--collect",
        "--setenv=DEBIAN_FRONTEND=noninteractive",
    ];
    Writer::Agent
        .output(
            INSTALL_SECONDS,
            &[&unit[..], &["dpkg", "--force-confold", "--install", &file]].concat(),
        )
        .map(drop)
}
