//! Tests for what `http` and `tcp` checks send and expect.

use super::*;
use axum::{
    Router,
    http::{HeaderMap, Method, StatusCode, Uri},
    response::Redirect,
    routing::{any, get},
};
use node_system::secrets::Secrets;
use std::{net::SocketAddr, os::unix::fs::PermissionsExt};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, UnixListener},
};

fn routes(other: Option<SocketAddr>) -> Router {
    let echo = async |method: Method, headers: HeaderMap, body: String| {
        format!("{method} {headers:?} {body}")
    };
    let slow = async || time::sleep(Duration::from_millis(60)).await;
    Router::new()
        .route("/echo", any(echo))
        .route("/slow", get(slow))
        .route("/empty", get(async || StatusCode::NO_CONTENT))
        .route("/json", get(async || r#"{"status":"green","queue":{"length":7.0},"up":true}"#))
        .route("/nodes", get(async || r#"[{"name":"db","up":true,"lag":0.25},{"name":"a/b","up":false,"lag":-3}]"#))
        .route("/moved", get(async || Redirect::to("/echo")))
        .route("/303", any(async |uri: Uri| Redirect::to(uri.query().unwrap())))
        .route("/307", any(async |uri: Uri| Redirect::temporary(uri.query().unwrap())))
        .route("/loop", get(async || Redirect::to("/loop")))
        .route("/away", get(async move || Redirect::to(&format!("http://{}/echo", other.unwrap()))))
}

async fn serve(other: Option<SocketAddr>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, routes(other)).await });
    address
}

#[tokio::test]
async fn http_check_sends_and_judges_what_is_written() {
    let address = serve(None).await;
    for (path, keys, verdict, part) in [
        (
            "echo",
            "headers = { Host = '${HEARTEN_HOST}.test' }\nbody = '\"host\": \"web-1.test\"'",
            Verdict::Pass,
            "200",
        ),
        (
            "echo",
            "request_body = '{}'\nbody = { matches = '^POST .*application/json.* \\{\\}$' }",
            Verdict::Pass,
            "200",
        ),
        ("echo", "method = 'PUT'\nanswer_contains = 'POST'", Verdict::Fail, "does not contain"),
        ("echo", "headers = { a = '${HEARTEN_NOTHING}' }", Verdict::Unknown, "is not set"),
        ("json", "method = 'HEAD'", Verdict::Pass, "200"),
        ("empty", "status = '2xx'", Verdict::Pass, "204"),
        ("empty", "status = [200, '300-399', 404]", Verdict::Fail, "not 200 or 300 to 399 or 404"),
        ("moved", "", Verdict::Fail, "303"),
        ("moved", "follow_redirects = true", Verdict::Pass, "200"),
        ("loop", "follow_redirects = true", Verdict::Fail, "more than 10 redirects"),
        ("json", "json = { at = '/status', is = ['green', 'yellow'] }", Verdict::Pass, "200"),
        ("json", "json = { at = '/up', is = false }", Verdict::Fail, "/up is true, not false"),
        ("json", "json = { at = '/queue/length', is = 7, min = 7, max = 7 }", Verdict::Pass, "200"),
        ("json", "json = { at = '/queue/length', max = 6 }", Verdict::Fail, "not at most 6"),
        ("json", "json = { at = '/status', min = 0 }", Verdict::Fail, "not at least 0"),
        ("nodes", "json = { at = '/name=db/up', is = true }", Verdict::Pass, "200"),
        (
            "nodes",
            "json = { at = '/name=a~1b/up', is = true }",
            Verdict::Fail,
            "/name=a~1b/up is false",
        ),
        ("nodes", "json = { at = '/name=web/up' }", Verdict::Fail, "has no /name=web/up"),
        ("nodes", "json = { at = '/*/up', is = true }", Verdict::Fail, "/1/up is false, not true"),
        ("nodes", "json = { at = '/*/lag', min = -3, max = 0.25 }", Verdict::Pass, "200"),
        (
            "nodes",
            "json = { at = '/*/lag', min = -2.5 }",
            Verdict::Fail,
            "is -3, not at least -2.5",
        ),
        (
            "nodes",
            "json = { at = '/0/lag', is = 0.25, max = 0.2 }",
            Verdict::Fail,
            "not at most 0.2",
        ),
        ("json", "json = { at = '/queue/*', max = 7 }", Verdict::Pass, "200"),
        ("json", "not_contains = 'red'", Verdict::Pass, "200"),
        ("json", "not_contains = { matches = 'gr.en' }", Verdict::Fail, "must not match gr.en"),
        ("json", "json = { at = '/nothing' }", Verdict::Fail, "has no /nothing"),
        ("echo", "json = { at = '' }", Verdict::Fail, "no JSON"),
        ("slow", "response_time = { warn = '50ms' }", Verdict::Warn, "but took"),
    ] {
        is(&run(&format!("http = 'http://{address}/{path}'\n{keys}")).await, verdict, part);
    }
    assert_eq!(run(&format!("http = 'http://{address}/echo'")).await.data[0].label, "time");
}

#[tokio::test]
async fn secret_reaches_only_its_server_and_is_masked() {
    let address = serve(Some(serve(None).await)).await;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "token = 'correct-horse'").unwrap();
    std::fs::set_permissions(&file, PermissionsExt::from_mode(0o600)).unwrap();
    let variables = Environment::from(BTreeMap::from([(
        "secret:token".to_owned(),
        "correct-horse".to_owned(),
    )]));
    let ask = async |path: &str, keys: &str| {
        let check =
            spec(&format!("http = 'http://{address}/{path}'\nfollow_redirects = true\n{keys}"));
        run_spec(&check, &variables, &tools(), Some(&Secrets::at(file.path().into()))).await.0
    };
    let header = "headers = { x-token = '${secret:token}' }\nbody = 'correct-horse'";
    let ran = ask("moved", header).await;
    is(&ran, Verdict::Pass, "200");
    assert!(
        ran.output.contains("x-token") && !ran.output.contains("correct-horse"),
        "{}",
        ran.output
    );
    is(&ask("away", header).await, Verdict::Fail, "303");
    is(&ask("away", "").await, Verdict::Pass, "200");
    let login = "basic_auth = { user = 'u', password = 'secret:token' }\nbody = 'Sensitive'";
    is(
        &ask("echo", &login.replace("Sensitive", "Basic dTpjb3JyZWN0LWhvcnNl")).await,
        Verdict::Pass,
        "200",
    );
}

