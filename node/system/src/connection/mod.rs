//! Opens connections for checks and notifiers: to each address of a name in turn, or through a proxy.
//!
//! - `proxy` asks an HTTP proxy for a tunnel.
//! - `starttls` asks a server to change to TLS.

mod proxy;
pub mod starttls;

pub use proxy::Proxy;

use protocol::{document::network_probes::UNIX, types::time::format_span};
use std::{io, net::SocketAddr, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite},
    net::{TcpStream, UnixStream},
    time,
};

const LINE_BYTES_MAX: usize = 4 << 10;

/// A greeting or a header with more lines has no end.
const LINES_MAX: usize = 200;

pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Stream for T {}

pub struct Connection {
    pub stream: Box<dyn Stream>,
    /// The server or proxy that has accepted it, for messages.
    pub peer: String,
}

#[derive(Debug)]
pub struct ConnectError {
    pub kind: Obstacle,
    pub why: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// Nothing listens there.
    Refused,
    Unreachable,
    /// The proxy fails, or this program may not connect. The server may be healthy.
    OwnSide,
}

impl Obstacle {
    fn of(error: &io::Error) -> Self {
        if error.kind() == io::ErrorKind::ConnectionRefused {
            Self::Refused
        } else {
            Self::Unreachable
        }
    }
}

/// `address` is `HOST:PORT`, or `unix://` and a path.
pub async fn connect(
    address: &str,
    proxy: Option<&Proxy>,
    timeout: Duration,
) -> Result<Connection, ConnectError> {
    match (proxy, address.strip_prefix(UNIX)) {
        (_, Some(path)) => to_socket(path).await,
        (Some(proxy), None) => proxy.tunnel(address, timeout).await,
        (None, None) => directly(address, timeout).await,
    }
}

async fn to_socket(path: &str) -> Result<Connection, ConnectError> {
    let stream = UnixStream::connect(path).await.map_err(|error| {
        let is_forbidden = error.kind() == io::ErrorKind::PermissionDenied;
        let kind = if is_forbidden { Obstacle::OwnSide } else { Obstacle::of(&error) };
        ConnectError { kind, why: format!("{path}: {error}") }
    })?;
    Ok(Connection { stream: Box::new(stream), peer: path.to_owned() })
}

async fn directly(address: &str, timeout: Duration) -> Result<Connection, ConnectError> {
    let unreachable = |why| ConnectError { kind: Obstacle::Unreachable, why };
    // The resolver knows the interface in `fe80::1%eth0`, but no brackets.
    let addresses = node_net::lookup(&address.replace(['[', ']'], "")).await;
    let addresses = addresses.map_err(|error| unreachable(format!("{address}: {error}")))?;
    if addresses.is_empty() {
        return Err(unreachable(format!("{address} does not resolve to an IP address")));
    }
    to_any(&addresses, timeout).await
}

/// Each address gets an equal share of the time, so that one that never answers does not use it up.
pub async fn to_any(
    addresses: &[SocketAddr],
    timeout: Duration,
) -> Result<Connection, ConnectError> {
    let share = timeout / u32::try_from(addresses.len()).unwrap_or(u32::MAX).max(1);
    let (mut reasons, mut kind) = (Vec::new(), Obstacle::Unreachable);
    for candidate in addresses {
        let why;
        (kind, why) = match time::timeout(share, TcpStream::connect(candidate)).await {
            Ok(Ok(stream)) => {
                return Ok(Connection { stream: Box::new(stream), peer: candidate.to_string() });
            }
            Ok(Err(error)) => (Obstacle::of(&error), error.to_string()),
            Err(_elapsed) => {
                (Obstacle::Unreachable, format!("timed out after {}", format_span(share)))
            }
        };
        reasons.push(format!("{candidate}: {why}"));
    }
    Err(ConnectError { kind, why: reasons.join("; ") })
}

/// Reads lines up to the one that ends an answer. It reads no further byte, because that belongs to the next layer.
async fn read_answer(
    stream: &mut dyn Stream,
    is_last: impl Fn(&str) -> bool,
) -> Result<Vec<String>, String> {
    let (mut lines, mut line) = (Vec::new(), Vec::new());
    while lines.len() < LINES_MAX && line.len() < LINE_BYTES_MAX {
        match stream.read_u8().await.map_err(in_words)? {
            b'\n' => {
                let text =
                    String::from_utf8_lossy(&std::mem::take(&mut line)).trim_end().to_owned();
                let is_done = is_last(&text);
                lines.push(text);
                if is_done {
                    return Ok(lines);
                }
            }
            byte => line.push(byte),
        }
    }
    Err("its answer is too long".to_owned())
}

fn in_words(error: io::Error) -> String {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        "it closed the connection".to_owned()
    } else {
        error.to_string()
    }
}
