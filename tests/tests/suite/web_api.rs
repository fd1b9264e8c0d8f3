//! The JSON API: its OpenAPI document, ways to wait for changes, and wrong calls.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpStream,
};
use tests::{
    PATIENCE,
    parts::program,
    post,
    shop::Shop,
    web::{get, pipe},
};

#[test]
#[ignore = "needs python3-jsonschema"]
fn every_answer_matches_the_openapi_document() -> Result<()> {
    program("jsonschema", "python3-jsonschema")?;
    let shop = Shop::start(1)?;
    shop.open()?;
    shop.fail("db-1", "web", "down", "resolved")?;
    shop.mesh[0].ok(&["freeze", "--reason", "test"])?;
    shop.fail("db-1", "web", "down", "waiting")?;
    let read =
        |path: &str| anyhow::Ok(serde_json::from_str::<Value>(&get(shop.port(0), path, "")?.body)?);
    let document = read("/v1/openapi.json")?;
    let (paths, mut cases) = (document["paths"].as_object().context("paths")?, Vec::new());
    ensure!(paths.len() == 10);
    for (path, item) in paths {
        for (status, query) in [("200", ""), ("default", "?unknown=1")] {
            let mut schema =
                item["get"]["responses"][status]["content"]["application/json"]["schema"].clone();
            ensure!(schema.is_object(), "{path} has no schema");
            schema["components"] = document["components"].clone();
            let answer = read(&format!("{path}{query}"))?;
            ensure!(answer[&path["/v1/".len()..]] != json!([]), "an empty {path} proves nothing");
            cases.push([answer, schema]);
        }
    }
    let validate = "import json, sys, jsonschema\nfor case in json.load(sys.stdin): jsonschema.validate(*case)";
    pipe("/usr/bin/python3", &["-c", validate], &json!(cases).to_string())?;

    let waiting = &read("/v1/incidents?open=true&host=db-1")?["incidents"][0]["waiting"];
    ensure!(waiting["code"] == "frozen" && waiting["parameters"]["reason"] == "test", "{waiting}");
    ensure!(read("/v1/stats?by=zone")? == shop.mesh[0].json(&["stats", "--by", "zone"])?);
    Ok(())
}

#[test]
fn clients_can_wait_for_changes() -> Result<()> {
    let shop = Shop::start(1)?;
    let port = shop.port(0);
    let first = get(port, "/v1/changes", "")?;
    let known = format!("if-none-match: {}\r\n", first.header("etag").context("an ETag")?);
    for path in ["/v1/changes", "/v1/changes?wait=100ms"] {
        ensure!(get(port, path, &known)?.status == 304);
    }
    let ask = |request: &str| {
        let mut stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_read_timeout(Some(PATIENCE))?;
        write!(stream, "{request}host: localhost\r\nconnection: close\r\n\r\n")?;
        anyhow::Ok(BufReader::new(stream).lines().map_while(Result::ok))
    };
    let mut poll = ask(&format!("GET /v1/changes?wait=1m HTTP/1.1\r\n{known}"))?;
    let mut events = ask("GET /v1/changes HTTP/1.1\r\naccept: text/event-stream\r\n")?.take(30);
    ensure!(events.any(|line| line == format!("data: {}", first.body)));
    shop.mesh[0].ok(&["freeze", "--reason", "new switch"])?;
    ensure!(
        events.any(|line| line.contains("new switch"))
            && poll.any(|line| line.contains("new switch"))
    );
    Ok(())
}

#[test]
fn wrong_calls_get_a_clear_answer_and_change_nothing() -> Result<()> {
    let mut shop = Shop::start(1)?;
    let port = shop.port(0);
    let order = post(port, "/actions/prepare", b"do=freeze&reason=attack")?.1["order"].take();
    let forged = format!(
        "order={}&key={}&signature=00",
        order.as_str().context("an order")?,
        "11".repeat(32)
    );
    for (path, body, status, words) in [
        ("/v1/status", "", 405, "POST is not allowed"),
        ("/actions/prepare", "do=freeze", 400, "is missing"),
        ("/actions/prepare", "do=maintenance&where=rol=db&for=1h&reason=x", 404, "rol=db"),
        ("/actions/submit", &"x".repeat(70_000), 413, "more than"),
        ("/actions/submit", &forged, 403, "hearten operator invite"),
        ("/actions/sign-in", &forged, 410, "has expired"),
    ] {
        let (found, answer) = post(port, path, body.as_bytes())?;
        ensure!(found == status && answer.to_string().contains(words), "{path}: {found} {answer}");
    }
    ensure!(get(port, "/v1/stats?by=color", "")?.error()?.contains("use one of runbook"));
    ensure!(
        shop.mesh[0]
            .fails(&["operator", "invite", "anna", "--ttl", "1ms"])?
            .1
            .contains("has expired")
    );
    ensure!(!get(port, "/v1/changes", "")?.body.contains("freeze"));
    let foreign = "sec-fetch-site: cross-site\r\nsec-fetch-mode:";
    ensure!(get(port, "/hosts", &format!("{foreign} cors\r\n"))?.status == 403);
    ensure!(
        get(port, "/hosts", &format!("{foreign} navigate\r\n"))?.status == 200,
        "a link in a chat"
    );

    let host = &mut shop.mesh.hosts[0];
    let (tokens, config) = (host.data.join("tokens"), host.data.join("hearten.toml"));
    fs::write(&tokens, "people right read\ncron limited\n")?;
    fs::write(&config, format!("intake_tokens = {tokens:?}\n{}", fs::read_to_string(&config)?))?;
    host.stop()?;
    host.start()?;
    tests::until("it listens", || get(port, "/livez", "").ok())?;
    for path in ["/hosts", "/v1/status", "/metrics"] {
        for (token, status) in [("wrong", 401), ("limited", 401), ("right", 200)] {
            let answer = get(port, path, &format!("authorization: Bearer {token}\r\n"))?;
            ensure!(
                answer.status == status && (status == 200 || !answer.body.contains("db-1")),
                "{answer:?}"
            );
        }
    }
    let ping = get(port, "/ping/right/backup?create=1", "")?;
    ensure!(ping.status == 403 && ping.body.contains("can only read"), "{ping:?}");
    ensure!(get(port, "/livez", "")?.status == 200);

    // An open page ends with its token.
    let mut page = TcpStream::connect(("127.0.0.1", port))?;
    page.set_read_timeout(Some(PATIENCE))?;
    let headers = "authorization: Bearer right\r\naccept: text/event-stream\r\nconnection: close";
    write!(page, "GET /v1/changes HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n\r\n")?;
    let mut lines = BufReader::new(page).lines();
    ensure!(lines.by_ref().map_while(Result::ok).any(|line| line.starts_with("data: ")));
    fs::write(&tokens, "cron limited\n")?;
    ensure!(lines.take(30).map_while(Result::ok).any(|line| line == "0"), "no last chunk came");
    Ok(())
}
