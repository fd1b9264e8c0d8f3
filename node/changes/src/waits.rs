//! Says what the workers of a service that hangs wait for: a lock, an answer, the disk or the processor.

use crate::{
    exhaustion::{majority, owner_of},
    holders::holder,
};
use node_system::{
    access::Writer,
    facts::{
        processes::{self, Process},
        socket_diagnostics,
        sockets::{self, Socket},
    },
};
use protocol::text::counted;
use protocol_changes::Services;
use std::{collections::BTreeSet, net::SocketAddr, path::Path, time::Duration};

const UNANSWERED_MILLIS: u32 = 2_000;
const QUERY_SECONDS: u32 = 3;

/// A process is looked at so often, with this pause. One look would show any busy process.
const LOOKS: u32 = 5;
const PAUSE: Duration = Duration::from_millis(40);

/// The session of MariaDB or MySQL with the oldest transaction that doesn't wait, and the number of those that do.
const MYSQL_LOCKS: &str = "select p.id, p.host, (select count(*) from processlist w left join innodb_trx on trx_mysql_thread_id = w.id \
    where w.time > 1 and (trx_state = 'LOCK WAIT' or w.state like 'Waiting for%lock')) from innodb_trx join processlist p \
    on p.id = trx_mysql_thread_id where trx_state = 'RUNNING' and p.state not like 'Waiting%' order by trx_started limit 1";

/// This call blocks.
pub(super) fn of_workers(
    proc: &Path,
    name: &str,
    workers: &[Process],
    services: &Services,
) -> Option<String> {
    let stays = |one: &&Process| {
        let again = |_| {
            std::thread::sleep(PAUSE);
            processes::stat(&proc.join(one.pid.to_string())).is_some_and(|it| it.state == one.state)
        };
        (0..LOOKS).all(again)
    };
    if let Some(busy) =
        workers.iter().filter(|it| matches!(it.state, 'R' | 'D')).take(3).find(stays)
    {
        let doing = if busy.state == 'D' { "waits for a disk" } else { "keeps computing" };
        return Some(format!("{} of {name} {doing}", busy.name));
    }
    let held = BTreeSet::from_iter(workers.iter().flat_map(|it| sockets::held_by(proc, it.pid)));
    let accepting =
        BTreeSet::from_iter(sockets::listeners(proc).iter().map(|(it, _)| it.local.port()));
    let all = socket_diagnostics::unanswered(UNANSWERED_MILLIS);
    let all = all
        .inspect_err(|error| tracing::debug!(%error, "the waiting connections are not known"))
        .ok()?;
    let own =
        all.iter().filter(|it| held.contains(&it.inode) && !accepting.contains(&it.local.port()));
    let (server, count) =
        majority(own.map(|it| SocketAddr::new(it.remote.ip().to_canonical(), it.remote.port())))?;
    let local = services
        .iter()
        .find(|(_, it)| server.ip().is_loopback() && it.ports.contains(&server.port()));
    let server = local.map_or(server.to_string(), |(name, _)| name.clone());
    Some(format!("{name} waits for an answer from {server} on {}", counted(count, "connection")))
}

/// Names the holder of a lock for which these processes wait. This call blocks.
pub(super) fn of_lock(
    proc: &Path,
    name: &str,
    workers: &[Process],
    all: &[Socket],
) -> Option<String> {
    let Some(Lock { session, client_port, waiting }) =
        in_postgresql(workers).or_else(|| in_mysql(proc, workers))
    else {
        let locks = std::fs::read_to_string(proc.join("locks")).ok()?;
        let owner = processes::one(
            proc,
            holder_of_file(&locks, &Vec::from_iter(workers.iter().map(|it| it.pid)))?,
        )?;
        return Some(format!("{} has locked a file that {name} waits for", holder(proc, &owner)));
    };
    let ends =
        all.iter().filter(|it| Some(it.local.port()) == client_port && it.state == "established");
    let client = owner_of(proc, &ends.map(|it| it.inode).collect());
    let client = client.map(|(name, _)| format!(" from {name}")).unwrap_or_default();
    Some(format!(
        "a lock in {name} holds up {}, and the oldest open transaction is session {session}{client}",
        counted(waiting, "session")
    ))
}

