//! Checks, steps and notifiers reach a server in the same way: certificates, proxies, addresses and STARTTLS.

use super::*;
use node_system::{connection, http_client::routed};
use protocol::document::spec::ClientSpec;
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls_pki_types::PrivatePkcs8KeyDer;
use std::{net::SocketAddr, process::Stdio, sync::Arc};
use test_support::{ClosedPort, MockProxy};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    process::Command,
};

/// The greeting of the server, and then its answer to each request. TLS follows.
type Dialog = &'static [&'static [u8]];

const DIALOGS: [(&str, Dialog); 6] = [
    ("smtp", &[b"220-a\r\n220 b\r\n", b"250-a\r\n250-STARTTLS\r\n250 HELP\r\n", b"220 go\r\n"]),
    ("imap", &[b"* OK a\r\n", b"* NOTE\r\na OK go\r\n"]),
    ("pop3", &[b"+OK a\r\n", b"+OK go\r\n"]),
    ("ftp", &[b"220-a\r\n b\r\n220 c\r\n", b"234 go\r\n"]),
    ("ldap", &[b"", b"\x30\x0c\x02\x01\x01\x78\x07\x0a\x01\x00\x04\x00\x04\x00"]),
    ("postgresql", &[b"", b"S"]),
];

struct Server {
    port: u16,
    /// The path of its certificate, which is self-signed as by `openssl req -x509`.
    ca: String,
    _folder: tempfile::TempDir,
}

