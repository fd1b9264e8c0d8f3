//! The files from which dpkg can install a version again. They come from the cache of apt, or from its archives.
//!
//! Each is kept in the folder `packages` of the data directory. All calls here block.

use crate::{
    packages,
    store::{Store, disk_of},
};
use data_encoding::HEXLOWER;
use node_disk::file_names::matching;
use node_system::access::{self, Writer};
use protocol_changes::{KeptPackage, PackageDisk, Services};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder},
    io::{self, BufRead, BufReader, Read, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, chown},
    path::{Path, PathBuf},
};

const CACHE: &str = "/var/cache/apt/archives";
const ASK_SECONDS: u32 = 20;

/// A message waits for the first kind of download, and no one for the second.
const URGENT_SECONDS: u32 = 30;
const PATIENT_SECONDS: u32 = 600;

/// An installed package.
#[derive(Debug)]
struct Installed {
    name: String,
    version: String,
    source: String,
    needs: String,
}

impl Installed {
    /// Without names, it lists all.
    fn list(names: &[&str]) -> io::Result<Vec<Self>> {
        let format = "--showformat=${db:Status-Status}\t${Package}\t${Version}\t${source:Package}\t${Pre-Depends}, ${Depends}\n";
        let words = [&["dpkg-query", "--show", format, "--"], names].concat();
        Ok(Writer::Agent.output(ASK_SECONDS, &words)?.lines().filter_map(Self::parse).collect())
    }

    fn parse(line: &str) -> Option<Self> {
        let fields = Vec::from_iter(line.split('\t').map(str::to_owned));
        let [status, name, version, source, needs] = <[String; 5]>::try_from(fields).ok()?;
        (!["not-installed", "config-files"].contains(&status.as_str())).then_some(Self {
            name,
            version,
            source,
            needs,
        })
    }

    fn belongs_with(&self, other: &Self) -> bool {
        let needs = |a: &Self, b: &Self| {
            a.needs.split([',', '|']).any(|it| it.trim() == format!("{} (= {})", b.name, b.version))
        };
        self.source == other.source || needs(self, other) || needs(other, self)
    }
}

/// The name and the version of the package with this program. `None` for one that was replaced. This call blocks.
pub(super) fn package_of(program: &str) -> Option<String> {
    // A package may list `/bin`, which is a link to `/usr/bin`.
    let mut paths = [Some(program), program.strip_prefix("/usr")].into_iter().flatten();
    let owner =
        paths.find_map(|it| Writer::Agent.output(ASK_SECONDS, &["dpkg", "--search", it]).ok())?;
    let found = Installed::list(&[owner.split_once(": ")?.0]).ok()?.pop()?;
    Some(format!("{} {}", found.name, found.version))
}

pub(super) fn belong_together(names: [&str; 2]) -> bool {
    let all = Installed::list(&names)
        .inspect_err(|error| tracing::debug!(%error, "no source of a package"))
        .unwrap_or_default();
    let find = |name: &str| all.iter().find(|it| it.name == name);
    find(names[0]).zip(find(names[1])).is_some_and(|(a, b)| a.belongs_with(b))
}

/// The beginning of the name of its file, as apt writes it.
fn stem(name: &str, version: &str) -> String {
    format!("{name}_{}_", version.replace(':', "%3a"))
}

fn file_in(folder: &Path, name: &str, version: &str) -> Option<PathBuf> {
    let start = glob::Pattern::escape(&folder.join(stem(name, version)).to_string_lossy());
    let [file] =
        <[PathBuf; 1]>::try_from(Vec::from_iter(matching(&format!("{start}*.deb")))).ok()?;
    Some(file)
}

/// The path of a file that only root can change. It is downloaded if need be.
pub(super) fn file_of(store: &Store, name: &str, version: &str) -> io::Result<String> {
    let folder = store.folder_of_packages();
    let path = match file_in(&folder, name, version).or_else(|| cached(name, version)) {
        Some(path) => path,
        None => download(&folder, (name, version), URGENT_SECONDS)
            .map_err(|why| io::Error::other(format!("{name} {version} is not at hand: {why}")))?,
    };
    Ok(path.to_string_lossy().into_owned())
}

