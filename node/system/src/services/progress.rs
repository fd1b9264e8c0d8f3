//! Watches the processes of a service for signs of work that a restart would lose.

use super::{
    calls,
    members::{Members, text},
    threads,
};
use crate::{
    HostError, HostResult,
    facts::{
        FRESH, Facts, processes,
        service_memory::watch_time,
        socket_diagnostics,
        sockets::{self, Queues, Socket},
    },
    managers::engines::listing,
};
use node_disk::blocking::run_blocking;
use protocol_watch::{Look, Progress, Sign, Suspect, Thread, Timer, Traffic, Waits};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::{SocketAddr, UdpSocket},
    os::{fd::AsFd, unix::fs::MetadataExt},
    path::Path,
    time::{Duration, Instant},
};

/// A job that works in batches can pause for seconds, and its connections can be short.
const LOOKS: usize = 16;
/// The traffic needs three samples of a log.
const LOOKS_MAX: usize = 90;
const PAUSE: Duration = Duration::from_millis(500);
const UNANSWERED_MILLIS: u32 = 400;
const FILES_MAX: usize = 1_024;
const O_APPEND: u32 = 0o2_000;

/// `usual` has the timers with which it has served.
pub async fn observe(
    facts: &Facts,
    (members, usual): (&Members, &BTreeSet<Timer>),
    suspect: &Suspect,
) -> HostResult<Progress> {
    let (began, mut looks) = (Instant::now(), Vec::new());
    let (mut since, containers) = (began, listing::all(facts, FRESH).await);
    let containers = containers.as_ref().as_ref()?;
    let is_elsewhere = |server: &SocketAddr| {
        let ip = server.ip().to_canonical();
        UdpSocket::bind((ip, 0)).is_err() && !containers.is_inside(&ip.to_string())
    };
    while looks.len() < LOOKS
        || (looks.len() < LOOKS_MAX && Traffic::of(&looks) == Traffic::Undecided)
    {
        let (proc, members) = (facts.places().proc.clone(), members.clone());
        let pause = if looks.is_empty() { Duration::ZERO } else { PAUSE };
        let taken = run_blocking(move || {
            let take = |network: &Path| {
                let called = calls::within(&proc, &members.pids(&proc), pause)?;
                let (mut look, at) = look(&proc, network, &members.pids(&proc), since)?;
                look.called.extend(called);
                Ok::<_, HostError>((look, at))
            };
            match members {
                Members::OwnOfContainer(pid) => {
                    let own = proc.join(pid.to_string());
                    in_network_of(&own, || take(&own))?
                }
                Members::Cgroup(_) | Members::Tree(_) | Members::Container(_) | Members::One(_) => {
                    take(&proc)
                }
            }
        });
        let (mut look, at) = taken.await??;
        look.called.retain(is_elsewhere);
        look.has_visitor = look.clients.iter().any(|(_, client)| is_elsewhere(client));
        look.tally = facts.services().ask(|it| it.tally_of(suspect, watch_time()));
        looks.push(look);
        since = at;
    }
    Ok(Progress::of(&looks, began.elapsed(), usual))
}

/// The kernel answers questions about sockets for the network of the thread that asks. This call blocks.
fn in_network_of<T: Send>(process: &Path, ask: impl FnOnce() -> T + Send) -> HostResult<T> {
    let enter = || {
        let network = fs::File::open(process.join("ns/net"))?;
        move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?;
        Ok(ask())
    };
    let found = std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, enter)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    });
    Ok(found.map_err(|error: std::io::Error| {
        format!("the network of the container can't be examined: {error}")
    })?)
}

