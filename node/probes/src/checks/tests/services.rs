//! Tests for the `command`, `http` and `tcp` checks.

use super::*;
use crate::checks::result::OUTPUT_MAX_BYTES;
use axum::{Router, http::StatusCode, response::Redirect, routing::get};
use std::net::SocketAddr;
use tokio::net::TcpListener;

async fn run_script(script: &str, timeout: Duration) -> CheckRun {
    run_with(&tools(), &format!("command = '''{script}'''"), timeout).await
}

#[tokio::test]
async fn command_result_comes_from_exit_code_and_first_line() {
    for (code, verdict) in [
        (0, Verdict::Pass),
        (1, Verdict::Warn),
        (2, Verdict::Fail),
        (3, Verdict::Unknown),
        (99, Verdict::Unknown),
    ] {
        let ran = run_script(&format!("echo; echo 'disk\t{code}'; exit {code}"), LONG).await;
        assert_eq!((ran.verdict, ran.summary), (verdict, format!("disk {code}")));
    }
    assert_eq!(run_script("exit 2", LONG).await.summary, "exit code 2");
    assert_eq!(run_script("echo no disk >&2; exit 2", LONG).await.summary, "no disk");
}

#[tokio::test]
async fn performance_data_and_long_output_are_parsed() {
    let ran = run_script(
        "echo 'OK: fine | time=0.5s;1;@2:3;0 users=7'; echo 'more | load=1;~:5'; echo oops >&2",
        LONG,
    )
    .await;
    assert_eq!((ran.verdict, ran.summary.as_str()), (Verdict::Pass, "OK: fine"));
    assert_eq!((ran.long.as_str(), ran.errors.as_str()), ("more", "oops\n"));
    let labels: Vec<&str> = ran.data.iter().map(|datum| datum.label.as_str()).collect();
    assert_eq!(labels, ["time", "users", "load"]);
    assert!(ran.data[0].crit.unwrap().alerts(2.5) && !ran.data[0].crit.unwrap().alerts(0.5));
    assert_eq!(
        ran.command,
        [
            "/bin/sh",
            "-c",
            "echo 'OK: fine | time=0.5s;1;@2:3;0 users=7'; echo 'more | load=1;~:5'; echo oops >&2"
        ]
    );
}

#[tokio::test]
async fn hanging_command_fails_and_missing_command_is_unknown() {
    let ran = run_script("sleep 60", SHORT).await;
    assert_eq!((ran.verdict, ran.summary.as_str()), (Verdict::Fail, "timed out after 300ms"));
    let ran = run("command = [\"/no/such\"]").await;
    assert_eq!(ran.verdict, Verdict::Unknown);
    assert!(ran.summary.starts_with("not started: /no/such: no such program"));
}

#[tokio::test]
async fn long_output_is_truncated_between_characters() {
    let ran = run_script("for i in $(seq 3000); do printf ää; done", LONG).await;
    assert_eq!(ran.summary, "ä".repeat(100));
    assert!(ran.output.len() <= 4096, "{}", ran.output.len());
}

#[tokio::test]
async fn tcp_check_fails_when_the_connection_is_refused() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let ran = run(&format!("tcp = \"{address}\"")).await;
    assert_eq!((ran.verdict, ran.summary), (Verdict::Pass, format!("connected to {address}")));
    let closed = test_support::ClosedPort::reserve().unwrap();
    let ran = run(&format!("tcp = \"{}\"", closed.address())).await;
    assert_eq!(ran.verdict, Verdict::Fail);
    assert!(ran.summary.contains("Connection refused"), "{}", ran.summary);
    // No name server is asked for a name that is too long.
    assert_eq!(
        run(&format!("tcp = \"{}.invalid:1\"", "x".repeat(64))).await.verdict,
        Verdict::Fail
    );
}

