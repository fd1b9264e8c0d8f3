//! Jobs with learned deadlines, and `PaceHB`'s API. The commands in its README work unchanged.

use anyhow::{Context, Result, ensure};
use protocol::types::time::parse_span;
use serde_json::{Value, json};
use std::{process::Command, time::Duration};
use tests::{Hook, Mesh, parts::program, post, until, until_within, web::ask};

/// Timeout for missed jobs. A new leader waits 40 seconds before it reports the first one.
const LONG: Duration = Duration::from_secs(180);

const DOCUMENTS: &str = r#"
[[check]]
name      = "paced"
job       = { tags = { matches = "bgoo" } }

[[runbook]]
name     = "call"
on       = { check = "paced" }
cooldown = "0s"

[[runbook.step]]
name   = "call a person"
notify = "ops"

[[notifier]]
name = "ops"
kind = "webhook"
url  = "HOOK"

[[check]]
name      = "declared"
job       = "declared"
learned   = { one_in = 1000, at_least = "20s" }
"#;

fn port(mesh: &Mesh, host: usize) -> u16 {
    mesh[host].http.unwrap_or_default()
}

/// Runs a command from PaceHB's README against this host.
fn line(mesh: &Mesh, host: usize, line: &str) -> Result<Value> {
    let here = format!("127.0.0.1:{}", port(mesh, host));
    let mut line = line.to_owned();
    for there in ["[docker ip]:7223", "[docker host ip]:7223", "boot2docker:7223"] {
        line = line.replace(there, &here);
    }
    let output = Command::new("/bin/sh").args(["-c", &line]).output()?;
    ensure!(output.status.success(), "{line}: {output:?}");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    Ok(serde_json::from_str(&text).unwrap_or(Value::String(text)))
}

fn get(mesh: &Mesh, host: usize, path: &str) -> Result<(u16, Value)> {
    let at = port(mesh, host);
    ask(at, &format!("GET {path} HTTP/1.1\r\nhost: 127.0.0.1:{at}\r\n"), b"")
}

fn beat(mesh: &Mesh, host: usize, body: &Value) -> Result<(u16, Value)> {
    post(port(mesh, host), "/", body.to_string().as_bytes())
}

fn job(mesh: &Mesh, host: usize, name: &str) -> Option<Value> {
    mesh[host].json(&["job", "show", name]).ok()
}

