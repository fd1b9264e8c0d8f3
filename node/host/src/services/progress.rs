//! Watches the processes of a service for signs of work that a restart would lose.

use super::{
    hanging_requests::{self, Waits, Workers},
    members::{Members, text},
    threads::{self, Wait},
};
use crate::system::{processes, socket_diagnostics, sockets};
use node_disk::blocking::run_blocking;
use protocol_watch::internal::{Progress, ReasonToAsk, Sign, Stall};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::SocketAddr,
    os::unix::fs::MetadataExt,
    path::Path,
    time::{Duration, Instant, SystemTime},
};

/// A job that works in batches can pause for seconds, and its connections can be short.
const LOOKS: usize = 16;
const PAUSE: Duration = Duration::from_millis(500);
const UNANSWERED_MILLIS: u32 = 400;
const FILES_MAX: usize = 1_024;
const O_APPEND: u32 = 0o2_000;

#[derive(Default)]
struct Look {
    cpu_times: BTreeMap<i32, Duration>,
    /// The states of all threads, as in `ps`.
    states: BTreeSet<char>,
    /// The threads of workers that wait for a time or for a child, each with the number of its wakeups.
    waiting: BTreeSet<(i32, Sign, u64)>,
    waits: Waits,
    /// The open files that are no logs, by their inodes.
    written: BTreeMap<u64, SystemTime>,
    signs: BTreeSet<Sign>,
    /// Since the look before it, a server has sent data, and a client has.
    has_talked: bool,
    was_asked: bool,
    traffic_at: Option<Instant>,
    /// The connections of its clients, also those that have just ended.
    clients: BTreeSet<(SocketAddr, SocketAddr)>,
}

/// `None` if it shows no sign of work.
pub(crate) async fn observe(
    proc: &Path,
    members: &Members,
    stall: Stall,
    is_spent: bool,
) -> Result<Option<ReasonToAsk>, String> {
    let (began, mut looks) = (Instant::now(), Vec::<Look>::new());
    loop {
        let (proc, members) = (proc.to_owned(), members.clone());
        let since = looks.last().and_then(|it| it.traffic_at).unwrap_or(began);
        let taken = run_blocking(move || look(&proc, &members.pids(&proc), since));
        looks.push(taken.await.map_err(|error| error.to_string())??);
        let progress = (looks.len() >= LOOKS).then(|| compare(&looks, began.elapsed()));
        match progress.filter(|it| it.is_decided(stall, is_spent)) {
            Some(progress) => return Ok(progress.reason_to_ask(stall, is_spent)),
            None => tokio::time::sleep(PAUSE).await,
        }
    }
}

fn compare(looks: &[Look], observed_for: Duration) -> Progress {
    let (Some(first), Some(last)) = (looks.first(), looks.last()) else {
        return Progress::default();
    };
    let count = |state| looks.iter().filter(|it| it.states.contains(&state)).count();
    let has_written =
        |it: &Look| it.written.iter().any(|(inode, at)| first.written.get(inode) != Some(at));
    let steps = || looks.iter().zip(&looks[1..]);
    let was_asked =
        |(before, it): &(&Look, &Look)| it.was_asked || !it.clients.is_subset(&before.clients);
    // Many requests could hide a job.
    let is_for_clients = 2 * steps().filter(was_asked).count() < looks.len()
        && steps().filter(|it| it.1.has_talked).all(|it| was_asked(&it));
    let found = [
        (
            if is_for_clients { Sign::TalksForClient } else { Sign::TalksToServer },
            steps().any(|it| it.1.has_talked),
        ),
        (Sign::Traced, count('t') > 0),
        (Sign::Computes, 2 * count('R') > looks.len()),
        (Sign::WaitsForDisk, count('D') > 1),
        (Sign::WritesFile, looks.iter().any(has_written)),
        (
            Sign::RunsPrograms,
            looks.iter().any(|it| !it.cpu_times.keys().eq(first.cpu_times.keys())),
        ),
    ];
    let mut signs = BTreeSet::from_iter(found.into_iter().filter(|it| it.1).map(|it| it.0));
    signs.extend(looks.iter().flat_map(|it| &it.signs));
    signs.extend(first.waiting.intersection(&last.waiting).map(|it| it.1));
    let used = last.cpu_times.iter().map(|(pid, time)| {
        time.saturating_sub(first.cpu_times.get(pid).copied().unwrap_or_default())
    });
    let waits = hanging_requests::explain(&Vec::from_iter(looks.iter().map(|it| &it.waits)));
    Progress { observed_for, cpu_time: used.sum(), signs, waits }
}