#[tokio::test]
async fn redirect_to_the_name_in_the_host_header_stays_on_the_server() {
    // The resolver gives another address for `localhost`.
    let listener = TcpListener::bind("127.0.0.2:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, routes(None)).await });
    for (path, verdict, part) in [("echo", Verdict::Pass, "200"), ("gone", Verdict::Fail, "404")] {
        let url = format!("http://{address}/303?http://localhost:{}/{path}", address.port());
        let keys = "follow_redirects = true\nheaders = { Host = 'LocalHost:80' }";
        is(&run(&format!("http = '{url}'\n{keys}")).await, verdict, part);
    }
}

#[tokio::test]
async fn redirect_passes_on_only_what_is_meant_for_the_next_server() {
    let (address, other) = (serve(None).await, format!("localhost:{}", serve(None).await.port()));
    let keys = "follow_redirects = true\nrequest_body = 'order'\nheaders = { host = 'site.test', cookie = 'crumb' }";
    let same = run(&format!("http = 'http://{address}/307?/echo'\n{keys}")).await;
    let away = run(&format!("http = 'http://{address}/303?http://{other}/echo'\n{keys}")).await;
    for part in ["POST", "site.test", "crumb", "order", "content-type"] {
        assert!(same.output.contains(part), "{part}: {}", same.output);
        assert!(!away.output.contains(part), "{part}: {}", away.output);
    }
    assert_eq!(same.summary, "answered 200 OK");
    assert_eq!(away.summary, format!("answered 200 OK, after a redirect to http://{other}"));
    assert!(away.output.contains(&format!("\"host\": \"{other}\"")), "{}", away.output);
}

#[tokio::test]
async fn unix_socket_serves_http_and_tcp() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("app.sock");
    let address = format!("unix://{}", path.display());
    is(&run(&format!("tcp = '{address}'")).await, Verdict::Fail, "No such file");
    let listener = UnixListener::bind(&path).unwrap();
    tokio::spawn(async move { axum::serve(listener, routes(None)).await });
    is(&run(&format!("http = '{address}:/json'\nbody = 'green'")).await, Verdict::Pass, "200");
    is(&run(&format!("http = '{address}'")).await, Verdict::Fail, "404");
    is(&run(&format!("tcp = '{address}'")).await, Verdict::Pass, "connected");
}

