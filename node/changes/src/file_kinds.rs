//! Guesses what a file is from its name or its form, where the kernel can't tell.

use node_system::{access, services::open_logs::is_log_path};
use protocol_changes::has_replaced_password;
use std::{
    fs::Metadata,
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::Path,
};

pub(super) const COPY_BYTES_MAX: u64 = 2 << 20;

/// A file that is no text shows that within its start.
const START_BYTES: u64 = 512;

/// A larger file of a release is not searched for passwords.
pub(super) const SETTING_BYTES_MAX: u64 = 64 << 10;

/// Programs write these all the time, or they are large and belong to packages.
const SKIPPED: [&str; 9] = [
    "/etc/ssl/certs",
    "/etc/fonts",
    "/etc/alternatives",
    "/etc/selinux",
    "/etc/lvm",
    "/etc/pve",
    "/etc/mtab",
    "/etc/adjtime",
    "/etc/ld.so.cache",
];
const SKIPPED_NAMES: [&str; 3] = ["__pycache__", ".pwd.lock", ".updated"];
const LEFT_BY_TOOLS: [&str; 12] = [
    "~",
    "-",
    ".swp",
    ".swo",
    ".dpkg-new",
    ".dpkg-old",
    ".dpkg-dist",
    ".dpkg-tmp",
    ".rpmnew",
    ".rpmsave",
    ".pacnew",
    ".pacsave",
];

/// Only such files of an application are searched for its passwords and its backends. No undo depends on them.
const SETTINGS: [&str; 15] = [
    ".conf",
    ".cnf",
    ".cfg",
    ".ini",
    ".yml",
    ".yaml",
    ".toml",
    ".env",
    ".properties",
    "Caddyfile",
    "config.json",
    "settings.json",
    "package.json",
    ".htaccess",
    ".service",
];

const KEY_FILES: [&str; 8] =
    [".key", "_key", ".p12", ".pfx", ".jks", ".keytab", "shadow", "opasswd"];

const VOLATILE: [&str; 7] = ["/proc", "/sys", "/dev", "/run", "/tmp", "/var/run", "/var/tmp"];

pub(super) fn is_setting(path: &str) -> bool {
    SETTINGS.iter().any(|end| path.ends_with(end))
}

pub(super) fn is_left_out(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    SKIPPED.contains(&path)
        || SKIPPED_NAMES.contains(&name)
        || LEFT_BY_TOOLS.iter().any(|end| name.ends_with(end))
        || (name == ".git" && path.starts_with("/etc/"))
}

/// Whether it is a text that the record could copy, and no log. This call blocks.
pub(super) fn is_text(path: &Path, file: &Metadata) -> bool {
    let start = || {
        let mut bytes = Vec::new();
        access::open_inode(path, file.ino())?.take(START_BYTES).read_to_end(&mut bytes)?;
        Ok::<_, io::Error>(bytes)
    };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    file.is_file()
        && file.len() <= COPY_BYTES_MAX
        && name.split('.').skip(1).all(|it| it != "log")
        && start().is_ok_and(|bytes| !bytes.contains(&0))
}

pub(super) fn is_packaged(path: &str) -> bool {
    ["/usr/", "/bin/", "/sbin/", "/lib/"].iter().any(|start| path.starts_with(start))
        && !path.starts_with("/usr/local/")
}

pub(super) fn is_key_file(path: &str) -> bool {
    KEY_FILES.iter().any(|end| path.ends_with(end)) || path.contains("/private/")
}

/// The tools of the system keep their own earlier version, and a whole one could lock people out.
pub(super) fn has_hashes_of_logins(path: &str) -> bool {
    path.ends_with("shadow") || path.ends_with("opasswd")
}

pub(super) fn has_key(bytes: &[u8]) -> bool {
    ["PRIVATE KEY-----", "PrivateKey =", "PrivateKey=", "AGE-SECRET-KEY-", "OpenVPN Static key"]
        .iter()
        .any(|sign| memchr::memmem::find(bytes, sign.as_bytes()).is_some())
}

/// Whether the earlier text of this file has a key or a password that the later one lacks.
pub(super) fn has_other_secret(name: &str, [before, after]: [&str; 2]) -> bool {
    before != after
        && (is_key_file(name)
            || has_key(before.as_bytes())
            || has_replaced_password(name, [before, after]))
}

pub(super) fn is_volatile(path: &Path) -> bool {
    !path.is_absolute() || VOLATILE.iter().any(|top| path.starts_with(top))
}

pub(super) fn is_error_log(path: &str) -> bool {
    is_log_path(path)
        && !path.contains("access")
        && !path.contains("/journal/")
        && !path.ends_with(')')
}
