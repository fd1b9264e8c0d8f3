//! Hears from the kernel which process has changed or opened which entry of a folder. It needs root and Linux 5.9.
//!
//! It only listens, so no program ever waits for the agent.

use nix::{
    libc::{ENODEV, EXDEV, FAN_REPORT_DFID_NAME},
    sys::fanotify::{EventFFlags, Fanotify, InitFlags, MarkFlags, MaskFlags},
};
use node_disk::file_names::path_of;
use parking_lot::Mutex;
use protocol::text::of_raw_bytes;
use protocol_changes::TouchKind;
use rustix::{
    buffer::spare_capacity,
    event::epoll,
    fs::{CWD, Mode, OFlags},
};
use std::{
    ffi::CStr,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    io,
    os::fd::OwnedFd,
};

/// The kernel gives a user 128.
const GROUPS_MAX: usize = 32;

// See `fanotify_event_metadata` and `fanotify_event_info_fid` in linux/fanotify.h. nix doesn't parse the latter.
const MASK_AT: usize = 8;
const PID_AT: usize = 20;
const FILESYSTEM_AT: usize = 28;
const HANDLE_LENGTH_AT: usize = 36;
const HANDLE_AT: usize = 44;

const ARRIVALS: MaskFlags = MaskFlags::FAN_CLOSE_WRITE.union(MaskFlags::FAN_MOVED_TO);
const REMOVALS: MaskFlags = MaskFlags::FAN_DELETE.union(MaskFlags::FAN_MOVED_FROM);

/// The kernel merges the events of one process. They are then taken in this order.
const KINDS: [(MaskFlags, TouchKind); 4] = [
    (MaskFlags::FAN_CREATE, TouchKind::Created),
    (ARRIVALS, TouchKind::Written),
    (MaskFlags::FAN_ATTRIB, TouchKind::Access),
    (REMOVALS, TouchKind::Removed),
];

/// A digest of the kernel's handle. It stays the same if the folder is renamed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FolderId(u64);

#[derive(Debug)]
pub(super) struct FileEvent {
    pub(super) pid: i32,
    pub(super) folder: FolderId,
    /// `.` for the folder itself.
    pub(super) name: String,
    mask: MaskFlags,
}

impl FileEvent {
    /// None if the file was only opened.
    pub(super) fn touches(&self) -> impl Iterator<Item = TouchKind> {
        KINDS.into_iter().filter(|(mask, _)| self.mask.intersects(*mask)).map(|(_, kind)| kind)
    }

    fn parse(event: &[u8]) -> Option<Self> {
        let end = HANDLE_AT + number_at(event, HANDLE_LENGTH_AT)?;
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        Some(Self {
            pid: i32::from_ne_bytes(*event.get(PID_AT..)?.first_chunk()?),
            folder: FolderId(hasher.hash_one(event.get(FILESYSTEM_AT..end)?)),
            name: of_raw_bytes(CStr::from_bytes_until_nul(event.get(end..)?).ok()?.to_bytes()),
            mask: MaskFlags::from_bits_truncate(u64::from_ne_bytes(
                *event.get(MASK_AT..)?.first_chunk()?,
            )),
        })
    }
}

fn number_at(bytes: &[u8], at: usize) -> Option<usize> {
    u32::from_ne_bytes(*bytes.get(at..)?.first_chunk()?).try_into().ok()
}

/// `None` stands for events that were lost.
fn read(group: &Fanotify) -> io::Result<Vec<Option<FileEvent>>> {
    let (mut buffer, mut all) = ([0; 8 << 10], Vec::new());
    let length = rustix::io::retry_on_intr(|| rustix::io::read(group, &mut buffer))?;
    let mut rest = &buffer[..length];
    while let Some((event, later)) =
        number_at(rest, 0).and_then(|it| rest.split_at_checked(it.max(1)))
    {
        all.push(FileEvent::parse(event));
        rest = later;
    }
    Ok(all)
}

#[derive(Debug)]
pub(super) struct FileEvents {
    /// A subvolume of btrfs, or a file system of FUSE, can't share a group with any other.
    groups: Mutex<Vec<Fanotify>>,
    /// An epoll for all groups.
    ready: OwnedFd,
    /// Only tells the handle of a folder. The system call for that has no safe wrapper.
    handles: Fanotify,
}