fn cached(name: &str, version: &str) -> Option<PathBuf> {
    file_in(Path::new(CACHE), name, version).filter(|it| Writer::is_trusted(it))
}

fn kept_in(folder: &Path) -> Vec<KeptPackage> {
    let one = |entry: fs::DirEntry| {
        let (file, name) = (entry.metadata().ok()?, entry.file_name().into_string().ok()?);
        let [name, version, _] =
            <[&str; 3]>::try_from(Vec::from_iter(name.strip_suffix(".deb")?.split('_'))).ok()?;
        let age = file.modified().ok()?.elapsed().unwrap_or_default();
        Some(KeptPackage {
            name: name.to_owned(),
            version: version.replace("%3a", ":"),
            bytes: file.len(),
            age,
        })
    };
    fs::read_dir(folder).into_iter().flatten().flatten().filter_map(one).collect()
}

/// Deletes the files that the disk can't spare. Returns how many are left, and whether the disk has room for any.
pub(super) fn give_way(folder: &Path) -> io::Result<(usize, bool)> {
    let (kept, disk) = (kept_in(folder), disk_of(folder)?);
    let surplus = disk.surplus(&kept);
    for one in &surplus {
        tracing::info!(one.name, one.version, "the disk needs the space of a kept package");
        file_in(folder, &one.name, &one.version).map_or(Ok(()), fs::remove_file)?;
    }
    Ok((kept.len() - surplus.len(), disk.has_room(&[], 0)))
}

fn make_room(folder: &Path, bytes: u64) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    match disk_of(folder)?.has_room(&kept_in(folder), bytes) {
        true => Ok(()),
        false => Err(io::Error::other(format!("{} has no room for it", folder.display()))),
    }
}

/// Copies at most `bytes`, and keeps them only if they have this hash.
fn add(folder: &Path, source: &Path, bytes: u64, hash: Option<&str>) -> io::Result<PathBuf> {
    let (mut copy, mut hasher) =
        (tempfile::Builder::new().prefix(".new").tempfile_in(folder)?, Sha256::new());
    let mut input = BufReader::new(access::open(source)?.take(bytes));
    while let piece @ [_, ..] = input.fill_buf()? {
        hasher.update(piece);
        copy.write_all(piece)?;
        let length = piece.len();
        input.consume(length);
    }
    if hash.is_some_and(|it| it != HEXLOWER.encode(&hasher.finalize())) {
        return Err(io::Error::other("it differs from the index of apt"));
    }
    let path = folder.join(source.file_name().ok_or(io::ErrorKind::InvalidInput)?);
    copy.as_file().sync_all()?;
    copy.persist(&path).map(|_| path).map_err(|it| it.error)
}

/// apt downloads as the user `_apt`, so the file is compared with the signed index afterward.
fn download(folder: &Path, (name, version): (&str, &str), seconds: u32) -> io::Result<PathBuf> {
    let wanted = format!("{name}={version}");
    let index = Writer::Agent.output(ASK_SECONDS, &["apt-cache", "show", "--", &wanted])?;
    let field = |key: &str| index.lines().find_map(|it| it.strip_prefix(key));
    let (bytes, hash) = field("Size: ")
        .and_then(|it| it.parse().ok())
        .zip(field("SHA256: "))
        .ok_or_else(|| io::Error::other("no archive has it"))?;
    make_room(folder, bytes)?;
    let work = tempfile::Builder::new().prefix("hearten-package").tempdir_in("/var/tmp")?;
    if !disk_of(work.path())?.has_room(&[], bytes) {
        return Err(io::Error::other("/var/tmp has no room for it"));
    }
    if let Ok(of_apt) = Path::new(CACHE).join("partial").metadata() {
        chown(work.path(), Some(of_apt.uid()), None)?;
    }
    let place = format!("--chdir={}", work.path().display());
    Writer::Agent
        .output(seconds, &["env", &place, "apt-get", "--quiet", "download", "--", &wanted])?;
    let file = file_in(work.path(), name, version).ok_or(io::ErrorKind::NotFound)?;
    add(folder, &file, bytes, Some(hash))
}

