//! A hostile client that speaks the protocol between agents by hand, correctly or not.
//!
//! It follows the protocol's description and shares no code with the agent's endpoint. So it can do
//! things that no agent would: use a stolen identity, open invalid streams, or announce data that
//! it does not send.

use anyhow::{Context, Result, anyhow, bail};
pub use node_daemon::{PeerRequest as Ask, PeerResponse as Reply};
use node_net::{StreamKind, identity::PeerKey};
use node_setup::{data_dir, pinned_trust};
use protocol::codec;
use quinn::crypto::rustls::QuicClientConfig;
use rustls::{
    DigitallySignedStruct, SignatureScheme,
    client::{
        AlwaysResolvesClientRawPublicKeys,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::{net::SocketAddr, path::Path, sync::Arc, time::Duration};
use tokio::{runtime::Runtime, time::timeout};

pub const MEMBER: &str = "hearten/1 ";
pub const PROBE: &str = "hearten-probe/1 ";
pub const JOIN: &str = "hearten-join/1 ";

/// Timeout for each answer of the agent.
const WITHIN: Duration = Duration::from_secs(10);

/// The key that the client shows, and the ID of the mesh to which it claims to belong.
#[derive(Debug, Clone)]
pub struct Papers {
    pub key: PeerKey,
    pub mesh: [u8; 32],
}

/// Returns the key of the host with this data directory.
pub fn stolen(data: &Path) -> Result<Papers> {
    let key = PeerKey::load(&data_dir::host_key_path(data))?.context("the host has a key")?;
    Ok(Papers { key, mesh: pinned_trust::load(data)?.mesh_id() })
}

/// Creates a new key. The stranger knows the mesh of the host with this data directory.
pub fn self_made(data: &Path) -> Result<Papers> {
    Ok(Papers { key: PeerKey::generate(), ..stolen(data)? })
}

/// Returns a client configuration that trusts any server.
pub fn config(papers: &Papers, protocol: &str) -> Result<quinn::ClientConfig> {
    let own = AlwaysResolvesClientRawPublicKeys::new(papers.key.for_tls()?);
    let mut tls =
        rustls::ClientConfig::builder_with_provider(Arc::new(node_net::crypto_provider()))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Anybody))
            .with_client_cert_resolver(Arc::new(own));
    tls.alpn_protocols = vec![[protocol.as_bytes(), &papers.mesh].concat()];
    Ok(quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls)?)))
}

#[derive(Debug)]
pub struct Stranger {
    runtime: Runtime,
    connection: quinn::Connection,
    // Dropped last, because this closes the connection.
    _endpoint: quinn::Endpoint,
}

impl Stranger {
    /// Connects to the agent at `address`. The server may reject the key only after the
    /// client's handshake has succeeded. Use [`Self::dismissed`] to check for that.
    pub fn call(address: SocketAddr, protocol: &str, papers: Papers) -> Result<Self> {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let (endpoint, connection) = runtime.block_on(async {
            let endpoint = quinn::Endpoint::client("127.0.0.1:0".parse()?)?;
            let connecting =
                endpoint.connect_with(config(&papers, protocol)?, address, "host.internal")?;
            anyhow::Ok((endpoint, timeout(WITHIN, connecting).await??))
        })?;
        Ok(Self { runtime, connection, _endpoint: endpoint })
    }

    /// Waits until the server closes the connection and returns its reason. Fails if this takes
    /// longer than `within`.
    pub fn dismissed(&self, within: Duration) -> Result<String> {
        let closed = async { timeout(within, self.connection.closed()).await };
        let reason = self.runtime.block_on(closed).context("the connection stays open")?;
        Ok(reason.to_string())
    }

    pub fn is_connected(&self) -> bool {
        self.connection.close_reason().is_none()
    }

    /// Opens a stream, writes these bytes and returns the answer. Fails with the error code if the
    /// stream is refused.
    pub fn stream(&self, bytes: &[u8]) -> Result<Vec<u8>> {
        let exchange = async {
            let (mut send, mut receive) = self.connection.open_bi().await?;
            // The server may refuse the stream before everything is written. The error of the
            // answer is then more useful.
            let written = send.write_all(bytes).await;
            drop(send.finish());
            let answer = receive.read_to_end(1 << 20).await;
            written.map_err(anyhow::Error::from).and(answer.map_err(anyhow::Error::from))
        };
        self.runtime.block_on(async { timeout(WITHIN, exchange).await? })
    }

    /// Opens a one-way stream and writes these bytes.
    pub fn one_way(&self, bytes: &[u8]) -> Result<()> {
        let sending = async {
            let mut send = self.connection.open_uni().await?;
            send.write_all(bytes).await?;
            send.finish()?;
            // Waits until the server has received everything or refuses the stream.
            send.stopped().await?;
            anyhow::Ok(())
        };
        self.runtime.block_on(async { timeout(WITHIN, sending).await? })
    }

    /// Opens `count` streams and writes these bytes on each. They stay open until the result is
    /// dropped.
    pub fn hold(
        &self,
        count: usize,
        bytes: &[u8],
    ) -> Result<Vec<(quinn::SendStream, quinn::RecvStream)>> {
        let opening = async {
            let mut held = Vec::new();
            for _ in 0..count {
                let (mut send, receive) = self.connection.open_bi().await?;
                send.write_all(bytes).await?;
                held.push((send, receive));
            }
            anyhow::Ok(held)
        };
        self.runtime.block_on(async { timeout(WITHIN, opening).await? })
    }

    /// Sends a request like an agent. Fails with the agent's message if the request fails.
    pub fn ask(&self, ask: &node_api::peer_messages::PeerRequest) -> Result<Reply> {
        let answer = self.stream(&framed(StreamKind::Forward, &codec::encode(ask)))?;
        let (state, frame) = answer.split_first().context("an answer")?;
        let frame = frame.get(4..).context("a frame")?;
        match state {
            0 => codec::decode(frame).map_err(|error| anyhow!("{error}")),
            _ => bail!("{}", String::from_utf8_lossy(frame)),
        }
    }
}

/// Returns a message with the header that opens a stream of this kind.
pub fn framed(kind: StreamKind, message: &[u8]) -> Vec<u8> {
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    [&[kind.byte()], length.to_be_bytes().as_slice(), message].concat()
}

#[derive(Debug)]
struct Anybody;

impl ServerCertVerifier for Anybody {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}
