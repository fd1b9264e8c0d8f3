//! Finds the pid, lock or socket file from before the boot over which a start stumbles, and moves it aside.

use node_system::{
    access::Writer,
    facts::{processes, sockets},
    services::uptime,
};
use protocol_changes::Mentions;
use std::{
    fs,
    os::unix::fs::{FileTypeExt, MetadataExt},
    path::{Path, PathBuf},
    time::SystemTime,
};

/// A larger file has more than the number of a process and the name of its host.
const BYTES_MAX: u64 = 256;
const ENDING: &str = "before-boot";

/// The only such file that the lines of a failed start name. This call blocks.
pub(super) fn named_in(proc: &Path, lines: &[String]) -> Option<String> {
    let booted = SystemTime::now() - uptime().saturating_sub(processes::started_after(proc, 1)?);
    let paths = Mentions::of(&lines.join("\n")).paths.into_iter();
    let mut all = paths.map(|(path, _)| path.trim_end_matches('.').to_owned());
    all.find(|path| is_left_over(proc, Path::new(path), booted))
}

fn is_left_over(proc: &Path, path: &Path, booted: SystemTime) -> bool {
    let Ok(file) = path.symlink_metadata() else { return false };
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let is_marker = name.split(['.', '-', '_']).any(|word| {
        ["pid", "lock"].iter().any(|it| word.strip_suffix("file").unwrap_or(word) == *it)
    });
    let has_no_data = match file.is_dir() {
        true => path.read_dir().is_ok_and(|mut all| all.next().is_none()),
        false => file.len() <= BYTES_MAX,
    };
    (file.file_type().is_socket() || (is_marker && has_no_data))
        && file.modified().is_ok_and(|at| at < booted)
        && sockets::bound_to(proc, path).is_empty()
        && !is_open(proc, &file)
}

fn is_open(proc: &Path, file: &fs::Metadata) -> bool {
    let Ok(all) = processes::list(proc) else { return true };
    let folders =
        all.iter().filter_map(|it| fs::read_dir(proc.join(format!("{}/fd", it.pid))).ok());
    // A look at any other file could hang with its server.
    let mut same = folders.flatten().flatten().filter(|entry| {
        let about = entry.path().to_string_lossy().replace("/fd/", "/fdinfo/");
        let about = fs::read_to_string(about).unwrap_or_default();
        let inode = about.lines().find_map(|it| it.strip_prefix("ino:\t")?.parse::<u64>().ok());
        inode.is_none_or(|it| it == file.ino())
    });
    same.any(|it| {
        it.path().metadata().is_ok_and(|it| (it.dev(), it.ino()) == (file.dev(), file.ino()))
    })
}

/// Returns its new path. This call blocks.
pub fn move_aside(path: &Path) -> Result<PathBuf, String> {
    let failed = |error: std::io::Error| format!("{} can't be moved: {error}", path.display());
    let (folder, name) = path.parent().zip(path.file_name()).ok_or("it has no name")?;
    let path = folder.canonicalize().map_err(failed)?.join(name);
    let kept = PathBuf::from(format!("{}.{ENDING}", path.display()));
    Writer::above(&path).run(|| fs::rename(&path, &kept)).map_err(failed)?;
    Ok(kept)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{os::unix::net::UnixListener, time::Duration};

    #[test]
    fn only_an_old_marker_without_data_and_without_a_holder_is_left_over() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for name in ["shop.pid", "held.lock", "unlock.key", "settings.ini", ".lockfile"] {
            fs::write(path(name), "417\n").unwrap();
        }
        fs::write(path("Gemfile.lock"), [b'x'; 999]).unwrap();
        fs::create_dir_all(path("full.lock/orders")).unwrap();
        drop(UnixListener::bind(path("dead")).unwrap());
        let _held = (fs::File::open(path("held.lock")), UnixListener::bind(path("alive")).unwrap());
        let found = |booted| {
            let all = fs::read_dir(&folder).unwrap().map(|it| it.unwrap());
            let all = all.filter(|it| is_left_over(Path::new("/proc"), &it.path(), booted));
            std::collections::BTreeSet::from_iter(all.map(|it| it.file_name()))
        };
        assert!(found(SystemTime::UNIX_EPOCH).is_empty());
        // A child that another test starts can hold the closed socket for a moment.
        let later = SystemTime::now() + Duration::from_secs(9);
        assert!((0..500).any(|_| found(later).iter().eq([".lockfile", "dead", "shop.pid"])));
    }

    #[test]
    fn moved_file_keeps_its_text() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("shop.pid");
        fs::write(&path, "417").unwrap();
        let kept = move_aside(&path).unwrap();
        assert_eq!((path.exists(), fs::read_to_string(kept).unwrap()), (false, "417".to_owned()));
    }
}
