//! The crontabs of this host, and which of them cron reads.

use node_disk::file_names::matching;
use rustix::fs::Access;
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

const CRONTABS: [&str; 4] =
    ["/etc/crontab", "/etc/cron.d/*", "/var/spool/cron/*", "/var/spool/cron/crontabs/*"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cron {
    Debian,
    Cronie,
}

struct CrontabFile<'a> {
    path: &'a Path,
    mode: u32,
    owner: u32,
    has_last_line_end: bool,
}

/// Also those that cron skips.
pub fn all() -> impl Iterator<Item = PathBuf> {
    CRONTABS.into_iter().flat_map(matching).filter(|it| it.is_file())
}

pub fn read_by_cron() -> impl Iterator<Item = PathBuf> {
    all().filter(|it| why_cron_skips(it).is_none())
}

fn why_cron_skips(path: &Path) -> Option<&'static str> {
    let is_debian = Path::new("/usr/sbin/cron").exists() && !Path::new("/usr/sbin/crond").exists();
    let found = path.metadata().ok()?;
    let has_last_line_end = fs::read(path).ok().is_none_or(|text| {
        let last = text.rsplit(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii();
        last.is_empty() || last.starts_with(b"#")
    });
    let file = CrontabFile { path, mode: found.mode(), owner: found.uid(), has_last_line_end };
    file.why_skipped(if is_debian { Cron::Debian } else { Cron::Cronie })
}

impl CrontabFile<'_> {
    /// The rules are those of Debian's cron(8), and of `database.c` in cronie.
    fn why_skipped(&self, cron: Cron) -> Option<&'static str> {
        let (folder, name) = (self.path.parent()?, self.path.file_name()?.to_string_lossy());
        let is_of_system = self.path == "/etc/crontab" || folder == "/etc/cron.d";
        if !is_of_system && !folder.starts_with("/var/spool/cron") {
            return None;
        }
        let is_copy = name.starts_with(['.', '#'])
            || name.ends_with('~')
            || name.contains(".dpkg-")
            || name.contains(".rpm");
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
        let (forbidden_modes, is_debian) = match cron {
            Cron::Debian => (if is_of_system { 0o022 } else { 0o177 }, true),
            Cron::Cronie => (0o133, false),
        };
        if is_copy || (is_debian && is_of_system && !is_plain) {
            Some("cron skips a file with such a name")
        } else if is_debian && folder == "/var/spool/cron" {
            Some("cron doesn't read this folder")
        } else if self.mode & forbidden_modes != 0 || (is_of_system && self.owner != 0) {
            Some("cron skips a file with this mode or owner")
        } else if is_debian && !self.has_last_line_end {
            Some("cron skips a file whose last line has no line end")
        } else {
            None
        }
    }
}

/// Why `hearten watch --cron` must not edit this file.
pub fn why_left_alone(path: &Path) -> Option<&'static str> {
    // Without the program, the host has no such packages.
    let knows = |program: &str, option: &str| {
        let mut query = Command::new(program);
        query.arg(option).arg(path).stdout(Stdio::null()).stderr(Stdio::null());
        query.status().is_ok_and(|it| it.success())
    };
    // An update would ask about an edited file. But /etc/crontab is meant for the jobs of admins.
    let is_packaged =
        || path != "/etc/crontab" && (knows("dpkg-query", "-S") || knows("rpm", "-qf"));
    if let Some(why) = why_cron_skips(path) {
        Some(why)
    } else if path.is_symlink() || path.metadata().is_ok_and(|it| it.nlink() > 1) {
        Some("its file is a link, so another tool may manage it: use `hearten import cron`")
    } else if rustix::fs::access(path, Access::WRITE_OK).is_err() {
        Some("its file can't be written")
    } else {
        is_packaged().then_some("its file belongs to a package")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cron_skips_its_own_kinds_of_files() {
        for (path, mode, owner, has_last_line_end, expected) in [
            ("/etc/cron.d/shop_2-a", 0o644, 0, true, [false, false]),
            ("/etc/cron.d/shop.disabled", 0o644, 0, true, [true, false]),
            ("/etc/cron.d/shop.rpmsave", 0o644, 0, true, [true, true]),
            ("/etc/cron.d/shop", 0o755, 0, true, [false, true]),
            ("/etc/cron.d/shop", 0o664, 0, true, [true, true]),
            ("/etc/cron.d/shop", 0o644, 1000, true, [true, true]),
            ("/etc/crontab", 0o644, 0, false, [true, false]),
            ("/var/spool/cron/crontabs/anna.b", 0o600, 1000, true, [false, false]),
            ("/var/spool/cron/anna", 0o600, 1000, true, [true, false]),
            ("/srv/shop.cron", 0o664, 1000, true, [false, false]),
        ] {
            let file = CrontabFile { path: Path::new(path), mode, owner, has_last_line_end };
            let skips = [Cron::Debian, Cron::Cronie].map(|it| file.why_skipped(it).is_some());
            assert_eq!(skips, expected, "{path} {mode:o}");
        }
    }
}
