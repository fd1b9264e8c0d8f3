//! The mounted file systems and how full they are.

use super::why;
use serde::Serialize;
use std::{fs, path::Path};

/// Network file systems. They are not queried, because a dead server would block the call.
const REMOTE: [&str; 9] =
    ["nfs", "nfs4", "cifs", "smb3", "ceph", "9p", "afs", "fuse.glusterfs", "fuse.sshfs"];

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Filesystem {
    pub device: String,
    pub mount: String,
    /// `ext4`, `tmpfs` and so on.
    pub kind: String,
    pub read_only: bool,
    /// `None` for network file systems and for those that store nothing, such as `/proc`.
    pub space: Option<Space>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Space {
    pub used_bytes: u64,
    /// The space that unprivileged users can still use.
    pub available_bytes: u64,
    /// The used share of the space for unprivileged users, rounded up as in `df`.
    pub used_percent: u32,
    pub inodes_used: u64,
    /// The total number, or 0 if the file system creates inodes on demand.
    pub inodes: u64,
    /// Rounded up.
    pub inodes_percent: u32,
}

pub(crate) fn read(proc: &Path) -> Result<Vec<Filesystem>, String> {
    let path = proc.join("self/mounts");
    let text = fs::read_to_string(&path).map_err(|error| why(&path, &error))?;
    let mounted = |line: &str| {
        let mut fields = line.split(' ');
        let (device, mount) = (unescaped(fields.next()?), unescaped(fields.next()?));
        let kind = fields.next()?.to_owned();
        let read_only = fields.next()?.split(',').any(|option| option == "ro");
        let local = !REMOTE.contains(&kind.as_str());
        let space = if local { space(Path::new(&mount)).ok() } else { None };
        let space = space.filter(|space| space.used_bytes + space.available_bytes > 0);
        Some(Filesystem { device, mount, kind, read_only, space })
    };
    Ok(text.lines().filter_map(mounted).collect())
}

/// Returns how full the file system is that contains this path.
pub(crate) fn space(path: &Path) -> Result<Space, String> {
    let found = rustix::fs::statvfs(path).map_err(|error| why(path, &error.into()))?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    let used = found.f_blocks.saturating_sub(found.f_bfree);
    let inodes_used = found.f_files.saturating_sub(found.f_ffree);
    Ok(Space {
        used_bytes: bytes(used),
        available_bytes: bytes(found.f_bavail),
        used_percent: percent(used, used.saturating_add(found.f_bavail)),
        inodes_used,
        inodes: found.f_files,
        inodes_percent: percent(inodes_used, found.f_files),
    })
}

/// A percentage, rounded up.
pub(crate) fn percent(part: u64, whole: u64) -> u32 {
    if whole == 0 {
        return 0;
    }
    let share = (u128::from(part) * 100).div_ceil(u128::from(whole));
    u32::try_from(share).unwrap_or(u32::MAX)
}

/// Decodes octal escapes: the kernel writes a space as `\040`.
fn unescaped(text: &str) -> String {
    text.replace("\\040", " ").replace("\\011", "\t").replace("\\134", "\\")
}
