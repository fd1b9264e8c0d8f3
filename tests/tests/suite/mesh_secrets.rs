//! `hearten secret` and `hearten notifier add`, with real agents.

use anyhow::{Context, Result, ensure};
use std::{fs, io::Write, path::Path, process::Stdio};
use tests::{Hook, Host, Mesh, http_mock::HttpMock, until};

const VALUE: &str = "correct-horse-battery-staple";

const CHECK: &str = r#"
[[check]]
name    = "api"
http    = "URL"
headers = { authorization = "${secret:api}" }
where   = { role = "db" }
"#;

/// Runs a command with an input, and returns whether it succeeded and what it printed.
pub(crate) fn typed(mesh: &Mesh, arguments: &[&str], input: &str) -> Result<(bool, String)> {
    let mut command = mesh[0].command(arguments);
    command.args(["--key", &mesh.key()]).stdin(Stdio::piped());
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    child.stdin.take().context("an input")?.write_all(input.as_bytes())?;
    let output = child.wait_with_output()?;
    Ok((output.status.success(), String::from_utf8([output.stderr, output.stdout].concat())?))
}

fn contains(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| contains(&entry.path(), text)),
        Err(_) => {
            path.is_file()
                && fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text))
        }
    }
}

fn until_verdict(host: &Host, verdict: &str) -> Result<()> {
    until(&format!("the check says {verdict} on {}", host.name), || {
        let output = host.hearten(&["check", "run", "api"]).ok()?;
        String::from_utf8_lossy(&output.stdout).contains(&format!(": {verdict}")).then_some(())
    })
}

fn until_missing(mesh: &Mesh, hosts: &[&str]) -> Result<()> {
    until(&format!("the status names {hosts:?}"), || {
        let named = mesh[0].status()?["missing_secrets"][0]["hosts"].clone();
        (serde_json::from_value::<Vec<String>>(named).unwrap_or_default() == hosts).then_some(())
    })
}

#[test]
fn secret_reaches_only_the_hosts_whose_keys_an_operator_has_signed() -> Result<()> {
    let mut mesh = Mesh::of(&["role=web", "role=db"])?;
    let server = HttpMock::open()?;
    let file = mesh.folder().join("api.toml");
    fs::write(&file, CHECK.replace("URL", &server.url()))?;
    until("apply names the host that lacks the secret", || {
        let (_, printed) = typed(&mesh, &["apply", &file.to_string_lossy()], "").ok()?;
        printed.contains("secret \"api\" is missing on h2, and check/api needs it").then_some(())
    })?;

    let set = ["secret", "set", "api", "--where", "role=db"];
    let (is_set, printed) = typed(&mesh, &set, &format!("{VALUE}\n"))?;
    ensure!(is_set && printed.contains("\nh2 ") && !printed.contains("\nh1 "), "{printed}");
    until_verdict(&mesh[1], "pass")?;
    until_missing(&mesh, &[])?;

    // A new host and a host with a new label need it too, and get nothing.
    mesh.add("role=db")?;
    mesh.apply("[[host]]\nname = 'h1'\nlabels = { role = 'db' }")?;
    until_missing(&mesh, &["h1", "h3"])?;
    until_verdict(&mesh[0], "unknown")?;
    until_verdict(&mesh[2], "unknown")?;
    ensure!(!contains(&mesh.folder(), VALUE), "a file has the clear text");

    let own = mesh[0].data.join("secrets.toml");
    fs::write(&own, "api = 'local'")?;
    fs::set_permissions(&own, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
    until_missing(&mesh, &["h3"])?;
    ensure!(typed(&mesh, &set, VALUE)?.0);
    until_verdict(&mesh[2], "pass")?;

    // It has no file, so `--prune` keeps it. A host also has it after a restart.
    ensure!(typed(&mesh, &["apply", "--prune", &file.to_string_lossy()], "")?.0);
    mesh.hosts[1].stop()?;
    mesh.hosts[1].start()?;
    until_verdict(&mesh[1], "pass")?;
    mesh.settled()?;
    ensure!(typed(&mesh, &["secret", "remove", "api"], "")?.0);
    until_verdict(&mesh[1], "unknown")
}

#[test]
fn step_gets_a_secret_of_the_mesh_and_its_output_is_masked() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    ensure!(typed(&mesh, &["secret", "set", "api"], VALUE)?.0);
    mesh.apply(
        "[[runbook]]\nname = 'r'\non = { operator = true }\n\
         step = [{ name = 's', run = 'echo $API ${#API}', secrets = { API = 'secret:api' } }]",
    )?;
    mesh[0].ok(&[
        "runbook",
        "run",
        "r",
        "--host",
        "h1",
        "--reason",
        "test",
        "--key",
        &mesh.key(),
    ])?;
    let incident = mesh.incident(0, "the step has run", |one| one["state"] == "resolved")?;
    let output = incident["attempts"][0]["output"].as_str().context("an output")?;
    ensure!(output.trim() == format!("*** {}", VALUE.len()), "{output}");
    Ok(())
}

