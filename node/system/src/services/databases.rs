//! Recognizes a database by its processes, and finds out whether it may have replicas. It needs no login.

use super::members::{open_files, text};
use crate::{
    HostResult,
    facts::{Facts, service_memory::uptime, sockets},
};
use node_disk::blocking::run_blocking;
use protocol_watch::{ServiceId, life::Life};
use std::{
    fs,
    io::{self, Read, Write},
    net::{IpAddr, SocketAddr, TcpStream},
    path::Path,
    time::Duration,
};

const ANSWER_WITHIN: Duration = Duration::from_millis(500);

/// Databases open their logs before their tables.
const FILES_MAX: usize = 1_024;

/// Updates the history of a running service. `ip` reaches it if it listens on all its addresses.
pub async fn record(
    facts: &Facts,
    service: &ServiceId,
    ip: Option<IpAddr>,
    members: impl FnOnce(&Path) -> Vec<i32> + Send + 'static,
) -> HostResult<()> {
    if facts.services().get(service).are_replicas_due(uptime()) {
        let proc = facts.places().proc.clone();
        let found = run_blocking(move || {
            let pids = members(&proc);
            let found = has_replicas(&proc, &pids, ip);
            (found, found.and_then(|_| data_folder(&proc, &pids)))
        });
        let (has_replicas, data_folder) = found.await?;
        facts.services().live(service, Life::Replicas { has_replicas, data_folder });
    }
    Ok(())
}

/// PostgreSQL, MariaDB and Redis change into it.
fn data_folder(proc: &Path, pids: &[i32]) -> Option<String> {
    let folders = pids.iter().filter_map(|pid| fs::read_link(proc.join(format!("{pid}/cwd"))).ok());
    folders.filter_map(|folder| folder.into_os_string().into_string().ok()).find(|it| it != "/")
}

/// `None` if no process is a database.
fn has_replicas(proc: &Path, pids: &[i32], ip: Option<IpAddr>) -> Option<bool> {
    let of_process = |&pid: &i32| match text(proc, pid, "comm").trim_end() {
        "postgres" | "postmaster" => Some(sends_wal(proc, pid)),
        "mariadbd" | "mysqld" => {
            Some(open_files(proc, pid).take(FILES_MAX).any(|file| is_for_replication(&file)))
        }
        "redis-server" | "valkey-server" => {
            Some(ip.is_some_and(|ip| redis_has_replicas(proc, pid, ip)))
        }
        _ => None,
    };
    pids.iter().filter_map(of_process).max()
}

fn sends_wal(proc: &Path, pid: i32) -> bool {
    let title = text(proc, pid, "cmdline");
    if title.starts_with("postgres: ") {
        // A nightly `pg_basebackup` streams the log too, but usually on the same host.
        let is_backup =
            ["sending backup", "BASE_BACKUP", "[local]"].iter().any(|word| title.contains(word));
        return title.contains(" walsender ") && !is_backup;
    }
    // A slot also shows a replica that is not connected now.
    let mut slots =
        fs::read_dir(proc.join(format!("{pid}/cwd/pg_replslot"))).into_iter().flatten().flatten();
    slots.any(|slot| !slot.file_name().to_string_lossy().starts_with("pg_basebackup_"))
}

/// The index of a binary log, or the cache of Galera. Only a login would show whether anyone reads them.
fn is_for_replication(file: &Path) -> bool {
    file.extension().is_some_and(|ending| ending == "index") || file.ends_with("galera.cache")
}

fn redis_has_replicas(proc: &Path, pid: i32, ip: IpAddr) -> bool {
    let own: Vec<u64> = sockets::held_by(proc, pid).collect();
    // The tables of another network namespace are slow to read.
    let network = if ip.is_loopback() { proc.to_owned() } else { proc.join(pid.to_string()) };
    let listeners = sockets::listeners(&network).into_iter();
    let addresses = listeners.filter(|(one, _)| own.contains(&one.inode)).map(|(one, _)| one.local);
    // The loopback address of a container is not ours, and no replica can use it.
    let mut addresses = addresses.filter(|address| ip.is_loopback() || !address.ip().is_loopback());
    let Some(mut address) = addresses.next() else { return false };
    if address.ip().is_unspecified() {
        address.set_ip(ip);
    }
    match ask_redis(address) {
        // With a password or TLS, it doesn't say. So it may have some.
        Ok(answer) => !answer.contains("connected_slaves:0\r"),
        // A server that is slow or gone is asked again later.
        Err(error) => error.kind() == io::ErrorKind::ConnectionReset,
    }
}

fn ask_redis(address: SocketAddr) -> io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&address, ANSWER_WITHIN)?;
    stream.set_read_timeout(Some(ANSWER_WITHIN))?;
    stream.write_all(b"INFO replication\r\n")?;
    let mut answer = [0; 4_096];
    let length = stream.read(&mut answer)?;
    Ok(String::from_utf8_lossy(&answer[..length]).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_told_from_backups() {
        for (name, title, path, expected) in [
            ("nginx", "nginx: walsender ", "a.index", None),
            ("postgres", "postgres: 15/main: walwriter ", "a", Some(false)),
            (
                "postgres",
                "postgres: 15/main: walsender r 10.0.0.2(4) streaming 0/3",
                "a",
                Some(true),
            ),
            ("postgres", "postgres: 15/main: walsender r [local] streaming 0/3", "a", Some(false)),
            ("postgres", "/bin/postgres", "pg_replslot/db_2", Some(true)),
            ("postgres", "/bin/postgres", "pg_replslot/pg_basebackup_7", Some(false)),
            ("mariadbd", "", "ibdata1", Some(false)),
            ("mariadbd", "", "mysql-bin.index", Some(true)),
        ] {
            let proc = tempfile::tempdir().unwrap();
            let own = proc.path().join("1");
            fs::create_dir_all(own.join("cwd").join(path)).unwrap();
            fs::create_dir(own.join("fd")).unwrap();
            std::os::unix::fs::symlink(path, own.join("fd/3")).unwrap();
            fs::write(own.join("comm"), format!("{name}\n")).unwrap();
            fs::write(own.join("cmdline"), title).unwrap();
            assert_eq!(has_replicas(proc.path(), &[1], None), expected, "{title} {path}");
        }
    }
}