async fn serve() -> SocketAddr {
    let hangs = || async {
        time::sleep(Duration::from_secs(60)).await;
        "late"
    };
    let router = Router::new()
        .route("/ok", get(|| async { "all is well" }))
        .route("/ill", get(|| async { (StatusCode::SERVICE_UNAVAILABLE, "no database") }))
        .route("/moved", get(|| async { Redirect::temporary("/ok") }))
        .route("/big", get(|| async { "x".repeat(1_000_000) + "end" }))
        .route("/hangs", get(hangs));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    address
}

#[tokio::test]
async fn http_check_compares_the_response_status() {
    let address = serve().await;
    let ask = async |path: &str, status: u16, timeout| {
        let lines = format!("http = \"http://{address}{path}\"\nstatus = {status}");
        run_with(&tools(), &lines, timeout).await
    };
    let ran = ask("/ok", 200, LONG).await;
    assert_eq!((ran.verdict, ran.output.as_str()), (Verdict::Pass, "all is well"));
    let ran = ask("/ill", 200, LONG).await;
    assert_eq!((ran.verdict, ran.output.as_str()), (Verdict::Fail, "no database"));
    assert_eq!(ran.summary, "answered 503 Service Unavailable, not 200");
    // Redirects are not followed.
    assert_eq!(ask("/moved", 200, LONG).await.verdict, Verdict::Fail);
    assert_eq!(ask("/moved", 307, LONG).await.verdict, Verdict::Pass);
    assert_eq!(ask("/big", 200, LONG).await.output.len(), OUTPUT_MAX_BYTES);
    let ran = ask("/hangs", 200, SHORT).await;
    assert_eq!((ran.verdict, ran.summary.as_str()), (Verdict::Fail, "timed out after 300ms"));
}

#[tokio::test]
async fn http_check_compares_the_response_body() {
    let address = serve().await;
    let ask = async |path: &str, body: &str| {
        run(&format!("http = \"http://{address}{path}\"\nbody = {body}")).await
    };
    assert_eq!(ask("/ok", "\"is well\"").await.verdict, Verdict::Pass);
    assert_eq!(ask("/ok", "{ matches = \"^all .* well$\" }").await.verdict, Verdict::Pass);
    assert_eq!(ask("/big", "\"xend\"").await.verdict, Verdict::Pass, "beyond what is kept");
    let ran = ask("/ok", "\"is ill\"").await;
    assert_eq!(ran.verdict, Verdict::Fail);
    assert_eq!(ran.summary, "answered 200 OK, the body does not contain \"is ill\"");
    let ran = ask("/ok", "{ matches = \"^well\" }").await;
    assert_eq!(ran.verdict, Verdict::Fail);
    assert_eq!(ran.summary, "answered 200 OK, the body does not match ^well");
}

#[tokio::test]
async fn http_check_fails_when_the_connection_is_refused() {
    let closed = test_support::ClosedPort::reserve().unwrap();
    let address = closed.address();
    let ran = run(&format!("http = \"http://{address}/\"")).await;
    assert_eq!(ran.verdict, Verdict::Fail);
    assert!(ran.summary.contains("Connection refused"), "{}", ran.summary);
}

#[tokio::test]
#[ignore = "slow"]
async fn http_stream_passes_while_it_flows() {
    use futures::{StreamExt, stream};
    let part = || Ok::<_, std::io::Error>("x".repeat(5_000));
    let flowing = stream::repeat_with(part).then(|part| async {
        time::sleep(Duration::from_millis(50)).await;
        part
    });
    let stalled = stream::once(async move { part() }).chain(stream::pending());
    for (body, verdict) in [(flowing.boxed(), Verdict::Pass), (stalled.boxed(), Verdict::Fail)] {
        let body = std::sync::Arc::new(std::sync::Mutex::new(Some(body)));
        let answer = move || async move {
            axum::body::Body::from_stream(body.lock().unwrap().take().unwrap())
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let lines = format!("http = \"http://{}/\"", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, Router::new().route("/", get(answer))).into_future());
        let ran = run_with(&tools(), &lines, LONG / 2).await;
        assert_eq!(ran.verdict, verdict, "{}", ran.summary);
    }
}