/// `network` has the tables of their network. Also returns when it has read the traffic. This call blocks.
fn look(proc: &Path, network: &Path, pids: &[i32], since: Instant) -> HostResult<(Look, Instant)> {
    let (mut look, mut held, queues) = (Look::default(), BTreeSet::new(), sockets::queues(proc));
    // A kernel without `unix_diag` shows no queues of Unix sockets, but it does show their paths.
    let (mut workers, paths) = (BTreeMap::new(), sockets::bound_paths(network));
    for &pid in pids {
        look.cpu_times.extend(processes::cpu_time(proc, pid).map(|time| (pid, time)));
        let own = Vec::from_iter(sockets::held_by(proc, pid));
        let threads = Vec::from_iter(threads::of(proc, pid));
        look.states.extend(threads.iter().map(|it| it.state));
        // A script that has started the server waits too.
        if own.iter().any(|it| queues.contains_key(it) || paths.contains_key(it)) {
            workers.insert(pid, threads);
        }
        look.written.extend(data_files(proc, pid));
        held.extend(own);
    }
    let sockets = sockets::read(proc)?;
    look.waits = waits([proc, network], workers, &held, &queues, &sockets);
    let ports =
        BTreeSet::from_iter(queues.values().filter_map(|(address, _)| Some((*address)?.port())));
    let own_ports = queues.iter().filter(|(inode, _)| held.contains(inode));
    let own_ports = BTreeSet::from_iter(own_ports.filter_map(|(_, it)| Some(it.0?.port())));
    look.has_unix_clients = own_ports.is_empty() && paths.keys().any(|it| held.contains(it));
    // The health check of a container comes from its own network.
    let namespace = |process: &Path| process.join("ns/net").read_link().ok();
    let has_own_network = network != proc && namespace(network) != namespace(&proc.join("self"));
    let is_of_visitor = |(own, client): &(SocketAddr, SocketAddr)| {
        own_ports.contains(&own.port())
            && !(has_own_network && client.ip().to_canonical().is_loopback())
    };
    let all = socket_diagnostics::traffic()
        .map_err(|error| format!("the connections are not known: {error}"))?;
    let read_at = Instant::now();
    let passed = read_at.duration_since(since);
    let own = Vec::from_iter(all.iter().filter(|(it, _)| held.contains(&it.inode)));
    let ends = BTreeSet::from_iter(own.iter().map(|(it, _)| (it.local, it.remote)));
    let is_new = |millis: u32| u128::from(millis) <= passed.as_millis();
    for (socket, traffic) in
        own.into_iter().filter(|(it, _)| !ends.contains(&(it.remote, it.local)))
    {
        if ports.contains(&socket.local.port()) {
            let sends = traffic.is_unanswered && is_new(traffic.since_sent);
            look.signs.extend(sends.then_some(Sign::SendsToClient));
            look.was_asked |= is_new(traffic.since_received);
            let connection = Some(canonical(socket.local, socket.remote)).filter(is_of_visitor);
            if sends {
                look.answered.extend(connection);
            } else if is_new(traffic.since_received) {
                look.receiving.extend(connection);
            }
        } else if traffic.is_unanswered && traffic.since_sent >= UNANSWERED_MILLIS {
            look.signs.insert(Sign::WaitsForServer);
        } else if is_new(traffic.since_received) {
            look.has_talked = true;
            look.called.insert(socket.remote);
        }
    }
    // Only the side that has closed first keeps an ended connection.
    for it in sockets.into_iter().filter(|it| it.state != "listen") {
        let connection = if ports.contains(&it.local.port()) {
            canonical(it.local, it.remote)
        } else if ports.contains(&it.remote.port()) && it.remote.ip() == it.local.ip() {
            canonical(it.remote, it.local)
        } else {
            continue;
        };
        look.clients.insert(connection);
        look.finished.extend((it.state == "time_wait").then_some(connection).filter(is_of_visitor));
    }
    Ok((look, read_at))
}

/// The two ends of one connection can have different families of addresses.
fn canonical(own: SocketAddr, client: SocketAddr) -> (SocketAddr, SocketAddr) {
    [own, client].map(|it| SocketAddr::new(it.ip().to_canonical(), it.port())).into()
}

/// `held` has the sockets of the service, and `all` those of the host. This call blocks.
fn waits(
    [proc, network]: [&Path; 2],
    workers: BTreeMap<i32, Vec<Thread>>,
    held: &BTreeSet<u64>,
    queues: &Queues,
    all: &[Socket],
) -> Waits {
    let tcp = BTreeMap::from_iter(
        all.iter().filter(|it| it.protocol == "tcp").map(|it| (it.inode, it.local.port())),
    );
    let ports = BTreeSet::from_iter(queues.keys().filter_map(|it| tcp.get(it)));
    // An accepted Unix socket has the path of its listener.
    let named = BTreeSet::from_iter(sockets::with_path(network));
    let has_request = |it: &u64| match queues.get(it) {
        Some((_, waiting)) => *waiting > 0,
        None => named.contains(it) || tcp.get(it).is_some_and(|port| ports.contains(port)),
    };
    let is_opaque = |it: &u64| !tcp.contains_key(it) && !named.contains(it);
    let mut found = Waits {
        requests: held.iter().copied().filter(has_request).collect(),
        opaque: held.iter().copied().filter(is_opaque).collect(),
        ..Waits::default()
    };
    let program = |pid: &i32| proc.join(format!("{pid}/exe")).read_link().ok();
    for (pid, threads) in &workers {
        let counters = text(proc, *pid, "io");
        let count = |key| counters.lines().find_map(|it| it.strip_prefix(key)?.parse().ok());
        found.written.0 += count("syscw: ").unwrap_or(0);
        found.written.1 += count("wchar: ").unwrap_or(0);
        found.has_helper |= threads.iter().flat_map(|it| &it.children).any(|it| {
            program(it).is_some() && (!workers.contains_key(it) || program(it) != program(pid))
        });
    }
    Waits { threads: workers.into_values().flatten().collect(), ..found }
}

