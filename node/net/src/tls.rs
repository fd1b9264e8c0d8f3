//! TLS 1.3 with raw public keys (RFC 7250) on both sides, instead of certificates.
//!
//! The caller names the key that it expects, and the handshake fails if another host answers. A
//! server accepts every key, because it doesn't know yet which protocol the caller wants. Then
//! `authorization` decides.
//!
//! The ALPN protocol contains the ID of the mesh. So hosts of different meshes, and strangers that
//! don't know the ID, get no further than the first packet.
//!
//! Session tickets, resumption and early data are off, because each would carry an old decision
//! into a new connection.

use crate::{
    error::NetError,
    identity::{PeerKey, key::public_key_from_spki},
    transport_config,
};
use quinn::crypto::rustls::{HandshakeData, QuicClientConfig, QuicServerConfig};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible,
    SignatureScheme,
    client::{
        AlwaysResolvesClientRawPublicKeys, Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, verify_tls13_signature_with_raw_key},
    server::{
        AlwaysResolvesServerRawPublicKeys,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::CertifiedKey,
    version::TLS13,
};
use rustls_pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use std::sync::Arc;

/// The cryptography of all TLS connections, also outside the mesh.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but QUIC, mail and certificates all use it"
)]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

pub(crate) const MEMBER: &[u8] = b"hearten/1 ";
pub(crate) const PROBE: &[u8] = b"hearten-probe/1 ";
pub(crate) const JOIN: &[u8] = b"hearten-join/1 ";
pub(crate) const REMOTE: &[u8] = b"hearten-remote/1 ";

/// The server name that TLS requires. It has no meaning.
pub(crate) const SERVER_NAME: &str = "host.hearten.internal";

/// The name in a call that may lead back to this process, also through NAT. A clone has another one.
pub(crate) static PROCESS_NAME: std::sync::LazyLock<String> =
    std::sync::LazyLock::new(|| format!("p{:x}.{SERVER_NAME}", rand::random::<u128>()));

/// The key of this host, and the ID of its mesh.
#[derive(Debug)]
pub(crate) struct TlsIdentity {
    key: Arc<CertifiedKey>,
    mesh: [u8; 32],
    /// Always ring.
    provider: Arc<CryptoProvider>,
}

impl TlsIdentity {
    pub(crate) fn new(key: &PeerKey, mesh: [u8; 32]) -> Result<Self, NetError> {
        let provider = Arc::new(crypto_provider());
        Ok(Self { key: key.for_tls().map_err(failed)?, mesh, provider })
    }

    fn protocol(&self, protocol: &[u8]) -> Vec<u8> {
        [protocol, &self.mesh].concat()
    }

    pub(crate) fn server(&self) -> Result<quinn::ServerConfig, NetError> {
        let own = AlwaysResolvesServerRawPublicKeys::new(Arc::clone(&self.key));
        let any_key = KeyVerifier { expected: None, provider: Arc::clone(&self.provider) };
        let mut tls = rustls::ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&TLS13])
            .map_err(failed)?
            .with_client_cert_verifier(Arc::new(any_key))
            .with_cert_resolver(Arc::new(own));
        tls.alpn_protocols = [MEMBER, PROBE, JOIN, REMOTE].map(|name| self.protocol(name)).to_vec();
        tls.send_tls13_tickets = 0;
        tls.max_early_data_size = 0;
        let tls = QuicServerConfig::try_from(tls).map_err(failed)?;
        let mut config = quinn::ServerConfig::with_crypto(Arc::new(tls));
        config
            .transport_config(transport_config::transport())
            .max_incoming(256)
            .incoming_buffer_size(16 << 10)
            .incoming_buffer_size_total(1 << 20);
        Ok(config)
    }

    /// The configuration for a call to the host with the `expected` key, or to any host.
    pub(crate) fn client(
        &self,
        protocol: &[u8],
        expected: Option<[u8; 32]>,
    ) -> Result<quinn::ClientConfig, NetError> {
        let own = AlwaysResolvesClientRawPublicKeys::new(Arc::clone(&self.key));
        let verifier = KeyVerifier { expected, provider: Arc::clone(&self.provider) };
        let mut tls = rustls::ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&TLS13])
            .map_err(failed)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_cert_resolver(Arc::new(own));
        tls.alpn_protocols = vec![self.protocol(protocol)];
        tls.resumption = Resumption::disabled();
        tls.enable_early_data = false;
        let tls = QuicClientConfig::try_from(tls).map_err(failed)?;
        let mut config = quinn::ClientConfig::new(Arc::new(tls));
        config.transport_config(transport_config::transport());
        Ok(config)
    }
}

fn failed(error: impl ToString) -> NetError {
    NetError::Tls { reason: error.to_string() }
}

/// The public key that the other side has proved to own.
pub(crate) fn public_key(connection: &quinn::Connection) -> Option<[u8; 32]> {
    let shown = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    public_key_from_spki(shown.first()?).ok()
}

/// The protocol of the connection, followed by the ID of the mesh.
pub(crate) fn protocol(connection: &quinn::Connection) -> Vec<u8> {
    connection
        .handshake_data()
        .and_then(|data| data.downcast::<HandshakeData>().ok())
        .and_then(|data| data.protocol)
        .unwrap_or_default()
}

pub(crate) fn is_own_call(connection: &quinn::Connection) -> bool {
    let data = connection.handshake_data().and_then(|data| data.downcast::<HandshakeData>().ok());
    data.is_some_and(|data| data.server_name.as_ref() == Some(&PROCESS_NAME))
}

#[derive(Debug)]
struct KeyVerifier {
    /// If it is `None`, every Ed25519 key is accepted.
    expected: Option<[u8; 32]>,
    provider: Arc<CryptoProvider>,
}

impl KeyVerifier {
    fn check(&self, key: &[u8], others: &[CertificateDer<'_>]) -> Result<(), Error> {
        let found = public_key_from_spki(key)
            .map_err(|_malformed| Error::InvalidCertificate(CertificateError::BadEncoding))?;
        if !others.is_empty() {
            return Err(Error::InvalidCertificate(CertificateError::BadEncoding));
        }
        if self.expected.is_some_and(|expected| expected != found) {
            return Err(Error::General("another host answers at this address".to_owned()));
        }
        Ok(())
    }

    fn check_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = SubjectPublicKeyInfoDer::from(key.as_ref());
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(message, &key, signature, algorithms)
    }
}

impl ServerCertVerifier for KeyVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(end_entity, intermediates).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::PeerIncompatible(PeerIncompatible::Tls12NotOffered))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for KeyVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(end_entity, intermediates).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::PeerIncompatible(PeerIncompatible::Tls12NotOffered))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}
