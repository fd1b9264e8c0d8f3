//! A port that refuses connections. That of a dropped listener may still accept them, or go to
//! another test.

use socket2::{Domain, Socket, Type};
use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
};

/// A TCP socket on loopback that is bound, but never listens.
///
/// Until it is dropped, Linux chooses this port for no other socket. A server that names the port can
/// still listen on it with `SO_REUSEADDR`, as Rust's listeners do.
#[derive(Debug)]
pub struct ClosedPort {
    address: SocketAddr,
    _socket: Socket,
}

impl ClosedPort {
    pub fn reserve() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        let address = socket.local_addr()?.as_socket().expect("an IPv4 socket has an IP address");
        Ok(Self { address, _socket: socket })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn port_refuses_until_a_server_listens_on_it() {
        let closed = ClosedPort::reserve().unwrap();
        let refused = TcpStream::connect(closed.address()).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        let _server = TcpListener::bind(closed.address()).unwrap();
        TcpStream::connect(closed.address()).unwrap();
    }
}
