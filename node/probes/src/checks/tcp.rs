//! The `tcp` check: a connection must succeed, and the server can have to say something.

use super::{http::describe, tls};
use crate::checks::result::{CheckRun, OUTPUT_MAX_BYTES, Unanswered};
use node_system::{
    connection::{self, Connection, Stream, starttls},
    environment::Environment,
    escaping::Escaping,
    http_client::HttpClient,
    templates::filled,
};
use protocol::{
    document::{TextMatch, network_probes::UNIX, spec::TcpSpec},
    types::verdict::Verdict,
};
use rustls_pki_types::ServerName;
use std::{sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{self, Instant},
};

/// How much of an answer is searched.
const ANSWER_BYTES_MAX: usize = 64 << 10;

pub(super) async fn exchange(
    http: &HttpClient,
    probe: &TcpSpec,
    environment: &Environment,
    timeout: Duration,
) -> Result<CheckRun, Unanswered> {
    let unknown = |why: String| (Verdict::Unknown, why);
    // Ends a little before the check does, so that the result can say what has arrived.
    let deadline = Instant::now() + timeout - timeout / 50;
    let send = probe
        .send
        .as_deref()
        .map(|text| filled(text, environment, Escaping::None))
        .transpose()
        .map_err(unknown)?;
    let mut handshake = None;
    if probe.has_tls() {
        let options = &probe.connection.tls;
        let trust = tls::trust(http, options).await.map_err(unknown)?;
        let identity = tls::identity(probe.connection.identity.as_ref()).await.map_err(unknown)?;
        let config = trust.client_config(identity).map_err(|error| unknown(error.to_string()))?;
        let host = probe.address.rsplit_once(':').filter(|_| !probe.address.starts_with(UNIX));
        let name = options
            .server_name
            .as_deref()
            .or(host.map(|(host, _)| host.trim_matches(['[', ']'])))
            .unwrap_or("localhost");
        let name = ServerName::try_from(name.to_owned())
            .map_err(|error| unknown(format!("{name}: {error}: set \"server_name\"")))?;
        handshake = Some((tokio_rustls::TlsConnector::from(Arc::new(config)), name));
    }
    let began = Instant::now();
    let proxy = tls::proxy(&probe.connection, environment).map_err(unknown)?;
    let Connection { mut stream, peer } =
        connection::connect(&probe.address, proxy.as_ref(), timeout).await?;
    if let Some(protocol) = probe.starttls {
        let asked = starttls::ask(&mut *stream, protocol, "[127.0.0.1]").await;
        asked.map_err(|error| (Verdict::Fail, format!("connected to {peer}, but {error}")))?;
    }
    let mut run = CheckRun::new(Verdict::Pass, format!("connected to {peer}"));
    let mut lifetime = None;
    if let Some((connector, name)) = handshake {
        let secured =
            connector.connect(name, stream).await.map_err(|error| tls::explained(&error))?;
        let certificate = secured.get_ref().1.peer_certificates().and_then(<[_]>::first);
        lifetime = probe
            .connection
            .tls_expires_within
            .map(|expiry| tls::lifetime(certificate.map(AsRef::as_ref), expiry));
        stream = Box::new(secured);
    }
    if let Some(text) = send {
        let sent = async {
            stream.write_all(text.as_bytes()).await?;
            stream.flush().await
        };
        sent.await.map_err(|error| {
            (Verdict::Fail, format!("connected to {peer}, but cannot send: {error}"))
        })?;
    }
    if let Some(wanted) = &probe.expect {
        let (answer, fault) = read_until(&mut stream, wanted, deadline).await;
        run = run.and(fault.map(|fault| (Verdict::Fail, format!("but {fault}"))));
        run.output = answer;
    }
    Ok(run.and(lifetime).timed(began.elapsed(), probe.connection.response_millis))
}

/// Returns the answer, and why it is not the wanted one.
async fn read_until(
    stream: &mut dyn Stream,
    wanted: &TextMatch,
    deadline: Instant,
) -> (String, Option<String>) {
    let mut bytes = Vec::with_capacity(OUTPUT_MAX_BYTES);
    loop {
        let end = match time::timeout_at(deadline, stream.read_buf(&mut bytes)).await {
            Ok(Ok(0)) => Some("it closed the connection".to_owned()),
            Ok(Ok(_)) => (bytes.len() >= ANSWER_BYTES_MAX).then(String::new),
            Ok(Err(error)) => Some(error.to_string()),
            Err(_elapsed) => Some("it does not answer".to_owned()),
        };
        let text = String::from_utf8_lossy(&bytes).into_owned();
        if !text.is_empty()
            && (wanted.fits(&text) || wanted.fits(text.trim_end_matches(['\r', '\n'])))
        {
            return (text, None);
        }
        if let Some(end) = end {
            let first = text
                .lines()
                .next()
                .map(|line| format!("its answer does not {}: {line}", describe(wanted)));
            return (text, first.or(Some(end)));
        }
    }
}
