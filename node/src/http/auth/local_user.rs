//! Finds the user behind a loopback connection in the kernel's table of TCP sockets.

use std::net::{IpAddr, SocketAddr};

/// A closed socket is listed as root's, so only this state counts.
const ESTABLISHED: &str = "01";

/// Whether root or the agent's user owns the client's socket.
pub(super) async fn is_privileged(client: SocketAddr, server: SocketAddr) -> bool {
    let path = if server.is_ipv4() { "/proc/net/tcp" } else { "/proc/net/tcp6" };
    let user = tokio::fs::read_to_string(path).await.ok().and_then(|it| owner(&it, client, server));
    user.is_some_and(|user| user == 0 || user == rustix::process::geteuid().as_raw())
}

fn owner(table: &str, client: SocketAddr, server: SocketAddr) -> Option<u32> {
    let wanted = [&listed(client), &listed(server), ESTABLISHED];
    table.lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, from, to, state, _, _, _, user, ..] if [from, to, state] == wanted => user.parse().ok(),
        _ => None,
    })
}

/// An address as the kernel prints it.
fn listed(address: SocketAddr) -> String {
    let bytes = match address.ip() {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let words = bytes.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word)));
    format!("{}:{:04X}", words.collect::<String>(), address.port())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::{TcpListener, TcpStream};

    #[tokio::test]
    async fn only_an_open_connection_has_a_user() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = listener.local_addr().unwrap();
        let mut stream = TcpStream::connect(server).await.unwrap();
        let client = stream.local_addr().unwrap();
        assert!(is_privileged(client, server).await);
        tokio::io::AsyncWriteExt::shutdown(&mut stream).await.unwrap();
        assert!(!is_privileged(client, server).await);
    }
}