#[test]
#[ignore = "needs curl"]
fn pacehb_readme_commands_work_unchanged() -> Result<()> {
    program("curl", "curl")?;
    let mesh = Mesh::with_http(1)?;
    let number = r#"curl --data '{"api_key" : "12", "check" : "foo.com", "metric" : 42}' http://[docker ip]:7223"#;
    assert_eq!(line(&mesh, 0, number)?, json!({"status": "OK"}));
    let state = r#"curl --data '{"api_key" : "12", "check" : "foo.com", "state": "OK", "tags": ["bgoo"]}' http://[docker host ip]:7223"#;
    assert_eq!(line(&mesh, 0, state)?, json!({"status": "OK"}));
    let vote = r#"curl --data '{"api_key" : "12", "check" : "foo.com", "vote": "down"}' http://boot2docker:7223/vote"#;
    assert_eq!(line(&mesh, 0, vote)?, json!([]), "nobody was told: it is ignored");
    let all = r#"curl "http://[docker ip]:7223/heartbeats?api_key=12""#;
    let listed = line(&mesh, 0, all)?;
    let one = &listed[0];
    assert_eq!(
        one["heartBeat"],
        json!({
            "state": "OK", "api_key": "12", "check": "foo.com", "heartbeat_type": "heartbeat",
            "tags": ["bgoo"],
        })
    );
    let (expires, seen) = (one["expires"].as_i64(), one["lastSeen"].as_i64());
    // The first deadline is 400 s. The second heartbeat came early, which shortens it by a tenth.
    assert_eq!(expires.zip(seen).map(|(expires, seen)| expires - seen), Some(360), "{one}");
    let past = r#"curl "http://[docker ip]:7223/history?api_key=12&check=foo.com""#;
    let reported = line(&mesh, 0, past)?;
    let states: Vec<&Value> =
        reported.as_array().into_iter().flatten().map(|point| &point["state"]).collect();
    assert_eq!((states.len(), &reported[1]["current"]), (2, &json!(42)), "{reported}");
    ensure!(
        reported[0].get("current").is_none() && reported[0]["timestamp"].is_i64(),
        "{reported}"
    );
    let shown = job(&mesh, 0, "foo.com").context("it is a job")?;
    assert_eq!(
        (&shown["schedule"], &shown["learned_pace"]),
        (&json!("learned (PaceHB)"), &json!("6m"))
    );

    // The other path creates a different check with the same name. Both are listed.
    let http = json!({"api_key": "12", "check": "foo.com", "state": "CRITICAL", "ttl": -1});
    let (status, reported) = post(port(&mesh, 0), "/http", http.to_string().as_bytes())?;
    assert_eq!((status, reported), (200, json!({"status": "CRITICAL"})));
    let (_, listed) = get(&mesh, 0, "/heartbeats?api_key=12&type=http")?;
    assert_eq!(listed[0]["calculatedState"], "CRITICAL");
    assert_eq!(listed.as_array().map(Vec::len), Some(1));
    let gone = r#"curl -X DELETE "http://boot2docker:7223/heartbeats?api_key=12&check=foo.com""#;
    assert_eq!(line(&mesh, 0, gone)?, json!("OK"));
    assert_eq!(line(&mesh, 0, all)?, json!([]));
    assert_eq!(line(&mesh, 0, past)?, json!([]));
    let alive = get(&mesh, 0, "/")?;
    assert_eq!(alive, (200, json!({"success": true, "message": "A-OK!"})), "as before");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn learned_deadline_survives_a_leader_change_and_votes_mute_a_job() -> Result<()> {
    let hook = Hook::listen()?;
    let mut mesh = Mesh::with_http(3)?;
    mesh.apply(&DOCUMENTS.replace("HOOK", &hook.url()))?;
    // Sends heartbeats as fast as the agent commits them. With so few of them, only a high false
    // alarm rate gives a near deadline.
    let learned = json!({
        "api_key": "12", "check": "fast", "state": "OK", "tags": ["bgoo"], "one_in": 10,
        "at_least": "5s",
    });
    for _ in 0..24 {
        let (status, reported) = beat(&mesh, 0, &learned)?;
        assert_eq!((status, reported), (200, json!({"status": "OK"})));
    }
    let known = job(&mesh, 0, "fast").context("it is known")?;
    ensure!(
        known["learned_from"] == 24 && known["deadline"].is_string(),
        "enough was seen: {known:#}"
    );
    // This job sets its own deadline, and becomes critical after it.
    let message = json!({
        "api_key": "12", "check": "said", "state": "OK", "tags": ["bgoo"], "ttl": 5,
        "transition_to": "CRITICAL",
    });
    assert_eq!(beat(&mesh, 1, &message)?.0, 200);
    let leader = mesh.leader()?;
    mesh.hosts[leader].kill()?;
    let other = (leader + 1) % 3;
    until("another one leads", || {
        let status = mesh[other].status()?;
        (status["quorum"] == true && status["leader"] != *mesh[leader].name).then_some(())
    })?;
    let after = job(&mesh, other, "fast").context("it is known")?;
    for field in ["learned_from", "learned_pace"] {
        assert_eq!(after[field], known[field], "{field}: {after:#}");
    }
    let reported = |name: &str| {
        let name = format!("job \"{name}\"");
        move |reported: &Value| reported["text"].as_str().is_some_and(|text| text.contains(&name))
    };
    until_within(LONG, "both are told", || {
        let taken = hook.taken();
        (taken.iter().any(reported("fast")) && taken.iter().any(reported("said"))).then_some(())
    })?;
    let (_, listed) = get(&mesh, other, "/heartbeats?api_key=12&check=said")?;
    assert_eq!(listed[0]["calculatedState"], "CRITICAL", "{listed}");
    let (_, past) = get(&mesh, other, "/history?api_key=12&check=said")?;
    let states: Vec<&Value> =
        past.as_array().into_iter().flatten().map(|point| &point["state"]).collect();
    assert_eq!(states, [&json!("CRITICAL"), &json!("OK")]);

    // A person votes the report down. The job comes back and becomes critical again, but it is not
    // reported.
    let down = json!({"api_key": "12", "check": "said", "vote": "down"});
    let (status, voted) = post(port(&mesh, other), "/vote", down.to_string().as_bytes())?;
    assert_eq!((status, voted), (200, json!([])));
    let shown = job(&mesh, other, "said").context("it is known")?;
    ensure!(shown["quiet_until"].is_string(), "{shown:#}");
    assert_eq!(beat(&mesh, other, &message)?.0, 200);
    mesh.incident(other, "it is resolved", |incident| {
        incident["trigger"]["job"] == "said" && incident["state"] == "resolved"
    })?;
    let critical = |check: &str| json!({"api_key": "12", "check": check, "state": "CRITICAL", "tags": ["bgoo"]});
    assert_eq!(beat(&mesh, other, &critical("said"))?.1, json!({"status": "CRITICAL"}));
    // This later failure is reported, so the muted one would have been reported before.
    assert_eq!(beat(&mesh, other, &critical("loud"))?.1, json!({"status": "CRITICAL"}));
    mesh.incident(other, "another one is told", |incident| incident["trigger"]["job"] == "loud")?;
    let incidents = mesh.incidents(other)?;
    let about = incidents.iter().filter(|one| one["trigger"]["job"] == "said").count();
    assert_eq!(about, 1, "it is quiet");
    Ok(())
}

#[test]
fn invalid_request_gets_an_error_and_changes_nothing() -> Result<()> {
    let mesh = Mesh::with_http(1)?;
    mesh.apply(DOCUMENTS.replace("HOOK", "http://127.0.0.1:9/").as_str())?;
    let fine = json!({"api_key": "12", "check": "a", "state": "OK"});
    let with = |key: &str, value: Value| {
        let mut body = fine.clone();
        body[key] = value;
        body.to_string()
    };
    let mut nobody = fine.clone();
    if let Some(fields) = nobody.as_object_mut() {
        fields.remove("api_key");
    }
    let at = port(&mesh, 0);
    let cases = [
        ("POST", "/", String::new(), 400, "EOF"),
        ("POST", "/", "[]".to_owned(), 400, "JSON"),
        ("POST", "/", nobody.to_string(), 400, "api_key"),
        ("POST", "/", with("state", json!("DOWN")), 400, "OK or CRITICAL"),
        ("POST", "/", with("state", Value::Null), 400, "OK or CRITICAL"),
        ("POST", "/", with("webhook", json!("http://evil.example")), 400, "is called"),
        ("POST", "/", with("check", json!("x".repeat(70_000))), 413, "65536 bytes"),
        ("POST", "/http", with("transition_to", json!("x")), 400, "transition_to"),
        ("POST", "/vote", with("vote", json!("sideways")), 400, "'up' or 'down'"),
        ("POST", "/vote", with("vote", json!("up")), 404, "no job"),
        ("GET", "/heartbeats", String::new(), 400, "api_key"),
        ("GET", "/history?api_key=1", String::new(), 400, "check"),
        ("DELETE", "/heartbeats?api_key=1", String::new(), 400, "check"),
        ("DELETE", "/heartbeats?api_key=1&check=a", String::new(), 404, "no job"),
    ];
    for (method, path, body, code, message) in cases {
        let head = format!(
            "{method} {path} HTTP/1.1\r\nhost: 127.0.0.1:{at}\r\ncontent-length: {}\r\n",
            body.len()
        );
        let (status, reported) = ask(at, &head, body.as_bytes())?;
        let error = reported["error"].as_str().unwrap_or_default();
        ensure!(status == code && error.contains(message), "{method} {path}: {status} {reported}");
    }
    let page = format!(
        "POST / HTTP/1.1\r\nhost: 127.0.0.1:{at}\r\norigin: http://evil.example\r\n\
         content-length: {}\r\n",
        fine.to_string().len()
    );
    let (status, reported) = ask(at, &page, fine.to_string().as_bytes())?;
    ensure!(status == 403, "{status} {reported}");
    let listed = mesh[0].json(&["job", "list"])?;
    let names: Vec<&Value> =
        listed["jobs"].as_array().into_iter().flatten().map(|row| &row["name"]).collect();
    assert_eq!(names, [&json!("declared")], "nothing came of any of it");
    // A job that a document declares accepts heartbeats but keeps its declared settings.
    let declared = json!({"api_key": "12", "check": "declared", "state": "OK", "ttl": 5});
    assert_eq!(beat(&mesh, 0, &declared)?, (200, json!({"status": "OK"})));
    let shown = job(&mesh, 0, "declared").context("it is known")?;
    assert_eq!((&shown["schedule"], &shown["learned_from"]), (&json!("learned"), &json!(1)));
    let head =
        format!("DELETE /heartbeats?api_key=1&check=declared HTTP/1.1\r\nhost: 127.0.0.1:{at}\r\n");
    let (status, reported) = ask(at, &head, b"")?;
    ensure!(status == 409, "{status} {reported}");
    Ok(())
}

#[test]
fn metric_is_learned_once_for_the_mesh_and_survives_a_restart() -> Result<()> {
    let mut mesh = Mesh::with_http(2)?;
    let send = |port: u16, value: u64| {
        let body = json!({"api_key": "12", "check": "orders", "metric": value}).to_string();
        until("the heartbeat is accepted", || {
            let (status, answer) = post(port, "/", body.as_bytes()).ok()?;
            // A host that lags behind doesn't know the verdict yet.
            (status == 200 && answer["status"] != "UNKNOWN").then(|| answer["status"].clone())
        })
    };
    let ports = [port(&mesh, 0), port(&mesh, 1)];
    // A verdict needs 100 values. Each host receives only 60.
    std::thread::scope(|scope| {
        for client in 0..40 {
            scope.spawn(move || {
                for value in 42..45 {
                    send(ports[client % 2], value).expect("an answer");
                }
            });
        }
    });
    for host in &mut mesh.hosts {
        host.kill()?;
    }
    for host in &mut mesh.hosts {
        host.start()?;
    }
    for host in 0..2 {
        until("the host has caught up", || {
            (job(&mesh, host, "orders")?["metric_values"].as_u64()? >= 120).then_some(())
        })?;
        assert_eq!(send(port(&mesh, host), 9_000_000_000_000)?, "CRITICAL");
        assert_eq!(send(port(&mesh, host), 43)?, "OK");
    }
    until("both hosts have the same verdicts and predictions", || {
        let history = |host| get(&mesh, host, "/history?api_key=12&check=orders").ok();
        let (first, second) = (history(0)?, history(1)?);
        (first == second && first.1[0]["predicted"].is_number()).then_some(())
    })
}

const TIMED: &str = r#"
[[check]]
name     = "cleanup"
job      = "cleanup"
run_time = "1s"

[[check]]
name    = "worker"
job     = "worker"
regular = true
"#;

#[test]
#[ignore = "slow"]
fn long_run_and_irregular_check_ins_open_incidents() -> Result<()> {
    let mesh = Mesh::with_http(1)?;
    mesh.apply(TIMED)?;
    let ping = |path: &str| {
        let answer = tests::web::get(port(&mesh, 0), &format!("/ping/key/{path}"), "")?;
        ensure!(answer.status == 200, "{path}: {}", answer.status);
        Ok(())
    };
    ping("cleanup/start")?;
    // The worker calls without a break until that is usual. Then it takes breaks.
    until_within(LONG, "the worker is irregular", || {
        ping("worker").ok()?;
        let shown = job(&mesh, 0, "worker")?;
        let (_, longest) = shown["usual_interval"].as_str()?.split_once(" to ")?;
        std::thread::sleep(parse_span(longest).ok()? + Duration::from_secs(1));
        (shown["state"] == "irregular").then_some(())
    })?;
    let shown = mesh.incident(0, "it is reported", |one| one["trigger"]["job"] == "worker")?;
    ensure!(shown.to_string().contains("checks in irregularly"), "{shown:#}");
    mesh.apply(&TIMED.replace("regular = true", ""))?;
    until_within(LONG, "the cleanup has overrun", || {
        job(&mesh, 0, "cleanup").filter(|job| job["state"] == "overran")
    })?;
    let shown = mesh.incident(0, "it is reported", |one| one["trigger"]["job"] == "cleanup")?;
    ensure!(shown.to_string().contains("it may run for 1s"), "{shown:#}");
    ping("cleanup")?;
    for job in ["worker", "cleanup"] {
        mesh.incident(0, "it is resolved", |one| {
            one["trigger"]["job"] == job && one["state"] == "resolved"
        })?;
    }
    Ok(())
}