/// Each error adds a line to a log. A server can also touch a file without a name, as a heartbeat.
fn data_files(proc: &Path, pid: i32) -> impl Iterator<Item = (u64, (i64, i64))> {
    let files = fs::read_dir(proc.join(format!("{pid}/fd"))).into_iter().flatten().flatten();
    files.take(FILES_MAX).filter_map(move |entry| {
        let number = entry.file_name().to_str()?.parse::<u32>().ok().filter(|it| *it > 2)?;
        let about = text(proc, pid, &format!("fdinfo/{number}"));
        let flags =
            u32::from_str_radix(about.lines().find_map(|it| it.strip_prefix("flags:\t"))?, 8)
                .ok()?;
        let file =
            (flags & 0o3 != 0 && flags & O_APPEND == 0).then(|| entry.path().metadata().ok())??;
        (file.is_file() && file.nlink() > 0)
            .then_some((file.ino(), (file.mtime(), file.mtime_nsec())))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::Read,
        net::TcpListener,
        process::{Command, Stdio},
    };

    const PRELUDE: &str = "import fcntl, os, select, socket, subprocess, sys, threading, time
own = socket.create_server(('127.0.0.1', 0)); pool = socket.create_connection(('127.0.0.1', int(sys.argv[1])))
client = socket.create_connection(own.getsockname()); request, _ = own.accept(); loop = select.epoll()
time.sleep(0.05); print(flush=True)";

    /// Waits until a server with an idle connection shows this sign, and returns all that it shows then. If it
    /// `has_served` with its timers, they are usual.
    fn signs_of(script: &str, has_served: bool, awaited: Option<Sign>) -> Vec<Sign> {
        let (backend, folder) =
            (TcpListener::bind("127.0.0.1:0").unwrap(), tempfile::tempdir().unwrap());
        let mut child = Command::new("python3")
            .args([
                "-c",
                &format!("{PRELUDE}\n{script}"),
                &backend.local_addr().unwrap().port().to_string(),
            ])
            .current_dir(&folder)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        let mut tries = (0..600).map(|_| {
            let (began, proc, pids) =
                (Instant::now(), Path::new("/proc"), [child.id().cast_signed()]);
            let usual = if has_served { threads::timers(proc, &pids).unwrap() } else { Vec::new() };
            let looks = [(); 3].map(|()| {
                std::thread::sleep(Duration::from_millis(30));
                look(proc, proc, &pids, began).unwrap().0
            });
            let Progress { signs, waits, .. } =
                Progress::of(&looks, began.elapsed(), &usual.into_iter().collect());
            Vec::from_iter(&signs | &waits)
        });
        let found = tries.find(|signs| awaited.map_or(signs.is_empty(), |it| signs.contains(&it)));
        child.kill().unwrap();
        child.wait().unwrap();
        found.unwrap_or_else(|| panic!("{script} has never shown {awaited:?}"))
    }

    #[test]
    fn deadlock_with_an_idle_pool_is_told_from_each_kind_of_work() {
        for deadlock in [
            "threading.Event().wait()",
            "time.sleep(99_999)",
            "threading.Thread(target=time.sleep, args=[999]).start(); threading.Event().wait()",
            // A loop with a timer has passed the request on, and wakes another thread.
            "event = os.eventfd(0)\nwhile not loop.poll(0.01): os.eventfd_write(event, 1)",
            "loop.register(request, select.EPOLLIN); loop.poll()",
        ] {
            assert_eq!(signs_of(deadlock, true, None), []);
        }
        for (script, sign) in [
            ("while True: pass", Sign::Computes),
            ("time.sleep(999)", Sign::WaitsForTimer),
            ("while True: time.sleep(0.01)", Sign::WaitsForTimer),
            ("threading.Event().wait(999)", Sign::WaitsForTimer),
            (
                "a, b = socket.socketpair()\nwhile not threading.Event().wait(0.02): a.send(b'?'); b.recv(1)",
                Sign::WaitsForTimer,
            ),
            ("loop.register(request, select.EPOLLIN); loop.poll(30)", Sign::HasHiddenWait),
            ("a, b = socket.socketpair(); a.recv(1)", Sign::WaitsForServer),
            ("a, b = socket.socketpair(); a.settimeout(999); a.recv(1)", Sign::WaitsForServer),
            (
                "for it in open('a', 'w'), open('a'): fcntl.flock(it, fcntl.LOCK_EX)",
                Sign::WaitsForFileLock,
            ),
            (
                "it = subprocess.Popen('cat', stdin=-1, stdout=-1); it.stdout.read()",
                Sign::RunsPrograms,
            ),
            (
                "while not threading.Event().wait(0.02): open('export', 'a').write('row')",
                Sign::WritesData,
            ),
            ("pool.send(b'?'); pool.recv(1)", Sign::WaitsForServer),
            (
                "out = open('export', 'w')\nwhile not threading.Event().wait(0.02): print(file=out, flush=True)",
                Sign::WritesFile,
            ),
        ] {
            assert!(signs_of(script, false, Some(sign)).contains(&sign));
        }
    }
}