#[derive(Debug, PartialEq, Eq)]
struct Lock {
    session: i64,
    client_port: Option<u16>,
    waiting: usize,
}

/// Each session has a process with a title such as `postgres: shop shop 127.0.0.1(40312) SELECT waiting`.
fn in_postgresql(workers: &[Process]) -> Option<Lock> {
    let is_session = |it: &&Process| {
        it.command.starts_with("postgres: ")
            && it.command.contains([')', ']'])
            && !it.command.contains(" walsender ")
    };
    let (waiting, others): (Vec<_>, Vec<_>) =
        workers.iter().filter(is_session).partition(|it| it.command.ends_with(" waiting"));
    let open =
        others.into_iter().filter(|it| !it.command.ends_with(" idle") && !waiting.is_empty());
    let oldest =
        open.min_by_key(|it| (!it.command.ends_with("in transaction"), it.started_after_seconds))?;
    let client_port = oldest.command.split(['(', ')']).nth(1).and_then(|port| port.parse().ok());
    Some(Lock { session: oldest.pid.into(), client_port, waiting: waiting.len() })
}

/// The packages let root log in through the socket.
fn in_mysql(proc: &Path, workers: &[Process]) -> Option<Lock> {
    let server = workers.iter().find(|it| ["mariadbd", "mysqld"].contains(&it.name.as_str()))?;
    // Any user can give a process this name.
    let program = proc.join(format!("{}/exe", server.pid)).read_link().ok()?;
    if !(program.ends_with(&server.name) && Writer::is_trusted(&program) && server.user == "mysql")
    {
        return None;
    }
    let paths = sockets::listening_paths(proc);
    let socket =
        format!("--socket={}", sockets::held_by(proc, server.pid).find_map(|it| paths.get(&it))?);
    let client = [server.name.trim_end_matches('d'), "--no-defaults", "--local-infile=0", &socket];
    let row = Writer::Agent.output(
        QUERY_SECONDS,
        &[&client[..], &["-BNe", MYSQL_LOCKS, "information_schema"]].concat(),
    );
    let row = row
        .inspect_err(|error| tracing::debug!(%error, "the locks of a database are not known"))
        .ok()?;
    let [session, host, waiting] = Vec::from_iter(row.trim_end().split('\t'))[..] else {
        return None;
    };
    let client_port = host.rsplit(':').next()?.parse().ok();
    Some(Lock {
        session: session.parse().ok()?,
        client_port,
        waiting: waiting.parse().ok().filter(|it| *it > 0)?,
    })
}

/// In `/proc/locks`, each waiting process follows the holder. Workers often take turns with a lock of their own.
fn holder_of_file(locks: &str, own: &[i32]) -> Option<i32> {
    let mut owner = 0;
    locks.lines().find_map(|line| {
        let waits = line.contains("->");
        let pid = line.split_whitespace().nth(4 + usize::from(waits))?.parse().ok()?;
        owner = if waits { owner } else { pid };
        (waits && own.contains(&pid) && !own.contains(&owner)).then_some(owner)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_transaction_is_only_named_if_a_session_waits() {
        let own = processes::one(Path::new("/proc"), std::process::id().cast_signed()).unwrap();
        let titles = [
            "walwriter",
            "a a [local] idle",
            "a a ::1(4001) idle in transaction",
            "a a ::1(4002) SELECT waiting",
        ];
        let session = |(title, pid)| Process {
            pid,
            command: format!("postgres: 17/main: {title}"),
            ..own.clone()
        };
        let all = Vec::from_iter(titles.into_iter().zip(1..).map(session));
        assert_eq!(
            in_postgresql(&all),
            Some(Lock { session: 3, client_port: Some(4_001), waiting: 1 })
        );
        assert_eq!(in_postgresql(&all[..3]), None);
    }

    #[test]
    fn holder_of_a_file_is_no_worker_of_the_same_service() {
        let locks = "1: FLOCK  ADVISORY  WRITE 7 08:01:5 0 EOF\n1: -> FLOCK  ADVISORY  WRITE 8 08:01:5 0 EOF";
        assert_eq!(
            [&[8][..], &[7, 8], &[9]].map(|own| holder_of_file(locks, own)),
            [Some(7), None, None]
        );
    }
}
