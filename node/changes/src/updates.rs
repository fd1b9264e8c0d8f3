//! The updates that apt or dnf would install, and those that they must leave out. All calls here block.

use node_disk::{durable_file::write_durably, file_names::read_with_names};
use node_system::{
    access::Writer,
    facts::{installed::has_apt, package_managers::PackageManager},
    inventory::is_installed,
};
use protocol::types::shared_change::{Packages, is_plain_package};
use std::{fs, io, os::unix::fs::PermissionsExt, path::Path};

pub use crate::loaded_code::{has_at_least, unloaded};

/// Only unattended-upgrades reads its key. `hearten.service` removes it when the agent ends.
const EXCLUSIONS: &str = "/etc/apt/apt.conf.d/81hearten-holds";

const ASK_SECONDS: u32 = 120;

fn ask(words: &[&str]) -> io::Result<String> {
    Writer::Agent.output(ASK_SECONDS, words)
}

fn pairs<'a>(all: impl Iterator<Item = (&'a str, &'a str)>) -> Packages {
    all.map(|(name, version)| (name.to_owned(), version.to_owned())).collect()
}

/// The newer versions of installed packages.
pub fn pending() -> io::Result<Packages> {
    if has_apt() {
        Ok(upgrades_in(&ask(&["apt-get", "--simulate", "dist-upgrade"])?))
    } else if PackageManager::of_this_host().is_some() && is_installed("dnf") {
        let all = ask(&[
            "dnf",
            "--quiet",
            "repoquery",
            "--upgrades",
            "--latest-limit=1",
            "--queryformat=%{name} %{evr}\n",
        ])?;
        Ok(pairs(all.lines().filter_map(|it| it.split_once(' '))))
    } else {
        Ok(Packages::new())
    }
}

fn upgrades_in(plan: &str) -> Packages {
    pairs(plan.lines().filter_map(|line| {
        let ["Inst", name, _, new, ..] = Vec::from_iter(line.split(' '))[..] else { return None };
        Some((name.split(':').next()?, new.strip_prefix('(')?))
    }))
}

/// The name and the version in a `.deb`.
pub fn in_file(path: &str) -> io::Result<Packages> {
    let shown = ask(&["dpkg-deb", "--show", "--", path])?;
    Ok(pairs(shown.trim().split_once('\t').into_iter()))
}

/// Makes unattended-upgrades leave out exactly the `held` versions, and each version of the `further` packages.
/// It only knows names, so call this again for new lists.
pub fn exclude(held: &[(String, String)], further: &[String]) -> io::Result<()> {
    let is_candidate = |(name, version): &&(String, String)| {
        // It fails for a package that this host doesn't know.
        let shown = || ask(&["apt-cache", "show", "--no-all-versions", name]).unwrap_or_default();
        has_apt()
            && is_plain_package(name, version)
            && shown().lines().any(|it| it.strip_prefix("Version: ") == Some(version))
    };
    let further = further.iter().filter(|it| is_plain_package(it, "0"));
    let lines = String::from_iter(
        held.iter().filter(is_candidate).map(|it| &it.0).chain(further).map(|name| {
            format!(
                "Unattended-Upgrade::Package-Blacklist:: \"{}(:.*)?$\";\n",
                name.replace('.', "[.]").replace('+', "[+]")
            )
        }),
    );
    let (path, text) = (
        Path::new(EXCLUSIONS),
        format!("// Hearten writes and removes this file: see `hearten hold list`.\n{lines}"),
    );
    if lines.is_empty() {
        return if path.exists() { fs::remove_file(path) } else { Ok(()) };
    }
    write_durably(path, text.as_bytes(), 0o644)?;
    // apt complains to each user who can't read it.
    fs::set_permissions(path, fs::Permissions::from_mode(0o644))
}

/// The folders in /proc of the processes that have started this one, with their names. The nearest comes first.
pub fn callers() -> impl Iterator<Item = (String, String)> {
    fn field(pid: &str, key: &str) -> Option<String> {
        let status = read_with_names(format!("/proc/{pid}/status")).ok()?;
        Some(status.lines().find_map(|it| it.strip_prefix(key))?.trim().to_owned())
    }
    let pids = std::iter::successors(field("self", "PPid:"), |pid| field(pid, "PPid:"));
    pids.filter_map(|pid| Some((format!("/proc/{pid}"), field(&pid, "Name:")?)))
}

/// The folder in /proc of the unattended-upgrades that has started this process.
pub fn calling_updater() -> Option<String> {
    callers().filter(|(_, name)| name == "unattended-upgr").last().map(|(folder, _)| folder)
}

#[cfg(test)]
mod tests {
    #[test]
    fn plan_of_apt_gives_the_upgrades_but_no_new_packages() {
        let plan = "Inst libc6:i386 [2.36-9] (2.36-9+deb12u4 Debian:12.5/stable [i386]) []\n\
            Inst extra (1 localhost [all])\nConf shop (1:3 localhost [all])\n";
        assert_eq!(
            super::upgrades_in(plan),
            [("libc6".to_owned(), "2.36-9+deb12u4".to_owned())].into()
        );
    }
}
