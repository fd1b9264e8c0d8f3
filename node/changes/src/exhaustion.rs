//! Finds why the processes of a service can't work: they are suspended, or lack descriptors, memory or connections.

use crate::holders::holder;
use node_system::{
    facts::{
        processes::{self, Process},
        sockets::{self, Socket},
    },
    services::members,
};
use protocol_changes::Service;
use protocol_watch::shortage::size;
use std::{collections::BTreeMap, path::Path};

/// A request needs a few descriptors, and a little memory.
const SPARE_DESCRIPTORS: u64 = 2;
const SPARE_BYTES: u64 = 1 << 20;
const DESCRIPTORS_MAX: usize = 70_000;

/// A culprit has at least so many connections, and so many times the usual number.
const CONNECTIONS_MIN: usize = 50;
const TIMES_USUAL: usize = 4;

/// The item that is more than half of all, with its count.
pub(super) fn majority<T: Ord>(all: impl IntoIterator<Item = T>) -> Option<(T, usize)> {
    let mut counts = BTreeMap::new();
    all.into_iter().for_each(|item| *counts.entry(item).or_insert(0) += 1);
    let total: usize = counts.values().sum();
    counts.into_iter().find(|(_, count)| 2 * count > total)
}

fn number_after(text: &str, key: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(key)?.split_whitespace().next()?.parse().ok())
}

/// This call blocks.
pub(super) fn of_process(proc: &Path, service: &str, process: &Process) -> Option<String> {
    let (Process { pid, name, .. }, limits) = (process, members::text(proc, process.pid, "limits"));
    if process.state == 'T' {
        return Some(format!("{name} of {service} is suspended"));
    }
    let used = number_after(&members::text(proc, *pid, "status"), "VmSize:")? << 10;
    if let Some(limit) =
        number_after(&limits, "Max address space").filter(|it| used + SPARE_BYTES > *it)
    {
        return Some(format!(
            "{name} of {service} has reached its memory limit of {}",
            size(limit)
        ));
    }
    let open = Vec::from_iter(members::open_files(proc, *pid).take(DESCRIPTORS_MAX));
    // A sandbox forbids all new ones.
    let limit = number_after(&limits, "Max open files").filter(|limit| *limit > 1)?;
    (u64::try_from(open.len()).ok()? + SPARE_DESCRIPTORS >= limit).then(|| {
        let kinds = open
            .iter()
            .map(|it| if sockets::inode_of(it).is_some() { Path::new("connections") } else { it });
        let most = majority(kinds)
            .map(|(kind, count)| format!(", {count} of them for {}", kind.display()));
        format!(
            "{name} of {service} has used all its {limit} file descriptors{}",
            most.unwrap_or_default()
        )
    })
}

/// The unit or the program on this host that has most of these sockets. This call blocks.
pub(super) fn owner_of(
    proc: &Path,
    inodes: &std::collections::BTreeSet<u64>,
) -> Option<(String, usize)> {
    let all = if inodes.is_empty() { Vec::new() } else { processes::list(proc).ok()? };
    majority(all.iter().flat_map(|process| {
        let held = members::open_files(proc, process.pid).take(DESCRIPTORS_MAX);
        let count =
            held.filter(|it| sockets::inode_of(it).is_some_and(|it| inodes.contains(&it))).count();
        vec![if count == 0 { String::new() } else { holder(proc, process) }; count]
    }))
}

/// Names the client that holds most connections of a service, if those are far more than usual. The `victims` only
/// pile theirs up while they wait. This call blocks.
pub(super) fn of_connections(
    proc: &Path,
    all: &[Socket],
    (name, service): (&str, &Service),
    victims: &[&str],
) -> Option<String> {
    let open = || all.iter().filter(|it| it.state == "established");
    let accepted = Vec::from_iter(open().filter(|it| service.ports.contains(&it.local.port())));
    let ((address, port), count) =
        majority(accepted.iter().map(|it| (it.remote.ip().to_canonical(), it.local.port())))?;
    if count < CONNECTIONS_MIN.max(TIMES_USUAL * service.clients) {
        return None;
    }
    let own_ends =
        open().filter(|it| (it.local.ip().to_canonical(), it.remote.port()) == (address, port));
    let (client, count) = owner_of(proc, &own_ends.map(|it| it.inode).collect())?;
    let total = count.max(accepted.len());
    (!victims.contains(&client.as_str()))
        .then(|| format!("{client} holds {count} of the {total} connections of {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::Read,
        net::{TcpListener, TcpStream},
        process::{Command, Stdio},
    };

    #[test]
    fn file_that_takes_the_descriptors_is_named_but_only_at_the_limit() {
        for (limit, expected) in
            [(10, Some("all its 10 file descriptors, 6 of them for /etc/passwd")), (99, None)]
        {
            let script = format!(
                "exec 3</etc/passwd 4<&3 5<&3 6<&3 7<&3 8<&3; ulimit -n {limit}; echo; read end"
            );
            let mut child = Command::new("sh")
                .args(["-c", &script])
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()
                .unwrap();
            child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
            let proc = Path::new("/proc");
            let found =
                of_process(proc, "shop", &processes::one(proc, child.id().cast_signed()).unwrap());
            child.wait().unwrap();
            assert_eq!(found, expected.map(|it| format!("sh of shop has used {it}")));
        }
    }

    #[test]
    fn client_is_only_named_if_it_has_far_more_connections_than_usual() {
        let (server, proc) = (TcpListener::bind("127.0.0.1:0").unwrap(), Path::new("/proc"));
        let (address, mut service) = (server.local_addr().unwrap(), Service::default());
        let _held = [(); 70].map(|()| TcpStream::connect(address).unwrap());
        service.ports.insert(address.port());
        let find = |service: &Service| {
            of_connections(proc, &sockets::read(proc).unwrap(), ("db", service), &[])
        };
        // The kernel can skip a socket while other tests change its table.
        assert!((0..100).any(|_| {
            find(&service).is_some_and(|it| it.ends_with("70 of the 70 connections of db"))
        }));
        service.clients = 60;
        assert_eq!(find(&service), None);
    }
}
