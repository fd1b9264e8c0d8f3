//! Join client: how a host asks to join a mesh.
//!
//! The host knows some addresses and a token. The handshake fails if the other side belongs to
//! another mesh than the token, and then nothing is sent. Otherwise the other side may still be an
//! attacker who knows the mesh's ID. So the request and the answer are signed for this connection
//! ([`JoinBinding`]), and the caller verifies the answer.

use crate::{
    address_book::Contact,
    counters::Counters,
    error::Close,
    framing::{self, Reader},
    handler::JoinBinding,
    identity::{PeerKey, Token},
    stream_kind::StreamKind,
    tls,
};
use data_encoding::HEXLOWER;
use futures::{StreamExt, stream::FuturesUnordered};
use quinn::{Connection, ConnectionError, Endpoint, TransportErrorCode};
use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// Time limit for connecting to one address.
const CONNECT_TIME: Duration = Duration::from_secs(3);

/// The head start of each address before the next one is tried too (RFC 8305).
const HEAD_START: Duration = Duration::from_millis(250);

const SILENCE: &str = "silence";
const NO_ROUTE: &str = "this host has no route there";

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
    #[error("no host answered at {}{}", tried(.attempts), cure(.attempts))]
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

/// The advice if the network is at fault.
fn cure(attempts: &[(SocketAddr, String)]) -> String {
    let with = |words| attempts.iter().find(|(_, what)| what.starts_with(words));
    match (with(SILENCE), with(NO_ROUTE)) {
        (Some((address, _)), _) => format!(
            "\nMake sure that the agent runs there, and open port {0}/udp in its firewall.\n\
             If that host is behind NAT, forward that port, and add `--via PUBLIC-ADDRESS:{0}` here.",
            address.port()
        ),
        (None, Some((address, _))) => format!(
            "\nThe hosts need a common network: IPv4, IPv6 or a VPN. If they have one, add `--via ADDRESS:{}`.",
            address.port()
        ),
        (None, None) => String::new(),
    }
}

/// Sends a join request to the first host at `addresses` that answers, and to further ones until an answer is valid.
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
    let asking = ask_anywhere(addresses, token, key, |binding, _| build(binding), read);
    asking.await.map(|(_, answer)| answer)
}

/// Like [`ask`]. `build` also gets the address that has answered, and the result has that host.
pub async fn ask_anywhere<T>(
    addresses: &[SocketAddr],
    token: &Token,
    key: &PeerKey,
    build: impl Fn(&JoinBinding, SocketAddr) -> Vec<u8>,
    read: impl Fn(&JoinBinding, &[u8]) -> Result<T, String>,
) -> Result<(Contact, T), JoinError> {
    if addresses.is_empty() {
        return Err(JoinError::NoAddress);
    }
    let (mut left, mut attempts, mut another_mesh) = (addresses.to_vec(), Vec::new(), None);
    let race = |left: Vec<SocketAddr>| {
        FuturesUnordered::from_iter((0..).zip(left).map(|(place, address)| async move {
            if place > 0 {
                tokio::time::sleep(HEAD_START * place).await;
            }
            (address, connect(address, token, key).await)
        }))
    };
    let mut calls = race(left.clone());
    while let Some((address, connected)) = calls.next().await {
        left.retain(|other| *other != address);
        match connected {
            Ok((endpoint, connection)) => {
                // The others begin anew if this host fails.
                calls = race(left.clone());
                let binding = JoinBinding::of(&connection, key.public_key());
                let public_key = tls::public_key(&connection).unwrap_or_default();
                let answer = ask_one(&endpoint, &connection, &build(&binding, address)).await;
                match answer.and_then(|answer| read(&binding, &answer)) {
                    Ok(answer) => return Ok((Contact { address, public_key }, answer)),
                    Err(reason) => attempts.push((address, reason)),
                }
            }
            Err(Attempt::AnotherMesh) => {
                another_mesh.get_or_insert(JoinError::AnotherMesh { address, mesh: token.mesh() });
            }
            // One address can fail for reasons of its own, such as IPv6 on a host without IPv6.
            Err(Attempt::Failed(reason)) => attempts.push((address, reason)),
        }
    }
    attempts.sort_by_key(|(address, _)| addresses.iter().position(|it| it == address));
    // A wrong mesh is more important than an address without an answer.
    Err(another_mesh.unwrap_or(JoinError::Nobody { attempts }))
}

enum Attempt {
    Failed(String),
    AnotherMesh,
}

async fn connect(
    address: SocketAddr,
    token: &Token,
    key: &PeerKey,
) -> Result<(Endpoint, Connection), Attempt> {
    let failed = |error: &dyn ToString| Attempt::Failed(error.to_string());
    let identity = tls::TlsIdentity::new(key, token.mesh()).map_err(|error| failed(&error))?;
    let config = identity.client(tls::JOIN, None).map_err(|error| failed(&error))?;
    let from = match address {
        SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
    };
    // quinn would only report silence.
    let route = std::net::UdpSocket::bind(from).and_then(|socket| socket.connect(address));
    route.map_err(|error| Attempt::Failed(format!("{NO_ROUTE}: {}", error.kind())))?;
    let endpoint = Endpoint::client(from).map_err(|error| failed(&error))?;
    let connecting =
        endpoint.connect_with(config, address, tls::SERVER_NAME).map_err(|error| failed(&error))?;
    match timeout(CONNECT_TIME, connecting).await {
        Ok(Ok(connection)) => Ok((endpoint, connection)),
        Ok(Err(ConnectionError::ConnectionClosed(close)))
            if close.error_code == TransportErrorCode::crypto(OTHER_PROTOCOL) =>
        {
            Err(Attempt::AnotherMesh)
        }
        Ok(Err(error)) => Err(failed(&error)),
        Err(_elapsed) => Err(Attempt::Failed(format!("{SILENCE} for {CONNECT_TIME:?}"))),
    }
}

async fn ask_one(endpoint: &Endpoint, to: &Connection, request: &[u8]) -> Result<Vec<u8>, String> {
    let answer = timeout(ANSWER_TIME, exchange(to, request)).await;
    Close::Done.close(to);
    drop(timeout(CLOSE_TIME, endpoint.wait_idle()).await);
    answer.unwrap_or_else(|_elapsed| Err(format!("no answer for {ANSWER_TIME:?}")))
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
