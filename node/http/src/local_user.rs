//! The peer credentials of a TCP connection: asks the kernel which local user owns the other end.
//!
//! It uses sock_diag(7), which finds one socket in constant time. Some sandboxes only have the table
//! in `/proc`, which takes milliseconds to read.

use node_disk::blocking::run_blocking;
use node_system::facts::{socket_diagnostics::tcp_socket, sockets};
use std::net::SocketAddr;
use tokio::net::TcpStream;

/// The states of a client that can receive an answer.
const CONNECTED: [&str; 3] = ["established", "fin_wait_1", "fin_wait_2"];

pub(super) fn is_privileged(user: u32) -> bool {
    user == 0 || user == rustix::process::geteuid().as_raw()
}

/// The ID of a user in `/etc/passwd`. A number stands for itself.
pub(crate) fn id_of(name: &str) -> Option<u32> {
    name.parse().ok().or_else(|| Some(node_net::accounts::User::named(name)?.uid))
}

/// Finds the users of the connections to one listening socket.
#[derive(Debug, Clone, Copy)]
pub(super) enum UserLookup {
    Netlink,
    Proc,
}

impl UserLookup {
    /// Uses netlink if it finds the listening socket itself.
    pub(super) fn for_listener(address: SocketAddr) -> Self {
        let found = tcp_socket(address, SocketAddr::new(address.ip(), 0));
        if found.is_some() { Self::Netlink } else { Self::Proc }
    }

    /// `None` if the client is on another host, or has already closed its socket.
    pub(super) async fn user(self, stream: &TcpStream) -> Option<u32> {
        let [client, server] = [stream.peer_addr().ok()?, stream.local_addr().ok()?]
            .map(|address| SocketAddr::new(address.ip().to_canonical(), address.port()));
        let socket = match self {
            Self::Netlink => tcp_socket(client, server)?,
            Self::Proc if client.ip().is_loopback() => {
                run_blocking(move || sockets::in_table(client, server)).await.ok()??
            }
            Self::Proc => return None,
        };
        // A closed socket has no inode, and is listed as root's. After a reset, another user can have
        // the same port.
        let is_open = socket.inode != 0 && stream.peer_addr().is_ok();
        (is_open && CONNECTED.contains(&socket.state)).then_some(socket.uid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{io::AsyncWriteExt, net::TcpListener};

    #[tokio::test]
    async fn only_an_open_connection_has_a_user() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (server, own) = (listener.local_addr().unwrap(), rustix::process::geteuid().as_raw());
        for lookup in [UserLookup::for_listener(server), UserLookup::Proc] {
            let mut client = TcpStream::connect(server).await.unwrap();
            let (accepted, _) = listener.accept().await.unwrap();
            assert_eq!(lookup.user(&accepted).await, Some(own));
            client.shutdown().await.unwrap();
            assert_eq!(lookup.user(&accepted).await, Some(own), "it waits for its answer");
            drop(client);
            // A child of another test has a copy of the socket until it starts its program.
            let closed = async {
                while lookup.user(&accepted).await.is_some() {
                    tokio::task::yield_now().await;
                }
            };
            tokio::time::timeout(std::time::Duration::from_secs(10), closed).await.unwrap();
        }
    }

    #[test]
    fn user_is_found_by_name_or_number() {
        assert_eq!(["root", "roo", "1234"].map(id_of), [Some(0), None, Some(1234)]);
    }
}