impl FileEvents {
    pub(super) fn open() -> io::Result<Self> {
        let ready = epoll::create(epoll::CreateFlags::CLOEXEC)?;
        Ok(Self { groups: Mutex::default(), ready, handles: new_group()? })
    }

    /// This call blocks until something happens.
    pub(super) fn next(&self) -> io::Result<Vec<Option<FileEvent>>> {
        let mut ready = Vec::with_capacity(1);
        rustix::io::retry_on_intr(|| epoll::wait(&self.ready, spare_capacity(&mut ready), None))?;
        let mut all = Vec::new();
        for group in self.groups.lock().iter() {
            match read(group) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                events => all.extend(events?),
            }
        }
        Ok(all)
    }

    /// Uses the first group that takes this path.
    fn add(&self, mask: MaskFlags, path: &str) -> io::Result<()> {
        let mut groups = self.groups.lock();
        for group in groups.iter() {
            match mark(group, true, mask, path) {
                Err(error) if matches!(error.raw_os_error(), Some(EXDEV | ENODEV)) => {}
                result => return result,
            }
        }
        if groups.len() >= GROUPS_MAX {
            return Err(io::Error::other("there are too many subvolumes"));
        }
        let group = new_group()?;
        mark(&group, true, mask, path)?;
        epoll::add(&self.ready, &group, epoll::EventData::new_u64(0), epoll::EventFlags::IN)?;
        groups.push(group);
        Ok(())
    }

    fn remove(&self, mask: MaskFlags, path: &str) -> io::Result<()> {
        let groups = self.groups.lock();
        groups.iter().map(|it| mark(it, false, mask, path)).reduce(Result::or).unwrap_or(Ok(()))
    }

    pub(super) fn watch_folder(&self, path: &str) -> io::Result<FolderId> {
        let opening = MaskFlags::FAN_OPEN | MaskFlags::FAN_ONDIR;
        mark(&self.handles, true, opening, path)?;
        let opened = rustix::fs::open(
            path_of(path),
            OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC,
            Mode::empty(),
        );
        mark(&self.handles, false, opening, path)?;
        opened?;
        let all = std::iter::from_fn(|| read(&self.handles).ok()).flatten().flatten();
        let own = all.filter(|event| event.pid.cast_unsigned() == std::process::id()).last();
        self.add(changes(), path)?;
        Ok(own.ok_or(io::ErrorKind::Unsupported)?.folder)
    }

    pub(super) fn ignore_folder(&self, path: &str) -> io::Result<()> {
        self.remove(changes(), path)
    }

    pub(super) fn watch_opening(&self, file: &str, is_wanted: bool) -> io::Result<()> {
        if is_wanted {
            self.add(MaskFlags::FAN_OPEN, file)
        } else {
            self.remove(MaskFlags::FAN_OPEN, file)
        }
    }

    pub(super) fn ignore_all(&self) -> io::Result<()> {
        let flush =
            |it: &Fanotify| it.mark(MarkFlags::FAN_MARK_FLUSH, MaskFlags::empty(), CWD, Some("/"));
        Ok(self.groups.lock().iter().try_for_each(flush)?)
    }
}

fn new_group() -> io::Result<Fanotify> {
    let flags = InitFlags::FAN_CLOEXEC
        | InitFlags::FAN_NONBLOCK
        | InitFlags::from_bits_retain(FAN_REPORT_DFID_NAME);
    // This flag fails without CAP_SYS_ADMIN, and then no event would name its process.
    Ok(Fanotify::init(flags | InitFlags::FAN_UNLIMITED_MARKS, EventFFlags::O_RDONLY)?)
}

fn changes() -> MaskFlags {
    KINDS.iter().fold(MaskFlags::FAN_ONDIR | MaskFlags::FAN_EVENT_ON_CHILD, |all, one| all | one.0)
}

fn mark(group: &Fanotify, is_wanted: bool, mask: MaskFlags, path: &str) -> io::Result<()> {
    let action = if is_wanted { MarkFlags::FAN_MARK_ADD } else { MarkFlags::FAN_MARK_REMOVE };
    Ok(group.mark(action | MarkFlags::FAN_MARK_DONT_FOLLOW, mask, CWD, Some(&path_of(path)))?)
}
