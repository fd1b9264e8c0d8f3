//! Records a checkout by its commit, and a folder of dependencies by their versions, instead of thousands of files.

use crate::git::Git;
use node_system::{
    access::{self, Writer},
    services::configuration::changed_at,
};
use protocol_changes::Kind;
use serde::Deserialize;
use std::{
    collections::BTreeSet,
    fs,
    io::{self, BufReader, Read},
    path::Path,
    time::SystemTime,
};

const DEPENDENCIES_MAX: usize = 5_000;
const LINE_CHARACTERS_MAX: usize = 120;
const PACKAGE_BYTES_MAX: u64 = 64 << 10;
const LIST_BYTES_MAX: u64 = 8 << 20;

/// npm and Composer write these at each installation.
const OF_NPM: &str = ".package-lock.json";
const OF_COMPOSER: &str = "composer/installed.json";

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Manifest {
    name: String,
    version: String,
    packages: Vec<Self>,
}

/// Their tools prescribe these names.
pub(super) fn kind_of(folder: &Path) -> Option<Kind> {
    match folder.file_name()?.to_str()? {
        // The checkout of etckeeper only follows the files.
        ".git" if !folder.starts_with("/etc") => Some(Kind::Commit),
        "node_modules" | "site-packages" | "vendor" => Some(Kind::Dependencies),
        _ => None,
    }
}

/// Whether it is a folder, or the file `.git` that stands for one in a worktree. This call blocks.
pub(super) fn is_folder(path: &Path, file: &fs::Metadata) -> bool {
    file.is_dir()
        || (file.is_file() && kind_of(path) == Some(Kind::Commit) && Git::of(path).is_worktree())
}

/// The folder of this kind that has the path.
pub(super) fn around(path: &str) -> Option<&str> {
    Path::new(path).ancestors().skip(1).find(|it| kind_of(it).is_some())?.to_str()
}

/// When its content may last have changed. This call blocks.
pub(super) fn last_change(folder: &Path) -> Option<SystemTime> {
    let signs = if kind_of(folder)? == Kind::Commit {
        Git::of(folder).head_files()
    } else {
        ["", OF_NPM, OF_COMPOSER].map(|name| folder.join(name)).into()
    };
    signs.iter().filter_map(|path| Some(changed_at(&path.symlink_metadata().ok()?))).max()
}

fn manifest(path: &Path, bytes_max: u64) -> Manifest {
    let read = |file: fs::File| serde_json::from_reader(BufReader::new(file.take(bytes_max))).ok();
    access::open(path).ok().and_then(read).unwrap_or_default()
}

fn names_in(folder: &Path) -> impl Iterator<Item = String> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten().take(DEPENDENCIES_MAX);
    entries
        .filter_map(|it| it.file_name().into_string().ok())
        .filter(|it| !it.starts_with(['.', '_']))
}

/// A line with the name and the version of each. This call blocks.
pub(super) fn dependencies(folder: &Path) -> io::Result<String> {
    let of_entry =
        |name: String| match name.strip_suffix(".dist-info").and_then(|it| it.rsplit_once('-')) {
            Some((name, version)) => format!("{name} {version}"),
            None => format!(
                "{name} {}",
                manifest(&folder.join(&name).join("package.json"), PACKAGE_BYTES_MAX).version
            ),
        };
    let in_scope = |name: String| {
        if name.starts_with('@') {
            names_in(&folder.join(&name)).map(|inner| format!("{name}/{inner}")).collect()
        } else {
            vec![name]
        }
    };
    Writer::above(&folder.join(OF_NPM)).run(|| {
        let installed = manifest(&folder.join(OF_COMPOSER), LIST_BYTES_MAX).packages.into_iter();
        let installed = installed.map(|it| format!("{} {}", it.name, it.version));
        let all = names_in(folder).flat_map(in_scope).map(of_entry).chain(installed);
        let lines = BTreeSet::from_iter(
            all.take(DEPENDENCIES_MAX)
                .map(|it| String::from_iter(it.chars().take(LINE_CHARACTERS_MAX))),
        );
        Ok(lines.iter().map(|line| format!("{}\n", line.trim_end())).collect())
    })
}
