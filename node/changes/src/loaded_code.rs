//! Says whether the services run the code that an update has installed. All calls here block.

use crate::{packages, scan::time_of, store::Store};
use node_system::{
    access::Writer,
    facts::installed::has_apt,
    services::{configuration::changed_at, listeners::oldest_members, members},
};
use protocol::{
    record::updates::Unloaded,
    types::shared_change::{Packages, is_plain_package},
};
use protocol_changes::Services;
use std::{collections::BTreeSet, fs, path::Path};

const ASK_SECONDS: u32 = 30;

/// `None` also for a package that is not installed.
fn ask(words: &[&str]) -> Option<String> {
    Writer::Agent
        .output(ASK_SECONDS, words)
        .inspect_err(|error| tracing::debug!(%error, "a package is not known"))
        .ok()
}

/// A package may know /usr/lib as /lib, and a new version of a library has another end.
fn key_of(path: &str) -> &str {
    let path = path.trim_start_matches("/usr");
    path.split_once(".so").map_or(path, |(start, _)| start)
}

pub fn unloaded(store: &Store, installed: &Packages) -> Unloaded {
    let (services, proc): (Services, _) = (store.services(), Path::new("/proc"));
    let running = Vec::from_iter(
        services.iter().filter(|(_, it)| !it.is_container && it.cgroup.len() > 1).map(
            |(name, service)| {
                let maps = String::from_iter(
                    oldest_members(proc, &service.cgroup)
                        .into_iter()
                        .map(|it| members::text(proc, it, "maps")),
                );
                let replaced = maps
                    .lines()
                    .filter_map(|it| it.strip_suffix(" (deleted)")?.get(it.find('/')?..));
                (name, service, BTreeSet::from_iter(replaced.map(|it| key_of(it).to_owned())))
            },
        ),
    );
    let mut all = Unloaded::new();
    for package in installed.keys() {
        let of_rpm = || {
            Vec::from_iter(
                ask(&["rpm", "--query", "--list", "--", package])
                    .unwrap_or_default()
                    .lines()
                    .map(str::to_owned),
            )
        };
        let files = if has_apt() { packages::files_of(package) } else { of_rpm() };
        let written = files
            .iter()
            .filter(|it| !it.starts_with("/etc/"))
            .filter_map(|it| fs::symlink_metadata(it).ok());
        let installed_at =
            written.filter(fs::Metadata::is_file).map(|it| time_of(changed_at(&it))).min();
        for (name, service, replaced) in &running {
            // A script is not mapped.
            let is_older =
                service.loads().last().copied() < installed_at && packages::is_of(package, service);
            if is_older || files.iter().any(|it| replaced.contains(key_of(it))) {
                all.insert((package.clone(), (*name).clone()));
            }
        }
    }
    all
}

/// Whether this version or a newer one is installed.
pub fn has_at_least(name: &str, version: &str) -> bool {
    if has_apt() {
        let shown = ask(&[
            "dpkg-query",
            "--show",
            "--showformat=${db:Status-Status} ${Version}\n",
            "--",
            name,
        ])
        .unwrap_or_default();
        let mut own = shown.lines().filter_map(|it| it.strip_prefix("installed "));
        return own
            .any(|it| ask(&["dpkg", "--compare-versions", "--", it, "ge", version]).is_some());
    }
    let shown = ask(&["rpm", "--query", "--queryformat=%{EVR}\n", "--", name]).unwrap_or_default();
    shown.lines().filter(|own| is_plain_package(name, own) && is_plain_package(name, version)).any(
        |own| {
            let order = ask(&[
                "rpm",
                "--eval",
                &format!("%{{lua:print(rpm.vercmp('{own}', '{version}'))}}"),
            ]);
            order.is_some_and(|it| ["0", "1"].contains(&it.trim()))
        },
    )
}
