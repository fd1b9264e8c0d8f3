//! The mounted file systems and how full they are.

use super::mounts::unescaped;
use crate::{HostError, HostResult};
use node_disk::file_names::text_of;
use serde::Serialize;
use std::{fs, io, path::Path};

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

pub fn read(proc: &Path) -> HostResult<Vec<Filesystem>> {
    let path = proc.join("self/mounts");
    let table = fs::read(&path).map_err(|error| HostError::of_file(&path, error))?;
    let mounted = |line: &[u8]| {
        let mut fields = line.split(|byte| *byte == b' ').map(unescaped);
        let (device, point) = (text_of(fields.next()?), fields.next()?);
        let (mount, kind) = (text_of(&point), text_of(fields.next()?));
        let read_only = fields.next()?.to_string_lossy().split(',').any(|option| option == "ro");
        let local = !REMOTE.contains(&kind.as_str());
        let space = if local { space(&point).ok() } else { None };
        let space = space.filter(|space| space.used_bytes > 0 || space.available_bytes > 0);
        Some(Filesystem { device, mount, kind, read_only, space })
    };
    Ok(table.split(|byte| *byte == b'\n').filter_map(mounted).collect())
}

/// Returns how full the file system is that contains this path.
pub fn space(path: &Path) -> HostResult<Space> {
    measure(path).map_err(|error| HostError::of_file(path, error))
}

pub(super) fn measure(path: &Path) -> io::Result<Space> {
    let found = rustix::fs::statvfs(path)?;
    // Some network file systems report the highest numbers for "unknown".
    let known = |counts: [u64; 3]| {
        if counts.iter().any(|count| *count >= u64::MAX - 1) { [0; 3] } else { counts }
    };
    let [blocks, free, available] = known([found.f_blocks, found.f_bfree, found.f_bavail]);
    let [inodes, inodes_free, _] = known([found.f_files, found.f_ffree, 0]);
    let (used, inodes_used) = (blocks.saturating_sub(free), inodes.saturating_sub(inodes_free));
    // The available space is negative if root has used a part of its reserve.
    let available = available.cast_signed();
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Ok(Space {
        used_bytes: bytes(used),
        available_bytes: bytes(available.max(0).cast_unsigned()),
        used_percent: percent(used, used.saturating_add_signed(available)),
        inodes_used,
        inodes,
        inodes_percent: percent(inodes_used, inodes),
    })
}

/// A percentage, rounded up.
pub fn percent(part: u64, whole: u64) -> u32 {
    if whole == 0 {
        return 0;
    }
    let share = (u128::from(part) * 100).div_ceil(u128::from(whole));
    u32::try_from(share).unwrap_or(u32::MAX)
}
