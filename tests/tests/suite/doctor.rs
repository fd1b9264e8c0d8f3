//! `hearten doctor` on hosts with real problems.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{
    fs,
    net::{TcpListener, UdpSocket},
    os::unix::fs::PermissionsExt,
    process::Command,
};
use tests::{Host, Mesh, hearten};

/// Checks that exactly these problems are found, and returns their commands.
fn problems(host: &Host, expected: &[&str]) -> Result<Vec<String>> {
    let output = host.hearten(&["doctor", "--json"])?;
    let answer: Value = serde_json::from_slice(&output.stdout)?;
    let findings = answer["findings"].as_array().context("findings")?;
    let found: Vec<_> = findings.iter().filter(|one| one["level"] == "problem").collect();
    let code = if expected.is_empty() { 0 } else { 7 };
    ensure!(found.len() == expected.len() && output.status.code() == Some(code), "{answer:#}");
    let command = |(finding, text): (&&Value, &&str)| {
        ensure!(finding.to_string().contains(text), "where is {text:?}? {answer:#}");
        Ok(finding["command"]
            .as_str()
            .filter(|command| !command.is_empty())
            .context("a command")?
            .to_owned())
    };
    found.iter().zip(expected).map(command).collect()
}

#[test]
fn suggested_commands_correct_permissions_and_an_expired_certificate() -> Result<()> {
    let mut mesh = Mesh::empty()?;
    mesh.add_host(Host::new(&mesh.folder().join("it's here"), "h1")?, "")?;
    let host = &mesh[0];
    problems(host, &[])?;
    let (key, mut request) = (rcgen::KeyPair::generate()?, rcgen::CertificateParams::default());
    request.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let [config, chain, secret] =
        ["hearten.toml", "http.crt", "http.key"].map(|name| host.data.join(name));
    fs::write(&chain, request.self_signed(&key)?.pem())?;
    fs::write(&secret, key.serialize_pem())?;
    fs::write(
        &config,
        format!(
            "http_certificate = {chain:?}\nhttp_key = {secret:?}\n{}",
            fs::read_to_string(&config)?
        )
        .replace("\\'", "'"),
    )?;
    for file in [&secret, &config] {
        fs::set_permissions(file, fs::Permissions::from_mode(0o664))?;
    }
    for command in problems(host, &["http.key", "hearten.toml", "has expired"])? {
        let script = format!("hearten() {{ \"$0\" \"$@\"; }}; {command}");
        let ran = Command::new("sh")
            .args(["-c", &script])
            .arg(hearten())
            .env("HEARTEN_DATA_DIR", &host.data)
            .output()?;
        ensure!(ran.status.success(), "{command}: {ran:?}");
    }
    if rustix::process::geteuid().is_root() {
        std::os::unix::fs::chown(&host.data, Some(1_000), None)?;
        ensure!(problems(host, &["belongs to user 1000"])?[0].starts_with("chown 0 "));
        std::os::unix::fs::chown(&host.data, Some(0), None)?;
    }
    problems(host, &[]).map(drop)
}

#[test]
fn silent_host_taken_ports_and_wrong_settings_are_found() -> Result<()> {
    let mut mesh = Mesh::with_http(2)?;
    ensure!(mesh[0].ok(&["doctor"])?.contains("2 hosts agree within a second"));
    mesh.hosts[1].kill()?;
    let port = mesh[1].http.context("a port")?;
    let _taken = (UdpSocket::bind(mesh[1].address)?, TcpListener::bind(("127.0.0.1", port))?);
    problems(&mesh[0], &["h2 doesn't answer"])?;
    problems(&mesh[1], &["udp is already in use", "tcp is already in use", "does not run"])?;
    fs::write(mesh[1].data.join("hearten.toml"), "nmae = 1")?;
    problems(&mesh[1], &["hearten.toml:1", "does not run"]).map(drop)
}

const NOTIFIERS: &str = r#"
[[notifier]]
name = "chat"
kind = "webhook"
url  = "http://127.0.0.1:1/hunter2"

[[notifier]]
name        = "pager"
kind        = "pagerduty"
url         = "http://127.0.0.1:1/"
routing_key = "secret:missing"

[[runbook]]
name = "login"
on   = { operator = true }
step = [{ name = "login", run = "echo hunter2" }]
"#;

#[test]
fn broken_notifiers_are_found_and_the_bundle_has_no_secrets() -> Result<()> {
    let mesh = Mesh::of(&["token=hunter2"])?;
    let host = &mesh[0];
    node_disk::durable_file::write_durably(
        &host.data.join("secrets.toml"),
        b"db = 'hunter2'",
        0o600,
    )?;
    mesh.apply(NOTIFIERS)?;
    problems(host, &["chat cannot reach its server", "pager lacks a valid secret"])?;
    host.ok(&["runbook", "run", "login", "--host", "h1", "--reason", "hunter2"])?;
    mesh.incident(0, "the step has run", |incident| incident["state"] == "resolved")?;
    host.ok(&["freeze", "--reason", "hunter2"])?;
    fs::write(host.data.join("hearten.toml"), "observe_only = 'hunter2'")?;

    let file = mesh.folder().join("bundle.json");
    let arguments = ["doctor", "--bundle", &file.to_string_lossy()];
    host.fails(&arguments)?;
    let text = fs::read_to_string(&file)?;
    ensure!(!text.contains("hunter2") && !text.contains("PRIVATE KEY"), "{text}");
    let bundle: Value = serde_json::from_str(&text)?;
    for part in
        ["status", "hosts", "raft", "network", "documents", "incidents", "files", "findings"]
    {
        ensure!(!bundle[part].to_string().contains("null"), "{part} is incomplete: {text}");
    }
    host.refused(&arguments, 5, &["exists"]).map(drop)
}

#[test]
fn runbooks_that_wait_for_a_silent_site_are_named_until_a_document_lets_them_run() -> Result<()> {
    let mesh = Mesh::of(&["site=a"])?;
    let runbook = |silence: &str| {
        format!(
            "[[runbook]]\nname = '{silence}'\non = {{ host = '{silence}' }}\nstep = [{{ name = 's', by = 'neighbor', run = 'true' }}]\n"
        )
    };
    mesh.apply(&(runbook("unreachable") + &runbook("agent-down")))?;
    mesh[0].diagnoses("unless you write `storm_calm`: runbook/unreachable\"")?;
    mesh.apply("[mesh]\nstorm_calm = '5m'\n")?;
    ensure!(!String::from_utf8(mesh[0].hearten(&["doctor"])?.stdout)?.contains("storm_calm"));
    Ok(())
}