async fn serve(dialog: Dialog) -> Server {
    drop(node_net::crypto_provider().install_default());
    let (key, folder) = (KeyPair::generate().unwrap(), tempfile::tempdir().unwrap());
    let mut params = CertificateParams::new(["localhost", "chat.test"].map(str::to_owned)).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let (certificate, ca) = (params.self_signed(&key).unwrap(), folder.path().join("ca.pem"));
    std::fs::write(&ca, certificate.pem()).unwrap();
    let secret = PrivatePkcs8KeyDer::from(key.serialize_der()).into();
    let config = rustls::ServerConfig::builder_with_provider(node_net::crypto_provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let config = config.with_single_cert(vec![certificate.der().clone()], secret).unwrap();
    let (acceptor, listener) = (
        tokio_rustls::TlsAcceptor::from(Arc::new(config)),
        TcpListener::bind("127.0.0.1:0").await.unwrap(),
    );
    let port = listener.local_addr().unwrap().port();
    let answer = async move |mut stream: TcpStream| {
        for (number, text) in dialog.iter().enumerate() {
            if number > 0 && stream.read(&mut [0; 512]).await? == 0 {
                return Ok(());
            }
            stream.write_all(text).await?;
        }
        let mut stream = acceptor.accept(stream).await?;
        if stream.read(&mut [0; 4_096]).await? > 0 {
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok").await?;
        }
        stream.shutdown().await
    };
    tokio::spawn(async move {
        loop {
            drop(answer(listener.accept().await.unwrap().0).await);
        }
    });
    Server { port, ca: ca.display().to_string(), _folder: folder }
}

#[tokio::test]
#[ignore = "needs curl"]
async fn checks_and_messages_get_through_exactly_if_curl_does() {
    let (server, other, closed) =
        (serve(&[]).await, serve(&[]).await, ClosedPort::reserve().unwrap());
    // The login is `a:b/c`.
    let proxy = MockProxy::listen(Some("YTpiL2M=")).unwrap();
    let [good, wrong, down] =
        [("${secret:proxy}", proxy.address), ("x", proxy.address), ("x", closed.address())]
            .map(|(password, address)| Some(format!("http://a:{password}@{address}")));
    let (own, port) = (Some(&server.ca), server.port);
    for (host, port, ca, proxy, verdict) in [
        ("localhost", port, own, &None, Verdict::Pass),
        ("localhost", port, None, &None, Verdict::Fail),
        ("localhost", port, Some(&other.ca), &None, Verdict::Fail),
        ("127.0.0.1", port, own, &None, Verdict::Fail),
        ("chat.test", port, own, &good, Verdict::Pass),
        ("chat.test", port, Some(&other.ca), &good, Verdict::Fail),
        ("chat.test", closed.address().port(), own, &good, Verdict::Fail),
        ("chat.test", port, own, &wrong, Verdict::Unknown),
        ("chat.test", port, own, &down, Verdict::Unknown),
    ] {
        let (url, client) = (
            format!("https://{host}:{port}/"),
            ClientSpec { proxy: proxy.clone(), ca: ca.cloned() },
        );
        let keys = [("ca", &client.ca), ("proxy", &client.proxy)];
        let keys = String::from_iter(
            keys.iter().filter_map(|(key, value)| Some(format!("{key} = '{}'\n", value.as_ref()?))),
        );
        let environment =
            Environment::from(BTreeMap::from([("secret:proxy".to_owned(), "b/c".to_owned())]));
        for probe in [format!("http = '{url}'"), format!("tcp = '{host}:{port}'\ntls = true")] {
            let run =
                run_spec(&spec(&format!("{probe}\n{keys}")), &environment, &tools(), None).await.0;
            assert_eq!(run.verdict, verdict, "{probe}\n{keys}{}", run.summary);
        }
        let http = tools().http.with(&client, |_| Ok("b/c".to_owned()), LONG).await.unwrap();
        let sent = http
            .request(reqwest::Method::GET, url.parse().unwrap())
            .send()
            .await
            .and_then(|it| it.error_for_status());
        let mut curl = Command::new("curl");
        curl.env_clear()
            .args(["-qfs", "-o/dev/null", &url])
            .args(ca.iter().flat_map(|ca| ["--cacert", ca]));
        curl.args(
            proxy.iter().flat_map(|it| ["-x".to_owned(), it.replace("${secret:proxy}", "b%2Fc")]),
        );
        let passes = verdict == Verdict::Pass;
        assert_eq!(
            (sent.is_ok(), curl.status().await.unwrap().success()),
            (passes, passes),
            "{url}\n{keys}{sent:?}"
        );
    }
}

#[tokio::test]
async fn address_that_never_answers_leaves_time_for_the_next() {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    // With a full queue, the kernel ignores further clients.
    let silent = socket.listen(0).unwrap();
    let _queued = TcpStream::connect(silent.local_addr().unwrap()).await.unwrap();
    let server = serve(&[]).await;
    let addresses = [silent.local_addr().unwrap(), SocketAddr::from(([127, 0, 0, 1], server.port))];
    let client =
        HttpClient::for_check(Arc::new(node_system::certificates::Trust::anyone()), None).unwrap();
    let client = routed(client, None, LONG)
        .unwrap()
        .resolve_to_addrs("chat.test", &addresses)
        .build()
        .unwrap();
    let plain = async { connection::to_any(&addresses, LONG).await.map(|it| it.peer) };
    let (answer, peer) = tokio::join!(client.get("https://chat.test/").send(), plain);
    assert_eq!((answer.unwrap().status().as_u16(), peer.unwrap()), (200, addresses[1].to_string()));
}

#[tokio::test]
async fn starttls_leads_to_the_certificate_or_says_why_not() {
    for (protocol, dialog) in DIALOGS {
        let Server { port, ca, _folder } = serve(dialog).await;
        let lines =
            format!("tcp = 'localhost:{port}'\nstarttls = '{protocol}'\ntls_expires_within = '7d'");
        is(
            &run(&format!("{lines}\nca = '{ca}'\nsend = 'a'\nexpect = 'ok'")).await,
            Verdict::Pass,
            "expires in",
        );
        is(&run(&lines).await, Verdict::Fail, "set \"ca\"");
    }
    let refusals: [(&str, Dialog, &str); 4] = [
        ("smtp", &[b"220 a\r\n", b"250 a\r\n"], "does not offer STARTTLS"),
        ("smtp", &[b"554 no service\r\n"], "it answers: 554 no service"),
        (
            "ldap",
            &[b"", b"\x30\x0c\x02\x01\x01\x78\x07\x0a\x01\x02\x04\x00\x04\x00"],
            "does not offer",
        ),
        ("postgresql", &[b"", b"N"], "does not offer"),
    ];
    for (protocol, dialog, why) in refusals {
        let port = serve(dialog).await.port;
        is(
            &run(&format!("tcp = '127.0.0.1:{port}'\nstarttls = '{protocol}'")).await,
            Verdict::Fail,
            why,
        );
    }
}

#[tokio::test]
#[ignore = "needs nginx"]
async fn http2_reaches_a_server_that_speaks_nothing_else() {
    let (folder, key) = (tempfile::tempdir().unwrap(), KeyPair::generate().unwrap());
    let root = folder.path().display();
    let certificate = CertificateParams::default().self_signed(&key).unwrap();
    std::fs::write(folder.path().join("a.pem"), certificate.pem() + &key.serialize_pem()).unwrap();
    let port = ClosedPort::reserve().unwrap();
    let configuration = format!(
        "daemon off; master_process off; pid {root}/pid; events {{}} http {{ access_log off; server {{
        listen unix:{root}/plain http2; listen {} ssl http2; ssl_certificate {root}/a.pem; ssl_certificate_key {root}/a.pem;
        return 200 $server_protocol; }} }}",
        port.address()
    );
    std::fs::write(folder.path().join("conf"), configuration).unwrap();
    let mut nginx = Command::new("/usr/sbin/nginx");
    let _nginx = nginx
        .args(["-e", "stderr", "-c", &format!("{root}/conf")])
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let started = async {
        while !folder.path().join("pid").exists() {
            time::sleep(Duration::from_millis(20)).await;
        }
    };
    time::timeout(6 * LONG, started).await.unwrap();
    let (plain, secure) = (
        format!("http = 'unix://{root}/plain'"),
        format!("http = 'https://{}/'\ninsecure = true", port.address()),
    );
    for lines in [&plain, &secure] {
        is(&run(&format!("{lines}\nhttp2 = true\nbody = 'HTTP/2'")).await, Verdict::Pass, "200");
    }
    is(&run(&format!("{secure}\nbody = 'HTTP/1.1'")).await, Verdict::Pass, "200");
}
