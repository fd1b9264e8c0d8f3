//! Files in which `hearten job run` keeps a result until the agent can record it.
//!
//! They are in the data directory. Users who can't write there use `/var/tmp`, which also survives
//! a reboot. The owner of a file says who reports it. Names end randomly, so no user can occupy them.

use data_encoding::HEXLOWER;
use node_api::job_socket::JobReport;
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeMap,
    fs::{self, File, Metadata, Permissions},
    io::{self, BufReader, Read, Write},
    os::unix::fs::{MetadataExt, PermissionsExt, fchown},
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

const SHARED_FOLDER: &str = "/var/tmp";

/// A part of each name, so an agent leaves the files of other formats alone.
const FORMAT: u32 = 1;

/// The sticky bit marks a complete result. Only the owner can set it, so another user can't pass off
/// an unrelated file by renaming it.
const MODE: u32 = 0o1600;

/// How many results of one job are kept.
pub(crate) const RESULTS_MAX: usize = 16;

/// These two limit the memory that a user can make the agent use.
const FILES_PER_USER_MAX: usize = 8_192;
const FILE_BYTES_MAX: u64 = 16 << 10;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SpooledResult {
    pub(crate) ended: SystemTime,
    pub(crate) report: JobReport,
}

/// The files of one user for one job, oldest first.
pub(crate) struct SpooledJob {
    pub(crate) user: u32,
    pub(crate) files: Vec<PathBuf>,
}

pub(super) fn digest(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes)[..8])
}

/// The path identifies the agent, because device numbers can change with a reboot.
fn prefix(data: &Path, job: Option<&str>) -> io::Result<String> {
    let agent = digest(data.canonicalize()?.as_os_str().as_encoded_bytes());
    let job = job.map(|job| digest(job.as_bytes())).unwrap_or_default();
    Ok(format!("hearten-job-{FORMAT}-{agent}-{job}"))
}

/// Returns when the result is on the disk.
pub fn keep(data: &Path, report: JobReport, ended: SystemTime) -> io::Result<()> {
    let (me, agent) = (rustix::process::geteuid().as_raw(), fs::metadata(data)?.uid());
    let user = if me == 0 { agent } else { me };
    if user != agent && agent != 0 {
        return Err(io::Error::other("only an agent that runs as root can read this user's files"));
    }
    let job = report.job.clone();
    let time = ended.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    let name = format!("{}.{time:020}-{:x}", prefix(data, Some(&job))?, rand::random::<u64>());
    let bytes = serde_json::to_vec(&SpooledResult { ended, report })?;
    let write = |folder: &Path| -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        file.write_all(&bytes)?;
        fchown(file.as_file(), Some(user), None)?;
        file.as_file().set_permissions(Permissions::from_mode(MODE))?;
        file.as_file().sync_all()?;
        file.persist(folder.join(&name))?;
        File::open(folder)?.sync_all()
    };
    write(data).or_else(|_not_writable| write(Path::new(SHARED_FOLDER)))?;
    for own in list(data, Some(&job))?.iter().filter(|one| one.user == user) {
        own.files.iter().rev().skip(RESULTS_MAX).try_for_each(|path| remove(path))?;
    }
    Ok(())
}

/// When the folders last changed.
pub(crate) fn changed_at(data: &Path) -> [Option<SystemTime>; 2] {
    [data, Path::new(SHARED_FOLDER)].map(|folder| fs::metadata(folder).ok()?.modified().ok())
}

/// Finds the results of one job, or of all.
pub(crate) fn list(data: &Path, job: Option<&str>) -> io::Result<Vec<SpooledJob>> {
    let prefix = prefix(data, job)?;
    let mut counts: BTreeMap<u32, usize> = BTreeMap::new();
    let mut jobs: BTreeMap<(u32, String), BTreeMap<String, PathBuf>> = BTreeMap::new();
    for folder in [data, Path::new(SHARED_FOLDER)] {
        let entries = match fs::read_dir(folder) {
            // A container may lack the shared folder, and most users can't enter the other one.
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied
                ) =>
            {
                continue;
            }
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            let name = entry.file_name();
            if let Some(name) = name.to_str().filter(|name| name.starts_with(&prefix))
                && let Some((job, time)) = name.split_once('.')
                && let Some(user) = entry.metadata().ok().as_ref().and_then(reporter)
            {
                let count = counts.entry(user).or_default();
                *count += 1;
                if *count <= FILES_PER_USER_MAX {
                    jobs.entry((user, job.to_owned()))
                        .or_default()
                        .insert(time.to_owned(), entry.path());
                }
            }
        }
    }
    let jobs = jobs.into_iter();
    Ok(jobs
        .map(|((user, _), files)| SpooledJob { user, files: files.into_values().collect() })
        .collect())
}

fn reporter(file: &Metadata) -> Option<u32> {
    (file.is_file() && file.nlink() == 1 && file.mode() & 0o7777 == MODE).then(|| file.uid())
}

/// `None` if the file is gone, or is no valid result of this user.
pub(crate) fn read(path: &Path, user: u32) -> io::Result<Option<SpooledResult>> {
    // The user may have replaced the file since it was listed.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = match rustix::fs::open(path, flags, Mode::empty()) {
        Err(rustix::io::Errno::NOENT | rustix::io::Errno::LOOP) => return Ok(None),
        opened => File::from(opened?),
    };
    if reporter(&file.metadata()?) != Some(user) {
        return Ok(None);
    }
    match serde_json::from_reader(BufReader::new(file.take(FILE_BYTES_MAX))) {
        Ok(result) => Ok(Some(result)),
        Err(error) if error.is_io() => Err(error.into()),
        Err(error) => {
            tracing::warn!(%error, ?path, "the kept result of a job is damaged");
            Ok(None)
        }
    }
}

pub(crate) fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::types::job::Signal;
    use std::time::Duration;

    fn keep_run(data: &Path, job: &str, run: u64) -> SpooledJob {
        let report = JobReport {
            job: job.to_owned(),
            signal: Signal::Success,
            run,
            output: String::new(),
            quote: String::new(),
        };
        keep(data, report, UNIX_EPOCH + Duration::from_secs(run)).unwrap();
        list(data, Some(job)).unwrap().remove(0)
    }

    #[test]
    fn latest_results_of_each_job_are_kept_in_order() {
        let data = tempfile::tempdir().unwrap();
        keep_run(data.path(), "../rare", 0);
        for run in 1..20 {
            keep_run(data.path(), "frequent", run);
        }
        let SpooledJob { user, files } = keep_run(data.path(), "frequent", 20);
        assert!(files.iter().map(|path| read(path, user).unwrap().unwrap().report.run).eq(5..=20));
        assert_eq!(list(data.path(), None).unwrap().len(), 2);
    }

    #[test]
    fn only_a_marked_file_of_the_user_is_a_result() {
        let data = tempfile::tempdir().unwrap();
        let SpooledJob { user, files } = keep_run(data.path(), "dump", 1);
        let (file, link) = (&files[0], data.path().join("link"));
        assert!(read(file, user + 1).unwrap().is_none());
        std::os::unix::fs::symlink(file, &link).unwrap();
        assert!(read(&link, user).unwrap().is_none());
        remove(&link).unwrap();
        fs::hard_link(file, &link).unwrap();
        assert!(read(&link, user).unwrap().is_none());
        remove(&link).unwrap();
        assert!(read(file, user).unwrap().is_some());
        fs::set_permissions(file, Permissions::from_mode(0o600)).unwrap();
        assert!(read(file, user).unwrap().is_none());
    }
}
