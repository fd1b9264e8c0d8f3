//! Opens the session with a mail server. It finds and trusts the server as a check does.

use lettre::transport::smtp::{
    Error as SmtpError,
    client::{AsyncSmtpConnection, AsyncTokioStream},
    extension::ClientId,
};
use node_disk::blocking::run_blocking;
use node_system::{
    certificates::Trust,
    connection::{
        self, Proxy, Stream,
        starttls::{self, StartTlsError},
    },
    http_client::root_cause,
};
use protocol::document::{Mail, Security, spec::StartTls};
use rustls_pki_types::ServerName;
use std::{
    error::Error,
    fmt, io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

pub(super) async fn open(
    mail: &Mail,
    proxy: Option<&Proxy>,
    timeout: Duration,
) -> Result<AsyncSmtpConnection, String> {
    let server = match mail.host.contains(':') {
        true => format!("[{}]:{}", mail.host, mail.port),
        false => format!("{}:{}", mail.host, mail.port),
    };
    let failed = |step: &str, why: &dyn fmt::Display| format!("{server}, {step}: {why}");
    let hello = hello(mail).await;
    let connected = connection::connect(&server, proxy, timeout).await;
    let mut stream = connected.map_err(|error| failed("connecting", &error.why))?.stream;
    let mut greeting: &[u8] = &[];
    match mail.security {
        Security::Open => {}
        Security::Tls => stream = secure(stream, mail).await.map_err(|why| failed("TLS", &why))?,
        Security::StartTls => {
            starttls::ask(&mut *stream, StartTls::Smtp, &hello.to_string()).await.map_err(|error| match error {
                StartTlsError::NotOffered => format!(
                    "{server} does not offer STARTTLS, and the mail is not sent unencrypted: write tls = \"tls\" if the server expects TLS from the start"
                ),
                StartTlsError::Failed(why) => failed("STARTTLS", &why),
            })?;
            stream = secure(stream, mail).await.map_err(|why| failed("STARTTLS", &why))?;
            greeting = b"220 ready\r\n";
        }
    }
    let session = AsyncSmtpConnection::connect_with_transport(
        Box::new(Transport { greeting, stream }),
        &hello,
    )
    .await;
    session.map_err(|error| failed("connecting", &in_words(&error)))
}

async fn secure(stream: Box<dyn Stream>, mail: &Mail) -> Result<Box<dyn Stream>, String> {
    let ca = mail.ca.clone();
    let trust =
        run_blocking(move || ca.map_or_else(|| Ok(Trust::of_host()), |ca| Trust::of_key(&ca)));
    let trust = Arc::new(trust.await.map_err(|error| error.to_string())??);
    let config = trust.client_config(None).map_err(|error| error.to_string())?;
    let name = ServerName::try_from(mail.host.clone()).map_err(|error| error.to_string())?;
    let secured = tokio_rustls::TlsConnector::from(Arc::new(config)).connect(name, stream).await;
    Ok(Box::new(secured.map_err(|error| root_cause(&error))?))
}

/// The SMTP client waits for a greeting, but a server sends no second one after STARTTLS.
struct Transport {
    greeting: &'static [u8],
    stream: Box<dyn Stream>,
}

impl AsyncRead for Transport {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.greeting.is_empty() {
            Pin::new(&mut self.stream).poll_read(context, buffer)
        } else {
            Pin::new(&mut self.greeting).poll_read(context, buffer)
        }
    }
}

impl AsyncWrite for Transport {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

impl AsyncTokioStream for Transport {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl fmt::Debug for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transport").finish_non_exhaustive()
    }
}

/// Servers refuse a name without a domain. RFC 5321 allows the address of the host instead.
async fn hello(mail: &Mail) -> ClientId {
    let name =
        rustix::system::uname().nodename().to_string_lossy().trim_end_matches('.').to_owned();
    let is_full = name.rsplit_once('.').is_some_and(|(_, last)| last.contains(char::is_alphabetic))
        && name.split('.').all(|part| {
            !part.is_empty()
                && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        });
    if is_full {
        return ClientId::Domain(name);
    }
    // If the server can't be reached, connecting says why.
    match own_address(mail).await.unwrap_or(Ipv4Addr::LOCALHOST.into()) {
        IpAddr::V4(address) => ClientId::Ipv4(address),
        IpAddr::V6(address) => ClientId::Ipv6(address),
    }
}

/// The address from which this host reaches the server. No packet is sent.
async fn own_address(mail: &Mail) -> Option<IpAddr> {
    let server = *node_net::lookup(&format!("{}:{}", mail.host, mail.port)).await.ok()?.first()?;
    let any: IpAddr =
        if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = std::net::UdpSocket::bind((any, 0)).ok()?;
    socket.connect(server).and_then(|()| socket.local_addr()).ok().map(|own| own.ip())
}

/// Formats an error with all its causes.
pub(super) fn in_words(error: &SmtpError) -> String {
    let mut words = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let more = error.to_string();
        if !words.contains(&more) {
            words = format!("{words}: {more}");
        }
        cause = error.source();
    }
    words
}