/// This call blocks.
fn look(proc: &Path, pids: &[i32], since: Instant) -> Result<Look, String> {
    let (mut look, mut held, queues) = (Look::default(), BTreeSet::new(), sockets::queues(proc));
    let mut workers = Workers::new();
    for &pid in pids {
        look.cpu_times.extend(processes::cpu_time(proc, pid).map(|time| (pid, time)));
        let own = Vec::from_iter(sockets::held_by(proc, pid));
        let threads = Vec::from_iter(threads::of(proc, pid));
        look.states.extend(threads.iter().map(|it| it.state));
        // A script that has started the server waits too.
        if own.iter().any(|it| queues.contains_key(it)) {
            workers.insert(pid, threads);
        }
        look.written.extend(data_files(proc, pid));
        held.extend(own);
    }
    for (wait, sign) in [(Wait::Sleep, Sign::WaitsForTimer), (Wait::Child, Sign::RunsPrograms)] {
        let found = workers.values().flatten().filter(|it| it.wait == wait);
        look.waiting.extend(found.map(|it| (it.id, sign, it.wakeups)));
    }
    let sockets = sockets::read(proc)?;
    look.waits = Waits::read(proc, &workers, &held, &queues, &sockets);
    let ports =
        BTreeSet::from_iter(queues.values().filter_map(|(address, _)| Some((*address)?.port())));
    let all = socket_diagnostics::traffic()
        .map_err(|error| format!("the connections are not known: {error}"))?;
    let passed = look.traffic_at.insert(Instant::now()).duration_since(since);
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
        } else if traffic.is_unanswered && traffic.since_sent >= UNANSWERED_MILLIS {
            look.signs.insert(Sign::WaitsForServer);
        } else {
            look.has_talked |= is_new(traffic.since_received);
        }
    }
    // Only the side that has closed first keeps an ended connection.
    for it in sockets.into_iter().filter(|it| it.state != "listen") {
        if ports.contains(&it.local.port()) {
            look.clients.insert((it.local, it.remote));
        } else if ports.contains(&it.remote.port()) && it.remote.ip() == it.local.ip() {
            look.clients.insert((it.remote, it.local));
        }
    }
    Ok(look)
}

/// Each error adds a line to a log. A server can also touch a file without a name, as a heartbeat.
fn data_files(proc: &Path, pid: i32) -> impl Iterator<Item = (u64, SystemTime)> {
    let files = fs::read_dir(proc.join(format!("{pid}/fd"))).into_iter().flatten().flatten();
    files.take(FILES_MAX).filter_map(move |entry| {
        let number = entry.file_name().to_str()?.parse::<u32>().ok().filter(|it| *it > 2)?;
        let about = text(proc, pid, &format!("fdinfo/{number}"));
        let flags =
            u32::from_str_radix(about.lines().find_map(|it| it.strip_prefix("flags:\t"))?, 8)
                .ok()?;
        let file =
            (flags & 0o3 != 0 && flags & O_APPEND == 0).then(|| entry.path().metadata().ok())??;
        (file.is_file() && file.nlink() > 0).then_some((file.ino(), file.modified().ok()?))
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

    /// Waits until a server with an idle connection shows this sign, and returns all that it shows then.
    fn signs_of(script: &str, awaited: Option<Sign>) -> Vec<Sign> {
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
            let began = Instant::now();
            let looks = [(); 3].map(|()| {
                std::thread::sleep(Duration::from_millis(30));
                look(Path::new("/proc"), &[child.id().cast_signed()], began).unwrap()
            });
            let Progress { signs, waits, .. } = compare(&looks, began.elapsed());
            Vec::from_iter(&signs | &waits)
        });
        let found = tries.find(|signs| awaited.map_or(signs.is_empty(), |it| signs.contains(&it)));
        child.kill().unwrap();
        child.wait().unwrap();
        found.unwrap_or_else(|| panic!("{script} has never shown {awaited:?}"))
    }

    #[test]
    fn talk_with_a_server_is_work_unless_a_few_requests_explain_it() {
        // Each letter is a look: `a` was asked, `t` has talked, and `b` is both.
        let signs = |letters: &str| {
            let look = |it| Look {
                was_asked: "ab".contains(it),
                has_talked: "tb".contains(it),
                ..Look::default()
            };
            Vec::from_iter(compare(&Vec::from_iter(letters.chars().map(look)), PAUSE).signs)
        };
        assert_eq!(signs(".b..a.b."), [Sign::TalksForClient]);
        for job in [".b..t.b.", ".bbab.bb"] {
            assert_eq!(signs(job), [Sign::TalksToServer], "{job}");
        }
    }

    #[test]
    fn deadlock_with_an_idle_pool_is_told_from_each_kind_of_work() {
        for deadlock in [
            "threading.Event().wait()",
            "time.sleep(99_999)",
            // A loop with a timer has passed the request on, and wakes another thread.
            "event = os.eventfd(0)\nwhile not loop.poll(0.01): os.eventfd_write(event, 1)",
            "loop.register(request, select.EPOLLIN); loop.poll()",
        ] {
            assert_eq!(signs_of(deadlock, None), []);
        }
        for (script, sign) in [
            ("while True: pass", Sign::Computes),
            ("time.sleep(999)", Sign::WaitsForTimer),
            ("while True: time.sleep(0.01)", Sign::WaitsForTimer),
            ("threading.Event().wait(999)", Sign::HasTimeout),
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
            assert!(signs_of(script, Some(sign)).contains(&sign));
        }
    }
}
