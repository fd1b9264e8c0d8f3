//! Alerts from a host's own programs: by command, as passive check results, and as custom JSON.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::{fs, io::Write};
use tests::{Mesh, post, until, web::ask};

const DOCUMENTS: &str = r#"
[[check]]
name  = "raid"
alert = { alertname = "RaidDegraded", severity = "page" }

[[check]]
name  = "disk"
alert = { service = "disk", severity = ["critical", "unknown"] }

[[check]]
name  = "zabbix"
alert = { source = "zabbix", alertname = "cpu" }
"#;

const SOURCE: &str = r#"
[[intake]]
name   = "watcher"
run    = ["/bin/sh", "-c", "cat FOLDER/events; echo nonsense; exec sleep 0.1"]
over   = { at = "/ok", is = ["true"] }
labels = { alertname = "/what" }
set    = { severity = "page", host = "h3" }
"#;

const MAPPING: &str = r#"
[[intake]]
name    = "zabbix"
list    = "/events"
fires   = { at = "/value", is = ["1"] }
over    = { at = "/value", is = ["0"] }
summary = "/text"
labels  = { alertname = "/trigger", host = "/host" }
set     = { source = "zabbix" }
"#;

/// Returns the failing checks of a host, as the first host sees them.
fn failing(mesh: &Mesh, peer: &str) -> Vec<String> {
    let Ok(shown) = mesh[0].json(&["host", "show", peer]) else { return Vec::new() };
    let checks = shown["checks"].as_array().cloned().unwrap_or_default();
    let fails = |check: &&Value| check["verdict"] == "fail";
    checks.iter().filter(fails).map(|check| check["name"].to_string().replace('"', "")).collect()
}

fn until_failing(mesh: &Mesh, peer: &str, wanted: &[&str]) -> Result<()> {
    until(&format!("{wanted:?} fail on {peer}"), || (failing(mesh, peer) == wanted).then_some(()))
}

