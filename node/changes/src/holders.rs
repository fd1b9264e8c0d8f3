//! Finds the disk of a path, and who holds a port.

use node_disk::{blocking::run_blocking, file_names::text_of};
use node_system::{
    HostError, HostResult,
    facts::{
        Facts,
        filesystems::{self, Filesystem},
        mounts,
        processes::{self, Process},
        sockets,
    },
};
use std::{collections::BTreeSet, path::Path};

/// Whether services can't write there.
pub(super) fn is_full(filesystem: &Filesystem) -> bool {
    let is_full = |it: filesystems::Space| {
        (it.used_percent >= 99 && it.available_bytes < 8 << 20)
            || (it.inodes > 0 && it.inodes_used >= it.inodes)
    };
    !filesystem.read_only && filesystem.space.is_some_and(is_full)
}

pub(super) fn filesystem_of<'a>(all: &'a [Filesystem], path: &str) -> Option<&'a Filesystem> {
    all.iter().filter(|it| Path::new(path).starts_with(&it.mount)).max_by_key(|it| it.mount.len())
}

/// The unit of a process, or else the process.
pub(super) fn holder(proc: &Path, process: &Process) -> String {
    processes::unit_of(proc, process.pid)
        .unwrap_or_else(|| format!("{} (PID {})", process.name, process.pid))
}

/// The mount point of the file system with this path.
pub async fn mount_of(facts: &Facts, path: &Path) -> HostResult<String> {
    let (own, proc) = (path.to_owned(), facts.places().proc.clone());
    let folder = run_blocking(move || mounts::folder_of(&proc, &own)?.canonicalize()).await??;
    let all = facts.filesystems().await;
    let found = filesystem_of(all.as_ref().as_ref()?, &text_of(folder));
    found.map(|it| it.mount.clone()).ok_or_else(|| HostError::Missing(path.to_owned()))
}

/// Names another process than this unit that listens on one of these ports. This call blocks.
pub(super) fn of_port(proc: &Path, unit: &str, ports: &BTreeSet<u16>) -> Option<String> {
    let mut taken = sockets::listeners(proc);
    taken.retain(|(socket, _)| ports.contains(&socket.local.port()));
    let all = if taken.is_empty() { Vec::new() } else { processes::list(proc).ok()? };
    // systemd holds the socket of a unit that it starts on demand.
    let others = all
        .iter()
        .filter(|it| it.pid != 1 && processes::unit_of(proc, it.pid).as_deref() != Some(unit));
    others.into_iter().find_map(|process| {
        let (socket, _) = sockets::held_by(proc, process.pid)
            .find_map(|inode| taken.iter().find(|(it, _)| it.inode == inode))?;
        Some(format!("{} holds port {} of {unit}", holder(proc, process), socket.local.port()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holder_of_a_port_is_named() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let found = of_port(Path::new("/proc"), "shop.service", &[port].into()).unwrap();
        assert!(found.ends_with(&format!(" holds port {port} of shop.service")), "{found}");
        assert_eq!(of_port(Path::new("/proc"), "shop.service", &BTreeSet::new()), None);
    }
}
