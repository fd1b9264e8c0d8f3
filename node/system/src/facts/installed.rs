//! The packages of dpkg or rpm. All calls here block.

use crate::{access::Writer, checksum::sha256};
use data_encoding::HEXLOWER;
use std::{fs, path::Path};

pub const PACKAGES: &str = "/var/lib/dpkg/status";
pub const LISTS: &str = "/var/lib/dpkg/info";
const APT_HOOKS: &str = "/etc/apt/apt.conf.d/80hearten";
const DNF_PLUGIN: &str = "/usr/share/hearten/hearten_holds.py";
const ASK_SECONDS: u32 = 20;

/// Only then can an automatic update leave out a package that is not held.
pub fn has_apt() -> bool {
    fs::metadata(PACKAGES).is_ok_and(|file| file.len() > 0)
}

pub fn has_hooks() -> bool {
    // dnf 5 loads no plugin of dnf 4.
    let is_dnf_5 = fs::canonicalize("/usr/bin/dnf").is_ok_and(|it| it.ends_with("dnf5"));
    if has_apt() {
        Path::new(APT_HOOKS).exists()
    } else {
        Path::new(DNF_PLUGIN).exists() && !is_dnf_5
    }
}

/// Whether the file is as a package of dpkg or rpm has installed it.
pub fn is_as_shipped(path: &str) -> bool {
    if !Path::new(LISTS).exists() {
        return is_as_rpm_has_shipped(path);
    }
    let dpkg = |verb: &str, what: &str| {
        let output = Writer::Agent.output(ASK_SECONDS, &["dpkg", verb, what]);
        output.inspect_err(|error| tracing::debug!(%error, "a file has no known package")).ok()
    };
    let owner = dpkg("--search", path).unwrap_or_default();
    let changed = owner.split_once(": ").and_then(|(package, _)| dpkg("--verify", package));
    changed.is_some_and(|all| !all.lines().any(|line| line.ends_with(path)))
}

/// The pages of web servers are often links into another package.
fn is_as_rpm_has_shipped(path: &str) -> bool {
    let Ok(real) = fs::canonicalize(path) else { return false };
    let format = "--queryformat=[%{FILEDIGESTS}\n]";
    let query = ["rpm", "--query", format, "--file", &real.to_string_lossy()];
    let digests = Writer::Agent.output(ASK_SECONDS, &query).unwrap_or_default();
    let own = fs::File::open(&real).and_then(sha256).map(|(it, _)| HEXLOWER.encode(&it));
    own.is_ok_and(|own| digests.lines().any(|it| it == own))
}
