//! Answers with the buttons of a message: through the real ntfy, and through a mock of Telegram.

use anyhow::{Context, Result, ensure};
use node_api::Exit;
use serde_json::{Value, json};
use std::{
    fs,
    net::TcpListener,
    path::PathBuf,
    process::{Child, Stdio},
};
use tests::{Mesh, http_mock::HttpMock, parts::isolated, until};

/// Returns the file that the approved step creates. The incident stays open, so the leader keeps fetching taps.
fn ask_for_a_step(mesh: &Mesh) -> Result<PathBuf> {
    let file = mesh.folder().join("cured");
    mesh.apply(&format!(
        "check = [{{ name = 'shop', command = ['false'], exit_codes = 'plain', every = '1s', where = {{ host = 'h1' }} }}]
        runbook = [{{ name = 'shop', on = {{ check = 'shop' }}, step = [{{ name = 'cure', run = ['touch', {file:?}], approve = true }}] }}]"
    ))?;
    Ok(file)
}

fn curl(arguments: &[&str]) -> Result<String> {
    let output =
        isolated("curl").args(["--silent", "--fail", "--noproxy", "*"]).args(arguments).output()?;
    ensure!(output.status.success(), "curl {arguments:?}: {}", output.status);
    Ok(String::from_utf8(output.stdout)?)
}

struct Ntfy {
    server: Child,
    url: String,
    settings: PathBuf,
}

impl Ntfy {
    fn start(mesh: &Mesh) -> Result<Self> {
        let (address, folder) = (TcpListener::bind("127.0.0.1:0")?.local_addr()?, mesh.folder());
        let (url, settings) = (format!("http://{address}"), folder.join("ntfy.yml"));
        let keys = json!({
            "listen-http": address, "base-url": url, "auth-default-access": "deny-all",
            "cache-file": folder.join("cache.db"), "auth-file": folder.join("auth.db"),
            "visitor-request-limit-exempt-hosts": "127.0.0.1",
        });
        fs::write(&settings, keys.to_string())?;
        let mut serve = isolated("ntfy");
        let server =
            serve.arg("serve").env("NTFY_CONFIG_FILE", &settings).stderr(Stdio::null()).spawn()?;
        let ntfy = Self { server, url, settings };
        until("ntfy", || curl(&[&format!("{}/v1/health", ntfy.url)]).ok())?;
        Ok(ntfy)
    }

    fn run(&self, line: &str) -> Result<String> {
        let mut command = isolated("ntfy");
        let output = command
            .args(line.split(' '))
            .env("NTFY_CONFIG_FILE", &self.settings)
            .env("NTFY_PASSWORD", "secret")
            .output()?;
        let printed = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(output.status.success(), "ntfy {line}: {printed}");
        Ok(printed)
    }
}

impl Drop for Ntfy {
    fn drop(&mut self) {
        drop(self.server.kill().and_then(|()| self.server.wait()));
    }
}

#[test]
#[ignore = "needs ntfy"]
fn button_of_ntfy_approves_a_step_but_only_behind_a_login() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let (ntfy, host, key) = (Ntfy::start(&mesh)?, &mesh[0], mesh.key());
    for line in ["user add anna", "access anna ops* read-write", "access everyone ops read-only"] {
        ntfy.run(line)?;
    }
    let printed = ntfy.run("token add anna")?;
    let token = printed.split_whitespace().find(|it| it.starts_with("tk_")).context("a token")?;
    let topic = format!("{}/ops", ntfy.url);
    host.ok(&[
        "notifier",
        "add",
        "ntfy",
        &topic,
        &format!("token={token}"),
        "--name",
        "ops",
        "--key",
        &key,
    ])?;
    let (trust, failed) = (["notifier", "trust", "ops", "--key", &key], Exit::Failed.code().into());
    host.refused(&trust, failed, &["anyone can read the topic"])?;
    ntfy.run("access everyone ops deny")?;
    host.refused(&trust, failed, &["ntfy access everyone ops-answers write-only"])?;
    ntfy.run("access everyone ops-answers write-only")?;
    let said = String::from_utf8(host.hearten(&trust)?.stderr)?;
    ensure!(said.contains("Everyone who can read the topic can now approve"), "{said}");

    let cured = ask_for_a_step(&mesh)?;
    let actions = until("a message with buttons", || {
        let all = curl(&["--oauth2-bearer", token, &format!("{topic}/json?poll=1")]).ok()?;
        all.lines()
            .find_map(|it| serde_json::from_str::<Value>(it).ok()?["actions"].as_array().cloned())
    })?;
    ensure!(
        Vec::from_iter(actions.iter().map(|it| &it["label"])) == ["Approve", "Deny", "Acknowledge"]
    );
    ensure!(!json!(actions).to_string().contains(token), "each reader would get the token");
    let (url, code) = (
        actions[0]["url"].as_str().context("a URL")?,
        actions[0]["body"].as_str().context("a code")?,
    );
    for body in ["a.1..AAAAAAAAAAAAAAAAAAAAAA", code, code] {
        curl(&["--data", body, url])?;
    }
    until("the step", || cured.exists().then_some(()))?;
    let audit = until("its entry", || {
        host.ok(&["audit", "--json"]).ok().filter(|it| it.contains("approved by"))
    })?;
    ensure!(audit.matches("approved by a reader of the topic ops").count() == 1, "{audit}");
    host.ok(&["audit", "verify"]).map(drop)
}

#[test]
#[ignore = "slow"]
fn button_of_telegram_works_only_for_a_named_user() -> Result<()> {
    let (mesh, telegram) = (Mesh::sized(3)?, HttpMock::open()?);
    let (host, key, url) = (&mesh[0], mesh.key(), format!("url={}", telegram.url()));
    let has_updates =
        |all: Value| telegram.answer(&json!({ "ok": true, "result": all }).to_string());
    has_updates(json!([]));
    host.ok(&[
        "notifier",
        "add",
        "telegram",
        &url,
        "token=1:bot-token",
        "chat=-100",
        "--name",
        "ops",
        "--key",
        &key,
    ])?;
    host.refused(
        &["notifier", "trust", "ops", "--key", &key],
        Exit::Usage.code().into(),
        &["a group"],
    )?;
    host.ok(&["notifier", "trust", "ops", "7", "--key", &key])?;

    let cured = ask_for_a_step(&mesh)?;
    let bodies = |method: &str| {
        let all = telegram.asked().into_iter().filter(|it| it.what.ends_with(method));
        Vec::from_iter(all.filter_map(|it| serde_json::from_str::<Value>(&it.body).ok()))
    };
    let code = until("a message with buttons", || {
        bodies("/sendMessage")
            .iter()
            .find_map(|it| it.pointer("/reply_markup/inline_keyboard/0/0/callback_data").cloned())
    })?;
    for (user, shown) in [(8, "add your ID 8"), (7, "Approved."), (7, "no longer works")] {
        ensure!(!cured.exists() || shown == "no longer works");
        let query = json!({ "id": "q", "from": { "id": user, "is_bot": false }, "data": code });
        has_updates(json!([{ "update_id": user, "callback_query": query }]));
        until(shown, || {
            bodies("/answerCallbackQuery")
                .into_iter()
                .find(|it| it["text"].to_string().contains(shown))
        })?;
    }
    until("the step", || cured.exists().then_some(()))?;
    ensure!(
        bodies("/getUpdates").iter().any(|it| it["offset"] == 9),
        "an update must be confirmed"
    );
    Ok(())
}
