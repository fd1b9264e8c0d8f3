//! Tries every HTTP call in the table as every kind of client, and attacks as a local user.

use crate::access::Matrix;
use anyhow::{Context, Result, ensure};
use node_api::access::{Interface, Who, table};
use std::{fs, io::Write, net::TcpStream};
use tests::{
    Mesh,
    local_user::{NOBODY, require_root, run_as},
    post, until,
    web::{connect_from, exchange, get},
};

const LISTED_USER: u32 = 4_242;

/// Starts a host whose `hearten.toml` has another text instead of `old`.
fn host_with(old: &str, new: impl Fn(&Mesh) -> Result<String>) -> Result<(Mesh, u16)> {
    let mut mesh = Mesh::with_http(1)?;
    let (file, port) = (mesh[0].data.join("hearten.toml"), mesh[0].http.context("a port")?);
    fs::write(&file, fs::read_to_string(&file)?.replace(old, &new(&mesh)?))?;
    mesh.hosts[0].stop()?;
    mesh.hosts[0].start()?;
    until("it is ready", || get(port, "/readyz", "").ok().filter(|answer| answer.status == 200))?;
    Ok((mesh, port))
}

fn is_public(who: Who) -> bool {
    matches!(who, Who::Anyone | Who::SecretHolder)
}

fn is_for_senders(who: Who) -> bool {
    matches!(who, Who::Sender | Who::SenderWithKey)
}

fn try_all(port: u16, host: &str, token: &str, may: fn(Who) -> bool) -> Result<()> {
    let mut matrix = Matrix::default();
    for call in table::of(Interface::Http) {
        let (line, accept) = call
            .name
            .strip_suffix(" (web page)")
            .map_or((call.name, "*/*"), |line| (line, "text/html"));
        let line = line
            .replace("ANY", "POST")
            .replace("{uuid}", "5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278")
            .replace("{token}", if token.is_empty() { "none" } else { token })
            .replace(['{', '}'], "");
        let mut head = format!("{line} HTTP/1.1\r\nhost: {host}\r\naccept: {accept}\r\n");
        if !token.is_empty() {
            head += &format!("authorization: Bearer {token}\r\n");
        }
        let (status, body) = exchange(port, &head, b"")?;
        ensure!(
            ![405, 500].contains(&status) && !body.contains("nothing at this path"),
            "{line}: {body}"
        );
        ensure!(call.who != Who::SecretHolder || status >= 400, "{line} needs no secret");
        ensure!(call.who != Who::Anyone || !body.contains(">h1<"), "{line} shows the mesh");
        let answer = if [401, 403].contains(&status) { Err(body) } else { Ok(status.to_string()) };
        matrix.compare(
            call,
            &format!("a client of {host} with token {token:?}"),
            may(call.who),
            answer,
        );
    }
    matrix.finish()
}

#[test]
fn tokens_open_only_the_paths_in_the_table() -> Result<()> {
    let (mesh, port) = host_with("http_users = []", |mesh| {
        let tokens = mesh.folder().join("tokens");
        fs::write(&tokens, "cron s3nd\npeople r3ad read\noncall qu1et silence\n")?;
        Ok(format!("intake_tokens = {tokens:?}"))
    })?;
    try_all(port, "localhost", "qu1et", |who| !is_for_senders(who))?;
    try_all(port, "localhost", "r3ad", |who| !is_for_senders(who) && who != Who::Silencer)?;
    try_all(port, "localhost", "s3nd", |who| is_public(who) || is_for_senders(who))?;
    try_all(port, "localhost", "wrong", is_public)?;
    try_all(port, "evil.example", "", is_public)?;
    let audit = mesh[0].ok(&["audit"])?;
    ensure!(
        audit.contains("POST /api/v2/alerts: 403 Forbidden") && !audit.contains("r3ad"),
        "{audit}"
    );
    Ok(())
}

#[test]
fn public_address_without_tokens_opens_only_public_paths() -> Result<()> {
    let (_mesh, port) = host_with("http = \"127.0.0.1", |_| Ok("http = \"0.0.0.0".to_owned()))?;
    try_all(port, "localhost", "", is_public)
}

#[test]
fn no_path_answers_for_a_foreign_host_name() -> Result<()> {
    let mesh = Mesh::with_http(1)?;
    let port = mesh[0].http.context("a port")?;
    try_all(port, "localhost", "", |_| true)?;
    try_all(port, "evil.example", "", |_| false)
}

#[test]
#[ignore = "needs root"]
fn unprivileged_user_can_neither_send_nor_read_nor_block_others() -> Result<()> {
    require_root()?;
    let (mesh, port) =
        host_with("http_users = []", |_| Ok(format!("http_users = [\"{LISTED_USER}\"]")))?;
    run_as(LISTED_USER, NOBODY, || {
        try_all(port, "localhost", "", |who| !matches!(who, Who::ScriptReader | Who::Silencer))
    })?;
    for group in [0, NOBODY] {
        run_as(NOBODY, group, || try_all(port, "localhost", "", is_public))?;
    }
    ensure!(mesh[0].ok(&["audit"])?.contains("user 65534"));

    // The kernel lists a socket as root's if it is closed before the agent looks at it.
    let alert = r#"[{"labels":{"alertname":"DiskFull","host":"h1"}}]"#;
    let request = format!(
        "POST /api/v2/alerts HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n{alert}",
        alert.len()
    );
    mesh[0].signal("STOP")?;
    run_as(NOBODY, NOBODY, || {
        Ok(TcpStream::connect(("127.0.0.1", port))?.write_all(request.as_bytes())?)
    })?;
    mesh[0].signal("CONT")?;

    // Each slow connection has its own address and user. There are more than the server accepts.
    let connect = |number: u16| {
        let [high, low] = number.to_be_bytes();
        run_as(10_000 + u32::from(number), NOBODY, || connect_from([127, 1, high, low], port))
    };
    let _slow = (0..520).map(connect).collect::<Result<Vec<_>>>()?;
    let (status, answer) =
        run_as(LISTED_USER, NOBODY, || post(port, "/api/v2/alerts", alert.as_bytes()))?;
    ensure!(status == 200, "the slow connections block another user: {answer}");
    ensure!(answer["changed"] == 1, "the alert of the unprivileged user was accepted");
    Ok(())
}
