//! Join client: how a host asks to join a mesh.
//!
//! The host knows some addresses and a token. The handshake fails if the other side belongs to
//! another mesh than the token, and then nothing is sent. Otherwise the other side may still be an
//! attacker who knows the mesh's ID. So the request and the answer are signed for this connection
//! ([`JoinBinding`]), and the caller verifies the answer.

use crate::{
    counters::Counters,
    error::Close,
    framing::{self, Reader},
    handler::JoinBinding,
    identity::{PeerKey, Token},
    stream_kind::StreamKind,
    tls,
};
use data_encoding::HEXLOWER;
use quinn::{Connection, ConnectionError, Endpoint, TransportErrorCode};
use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// Time limit for connecting to one address.
const CONNECT_TIME: Duration = Duration::from_secs(3);

/// Time limit for the answer. The mesh may have to elect a leader first.
const ANSWER_TIME: Duration = Duration::from_secs(30);

/// How long closing waits until the other side is notified.
const CLOSE_TIME: Duration = Duration::from_millis(500);

/// The TLS alert `no_application_protocol` (RFC 7301): the other side belongs to another mesh.
pub(crate) const OTHER_PROTOCOL: u8 = 120;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    #[error("no address of a host was given")]
    NoAddress,
    #[error("no host answered at {}", tried(.attempts))]
    Nobody { attempts: Vec<(SocketAddr, String)> },
    /// A host answered, but it belongs to another mesh than the token. Nothing was sent to it.
    #[error(
        "the host at {address} does not belong to the mesh of the token ({}); check the address and the token",
        HEXLOWER.encode(.mesh)
    )]
    AnotherMesh { address: SocketAddr, mesh: [u8; 32] },
}

fn tried(attempts: &[(SocketAddr, String)]) -> String {
    let attempts: Vec<_> =
        attempts.iter().map(|(address, what)| format!("{address} ({what})")).collect();
    attempts.join(", ")
}

/// Sends a join request to the hosts at `addresses`, one after the other, until one has given a
/// valid answer.
///
/// `build` creates the request for a connection, and `read` verifies the answer. `build` is called
/// again if a host disappears before it has answered, so the request must be safe to repeat.
///
/// # Errors
/// [`JoinError`] if no host gave a valid answer.
pub async fn ask<T>(
    addresses: &[SocketAddr],
    token: &Token,
    key: &PeerKey,
    build: impl Fn(&JoinBinding) -> Vec<u8>,
    read: impl Fn(&JoinBinding, &[u8]) -> Result<T, String>,
) -> Result<T, JoinError> {
    if addresses.is_empty() {
        return Err(JoinError::NoAddress);
    }
    let mut attempts = Vec::new();
    let mut another_mesh = None;
    for address in addresses {
        let answer = match ask_one(*address, token, key, &build).await {
            Ok((binding, answer)) => read(&binding, &answer),
            Err(Attempt::AnotherMesh) => {
                let error = JoinError::AnotherMesh { address: *address, mesh: token.mesh() };
                another_mesh.get_or_insert(error);
                continue;
            }
            // One address can fail for reasons of its own, such as IPv6 on a host without IPv6.
            Err(Attempt::Failed(reason)) => Err(reason),
        };
        match answer {
            Ok(answer) => return Ok(answer),
            Err(reason) => attempts.push((*address, reason)),
        }
    }
    // A wrong mesh is more important than an address without an answer.
    Err(another_mesh.unwrap_or(JoinError::Nobody { attempts }))
}

enum Attempt {
    Failed(String),
    AnotherMesh,
}

async fn ask_one(
    address: SocketAddr,
    token: &Token,
    key: &PeerKey,
    build: impl Fn(&JoinBinding) -> Vec<u8>,
) -> Result<(JoinBinding, Vec<u8>), Attempt> {
    let failed = |error: &dyn ToString| Attempt::Failed(error.to_string());
    let identity = tls::TlsIdentity::new(key, token.mesh()).map_err(|error| failed(&error))?;
    let config = identity.client(tls::JOIN, None).map_err(|error| failed(&error))?;
    let from = match address {
        SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
    };
    let endpoint = Endpoint::client(from).map_err(|error| failed(&error))?;
    let connecting =
        endpoint.connect_with(config, address, tls::SERVER_NAME).map_err(|error| failed(&error))?;
    let connection = match timeout(CONNECT_TIME, connecting).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(ConnectionError::ConnectionClosed(close)))
            if close.error_code == TransportErrorCode::crypto(OTHER_PROTOCOL) =>
        {
            return Err(Attempt::AnotherMesh);
        }
        Ok(Err(error)) => return Err(failed(&error)),
        Err(_elapsed) => return Err(Attempt::Failed(format!("silence for {CONNECT_TIME:?}"))),
    };
    let binding = JoinBinding::of(&connection, key.public_key());
    let exchange = timeout(ANSWER_TIME, exchange(&connection, &build(&binding))).await;
    Close::Done.close(&connection);
    drop(timeout(CLOSE_TIME, endpoint.wait_idle()).await);
    match exchange {
        Ok(Ok(answer)) => Ok((binding, answer)),
        Ok(Err(what)) => Err(Attempt::Failed(what)),
        Err(_elapsed) => Err(Attempt::Failed(format!("no answer for {ANSWER_TIME:?}"))),
    }
}

async fn exchange(connection: &Connection, request: &[u8]) -> Result<Vec<u8>, String> {
    let kind = StreamKind::Join;
    let limit = kind.request_max();
    if request.len() > limit {
        return Err(format!("the request has {} bytes, more than {limit}", request.len()));
    }
    let counters = Arc::new(Counters::default());
    let refused = |error: &dyn ToString| match connection.close_reason() {
        Some(reason) => match Close::from_close(&reason) {
            Some(close) => format!("it refused: {}", close.reason()),
            None => reason.to_string(),
        },
        None => error.to_string(),
    };
    let (mut send, receive) = connection.open_bi().await.map_err(|error| refused(&error))?;
    framing::write_request(&mut send, kind, request, &counters)
        .await
        .map_err(|error| refused(&error))?;
    let answer = Reader::new(receive, counters).answer(kind).await;
    answer.map_err(|fault| refused(&fault))?
}
