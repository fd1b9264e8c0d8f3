//! Finds the servers that a service calls. Such a connection can last a millisecond, and leaves no trace on this host.

use crate::{HostResult, facts::sockets};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    path::Path,
    time::{Duration, Instant},
};

const PAUSE_MIN: Duration = Duration::from_millis(1);
/// A socket that has no connection after so many looks is none for TCP.
const TRIES_MAX: u32 = 3;

/// Watches these processes for this time, with at most a third of a core. This call blocks.
pub(super) fn within(
    proc: &Path,
    pids: &[i32],
    time: Duration,
) -> HostResult<BTreeSet<SocketAddr>> {
    let held = || pids.iter().flat_map(|pid| sockets::held_by(proc, *pid));
    let (end, mut servers) = (Instant::now() + time, BTreeSet::new());
    let mut tries = BTreeMap::from_iter(held().map(|inode| (inode, TRIES_MAX)));
    while Instant::now() < end {
        let began = Instant::now();
        let new = BTreeSet::from_iter(held().filter(|it| tries.get(it) < Some(&TRIES_MAX)));
        new.iter().for_each(|inode| *tries.entry(*inode).or_default() += 1);
        let all = if new.is_empty() { Vec::new() } else { sockets::connections()? };
        let listeners = all.iter().filter(|it| it.state == "listen");
        let ports = BTreeSet::from_iter(listeners.map(|it| it.local.port()));
        for one in all.iter().filter(|it| new.contains(&it.inode) && it.remote.port() != 0) {
            tries.insert(one.inode, TRIES_MAX);
            servers.extend((!ports.contains(&one.local.port())).then_some(one.remote));
        }
        std::thread::sleep(PAUSE_MIN.max(2 * began.elapsed()));
    }
    Ok(servers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        net::TcpListener,
        process::{Command, Stdio},
    };

    #[test]
    fn short_call_is_seen_and_a_client_is_no_server() {
        let provider = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = provider.local_addr().unwrap();
        // Only the first of two processes is watched. The second one is its client.
        let script = "import os, socket, sys, time
own = socket.create_server(('127.0.0.1', 0)); parent = os.getpid()
if not os.fork():
    while os.getppid() == parent: socket.create_connection(own.getsockname(), 1).recv(1); time.sleep(0.05)
    sys.exit()
while True:
    with own.accept()[0], socket.socket() as call: call.setblocking(False); call.connect_ex(('127.0.0.1', int(sys.argv[1]))); time.sleep(0.005)";
        let mut child = Command::new("python3")
            .args(["-c", script, &address.port().to_string()])
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let look =
            |_| within(Path::new("/proc"), &[child.id().cast_signed()], Duration::from_millis(300));
        let found = (0..400).map(look).map(Result::unwrap).find(|it| !it.is_empty());
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(found, Some([address].into()));
    }
}