#[test]
fn raised_alert_fails_its_check_until_it_is_cleared() -> Result<()> {
    let mesh = Mesh::of(&["", "", ""])?;
    mesh.apply(DOCUMENTS)?;
    let alert = ["RaidDegraded", "--severity", "page", "--label", "array=md0"];
    let raise = [&["alert", "raise"][..], &alert].concat();
    let clear = [&["alert", "clear"][..], &alert].concat();
    let text = mesh[1].json(&[&raise[..], &["--summary", "md0: 1 of 2"]].concat())?;
    assert_eq!((&text["active"], &text["changed"]), (&json!(true), &json!(true)), "{text}");
    let incident = mesh.incident(0, "it is an incident", |incident| incident["host"] == "h2")?;
    let why = incident["trigger"]["summary"].as_str().unwrap_or_default();
    ensure!(why.contains("md0: 1 of 2"), "{incident:#}");
    // Repeating the alert, on this host or on another one for it, changes nothing.
    ensure!(mesh[1].ok(&raise)?.contains("was active already"));
    // An operator ends an alert that its sender does not end. If it is sent again, it fires again.
    let about = incident["id"].as_str().unwrap_or_default();
    let listed = mesh[2].json(&["alert", "list"])?;
    let row = &listed["alerts"][0];
    let (id, held) = (row["id"].as_str().unwrap_or_default(), row["until"].as_str().unwrap_or("?"));
    assert_eq!(row["ends_at"], Value::Null, "{listed}");
    ensure!(mesh[2].ok(&["alert", "list"])?.contains(held), "{listed}");
    let end = ["alert", "end", id, "--reason", "the array is gone"];
    let ended = mesh[0].json(&end)?;
    assert_eq!(
        (&ended["id"], &ended["name"], &ended["checks"]),
        (&json!(id), &json!("RaidDegraded"), &json!(["raid on h2"])),
    );
    until_failing(&mesh, "h2", &[])?;
    until("its incident says so", || {
        let output = mesh[1].ok(&["incident", "explain", about]).ok()?;
        output.contains("the array is gone").then_some(())
    })?;
    mesh[0].refused(&end, 3, &[id, "hearten alert list"])?;
    let (code, text) = mesh[0].fails(&["alert", "end", "INC-1", "--reason", "x"])?;
    ensure!(code == 2 && text.contains("16 hexadecimal digits"), "{text}");
    mesh[1].refused(&end, 4, &["--key"])?;
    ensure!(mesh[1].ok(&raise)?.contains("is active"), "it is active again");
    until_failing(&mesh, "h2", &["raid"])?;
    let on_h2 = ["--host", "h2"];
    ensure!(mesh[2].ok(&[&raise[..], &on_h2].concat())?.contains("was active already"));
    ensure!(mesh[2].ok(&[&clear[..], &on_h2].concat())?.contains("is over"));
    ensure!(mesh[1].ok(&clear)?.contains("was not active"));
    mesh.incident(0, "it is over", |incident| incident["state"] == "resolved")?;
    let wrong = mesh[1].hearten(&["alert", "raise", "x", "--label", "nonsense"])?;
    assert_eq!(wrong.status.code(), Some(2), "{wrong:?}");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn passive_results_and_mapped_json_become_alerts() -> Result<()> {
    let mut mesh = Mesh::with_http(3)?;
    mesh.apply(DOCUMENTS)?;
    let config = mesh[2].data.join("hearten.toml");
    let events = mesh.folder().join("events");
    fs::write(&events, "")?;
    let source = SOURCE.replace("FOLDER", &mesh.folder().to_string_lossy());
    let more = format!("{MAPPING}{source}");
    fs::OpenOptions::new().append(true).open(&config)?.write_all(more.as_bytes())?;
    mesh.hosts[2].kill()?;
    mesh.hosts[2].start()?;
    mesh.settled()?;
    let ports: Vec<u16> = mesh.hosts.iter().map(|host| host.http.unwrap_or_default()).collect();
    let passive = |port: u16, code: i64| {
        let body = json!({ "host": "h2", "service": "disk", "return_code": code, "output": "99%" });
        post(port, "/v1/passive", body.to_string().as_bytes())
    };
    let news = |answer: Result<(u16, Value)>| {
        answer.map(|(code, output)| (code, output["changed"].clone()))
    };

    assert_eq!(news(passive(ports[0], 0))?, (200, json!(0)), "what is well is nothing");
    assert_eq!(news(passive(ports[0], 2))?, (200, json!(1)));
    assert_eq!(news(passive(ports[0], 2))?, (200, json!(0)), "it goes on");
    until_failing(&mesh, "h2", &["disk"])?;
    assert_eq!(news(passive(ports[0], 1))?, (200, json!(2)), "another state");
    until_failing(&mesh, "h2", &[])?;
    let lines = "h2\tdisk\t3\tno answer\nh1\tdisk\t2\t99%\n";
    assert_eq!(post(ports[1], "/v1/passive", lines.as_bytes())?.0, 200);
    until_failing(&mesh, "h2", &["disk"])?;
    until_failing(&mesh, "h1", &["disk"])?;

    let event =
        |value: i64| json!({ "value": value, "trigger": "cpu", "host": "h3", "text": "hot" });
    let body = json!({ "events": [event(1), { "value": 1 }] }).to_string();
    let (code, output) = post(ports[2], "/v1/intake/zabbix", body.as_bytes())?;
    assert_eq!((code, &output["changed"]), (200, &json!(1)), "{output}");
    ensure!(output["refused"][0].as_str().is_some_and(|why| why.contains("/trigger")), "{output}");
    until_failing(&mesh, "h3", &["zabbix"])?;
    let over = json!({ "events": [event(0)] }).to_string();
    assert_eq!(news(post(ports[2], "/v1/intake/zabbix", over.as_bytes()))?, (200, json!(1)));
    until_failing(&mesh, "h3", &[])?;

    // A program that ends is restarted and then reports its current state.
    fs::write(&events, json!({ "what": "RaidDegraded", "ok": false }).to_string() + "\n")?;
    until_failing(&mesh, "h3", &["raid"])?;
    fs::write(&events, json!({ "what": "RaidDegraded", "ok": true }).to_string() + "\n")?;
    until_failing(&mesh, "h3", &[])?;

    for (path, body, code, text) in [
        ("/v1/intake/other", "{}", 404, "[[intake]]"),
        ("/v1/intake/zabbix", "{}", 400, "/events"),
        ("/v1/passive", "{\"host\":", 400, "JSON"),
        ("/v1/passive", "[{\"host\":\"h1\",\"return_code\":9}]", 400, "0 to 3"),
        ("/v1/passive", "h1\u{0}", 400, "tabs"),
        ("/v1/passive", &"[".repeat(1_000_000), 400, "recursion"),
    ] {
        let (status, output) = post(ports[2], path, body.as_bytes())?;
        let error = output["error"].as_str().unwrap_or_default();
        assert!(status == code && error.contains(text), "{path}: {status} {output}");
    }
    let huge = format!(
        "POST /v1/passive HTTP/1.1\r\nhost: 127.0.0.1:{}\r\ncontent-length: 104857600\r\n",
        ports[2]
    );
    assert_eq!(ask(ports[2], &huge, b"")?.0, 413);
    Ok(())
}

#[test]
fn label_that_names_another_host_gets_a_warning() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    for (host, warns) in [("web-2", true), (mesh[0].name.as_str(), false)] {
        let output =
            mesh[0].hearten(&["alert", "raise", "Hot", "--label", &format!("host={host}")])?;
        let said = String::from_utf8(output.stderr)?;
        ensure!(output.status.success() && said.contains("write `--host") == warns, "{said}");
    }
    Ok(())
}