/// The packages that an undo could install again, with their versions.
fn wanted_for(services: &Services) -> io::Result<BTreeMap<String, String>> {
    let all = Installed::list(&[])?;
    let (mut own, mut of_data) = (Vec::new(), Vec::new());
    for one in &all {
        let files = packages::files_of(&one.name);
        for service in services.values().filter(|it| packages::has_part_of(&files, it)) {
            if service.refuses_older_program() { &mut of_data } else { &mut own }.push(one);
        }
    }
    let is_with = |list: &[&Installed], it: &Installed| list.iter().any(|one| one.belongs_with(it));
    let wanted = all.iter().filter(|it| is_with(&own, it) && !is_with(&of_data, it));
    Ok(wanted.map(|it| (it.name.clone(), it.version.clone())).collect())
}

/// Returns why a package could not be kept, for each service that has one.
pub(super) fn update(folder: &Path, services: &Services) -> io::Result<BTreeMap<String, String>> {
    let wanted = wanted_for(services)?;
    let kept = kept_in(folder);
    for one in PackageDisk::outdated(&kept, &wanted) {
        file_in(folder, &one.name, &one.version).map_or(Ok(()), fs::remove_file)?;
    }
    let mut missing = BTreeMap::<String, Vec<&String>>::new();
    for (name, version) in wanted.iter().filter(|(name, it)| file_in(folder, name, it).is_none()) {
        let copy = |file: PathBuf| {
            let bytes = file.metadata()?.len();
            make_room(folder, bytes).and_then(|()| add(folder, &file, bytes, None))
        };
        let added = cached(name, version)
            .map_or_else(|| download(folder, (name, version), PATIENT_SECONDS), copy);
        if let Err(error) = added {
            missing.entry(error.to_string()).or_default().push(name);
        }
    }
    let mut unkept = BTreeMap::new();
    for (why, names) in missing {
        tracing::info!(why, ?names, "an update of these packages may have no way back");
        for package in names {
            let files = packages::files_of(package);
            let own = services.iter().filter(|(_, it)| packages::has_part_of(&files, it));
            let why = format!("{package} is not kept: {}", why.lines().next().unwrap_or_default());
            unkept.extend(own.map(|(name, _)| (name.clone(), why.clone())));
        }
    }
    Ok(unkept)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_belong_together_by_their_source_or_an_exact_need() {
        let parse = |line: &str| Installed::parse(&format!("installed\t{line}")).unwrap();
        let shop = parse("shop\t1:2\tshop\t, libc6 (>= 2), data (= 1:2) | other, tool (= 1)");
        for (other, expected) in [
            ("shop-doc\t1:2\tshop\t, ", true),
            ("data\t1:2\tdata\t, ", true),
            ("libc6\t2\tglibc\t, ", false),
            ("tool\t2\ttool\t, ", false),
        ] {
            assert_eq!(
                [shop.belongs_with(&parse(other)), parse(other).belongs_with(&shop)],
                [expected; 2],
                "{other}"
            );
        }
        assert!(Installed::parse("config-files\tshop\t1\tshop\t, ").is_none());
    }

    #[test]
    fn file_is_only_kept_with_the_hash_of_the_index() {
        let (work, folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let file = work.path().join(stem("shop", "1:2") + "all.deb");
        fs::write(&file, "package").unwrap();
        let hash = crate::store::hash_of(b"package");
        assert!(add(folder.path(), &file, 6, Some(&hash)).is_err());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
        let path = add(folder.path(), &file, 7, Some(&hash)).unwrap();
        assert_eq!(file_in(folder.path(), "shop", "1:2"), Some(path));
        let [kept] = &kept_in(folder.path())[..] else { panic!("one file is kept") };
        assert_eq!((kept.name.as_str(), kept.version.as_str(), kept.bytes), ("shop", "1:2", 7));
    }
}
