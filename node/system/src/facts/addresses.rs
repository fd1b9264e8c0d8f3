//! Finds the sockets behind the address of a check.

use super::sockets;
use protocol::document::network_probes::UNIX;
use std::{net::UdpSocket, path::Path};

/// The socket and the path in `unix:///run/app.sock:/health`.
pub fn unix_socket(url: &str) -> Option<(&str, &str)> {
    let rest = url.strip_prefix(UNIX)?;
    Some(rest.split_once(":/").unwrap_or((rest, "")))
}

/// The inodes of the sockets that listen there, if that is on this host. This call blocks.
pub fn sockets_at(proc: &Path, address: &str) -> Vec<u64> {
    match unix_socket(address) {
        Some((path, _)) => sockets::bound_to(proc, Path::new(path)),
        None => {
            let addresses = node_net::resolve(address).into_iter().flatten();
            // Only an address of this host can be bound.
            let own = addresses.filter(|address| UdpSocket::bind((address.ip(), 0)).is_ok());
            own.flat_map(|address| sockets::listening_on(proc, address)).collect()
        }
    }
}
