//! The binaries of upgrades. They are in the data directory, because a package owns `/usr/bin`.
//!
//! ```text
//! releases/<SHA-256>/hearten    a binary
//! releases/current              a link to the directory of the binary that the agent runs
//! releases/replaces             the version that was installed when the first upgrade was made
//! ```

use anyhow::{Context, Result, ensure};
use data_encoding::HEXLOWER;
use node_disk::durable_file;
use node_setup::release::Release;
use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};
use tempfile::NamedTempFile;

const CURRENT: &str = "current";
const REPLACES: &str = "replaces";

/// Time limit for a binary to print its release.
const PRINTS_WITHIN: Duration = Duration::from_secs(20);

/// The directory with the binaries. The name of a binary is its SHA-256.
#[derive(Debug, Clone)]
pub struct Binaries(PathBuf);

impl Binaries {
    pub fn of(data: &Path) -> Self {
        Self(data.join("releases"))
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.join(name).join("hearten")
    }

    /// The path of a binary whose content matches its name.
    pub fn verified(&self, name: &str) -> Result<PathBuf> {
        let path = self.path(name);
        ensure!(HEXLOWER.encode(&digest(&path)?.0) == name, "{} is damaged", path.display());
        Ok(path)
    }

    /// Creates a file for [`Self::add`].
    pub fn new_file(&self) -> Result<NamedTempFile> {
        durable_file::create_private_dir(&self.0)
            .and_then(|()| NamedTempFile::new_in(&self.0))
            .with_context(|| format!("writing to {}", self.0.display()))
    }

    /// Stores a binary if its content matches the name.
    pub fn add(&self, name: &str, file: NamedTempFile) -> Result<()> {
        file.as_file().sync_all()?;
        // A file cannot be executed while it is open for writing.
        let file = file.into_temp_path();
        ensure!(
            HEXLOWER.encode(&digest(&file)?.0) == name,
            "this is not the binary that was signed"
        );
        super::architecture::check(&file)?;
        fs::set_permissions(&file, Permissions::from_mode(0o755))?;
        durable_file::create_private_dir(&self.0.join(name))?;
        file.persist(self.path(name))?;
        Ok(File::open(self.0.join(name))?.sync_all()?)
    }

    pub fn current(&self) -> Option<String> {
        Some(fs::read_link(self.0.join(CURRENT)).ok()?.to_str()?.to_owned())
    }

    /// Makes this the binary for all later starts.
    pub(crate) fn set_current(&self, name: &str) -> Result<()> {
        let link = tempfile::Builder::new().make_in(&self.0, |path| symlink(name, path))?;
        link.into_temp_path().persist(self.0.join(CURRENT))?;
        Ok(File::open(&self.0)?.sync_all()?)
    }

    pub(crate) fn unset_current(&self) -> io::Result<()> {
        fs::remove_file(self.0.join(CURRENT))
    }

    pub(crate) fn replaced_version(&self) -> Option<String> {
        durable_file::unseal(&fs::read(self.0.join(REPLACES)).ok()?)
    }

    pub(crate) fn set_replaced_version(&self, version: &str) -> io::Result<()> {
        let sealed = durable_file::seal(&version);
        durable_file::write_durably(&self.0.join(REPLACES), &sealed, durable_file::PRIVATE)
    }

    /// Deletes all binaries but this one and the current one, and unfinished downloads.
    pub(crate) fn delete_others(&self, name: &str) -> io::Result<()> {
        let current = self.current().unwrap_or_default();
        for entry in fs::read_dir(&self.0)? {
            let path = entry?.path();
            let found = path.file_name().unwrap_or_default();
            if ![name, &current, CURRENT, REPLACES].iter().any(|kept| found == *kept) {
                if path.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
            }
        }
        Ok(())
    }
}

/// The SHA-256 and the size of a file.
pub fn digest(path: &Path) -> Result<([u8; 32], u64)> {
    let digest = File::open(path).and_then(node_system::checksum::sha256);
    digest.with_context(|| path.display().to_string())
}

/// Asks a binary for its release. This also shows that it can run on this host.
pub async fn release_of(path: &Path) -> Result<Release> {
    super::architecture::check(path)?;
    let mut command = tokio::process::Command::new(std::path::absolute(path)?);
    command.args(["debug", "release"]).stdin(Stdio::null()).kill_on_drop(true);
    let shown = path.display();
    let output = tokio::time::timeout(PRINTS_WITHIN, command.output())
        .await
        .with_context(|| format!("{shown} does not print its version"))?
        .with_context(|| {
            format!(
                "{shown} cannot run (check its mode, its architecture, and the mount option noexec)"
            )
        })?;
    serde_json::from_slice(&output.stdout).ok().with_context(|| {
        let text = String::from_utf8_lossy(&output.stderr);
        let text = text.lines().next().unwrap_or("it does not print its version");
        format!("{shown} is not a working binary of Hearten: {text}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::{Digest, Sha256};

    #[test]
    fn only_intact_binaries_are_stored_and_run() {
        let folder = tempfile::tempdir().unwrap();
        let binaries = Binaries::of(folder.path());
        let name = |content: &str| HEXLOWER.encode(&Sha256::digest(content));
        let add = |signed: &str, content: &str| {
            let file = binaries.new_file().unwrap();
            fs::write(file.path(), content).unwrap();
            binaries.add(&name(signed), file)
        };
        assert!(add("new", "forged").is_err() && !binaries.path(&name("new")).exists());
        let all = ["old", "current", "new"];
        all.iter().for_each(|content| add(content, content).unwrap());
        binaries.set_current(&name("current")).unwrap();
        binaries.delete_others(&name("new")).unwrap();
        assert_eq!(all.map(|one| binaries.verified(&name(one)).is_ok()), [false, true, true]);
        fs::write(binaries.path(&name("new")), "mew").unwrap();
        assert!(binaries.verified(&name("new")).is_err());
    }
}
