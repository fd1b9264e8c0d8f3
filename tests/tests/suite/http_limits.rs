//! Rate and connection limits of the HTTP address: each client has a share, so busy clients cannot
//! block the others.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    thread,
    time::Duration,
};
use tests::{
    Host, Mesh, post, until,
    web::{Answer, connect_from, exchange_over},
};

/// Two client addresses, which the agent treats as different hosts.
const LOUD: [u8; 4] = [127, 0, 0, 2];
const QUIET: [u8; 4] = [127, 0, 0, 3];

/// Maximum number of connections from one address if no other address is connected.
const SHARE: usize = 256;

fn mesh() -> Result<(Mesh, u16)> {
    let mesh = Mesh::with_http(1)?;
    let port = mesh[0].http.context("it takes HTTP")?;
    Ok((mesh, port))
}

/// Sends a request without a body from this address.
fn ask_from(from: [u8; 4], port: u16, call: &str) -> Result<Answer> {
    let head = format!("{call} HTTP/1.1\r\nhost: localhost\r\n");
    exchange_over(connect_from(from, port)?, &head, |_| Ok(()))
}

/// Sends many requests without waiting for the answers. Returns the first refusal.
fn ask_in_a_loop(port: u16) -> Result<Option<String>> {
    const TIMES: usize = 20;
    let mut stream = connect_from(LOUD, port)?;
    stream.set_read_timeout(Some(Duration::from_secs(45)))?;
    // Valid requests would wait for their turn to read, and stay below the rate limit.
    let ask = "GET /v1/alerts?wait=x HTTP/1.1\r\nhost: localhost\r\n";
    let asked = format!("{ask}\r\n").repeat(TIMES - 1) + ask + "connection: close\r\n\r\n";
    stream.write_all(asked.as_bytes())?;
    let mut answers = String::new();
    stream.read_to_string(&mut answers)?;
    let refused = answers.find("HTTP/1.1 429").map(|at| answers[at..].to_owned());
    Ok(refused)
}

#[test]
#[ignore = "slow"]
fn client_over_its_request_rate_gets_429_and_others_are_served() -> Result<()> {
    let (mut mesh, port) = mesh()?;
    // Even a busy machine exceeds this rate.
    let file = mesh[0].data.join("hearten.toml");
    mesh.hosts[0].stop()?;
    fs::write(&file, format!("http_requests_per_second = 3\n{}", fs::read_to_string(&file)?))?;
    mesh.hosts[0].start()?;
    mesh.settled()?;
    let refused = until("a request is refused", || ask_in_a_loop(port).ok().flatten())?;
    let alert = json!([{ "labels": { "alertname": "Quiet" } }]);
    let (status, told) = post(port, "/api/v2/alerts", alert.to_string().as_bytes())?;
    ensure!(status == 200 && told["changed"] == 1, "{status} {told}");
    let (head, rest) = refused.split_once("\r\n\r\n").context("a head and a body")?;
    ensure!(head.to_ascii_lowercase().contains("\r\nretry-after: 1"), "{head}");
    let body = rest.split("HTTP/1.1").next().unwrap_or_default();
    let answer = Answer { status: 429, head: head.to_owned(), body: body.to_owned() };
    let why = answer.error()?;
    assert_eq!(why, "too many requests: 127.0.0.2 has used its share of 3 per second");
    drop(mesh);
    Ok(())
}

#[test]
fn slow_clients_of_one_address_do_not_block_other_addresses() -> Result<()> {
    let (mesh, port) = mesh()?;
    let mut dawdlers: Vec<TcpStream> = Vec::new();
    // The agent closes connections with unfinished headers after ten seconds, so each try opens new
    // ones.
    let refused = until("one more is one too many", || {
        dawdlers.clear();
        for _ in 0..SHARE {
            let mut dawdler = connect_from(LOUD, port).ok()?;
            dawdler.write_all(b"POST /v1/alertmanager HTTP/1.1\r\nhost: localh").ok()?;
            dawdlers.push(dawdler);
        }
        ask_from(LOUD, port, "GET /ping").ok().filter(|answer| answer.status == 429)
    })?;
    let why = refused.error()?;
    assert_eq!(
        why,
        "too many connections: 127.0.0.2 already uses 256 of 512; the rest is for other clients",
        "{refused:?}"
    );
    assert_eq!(refused.header("retry-after"), Some("1"), "{refused:?}");
    for from in [QUIET, [127, 0, 0, 1]] {
        let answer = ask_from(from, port, "GET /ping")?;
        assert_eq!((answer.status, answer.body.as_str()), (200, "Pong"));
    }
    drop(dawdlers);
    until("there is room again", || {
        ask_from(LOUD, port, "GET /ping").ok().filter(|answer| answer.status == 200)
    })?;
    drop(mesh);
    Ok(())
}

