//! The mount table, and the state of the file system behind a path or a device.

use super::filesystems::{Space, measure};
use crate::{HostResult, facts::places::why};
use protocol::types::text::raw_bytes;
use rustix::{
    fs::{AtFlags, CWD, StatxAttributes, StatxFlags, major, minor, statx},
    io::Errno,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    fs, io,
    os::unix::{
        ffi::OsStringExt,
        fs::{FileTypeExt, MetadataExt},
    },
    path::{Path, PathBuf},
};

/// These errors say nothing about the health of a file system.
const UNCLEAR: [Errno; 8] = [
    Errno::NOTDIR,
    Errno::LOOP,
    Errno::ACCESS,
    Errno::PERM,
    Errno::NAMETOOLONG,
    Errno::NOMEM,
    Errno::MFILE,
    Errno::NFILE,
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Usage {
    Measured {
        space: Space,
        is_mount_point: bool,
    },
    /// The path doesn't exist.
    Missing(String),
    /// The file system answers with an error, or the device is not mounted.
    Broken(String),
}

struct Mount {
    /// `MAJOR:MINOR`.
    device: String,
    point: PathBuf,
    /// The folder of its file system that it shows.
    top: PathBuf,
    source: PathBuf,
    kind: String,
    /// The options of this mount, and those of its file system.
    options: [String; 2],
}

/// File systems that store nothing, or that are always full.
const NO_STORAGE: [&str; 31] = [
    "autofs",
    "binfmt_misc",
    "bpf",
    "cgroup",
    "cgroup2",
    "configfs",
    "debugfs",
    "devpts",
    "devtmpfs",
    "efivarfs",
    "erofs",
    "fuse.gvfsd-fuse",
    "fuse.lxcfs",
    "fuse.portal",
    "fuse.snapfuse",
    "fusectl",
    "hugetlbfs",
    "iso9660",
    "mqueue",
    "nfsd",
    "nsfs",
    "proc",
    "pstore",
    "ramfs",
    "rpc_pipefs",
    "securityfs",
    "selinuxfs",
    "squashfs",
    "sysfs",
    "tracefs",
    "udf",
];

/// Mounts below these folders belong to the kernel, to sessions or to containers.
const NOT_OWN: [&str; 7] =
    ["/proc", "/sys", "/dev", "/run", "/var/lib/docker", "/var/lib/containers", "/var/lib/kubelet"];

/// The mount points of the file systems that can fill up, among those that are wanted. One that is
/// mounted several times is named once.
pub fn mount_points(proc: &Path, is_wanted: impl Fn(&str) -> bool) -> io::Result<Vec<String>> {
    let (mut points, mut devices) = (Vec::new(), Vec::new());
    let mut all = table(proc)?;
    all.sort_by_key(|mount| mount.point.as_os_str().len());
    for mount in all {
        let is_foreign = NOT_OWN
            .iter()
            .any(|folder| mount.point.parent().is_some_and(|parent| parent.starts_with(folder)));
        // The root of a container only shows the disk below it, wherever its engine keeps it.
        let is_overlay = ["overlay", "fuse.fuse-overlayfs"].contains(&mount.kind.as_str())
            && mount.point != Path::new("/");
        let is_storage = !NO_STORAGE.contains(&mount.kind.as_str())
            && !is_foreign
            && !is_overlay
            && mount.point != Path::new("/dev");
        let point = escaped(&mount.point);
        if is_storage && is_wanted(&point) && !devices.contains(&mount.device) {
            points.push(point);
            devices.push(mount.device);
        }
    }
    points.sort();
    points.dedup();
    Ok(points)
}

/// The folders that show one file system.
#[derive(Debug, Clone)]
pub struct Views {
    /// Its mount points. Those of its inner folders come first.
    pub own: Vec<PathBuf>,
    /// Those of all file systems.
    pub all: BTreeSet<PathBuf>,
}

impl Views {
    /// Whether this path lies on it.
    pub fn has(&self, path: &Path) -> bool {
        path.ancestors()
            .find(|it| self.all.contains(*it))
            .is_some_and(|it| self.own.iter().any(|own| own == it))
    }
}

/// For the file system with this mount point. This call blocks.
pub fn views(proc: &Path, point: &Path) -> io::Result<Views> {
    let (table, point) = (table(proc)?, meant(point));
    // A later mount hides an earlier one.
    let visible = BTreeMap::from_iter(table.iter().map(|it| (&it.point, it)));
    let device = &visible.get(&point).ok_or(io::ErrorKind::NotFound)?.device;
    let mut own = Vec::from_iter(visible.values().filter(|it| {
        it.device == *device
            && (it.point == point || !it.point.starts_with("/run"))
            && it.point.is_dir()
    }));
    own.sort_by_key(|it| (std::cmp::Reverse(it.top.as_os_str().len()), it.point != point));
    let mut tops = BTreeSet::new();
    let own = own.into_iter().filter(|it| tops.insert(&it.top)).map(|it| it.point.clone());
    Ok(Views { own: own.collect(), all: visible.into_keys().cloned().collect() })
}

/// The mount points below which a program may read its settings, parents first.
pub fn points_with_files(proc: &Path) -> io::Result<Vec<PathBuf>> {
    let has_files = |it: &Mount| {
        let is_foreign = NOT_OWN.iter().any(|folder| it.point.starts_with(folder));
        (!is_foreign && !NO_STORAGE.contains(&it.kind.as_str())) || it.point == Path::new("/run")
    };
    let all = table(proc)?.into_iter().filter(has_files).map(|it| it.point);
    Ok(Vec::from_iter(BTreeSet::from_iter(all)))
}

/// The folder of the host that this process of a container has as its root.
pub fn root_of(proc: &Path, pid: i32) -> io::Result<PathBuf> {
    let process = proc.join(pid.to_string());
    let identity = |path: &Path| fs::metadata(path).map(|it| (it.dev(), it.ino()));
    let (wanted, inner) = (identity(&process.join("root"))?, table_at(&process)?);
    let own = inner.iter().rfind(|it| it.point == Path::new("/"));
    let path_in = |outer: &Mount| {
        let own = own.filter(|it| it.device == outer.device)?;
        Some(outer.point.join(own.top.strip_prefix(&outer.top).ok()?))
    };
    let found =
        table(proc)?.iter().filter_map(path_in).find(|it| identity(it).ok() == Some(wanted));
    found.ok_or_else(|| io::Error::other("the host doesn't see the files of the container"))
}

/// Writes control characters, and bytes that are no text, as the kernel does. The name of an item can't have them.
fn escaped(path: &Path) -> String {
    let octal = |bytes: &[u8]| String::from_iter(bytes.iter().map(|byte| format!("\\{byte:03o}")));
    let mut text = String::new();
    for chunk in path.as_os_str().as_encoded_bytes().utf8_chunks() {
        for one in chunk.valid().chars().map(String::from) {
            text += &if one.contains(char::is_control) { octal(one.as_bytes()) } else { one };
        }
        text += &octal(chunk.invalid());
    }
    text
}

/// The path that an [`escaped`] one stands for.
fn meant(path: &Path) -> PathBuf {
    let bytes = path.as_os_str().as_encoded_bytes();
    if bytes.contains(&b'\\') && !path.exists() { unescaped(bytes) } else { path.to_owned() }
}

pub(super) fn usage(proc: &Path, path: &Path) -> HostResult<Usage> {
    let path = &meant(path);
    // Some broken file systems still report their size, so both calls must work.
    let measured = fs::metadata(path).and_then(|found| {
        if !found.file_type().is_block_device() {
            return Ok(Usage::Measured {
                space: measure(path)?,
                is_mount_point: is_mount_point(proc, path),
            });
        }
        let Some(point) = mount_point(proc, path, found.rdev())? else {
            return Ok(Usage::Broken(format!(
                "{} is not mounted, or another mount hides it",
                path.display()
            )));
        };
        fs::metadata(&point)?;
        Ok(Usage::Measured { space: measure(&point)?, is_mount_point: true })
    });
    Ok(measured.or_else(|error| match Errno::from_io_error(&error) {
        Some(Errno::NOENT) => Ok(Usage::Missing(why(path, &error))),
        Some(errno) if !UNCLEAR.contains(&errno) => Ok(Usage::Broken(why(path, &error))),
        Some(_) | None => Err(why(path, &error)),
    })?)
}

/// Whether the kernel has ended all writes after an error. This call blocks, but writes nothing.
pub fn has_aborted(proc: &Path, point: &Path) -> io::Result<bool> {
    let (all, point) = (table(proc)?, meant(point));
    let Some(mount) = all.iter().rfind(|mount| mount.point == point) else { return Ok(false) };
    let has = |options: &str, wanted| options.split(',').any(|option| option == wanted);
    // `mount -o remount,ro` also marks the mount of the host. The agent may have its own.
    let is_intended = || {
        let host = table_at(&proc.join("1")).unwrap_or_default();
        has(&host.iter().rfind(|it| it.point == point).unwrap_or(mount).options[0], "ro")
    };
    // Some versions of ext4 and XFS only show it in their answers.
    let fails = || {
        mount.source.starts_with("/dev")
            && rustix::fs::getxattr(&point, "user.hearten", &mut [0_u8; 1]) == Err(Errno::IO)
    };
    let own = &mount.options[1];
    Ok(has(own, "emergency_ro")
        || has(own, "shutdown")
        || (has(own, "ro") && !is_intended())
        || fails())
}

/// Whether the host mounts this at its boot.
pub fn is_permanent(fstab: &str, point: &Path) -> bool {
    fstab.lines().any(|line| match Vec::from_iter(line.split_whitespace())[..] {
        [source, target, _, options, ..] => {
            !source.starts_with('#')
                && unescaped(&raw_bytes(target)) == meant(point)
                && !options.split(',').any(|it| ["noauto", "x-systemd.automount"].contains(&it))
        }
        _ => false,
    })
}

/// The name under which systemd mounts it.
pub fn unit_of_mount(point: &str) -> String {
    let byte = |(place, byte): (usize, u8)| match byte {
        b'/' => "-".to_owned(),
        b'.' if place > 0 => ".".to_owned(),
        _ if byte.is_ascii_alphanumeric() || b":_".contains(&byte) => char::from(byte).to_string(),
        _ => format!("\\x{byte:02x}"),
    };
    String::from_iter(raw_bytes(point.trim_matches('/')).iter().copied().enumerate().map(byte))
        + ".mount"
}

/// A folder on the file system of a path or a device.
pub fn folder_of(proc: &Path, path: &Path) -> io::Result<PathBuf> {
    let path = &meant(path);
    let found = fs::metadata(path)?;
    if found.file_type().is_block_device() {
        return mount_point(proc, path, found.rdev())?
            .ok_or_else(|| io::ErrorKind::NotFound.into());
    }
    Ok(path.parent().filter(|_| !found.is_dir()).unwrap_or(path).to_owned())
}

fn is_mount_point(proc: &Path, path: &Path) -> bool {
    let root = StatxAttributes::MOUNT_ROOT;
    match statx(CWD, path, AtFlags::empty(), StatxFlags::empty()) {
        Ok(found) if found.stx_attributes_mask.contains(root) => {
            found.stx_attributes.contains(root)
        }
        // Before Linux 5.8.
        Ok(_) | Err(_) => {
            let listed =
                |path| table(proc).is_ok_and(|all| all.iter().any(|mount| mount.point == path));
            fs::canonicalize(path).is_ok_and(listed)
        }
    }
}

/// Where this block device is visible. Btrfs has numbers of its own, so the name counts too.
fn mount_point(proc: &Path, device: &Path, number: u64) -> io::Result<Option<PathBuf>> {
    let (all, name) = (table(proc)?, fs::canonicalize(device)?);
    let number = format!("{}:{}", major(number), minor(number));
    let is_named = |source: &Path| {
        source.is_absolute() && fs::canonicalize(source).is_ok_and(|source| source == name)
    };
    let visible = all.iter().enumerate().find(|(place, mount)| {
        let is_there = || {
            let found = fs::metadata(&mount.point).map(|found| found.dev());
            found.is_ok_and(|found| format!("{}:{}", major(found), minor(found)) == mount.device)
        };
        let is_last =
            || !all[place + 1..].iter().any(|later| mount.point.starts_with(&later.point));
        (mount.device == number || is_named(&mount.source)) && (is_last() || is_there())
    });
    Ok(visible.map(|(_, mount)| mount.point.clone()))
}

fn table(proc: &Path) -> io::Result<Vec<Mount>> {
    table_at(&proc.join("self"))
}

/// The parser of procfs needs UTF-8, and does not decode the escapes in paths.
fn table_at(process: &Path) -> io::Result<Vec<Mount>> {
    let mount = |line: &[u8]| {
        let fields: Vec<&[u8]> = line.split(|byte| *byte == b' ').collect();
        let source = fields.iter().skip_while(|field| **field != b"-").nth(2)?;
        let device = String::from_utf8_lossy(fields.get(2)?).into_owned();
        let kind = fields.iter().skip_while(|field| **field != b"-").nth(1)?;
        Some(Mount {
            kind: String::from_utf8_lossy(kind).into_owned(),
            device,
            options: [fields.get(5)?, fields.last()?]
                .map(|it| String::from_utf8_lossy(it).into_owned()),
            point: unescaped(fields.get(4)?),
            top: unescaped(fields.get(3)?),
            source: unescaped(source),
        })
    };
    Ok(fs::read(process.join("mountinfo"))?
        .split(|byte| *byte == b'\n')
        .filter_map(mount)
        .collect())
}

/// Decodes octal escapes: the kernel writes a space as `\040`.
pub fn unescaped(mut field: &[u8]) -> PathBuf {
    let mut bytes = Vec::new();
    while let Some((first, rest)) = field.split_first() {
        let digits = rest.get(..3).filter(|_| *first == b'\\');
        let escaped =
            digits.and_then(|digits| u8::from_str_radix(str::from_utf8(digits).ok()?, 8).ok());
        bytes.push(escaped.unwrap_or(*first));
        field = &rest[escaped.map_or(0, |_| 3)..];
    }
    OsString::from_vec(bytes).into()
}
