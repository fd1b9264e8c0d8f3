//! The connection of an operator outside the mesh to one host. See `remote_server` for the protocol.

use crate::{
    counters::Counters,
    error::Close,
    framing::{self, Reader},
    handler::JoinBinding,
    identity::PeerKey,
    join_client::OTHER_PROTOCOL,
    stream_kind::StreamKind,
    tls, transport_config,
};
use protocol::{codec, document::signatures::OperatorSignature};
use quinn::{Connection, ConnectionError, Endpoint, TransportErrorCode};
use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

const CONNECT_TIME: Duration = Duration::from_secs(4);

/// How long closing waits until the host is notified.
const CLOSE_TIME: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RemoteError {
    #[error("{0}")]
    Unreachable(String),
    #[error("it belongs to another mesh, or has an older version")]
    OtherMesh,
    #[error("its key is not that of a known host")]
    UnknownHost,
    /// The host has answered.
    #[error("{0}")]
    Refused(String),
}

fn unreachable(error: impl ToString) -> RemoteError {
    RemoteError::Unreachable(error.to_string())
}

#[derive(Debug)]
pub struct RemoteLine {
    connection: Connection,
    own_key: [u8; 32],
    host_key: [u8; 32],
}

impl RemoteLine {
    /// Connects to a host with one of these keys. Nothing is sent to any other.
    pub async fn open(
        address: SocketAddr,
        mesh: [u8; 32],
        host_keys: &[[u8; 32]],
    ) -> Result<Self, RemoteError> {
        let key = PeerKey::generate();
        let config = tls::TlsIdentity::new(&key, mesh).and_then(|it| it.client(tls::REMOTE, None));
        let mut config = config.map_err(unreachable)?;
        config.transport_config(transport_config::of_operator());
        let any = if address.is_ipv4() {
            SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0))
        } else {
            (Ipv6Addr::UNSPECIFIED, 0).into()
        };
        let endpoint = Endpoint::client(any).map_err(unreachable)?;
        let connecting =
            endpoint.connect_with(config, address, tls::SERVER_NAME).map_err(unreachable)?;
        let connection = match timeout(CONNECT_TIME, connecting).await {
            Ok(Err(ConnectionError::ConnectionClosed(close)))
                if close.error_code == TransportErrorCode::crypto(OTHER_PROTOCOL) =>
            {
                return Err(RemoteError::OtherMesh);
            }
            Ok(connected) => connected.map_err(unreachable)?,
            Err(_elapsed) => return Err(unreachable(format!("no answer within {CONNECT_TIME:?}"))),
        };
        let host_key = tls::public_key(&connection).filter(|key| host_keys.contains(key));
        Ok(Self {
            connection,
            own_key: key.public_key(),
            host_key: host_key.ok_or(RemoteError::UnknownHost)?,
        })
    }

    pub const fn host_key(&self) -> [u8; 32] {
        self.host_key
    }

    /// The operator signs these bytes for [`Self::greet`].
    pub fn to_sign(&self) -> Vec<u8> {
        JoinBinding::of(&self.connection, self.own_key).signed_by_operator()
    }

    /// Comes before the first call. Returns the welcome of the host.
    pub async fn greet(&self, signature: &OperatorSignature) -> Result<Vec<u8>, RemoteError> {
        let hello = codec::encode(signature);
        let greeted = timeout(CONNECT_TIME, self.exchange(StreamKind::Join, &hello)).await;
        greeted.unwrap_or_else(|_elapsed| Err(unreachable("its agent does not answer")))
    }

    pub async fn call(&self, request: &[u8]) -> Result<Vec<u8>, RemoteError> {
        self.exchange(StreamKind::Forward, request).await
    }

    pub fn is_open(&self) -> bool {
        self.connection.close_reason().is_none()
    }

    /// Frees the place of this connection on the host.
    pub async fn close(&self) {
        Close::Done.close(&self.connection);
        tokio::time::sleep(CLOSE_TIME).await;
    }

    async fn exchange(&self, kind: StreamKind, request: &[u8]) -> Result<Vec<u8>, RemoteError> {
        if request.len() > kind.request_max() {
            return Err(RemoteError::Refused(format!(
                "the request is larger than {} bytes",
                kind.request_max()
            )));
        }
        let lost = |error: &dyn ToString| match self
            .connection
            .close_reason()
            .as_ref()
            .and_then(Close::from_close)
        {
            Some(close) => unreachable(close.reason()),
            None => unreachable(error.to_string()),
        };
        let counters = Arc::new(Counters::default());
        let (mut send, receive) = self.connection.open_bi().await.map_err(|error| lost(&error))?;
        framing::write_request(&mut send, kind, request, &counters)
            .await
            .map_err(|error| lost(&error))?;
        let answer = Reader::new(receive, counters).answer(kind).await;
        answer.map_err(|fault| lost(&fault))?.map_err(RemoteError::Refused)
    }
}
