//! Finds the files of a configuration that have changed since a server loaded it.
//!
//! It compares the time of the inode, because `mv` and `cp -p` keep that of the content.

use crate::{HostResult, words::words};
use node_disk::file_names::{matching, text_of};
use protocol::text::of_raw_bytes;
use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

const PATHS_MAX: usize = 50_000;
const TEXT_BYTES_MAX: u64 = 1 << 20;

/// The files of editors and package managers, and maps that a server reads without a reload.
const NEVER_LOADED: [&str; 9] = [
    ".swp",
    ".swo",
    ".dpkg-dist",
    ".rpmnew",
    ".rpmsave",
    ".pacnew",
    ".pacsave",
    ".db",
    ".htpasswd",
];

const INCLUDES: [&str; 4] = ["include", "includeoptional", "include_dir", "import"];

/// The changed files and links, and the folders in which one was added or removed. This call blocks.
pub fn changed(patterns: &[String], since: SystemTime) -> HostResult<Vec<(PathBuf, fs::Metadata)>> {
    let mut open: Vec<PathBuf> = patterns.iter().flat_map(|pattern| matching(pattern)).collect();
    let (mut visited, mut found) = (BTreeSet::new(), Vec::new());
    let is_new = |file: &fs::Metadata| changed_at(file) > since;
    while let Some(path) = open.pop() {
        let (Ok(link), Ok(file)) = (path.symlink_metadata(), path.metadata()) else { continue };
        let failed = |error| crate::facts::places::why(&path, &error);
        // RHEL links the logs and the state of Apache into its configuration.
        let real = path.canonicalize().map_err(failed)?;
        let is_data = link.is_symlink()
            && file.is_dir()
            && ["/run", "/var/log", "/var/lib"].iter().any(|top| real.starts_with(top));
        if is_data || NEVER_LOADED.iter().any(|end| path.to_string_lossy().ends_with(end)) {
            continue;
        }
        if file.is_file() && link.is_symlink() && is_new(&link) {
            found.push((path.clone(), link));
        }
        if visited.len() == PATHS_MAX {
            return Err(format!("its configuration has more than {PATHS_MAX} files").into());
        }
        if !visited.insert(real.clone()) {
            continue;
        } else if is_new(&file) && (file.is_file() || file.is_dir()) {
            found.push((real, file.clone()));
        }
        if file.is_dir() {
            open.extend(fs::read_dir(&path).map_err(failed)?.flatten().map(|entry| entry.path()));
        } else if file.is_file() && (1..=TEXT_BYTES_MAX).contains(&file.len()) {
            let bytes = fs::read(&path).map_err(failed)?;
            let parent = glob::Pattern::escape(&text_of(path.parent().unwrap_or(Path::new("/"))));
            for name in included(&of_raw_bytes(&bytes)) {
                open.extend(matching(&text_of(Path::new(&parent).join(name))));
            }
        }
    }
    Ok(found)
}

pub fn changed_at(file: &fs::Metadata) -> SystemTime {
    let seconds = file.ctime().try_into().unwrap_or(0);
    SystemTime::UNIX_EPOCH + Duration::new(seconds, file.ctime_nsec().try_into().unwrap_or(0))
}

fn included(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().filter_map(|line| line.split('#').next());
    lines.flat_map(|line| line.split([';', '{', '}'])).filter_map(|directive| {
        let is_gap = |c: char| c.is_whitespace() || c == '=';
        let (key, rest) = directive.trim_start().split_once(is_gap)?;
        let name = words(rest.trim_start_matches(is_gap)).into_iter().next();
        name.filter(|_| INCLUDES.iter().any(|known| key.eq_ignore_ascii_case(known)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn edits_are_found_however_they_are_made() {
        for (edit, expected) in [
            ("cat etc/main >/dev/null; echo a >etc/.main.swp; echo a >app/other", None),
            ("echo a >>etc/main", Some("etc/main")),
            ("cp -p app/other etc/main", Some("etc/main")),
            ("echo a >app/linked", Some("app/linked")),
            ("echo a >app/a.conf", Some("app/a.conf")),
            ("ln -s ../../app/other etc/sites/new", Some("etc/sites/new")),
            ("echo a >'app/my site'", Some("app/my site")),
            ("rm etc/sites/linked", Some("etc/sites")),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let root = folder.path().canonicalize().unwrap();
            let script = format!(
                "mkdir -p etc/sites app; touch app/linked app/other app/a.conf 'app/my site' etc/.main.swp
                ln -s ../../app/linked etc/sites; ln -s .. etc/sites/circle
                echo \"http {{ include $PWD/app/*.conf; }} # include $PWD/app/other;\" >etc/main
                echo \"Include '$PWD/app/my site'\" >>etc/main
                touch loaded later; until [ later -nt loaded ]; do touch later; done; {edit}"
            );
            assert!(
                Command::new("sh")
                    .args(["-ec", &script])
                    .current_dir(&root)
                    .status()
                    .unwrap()
                    .success()
            );
            let loaded = root.join("loaded").metadata().unwrap().modified().unwrap();
            let found = changed(&[root.join("etc").display().to_string()], loaded);
            let first = found.unwrap().into_iter().min_by_key(|(_, file)| file.is_dir());
            assert_eq!(first.map(|it| it.0), expected.map(|path| root.join(path)), "{edit}");
        }
    }
}
