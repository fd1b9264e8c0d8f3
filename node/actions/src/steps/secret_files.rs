//! The files in which a command receives its secrets.
//!
//! They are on a file system in memory. Each file belongs to the user of the command. The directory
//! belongs to the agent, so the command cannot put links into it.

use rustix::{
    fs::{FsWord, statfs},
    process::geteuid,
};
use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, OpenOptions, Permissions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt, fchown},
    path::PathBuf,
};

/// See statfs(2).
const TMPFS_MAGIC: FsWord = 0x0102_1994;

fn directory(run: &str) -> PathBuf {
    // In containers, `/run` is often on a disk.
    let is_in_memory = statfs("/run").is_ok_and(|found| found.f_type == TMPFS_MAGIC);
    let parent = if geteuid().is_root() && is_in_memory { "/run" } else { "/dev/shm" };
    format!("{parent}/hearten-secrets-{run}").into()
}

/// Writes one file for each variable, and returns their paths.
pub(super) fn write(
    run: &str,
    secrets: &BTreeMap<String, String>,
    owner: Option<u32>,
) -> Result<BTreeMap<String, String>, String> {
    if secrets.is_empty() {
        return Ok(BTreeMap::new());
    }
    let directory = directory(run);
    let write_one = |(variable, secret): (&String, &String)| {
        let path = directory.join(variable);
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o400).open(&path)?;
        file.write_all(secret.as_bytes())?;
        fchown(&file, owner, None)?;
        Ok((variable.clone(), path.display().to_string()))
    };
    DirBuilder::new()
        .mode(0o700)
        .create(&directory)
        .and_then(|()| fs::set_permissions(&directory, Permissions::from_mode(0o711)))
        .and_then(|()| secrets.iter().map(write_one).collect())
        .map_err(|error| format!("cannot write secrets to {}: {error}", directory.display()))
}

pub(super) fn remove(run: &str) {
    let directory = directory(run);
    if let Err(error) = fs::remove_dir_all(&directory)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::error!(%error, directory = %directory.display(), "could not delete the secrets of a step");
    }
}