#[test]
fn messages_reach_an_address_that_is_a_secret() -> Result<()> {
    let (mesh, server) = (Mesh::of(&[""])?, HttpMock::open()?);
    let kinds = [("ntfy", ""), ("pagerduty", "routing_key = 'secret:key'")];
    ensure!(typed(&mesh, &["secret", "set", "key"], VALUE)?.0);
    for (kind, keys) in kinds {
        let address = format!("{}/private-{kind}", server.url().trim_end_matches('/'));
        ensure!(typed(&mesh, &["secret", "set", kind], &address)?.0);
        mesh.apply(&format!(
            "[[notifier]]\nname = '{kind}'\nkind = '{kind}'\nurl = 'secret:{kind}'\n{keys}\n"
        ))?;
        mesh[0].ok(&["notifier", "test", kind])?;
        ensure!(server.count(&format!("POST /private-{kind}")) > 0, "{:?}", server.asked());
        ensure!(!contains(&mesh.folder(), &address), "a file has the address");
    }
    Ok(())
}

#[test]
fn notifier_is_added_with_one_command_only_if_its_test_message_arrives() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    let server = HttpMock::open()?;
    let url = format!("url={}", server.url());
    let (is_added, printed) = typed(&mesh, &["notifier", "add", "telegram", &url], VALUE)?;
    ensure!(!is_added && printed.contains("add chat=…"), "{printed}");
    let closed = format!("url=http://127.0.0.1:{}", tests::parts::free_port()?);
    let (is_added, printed) =
        typed(&mesh, &["notifier", "add", "telegram", &closed, "chat=1"], VALUE)?;
    ensure!(
        !is_added && printed.contains("nothing was applied") && mesh[0].revision()? == 0,
        "{printed}"
    );

    for (kind, answers, request) in [
        ("telegram", "TOKEN\n-100\n", "POST /botTOKEN/sendMessage"),
        ("discord", "", "POST /?wait=true"),
        ("teams", "", "POST /"),
        ("matrix", "TOKEN\n!a:b\n", "PUT /_matrix/client/v3/rooms/%21a%3Ab/send/m.room.message/"),
        ("pushover", "TOKEN\nuser-key\n", "POST /1/messages.json"),
        ("gotify", "TOKEN\n", "POST /message"),
    ] {
        let before = server.asked().len();
        let (is_added, printed) =
            typed(&mesh, &["notifier", "add", kind, &url], &answers.replace("TOKEN", VALUE))?;
        ensure!(is_added && !printed.contains(VALUE), "{kind}: {printed}");
        mesh[0].ok(&["notifier", "test", kind])?;
        let sent = server.asked().split_off(before);
        let is_right =
            |one: &tests::http_mock::Asked| one.what.starts_with(&request.replace("TOKEN", VALUE));
        ensure!(sent.len() == 2 && sent.iter().all(is_right), "{kind}: {sent:?}");
    }
    ensure!(!contains(&mesh.folder(), VALUE), "a file has the clear text");
    let (is_added, printed) = typed(&mesh, &["notifier", "add", "teams", &url], "")?;
    ensure!(!is_added && printed.contains("exists already"), "{printed}");
    Ok(())
}

#[test]
fn webhook_has_a_method_headers_and_a_secret_address() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    let (server, hook) = (HttpMock::open()?, Hook::listen()?);
    ensure!(typed(&mesh, &["secret", "set", "key"], VALUE)?.0);
    let add = [
        "notifier",
        "add",
        "webhook",
        "method=PUT",
        "headers={ Idempotency-Key = 'a ${secret:key}' }",
    ];
    let (is_added, printed) = typed(&mesh, &add, &format!("{}/private-path", server.url()))?;
    let sent = server.asked();
    ensure!(is_added && sent.len() == 1, "{printed}");
    ensure!(sent[0].what == "PUT /private-path" && sent[0].key == format!("a {VALUE}"), "{sent:?}");
    ensure!(!contains(&mesh.folder(), "/private"), "a file has the address");
    server.answer("PUT /private-path is done");
    let answer = mesh[0].ok(&["notifier", "test", "webhook"])?;
    ensure!(answer.contains("PUT /*** is done"), "{answer}");

    ensure!(typed(&mesh, &["notifier", "add", "webhook", &hook.url(), "--name", "plain"], "")?.0);
    ensure!(
        hook.taken().len() == 1 && hook.taken()[0]["notifier"] == "plain",
        "{:?}",
        hook.taken()
    );
    Ok(())
}
