//! Reads and writes a path with the rights of the user who can change the folders above it.
//!
//! Such a user can replace a folder with a link at any moment. With that user's rights, the link leads nowhere new.

use node_disk::file_names::read_with_names;
use node_net::{
    accounts::{Group, User},
    run_within,
};
use protocol::text::of_raw_bytes;
use protocol_changes::UNDO_UNIT;
use rustix::{
    fs::{Mode, OFlags},
    process::{Gid, Uid, geteuid},
    thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid},
};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read},
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    path::Path,
    process::{ChildStdout, Command, Stdio},
    time::Duration,
};

pub const NOBODY: u32 = 65_534;
const STICKY: u32 = 0o1000;

const PROGRAMS: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const OUTPUT_BYTES_MAX: u64 = 16 << 20;

/// The user who can change a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writer {
    Agent,
    User(u32),
    /// Several users, or the path has a link.
    Unclear,
}

impl Writer {
    pub fn above(path: &Path) -> Self {
        let mut found = Self::Agent;
        for above in path.ancestors().skip(1) {
            let Ok(folder) = above.symlink_metadata() else { continue };
            // With an ACL, the bits of the group show the most that any of its entries allows.
            let is_shared = folder.mode() & 0o002 != 0
                || (folder.mode() & 0o020 != 0 && (folder.gid() != 0 || has_acl(above)));
            let is_own = [0, geteuid().as_raw()].contains(&folder.uid());
            let is_public = is_shared && folder.mode() & STICKY == 0;
            found = match found {
                _ if folder.is_symlink()
                    || (is_public && (is_own || folder.mode() & 0o002 != 0)) =>
                {
                    Self::Unclear
                }
                _ if is_own => found,
                Self::Agent => Self::User(folder.uid()),
                Self::User(uid) if uid == folder.uid() => found,
                Self::User(_) | Self::Unclear => Self::Unclear,
            };
        }
        found
    }

    /// The user who can change the content of this file.
    pub fn of(path: &Path) -> Self {
        let own = match path.symlink_metadata() {
            Ok(file) if !file.is_symlink() && file.mode() & 0o022 != 0 => Self::Unclear,
            Ok(file) if [0, geteuid().as_raw()].contains(&file.uid()) => Self::Agent,
            Ok(file) => Self::User(file.uid()),
            Err(_) => Self::Unclear,
        };
        Self::above(path).and(own)
    }

