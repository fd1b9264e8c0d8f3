//! Watches the processes of a server while its check runs once more.

use super::members::{open_files, text};
use crate::{
    HostResult,
    facts::{addresses::sockets_at, processes, sockets},
};
use node_disk::blocking::run_blocking;
use protocol_watch::life::{Activity, Listener};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::ErrorKind,
    net::{SocketAddr, TcpStream},
    path::Path,
    time::{Duration, Instant},
};

const OBSERVED_MIN: Duration = Duration::from_secs(3);
const CONNECTS_WITHIN: Duration = Duration::from_secs(2);

#[derive(Default)]
struct Sample {
    cpu_times: BTreeMap<i32, Duration>,
    context_switches: u64,
    /// The states of all threads, as in `ps`.
    states: BTreeSet<char>,
    connections: usize,
    listener: Listener,
}

pub(crate) async fn observe(
    proc: &Path,
    members: impl Fn() -> Vec<i32> + Clone + Send + 'static,
    address: Option<String>,
    passes: impl Future<Output = bool>,
) -> HostResult<Activity> {
    let take = || {
        let (proc, members, address) = (proc.to_owned(), members.clone(), address.clone());
        async move { run_blocking(move || sample(&proc, &members(), address.as_deref())).await? }
    };
    let (began, before) = (Instant::now(), take().await?);
    let (has_answered, ()) = tokio::join!(passes, tokio::time::sleep(OBSERVED_MIN));
    let (after, observed_for) = (take().await?, began.elapsed());
    let mut listener = after.listener;
    if let Some(address) =
        address.clone().filter(|_| listener == Listener::Drained && !has_answered)
    {
        let proc = proc.to_owned();
        if run_blocking(move || is_blocked(&proc, &address)).await? {
            listener = Listener::Blocked;
        }
    }
    let used = after.cpu_times.iter().map(|(pid, time)| {
        time.saturating_sub(before.cpu_times.get(pid).copied().unwrap_or_default())
    });
    let [was, is] = [&before, &after].map(|sample| |state| sample.states.contains(&state));
    Ok(Activity {
        has_answered,
        has_never_served: false,
        listener,
        uptime: Duration::ZERO,
        observed_for,
        cpu_time: used.sum(),
        has_woken_up: before.context_switches != after.context_switches,
        is_suspended: was('T') && is('T'),
        is_traced: was('t') || is('t'),
        waits_for_disk: was('D') || is('D'),
        connections: before.connections.max(after.connections),
    })
}

/// Whether no connection to this address arrives at its socket. This call blocks.
fn is_blocked(proc: &Path, address: &str) -> bool {
    let arrives = |target: SocketAddr| {
        let client = match TcpStream::connect_timeout(&target, CONNECTS_WITHIN) {
            Ok(client) => client,
            // This host may be short of something.
            Err(error) => {
                return !matches!(
                    error.kind(),
                    ErrorKind::ConnectionRefused | ErrorKind::TimedOut | ErrorKind::HostUnreachable
                );
            }
        };
        let Ok(own) = client.local_addr() else { return true };
        let is_other_end = |one: &sockets::Socket| {
            (one.local.port(), one.remote.port()) == (target.port(), own.port())
        };
        // The kernel can skip a socket while its table changes, and a reset removes both ends.
        let is_listed = |_| {
            sockets::read(proc)
                .is_ok_and(|all| all.len() >= sockets::SOCKETS_MAX || all.iter().any(is_other_end))
        };
        (0..3).any(is_listed) || client.peer_addr().is_err()
    };
    // The path of a Unix socket is no such address.
    let mut targets = node_net::resolve(address).into_iter().flatten().peekable();
    // The server may have closed its port meanwhile.
    targets.peek().is_some() && !targets.any(arrives) && !sockets_at(proc, address).is_empty()
}

fn sample(proc: &Path, pids: &[i32], address: Option<&str>) -> HostResult<Sample> {
    let (mut sample, mut held, mut served) = (Sample::default(), BTreeSet::new(), BTreeSet::new());
    for &pid in pids {
        sample.cpu_times.extend(processes::cpu_time(proc, pid).map(|time| (pid, time)));
        let mut states = BTreeSet::new();
        for thread in fs::read_dir(proc.join(format!("{pid}/task"))).into_iter().flatten().flatten()
        {
            let status = text(proc, pid, &format!("task/{}/status", thread.file_name().display()));
            for (key, value) in status.lines().filter_map(|line| line.split_once(":\t")) {
                if key == "State" {
                    states.extend(value.chars().next());
                } else if key.ends_with("ctxt_switches") {
                    sample.context_switches += value.parse().unwrap_or(0);
                }
            }
        }
        let own: Vec<u64> =
            open_files(proc, pid).filter_map(|file| sockets::inode_of(&file)).collect();
        if !states.contains(&'T') {
            served.extend(own.iter().copied());
        }
        held.extend(own);
        sample.states.extend(states);
    }
    let all = sockets::read(proc)?;
    let open = all.iter().filter(|one| one.state == "established" && served.contains(&one.inode));
    // If the list is cut, its connections may be in the rest.
    sample.connections = if all.len() < sockets::SOCKETS_MAX { open.count() } else { served.len() };
    if let Some(address) = address {
        let mut own = sockets_at(proc, address);
        own.retain(|inode| held.contains(inode));
        let queues =
            sockets::listeners(proc).into_iter().filter(|(one, _)| own.contains(&one.inode));
        sample.listener = match queues.map(|(_, waiting)| waiting).max() {
            _ if own.is_empty() => Listener::Foreign,
            Some(0) => Listener::Drained,
            Some(_) => Listener::Backlogged,
            None => Listener::Unknown,
        };
    }
    Ok(sample)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn client_is_in_the_queue_until_the_server_accepts_it() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap().to_string();
        let own = [std::process::id().cast_signed()];
        // The kernel can skip a socket while other tests change its table.
        let shows = |pids: &[i32], listener| {
            (0..100).any(|_| {
                sample(Path::new("/proc"), pids, Some(&address)).unwrap().listener == listener
            })
        };
        assert!(shows(&[], Listener::Foreign));
        let _client = TcpStream::connect(&address).unwrap();
        assert!(shows(&own, Listener::Backlogged));
        let _accepted = server.accept().unwrap();
        assert!(shows(&own, Listener::Drained));
        assert!(!is_blocked(Path::new("/proc"), &address));
    }
}
