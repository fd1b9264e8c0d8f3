//! One connection to a Kafka broker: TLS, the choice of versions, the login, and requests.

use super::{
    messages::{ApiVersions, Request, SaslAuthenticate, SaslHandshake, write_text},
    troubleshooting::{BrokerError, Fault, about_tls},
};
use bytes::{Buf, BufMut, Bytes};
use protocol::document::{Mechanism, Tls};
use rsasl::prelude::{Mechname, SASLClient, SASLConfig};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, ServerName, pem::PemObject};
use rustls_platform_verifier::BuilderVerifierExt;
use std::sync::Arc;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
};

/// The default of librdkafka.
const ANSWER_BYTES_MAX: u32 = 100_000_000;

/// Hearten's name in the logs of the brokers.
const CLIENT_ID: &str = "hearten";

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// After an error or a canceled request, a connection must not be used again.
pub(super) struct Connection {
    socket: Box<dyn Socket>,
    versions: <ApiVersions as Request>::Answer,
    requests: i32,
}

impl Connection {
    /// `address` is `HOST:PORT`.
    pub(super) async fn open(address: &str, tls: Option<&Tls>) -> Result<Self, Fault> {
        let tcp = TcpStream::connect(&node_net::lookup(address).await?[..]).await?;
        tcp.set_nodelay(true)?;
        let socket: Box<dyn Socket> = match tls {
            None => Box::new(tcp),
            Some(tls) => {
                let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
                let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
                let connector = tokio_rustls::TlsConnector::from(Arc::new(tls_config(tls)?));
                let connected = connector.connect(name.map_err(Fault::other)?, tcp).await;
                Box::new(connected.map_err(|error| about_tls(tls, &error))?)
            }
        };
        // Every broker understands the oldest form of this request.
        let versions = [(ApiVersions::KEY, ApiVersions::VERSIONS)].into();
        let mut connection = Self { socket, versions, requests: 0 };
        connection.versions = connection.call(&ApiVersions).await?;
        Ok(connection)
    }

    /// The newest version of a request that both sides support.
    fn version<R: Request>(&self) -> Option<i16> {
        let theirs = self.versions.get(&R::KEY)?;
        R::VERSIONS.rev().find(|version| theirs.contains(version))
    }

    pub(super) async fn call<R: Request>(&mut self, request: &R) -> Result<R::Answer, Fault> {
        let unknown =
            || Fault::other(format!("the broker has no known version of request {}", R::KEY));
        let version = self.version::<R>().ok_or_else(unknown)?;
        self.requests = self.requests.wrapping_add(1);
        let mut body = Vec::new();
        body.put_i16(R::KEY);
        body.put_i16(version);
        body.put_i32(self.requests);
        write_text(&mut body, CLIENT_ID);
        request.write(version, &mut body);
        let length = u32::try_from(body.len()).map_err(Fault::other)?;
        self.socket.write_all(&[&length.to_be_bytes()[..], &body].concat()).await?;
        self.socket.flush().await?;

        let mut answer = self.receive().await?;
        if answer.try_get_i32()? != self.requests {
            return Err(Fault::NotKafka);
        }
        request.read(version, &mut answer)
    }

    async fn receive(&mut self) -> Result<Bytes, Fault> {
        let length = self.socket.read_u32().await?;
        if length > ANSWER_BYTES_MAX {
            return Err(Fault::NotKafka);
        }
        let mut answer = vec![0; usize::try_from(length).map_err(Fault::other)?];
        self.socket.read_exact(&mut answer).await?;
        Ok(answer.into())
    }

    pub(super) async fn log_in(
        &mut self,
        mechanism: Mechanism,
        user: &str,
        password: &str,
    ) -> Result<(), Fault> {
        let name = match mechanism {
            Mechanism::Plain => "PLAIN",
            Mechanism::ScramSha256 => "SCRAM-SHA-256",
            Mechanism::ScramSha512 => "SCRAM-SHA-512",
        };
        self.version::<SaslHandshake>().ok_or(Fault::Broker(BrokerError::NO_LOGIN))?;
        self.call(&SaslHandshake(name)).await?;
        let config = SASLConfig::with_credentials(None, user.to_owned(), password.to_owned());
        let name = Mechname::parse(name.as_bytes()).map_err(Fault::other)?;
        let session = SASLClient::new(config.map_err(Fault::other)?).start_suggested(&[name]);
        let mut session = session.map_err(Fault::other)?;
        let mut challenge: Option<Bytes> = None;
        loop {
            let mut message = Vec::new();
            let state = session.step(challenge.as_deref(), &mut message).map_err(Fault::other)?;
            if state.has_sent_message() {
                challenge = Some(self.call(&SaslAuthenticate(message)).await?);
            }
            if state.is_finished() {
                return Ok(());
            }
        }
    }
}

fn tls_config(tls: &Tls) -> Result<ClientConfig, Fault> {
    let provider = Arc::new(node_net::crypto_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(Fault::other)?;
    let Some(ca) = &tls.ca else {
        return Ok(builder.with_platform_verifier().map_err(Fault::other)?.with_no_client_auth());
    };
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca.as_bytes()) {
        let certificate = certificate
            .map_err(|error| Fault::other(format!("\"ca\" is not valid PEM: {error}")))?;
        roots.add(certificate).map_err(|error| Fault::other(format!("\"ca\": {error}")))?;
    }
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}