    pub fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Agent, one) | (one, Self::Agent) => one,
            _ if self == other => self,
            _ => Self::Unclear,
        }
    }

    pub fn is_trusted(path: &Path) -> bool {
        Self::of(path) == Self::Agent
    }

    /// The beginning of a command that runs with these rights.
    pub fn command(self) -> Vec<String> {
        let Some(uid) = self.other_user() else { return Vec::new() };
        let groups = Vec::from_iter(groups_of(uid).iter().map(u32::to_string));
        let ids = format!("--reuid={uid} --regid={} --groups={}", groups[0], groups.join(","));
        format!("setpriv --no-new-privs {ids} --").split(' ').map(str::to_owned).collect()
    }

    /// Runs a program with these rights, and returns what it has printed. This call blocks.
    pub fn output(self, seconds: u32, words: &[&str]) -> io::Result<String> {
        let mut bytes = Vec::new();
        self.pipe(seconds, words, |output| {
            output.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes).map(drop)
        })?;
        Ok(of_raw_bytes(&bytes))
    }

    /// Likewise, but `read` gets the output while it comes. This call blocks.
    pub fn pipe(
        self,
        seconds: u32,
        words: &[&str],
        read: impl FnOnce(ChildStdout) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut command = Command::new("env");
        command
            .args(self.command())
            .args(words.iter().map(|it| node_disk::file_names::path_of(it)));
        command.env_clear().env("PATH", PROGRAMS).current_dir("/").stderr(Stdio::null());
        let (status, ()) = run_within(&mut command, Duration::from_secs(seconds.into()), read)?;
        if !status.success() {
            return Err(io::Error::other(format!("`{}` has ended with {status}", words.join(" "))));
        }
        Ok(())
    }

    /// Runs a tool that must not stop halfway. In its own unit, it outlasts the agent and the time limit. This call
    /// blocks.
    pub fn run_to_its_end(self, seconds: u32, words: &[&str]) -> io::Result<()> {
        if !(geteuid().is_root() && Path::new("/run/systemd/system").exists()) {
            return self.output(seconds, words).map(drop);
        }
        let unit = format!("--unit={UNDO_UNIT}{}", rand::random::<u32>());
        let mut command = self.command();
        command.extend(words.iter().map(|word| word.replace('$', "$$")));
        let start = ["systemd-run", "--quiet", "--wait", "--collect", &unit, "--"].into_iter();
        let ran = Self::Agent
            .output(seconds, &Vec::from_iter(start.chain(command.iter().map(String::as_str))));
        ran.map(drop).map_err(|error| {
            tracing::info!(%error, "the tool of an undo has failed");
            io::Error::other(format!("its tool has failed, or still runs: see `journalctl {unit}`"))
        })
    }

    /// The owner and the group of a file that it creates.
    pub fn ids(self) -> Option<(u32, u32)> {
        match self {
            Self::Agent => Some((geteuid().as_raw(), rustix::process::getegid().as_raw())),
            Self::User(uid) => Some((uid, groups_of(uid)[0])),
            Self::Unclear => None,
        }
    }

    fn other_user(self) -> Option<u32> {
        match self {
            Self::User(uid) if geteuid().is_root() => Some(uid),
            Self::Unclear if geteuid().is_root() => Some(NOBODY),
            Self::Agent | Self::User(_) | Self::Unclear => None,
        }
    }

    /// Runs the work in a thread with these rights. Linux keeps them for each thread.
    pub fn run<T: Send>(self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        let Some(uid) = self.other_user() else { return work() };
        let groups: Vec<Gid> = groups_of(uid).into_iter().map(Gid::from_raw).collect();
        let restricted = move || {
            let (uid, gid) = (Uid::from_raw(uid), groups[0]);
            set_thread_groups(&groups)?;
            set_thread_res_gid(gid, gid, gid)?;
            set_thread_res_uid(uid, uid, uid)?;
            work()
        };
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().spawn_scoped(scope, restricted)?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}

/// Whether a folder above the path keeps some users out. One that is gone may have.
pub fn is_in_closed_folder(path: &Path) -> bool {
    let is_open = |folder: &Path| {
        folder.symlink_metadata().is_ok_and(|it| it.mode() & 0o001 != 0) && !has_acl(folder)
    };
    !path.ancestors().skip(1).all(is_open)
}

/// Follows no link at the end of the path, and doesn't wait for a pipe.
pub fn open(path: &Path) -> io::Result<File> {
    open_with(path, OFlags::RDONLY)
}

pub fn open_with(path: &Path, access: OFlags) -> io::Result<File> {
    let flags = access | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    let kind = file.metadata()?.file_type();
    if kind.is_file() || kind.is_dir() {
        Ok(file)
    } else {
        Err(io::Error::other("it is no regular file"))
    }
}

/// Opens this very inode with the agent's rights. A link above it, or a second name, could make it any file.
pub fn open_inode(path: &Path, inode: u64) -> io::Result<File> {
    let found = open_with(path, OFlags::PATH)?;
    let file = found.metadata()?;
    let has_one_name = file.is_dir() || file.nlink() == 1;
    if file.ino() != inode || !has_one_name || fs::read_link(path_of(&found))? != path {
        return Err(io::Error::other("it has changed again"));
    }
    File::open(path_of(&found))
}

/// A path that leads to an open file, wherever that lies now.
pub fn path_of(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}

/// The names of the local users, groups and hosts.
pub fn public_names() -> BTreeSet<String> {
    let users = User::all().into_iter().map(|it| it.name);
    let accounts = users.chain(Group::all().into_iter().map(|it| it.name));
    let hosts =
        ["/etc/hosts", "/etc/hostname"].map(|path| read_with_names(path).unwrap_or_default());
    accounts
        .chain(hosts.iter().flat_map(|text| text.split_whitespace()).map(str::to_owned))
        .collect()
}

/// The primary group comes first.
pub fn groups_of(uid: u32) -> Vec<u32> {
    User::with_id(uid).map_or_else(|| vec![NOBODY], |it| it.groups())
}

pub fn has_acl(path: &Path) -> bool {
    rustix::fs::lgetxattr(path, "system.posix_acl_access", &mut [0_u8; 0]).is_ok()
}