/// Sends alerts with these numbers from this address.
fn tell(from: [u8; 4], port: u16, numbers: std::ops::Range<usize>) -> Result<Answer> {
    let alert =
        |number: usize| json!({ "labels": { "alertname": "Flood", "number": number.to_string() } });
    let body = json!(numbers.map(alert).collect::<Vec<_>>()).to_string();
    let head = format!(
        "POST /api/v2/alerts HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n",
        body.len()
    );
    exchange_over(connect_from(from, port)?, &head, |stream| stream.write_all(body.as_bytes()))
}

#[test]
fn client_at_its_alert_limit_leaves_room_for_other_clients() -> Result<()> {
    const AT_ONCE: usize = 500;
    const SHARE: usize = 7_500;
    let (mesh, port) = mesh()?;
    for from in (0..SHARE).step_by(AT_ONCE) {
        let answer = tell(LOUD, port, from..from + AT_ONCE)?;
        ensure!(answer.status == 200, "{from}: {answer:?}");
    }
    let refused = tell(LOUD, port, SHARE..SHARE + AT_ONCE)?;
    let why = refused.error()?;
    assert_eq!(
        why,
        "too many active alerts: 127.0.0.2 already uses 7500 of 10000; the rest is for other \
         clients",
        "{refused:?}"
    );
    assert_eq!((refused.status, refused.header("retry-after")), (429, Some("1")), "{refused:?}");
    let answer = tell(QUIET, port, 9_000..9_100)?;
    ensure!(answer.status == 200 && answer.body.contains("\"changed\":100"), "{answer:?}");
    drop(mesh);
    Ok(())
}

/// Returns a memory value of the agent from `/proc`, in KiB.
fn kib(host: &Host, what: &str) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{}/status", host.pid()?))?;
    let line = status.lines().find(|line| line.starts_with(what)).context("it has a size")?;
    Ok(line.split_whitespace().nth(1).context("a number")?.parse()?)
}

/// Sends 100 MB to a path, chunked or not, until the server refuses more.
fn send_much(port: u16, path: &str, chunked: bool) -> Result<Answer> {
    const PIECE: usize = 1_000_000;
    const PIECES: usize = 100;
    let length = match chunked {
        true => "transfer-encoding: chunked".to_owned(),
        false => format!("content-length: {}", PIECE * PIECES),
    };
    let head = format!("POST {path} HTTP/1.1\r\nhost: localhost\r\n{length}\r\n");
    let piece = vec![b'['; PIECE];
    exchange_over(TcpStream::connect(("127.0.0.1", port))?, &head, |stream| {
        for _ in 0..PIECES {
            if chunked {
                stream.write_all(format!("{PIECE:x}\r\n").as_bytes())?;
            }
            stream.write_all(&piece)?;
            if chunked {
                stream.write_all(b"\r\n")?;
            }
        }
        if chunked { stream.write_all(b"0\r\n\r\n") } else { Ok(()) }
    })
}

#[test]
fn large_request_bodies_are_not_held_in_memory() -> Result<()> {
    const PATHS: [&str; 4] = ["/v1/alertmanager", "/v1/passive", "/checkin", "/ping/key/job"];
    let (mesh, port) = mesh()?;
    let before = kib(&mesh[0], "VmRSS:")?;
    let answers: Vec<_> = thread::scope(|scope| {
        let senders: Vec<_> = PATHS
            .iter()
            .flat_map(|path| [true, false].map(|chunked| (*path, chunked)))
            .map(|(path, chunked)| {
                let sender = scope.spawn(move || send_much(port, path, chunked));
                (path, chunked, sender)
            })
            .collect();
        let joined = senders.into_iter().map(|(path, chunked, sender)| {
            let panicked = |_panic| Err(anyhow::anyhow!("a thread panicked"));
            (path, chunked, sender.join().unwrap_or_else(panicked))
        });
        joined.collect()
    });
    for (path, chunked, answer) in answers {
        let answer = answer.with_context(|| format!("{path}, chunked: {chunked}"))?;
        let why = answer.error()?;
        // For a ping of any length, only the beginning and the end of the body are kept. This one
        // fails because its job does not exist.
        let (status, word) =
            if path.starts_with("/ping/") { (404, "no job") } else { (413, "4194304 bytes") };
        ensure!(answer.status == status && why.contains(word), "{path} {answer:?}");
    }
    let most = kib(&mesh[0], "VmHWM:")?.saturating_sub(before);
    ensure!(most < 160 << 10, "the host grew by {most} KiB for 800 MB that it did not want");
    assert_eq!(post(port, "/v1/passive", b"[]")?.0, 200, "it goes on");
    drop(mesh);
    Ok(())
}
