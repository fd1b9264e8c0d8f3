//! The interface that the agent implements to answer other hosts.

use crate::{address_book::Contact, frame_stream::FrameSink, stream_kind::StreamKind};
use async_trait::async_trait;
use protocol::types::{id::PeerId, time::Timestamp};
use std::net::SocketAddr;

/// Binds an applicant's proof to one TLS connection and to the applicant's key.
///
/// The applicant signs both with the token's secret. The signature is useless on another connection
/// or for another key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JoinBinding {
    /// Keying material that is exported from the TLS session (RFC 8446, section 7.5). Only the two
    /// ends of the connection know it.
    pub exporter: [u8; 32],
    /// The applicant's public key. TLS has verified that the applicant has the private key.
    pub public_key: [u8; 32],
}

impl JoinBinding {
    pub fn of(connection: &quinn::Connection, public_key: [u8; 32]) -> Self {
        let mut exporter = [0; 32];
        let exported = connection.export_keying_material(&mut exporter, b"hearten join", b"");
        assert!(exported.is_ok(), "32 bytes can be exported from every TLS session");
        Self { exporter, public_key }
    }

    /// The bytes with which an operator signs this connection.
    pub fn signed_by_operator(&self) -> Vec<u8> {
        [b"hearten remote 1\n".as_slice(), &self.bytes()].concat()
    }

    pub fn bytes(&self) -> [u8; 64] {
        let mut bytes = [0; 64];
        bytes[..32].copy_from_slice(&self.exporter);
        bytes[32..].copy_from_slice(&self.public_key);
        bytes
    }
}

/// Answers other hosts. `from` is always the peer that TLS has authenticated.
#[async_trait]
pub trait Handler: Send + Sync + 'static {
    /// Answers one [`StreamKind::Raft`] or [`StreamKind::Forward`] request. The caller receives an
    /// `Err` as [`crate::NetError::Failed`].
    async fn answer(
        &self,
        from: PeerId,
        kind: StreamKind,
        request: Vec<u8>,
    ) -> Result<Vec<u8>, String>;

    async fn gossip(&self, from: PeerId, message: Vec<u8>);

    /// Sends frames until there are no more or the sink is closed. Returning ends the stream. If
    /// the connection ends, the call is canceled.
    async fn follow(&self, from: PeerId, request: Vec<u8>, sink: FrameSink);

    /// Answers an applicant. It has proved only that it has the private key of
    /// `binding.public_key`.
    async fn join(&self, request: Vec<u8>, binding: JoinBinding, remote: SocketAddr) -> Vec<u8>;

    /// Decides about a caller from outside the mesh, who has proved to own this key. Returns the first answer, or why it
    /// is refused.
    async fn admit_operator(&self, _key: [u8; 32]) -> Result<Vec<u8>, String> {
        Err("this host accepts no commands from outside the mesh".to_owned())
    }

    /// Answers one request of an admitted caller, who may have lost its rights since.
    async fn answer_operator(&self, _key: [u8; 32], _request: Vec<u8>) -> Result<Vec<u8>, String> {
        Err("this host accepts no commands from outside the mesh".to_owned())
    }

    /// Whether to answer a probe. `false` if the agent knows that it cannot do its work.
    fn probe_answer(&self, from: PeerId) -> bool;

    /// Finds a member that a partial address book lacks.
    async fn look_up(&self, _peer: PeerId) -> Option<Contact> {
        None
    }

    /// All addresses at which a member may answer.
    fn addresses_of(&self, _peer: PeerId) -> Vec<SocketAddr> {
        Vec::new()
    }

    /// A host has called that is not in the address book. Its connection was refused.
    fn refused(&self, _stranger: Contact) {}

    /// A connection or a stream was rejected. `kind` is the name of its counter.
    fn rejected(&self, _kind: &'static str, _caller: &str, _reason: &str) {}

    /// When this host was removed from the mesh. `None` if it was not, or if that is unknown.
    fn removed_at(&self, peer: PeerId) -> Option<Timestamp>;
}
