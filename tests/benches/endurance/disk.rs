//! An ext4 file system in a file, on which the power can fail.

use anyhow::Result;
use std::{
    fs,
    path::{Path, PathBuf},
};
use tests::web::pipe;

pub(crate) struct Disk {
    pub(crate) mounted_at: PathBuf,
}

impl Disk {
    pub(crate) fn create(folder: &Path) -> Result<Self> {
        let disk = Self { mounted_at: folder.join("disk") };
        fs::create_dir(&disk.mounted_at)?;
        disk.shell(
            r#"truncate -s 2G "$0.img" && mkfs.ext4 -q "$0.img" && mount -o loop "$0.img" "$0""#,
        )?;
        Ok(disk)
    }

    /// Stops the file system at once. Everything that was not synced is lost.
    pub(crate) fn cut_power(&self) -> Result<()> {
        self.shell(r#"xfs_io -x -c shutdown "$0""#)
    }

    /// Mounts it again. No process may use it.
    pub(crate) fn reboot(&self) -> Result<()> {
        // While another mount namespace has a copy of the mount, the stopped file system comes back.
        let remount = r#"umount "$0" && mount -o loop "$0.img" "$0" && touch "$0/works""#;
        tests::until("the disk works again", || self.shell(remount).ok())
    }

    fn shell(&self, script: &str) -> Result<()> {
        pipe("sh", &["-c", script, &self.mounted_at.to_string_lossy()], "").map(drop)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if let Err(error) = self.shell(r#"umount --lazy "$0""#) {
            eprintln!("the disk is still mounted: {error}");
        }
    }
}