#[tokio::test]
async fn tcp_check_needs_the_expected_answer() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let lines = format!(
        "tcp = '{}'\nsend = \"PING\\r\\n\"\nexpect = '+PONG'",
        listener.local_addr().unwrap()
    );
    for (pieces, verdict, part) in [
        (&["+PO", "NG\r\n"][..], Verdict::Pass, "connected"),
        (&["-LOADING\r\n"], Verdict::Fail, "does not contain \"+PONG\": -LOADING"),
        (&[], Verdict::Fail, "closed the connection"),
    ] {
        let answer = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = [0; 6];
            stream.read_exact(&mut request).await.unwrap();
            assert_eq!(&request, b"PING\r\n");
            for piece in pieces {
                stream.write_all(piece.as_bytes()).await.unwrap();
                tokio::task::yield_now().await;
            }
        };
        is(&tokio::join!(run(&lines), answer).0, verdict, part);
    }
    // The kernel still accepts connections for a frozen server.
    assert_eq!(run_with(&tools(), &lines, SHORT).await.verdict, Verdict::Fail);
    let closed = test_support::ClosedPort::reserve().unwrap();
    let lines =
        lines.replace(&listener.local_addr().unwrap().to_string(), &closed.address().to_string());
    let (_, observation) = run_spec(&spec(&lines), &Environment::default(), &tools(), None).await;
    assert_eq!(observation, Some(Observation::Refusal));
}

#[tokio::test]
async fn plain_exit_codes_only_pass_or_fail() {
    for (code, verdict) in [(0, Verdict::Pass), (1, Verdict::Fail), (7, Verdict::Fail)] {
        assert_eq!(
            run(&format!("command = 'exit {code}'\nexit_codes = 'plain'")).await.verdict,
            verdict
        );
    }
}

#[tokio::test]
async fn refusal_is_told_from_an_answer_that_quotes_one() {
    let observed = async |lines: String| {
        let check = Check { timeout: LONG, ..spec(&lines) };
        let (run, observation) = run_spec(&check, &Environment::default(), &tools(), None).await;
        assert_eq!(run.verdict, Verdict::Fail, "{}", run.summary);
        observation
    };
    // A socket that is only bound refuses connections, and so does an ordinary file.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    let (address, path) = (socket.local_addr().unwrap(), file.path().display());
    for lines in [
        format!("tcp = '{address}'"),
        format!("http = 'http://{address}/'"),
        format!("tcp = 'unix://{path}'"),
        format!("http = 'unix://{path}'"),
    ] {
        assert_eq!(observed(lines.clone()).await, Some(Observation::Refusal), "{lines}");
    }
    let listener = socket.listen(1).unwrap();
    let answer = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"upstream: Connection refused (os error 111)\n").await.unwrap();
    };
    let quoted = observed(format!("tcp = '{address}'\nexpect = 'ready'"));
    assert_eq!(tokio::join!(quoted, answer).0, None);
}
