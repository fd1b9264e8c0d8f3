//! Tests for TLS certificates: valid, about to expire, expired and untrusted.

use super::*;
use node_system::http_client::HttpClient;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls_pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use std::{net::SocketAddr, sync::Arc, time::SystemTime};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};
use tokio_rustls::TlsAcceptor;

const DAY: Duration = Duration::from_secs(86_400);

/// Starts a server on loopback and returns its address and root certificate. The server's
/// certificate expires ten days before `ends_after` has passed, so that it can already be expired.
async fn serve(ends_after: Duration) -> (SocketAddr, Vec<u8>) {
    serve_with(ends_after, "200 OK".to_owned()).await
}

/// `head` is the status of each answer, and any headers.
async fn serve_with(ends_after: Duration, head: String) -> (SocketAddr, Vec<u8>) {
    drop(node_net::crypto_provider().install_default());
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let root = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
    params.not_before = rcgen::date_time_ymd(1970, 1, 1) + (now - 30 * DAY);
    params.not_after = rcgen::date_time_ymd(1970, 1, 1) + (now - 10 * DAY + ends_after);
    let certificate = params.signed_by(&key, &root).unwrap();
    let secret = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));
    let config = rustls::ServerConfig::builder_with_provider(node_net::crypto_provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], secret)
        .unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(answer(listener, TlsAcceptor::from(Arc::new(config)), head));
    (address, root.der().to_vec())
}

/// Handles one request at a time.
async fn answer(listener: TcpListener, acceptor: TlsAcceptor, head: String) {
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        let Ok(mut stream) = acceptor.accept(stream).await else { continue };
        let mut request = [0; 4096];
        drop(stream.read(&mut request).await);
        let reply = format!("HTTP/1.1 {head}\r\ncontent-length: 2\r\nconnection: close\r\n\r\nok");
        drop(stream.write_all(reply.as_bytes()).await);
        drop(stream.shutdown().await);
    }
}

async fn ask(ends_after: Duration, lines: &str) -> CheckRun {
    // `serve` subtracts ten days.
    let (address, root) = serve(ends_after + 10 * DAY).await;
    let tools = Tools { http: HttpClient::trusting(&[&root]).unwrap(), ..tools() };
    run_with(&tools, &format!("http = \"https://{address}/\"\n{lines}"), LONG).await
}

#[tokio::test]
async fn tcp_check_speaks_tls_and_judges_the_certificate() {
    let (address, root) = serve(15 * DAY + Duration::from_secs(3_600)).await;
    let lines =
        format!("tcp = '{address}'\ntls = true\nsend = 'hello'\nexpect = '200 OK'\n{LIMITS}");
    let trusting = Tools { http: HttpClient::trusting(&[&root]).unwrap(), ..tools() };
    is(&run_with(&trusting, &lines, LONG).await, Verdict::Fail, "certificate expires in 5d");
    is(&run(&lines).await, Verdict::Fail, "set \"ca\"");
    is(
        &run(&format!("tcp = '{address}'\ntls = true\ninsecure = true")).await,
        Verdict::Pass,
        "connected",
    );
}

const LIMITS: &str = "tls_expires_within = { warn = \"21d\", fail = \"7d\" }";

#[tokio::test]
async fn certificate_verdict_depends_on_the_remaining_validity() {
    let hour = Duration::from_secs(3_600);
    let ran = ask(30 * DAY + hour, LIMITS).await;
    assert_eq!(ran.verdict, Verdict::Pass);
    assert_eq!(ran.summary, "answered 200 OK, certificate expires in 30d");
    let ran = ask(20 * DAY + hour, LIMITS).await;
    assert_eq!(ran.verdict, Verdict::Warn);
    assert_eq!(ran.summary, "answered 200 OK, certificate expires in 20d");
    assert_eq!(ask(6 * DAY, LIMITS).await.verdict, Verdict::Fail);
    let ran = ask(6 * DAY, "tls_expires_within = \"7d\"").await;
    assert_eq!(ran.verdict, Verdict::Warn, "a span alone is a warning");
    assert_eq!(ask(6 * DAY, "").await.verdict, Verdict::Pass, "nobody asked");
}

#[tokio::test]
async fn each_certificate_on_the_way_of_a_redirect_counts() {
    let ends_after = |days: u32| (days + 10) * DAY + DAY / 2;
    for (first, last, verdict) in
        [(4, 50, Verdict::Fail), (50, 4, Verdict::Fail), (40, 50, Verdict::Pass)]
    {
        let (target, _) = serve(ends_after(last)).await;
        let head = format!("302 Found\r\nlocation: https://{target}/");
        let (named, _) = serve_with(ends_after(first), head).await;
        let lines = format!(
            "http = 'https://{named}/'\nfollow_redirects = true\ninsecure = true\n{LIMITS}"
        );
        let (days, server) = (first, named).min((last, target));
        is(&run(&lines).await, verdict, &format!("expires in {days}d at https://{server}"));
    }
}

#[tokio::test]
async fn expired_or_untrusted_certificate_fails_the_check() {
    let (address, root) = serve(9 * DAY).await;
    let lines = format!("http = \"https://{address}/\"\n{LIMITS}");
    let trusting = Tools { http: HttpClient::trusting(&[&root]).unwrap(), ..tools() };
    let ran = run_with(&trusting, &lines, LONG).await;
    assert_eq!(ran.verdict, Verdict::Fail);
    assert!(ran.summary.contains("expired"), "{}", ran.summary);
    let (address, _) = serve(50 * DAY).await;
    let ran = run_with(&tools(), &format!("http = \"https://{address}/\""), LONG).await;
    assert_eq!(ran.verdict, Verdict::Fail);
    assert!(ran.summary.contains("UnknownIssuer"), "{}", ran.summary);
}

#[tokio::test]
async fn port_without_tls_is_reported() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            drop(stream.read(&mut [0; 4096]).await);
            drop(stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await);
        }
    });
    let run = run_with(&tools(), &format!("http = \"https://{address}/\""), LONG).await;
    assert_eq!(run.verdict, Verdict::Fail);
    assert!(run.summary.contains("speak no TLS"), "{}", run.summary);
}
