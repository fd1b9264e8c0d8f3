//! Hosts come and go, and people are still notified.

use anyhow::{Context, Result, ensure};
use std::{fs, os::unix::fs::PermissionsExt};
use tests::{Hook, Host, Mesh, parts::isolated, until, web};

/// Runs a command that must succeed, and returns all its output.
fn says(host: &Host, arguments: &[&str]) -> Result<String> {
    let output = host.hearten(arguments)?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(output.status.success(), "{text}");
    Ok(text)
}

fn plugin_line(host: &Host) -> Option<String> {
    Some(String::from_utf8_lossy(&host.hearten(&["status", "--check"]).ok()?.stdout).into_owned())
}

fn heard(hook: &Hook, words: &str) -> Result<()> {
    until(words, || {
        hook.taken().iter().any(|message| message.to_string().contains(words)).then_some(())
    })
}

fn give_secret(host: &Host, url: &str) -> Result<()> {
    let file = host.data.join("secrets.toml");
    fs::write(&file, format!("hook = '{url}'"))?;
    Ok(fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?)
}

#[test]
#[ignore = "slow"]
fn first_of_two_hosts_retires_and_names_what_stays_behind() -> Result<()> {
    let (mut mesh, hook) = (Mesh::of(&["", ""])?, Hook::listen()?);
    let key = mesh.key();
    ensure!(
        says(&mesh[0], &["notifier", "add", "ntfy", &hook.url()])?
            .contains("only one of the two hosts votes")
    );
    mesh.apply("[[check]]\nname = 'backup'\njob = 'backup'\ncron = '30 2 * * *'\nhost = 'h1'\n[[host]]\nname = 'h1'")?;
    mesh[0].refused(&["leave"], 5, &["hearten host demote h1"])?;
    ensure!(says(&mesh[0], &["host", "demote", "h1"])?.contains("run `hearten leave` on h1"));
    let left = says(&mesh[0], &["leave"])?;
    ensure!(
        ["check/backup still names h1", "Your operator key is", "keep running"]
            .iter()
            .all(|it| left.contains(it)),
        "{left}"
    );
    mesh.hosts[0].ended()?;

    mesh[1].ok(&["freeze", "--reason", "it still decides", "--key", &key])?;
    mesh[1].ok(&["unfreeze", "--key", &key])?;
    until("a mesh that is small on purpose is green", || {
        plugin_line(&mesh[1])?.starts_with("OK").then_some(())
    })?;
    ensure!(
        says(&mesh[1], &["doctor"]).unwrap_or_else(|error| error.to_string()).contains("check_in")
    );
    let (code, drill) = mesh[1].fails(&["drill"])?;
    ensure!(code == 7, "{drill}");
    Ok(())
}

#[test]
fn replaced_voter_leaves_a_warning_until_the_new_host_is_promoted() -> Result<()> {
    let mut mesh = Mesh::with_http(3)?;
    mesh.add_member()?;
    until("h4 is up", || (mesh[0].peer("h4")?["state"] == "up").then_some(()))?;
    let next = "hearten host promote h4";
    let demoted = says(&mesh[0], &["host", "demote", "h3"])?;
    ensure!(demoted.contains(next), "{demoted}");
    until("the warning", || {
        plugin_line(&mesh[0]).filter(|line| line.starts_with("WARNING") && line.contains(next))
    })?;
    mesh[0].diagnoses("only one host votes now")?;
    let overview = web::get(mesh[0].http.context("a port")?, "/", "Accept: text/html\r\n")?.body;
    ensure!(overview.contains(next) && !overview.contains("No action needed"), "{overview}");
    mesh[0].ok(&["host", "promote", "h4"])?;
    until("only the key is left", || {
        plugin_line(&mesh[0])
            .filter(|it| !it.contains(next) && it.contains("operator key is on h1"))
    })?;
    let laptop = mesh.folder().join("laptop.key").display().to_string();
    let public = mesh[0].ok(&["operator", "key", "--create", "--key", &laptop])?;
    mesh[0].ok(&["operator", "add", "laptop", public.trim(), "--role", "admin"])?;
    until("all is well", || plugin_line(&mesh[0])?.starts_with("OK").then_some(()))
}

#[test]
#[ignore = "slow"]
fn leader_that_cannot_deliver_passes_its_messages_to_a_host_that_can() -> Result<()> {
    let (mesh, hook) = (Mesh::of(&["", ""])?, Hook::listen()?);
    give_secret(&mesh[1], &hook.url())?;
    mesh.apply(
        "[[notifier]]\nname = 'ops'\nkind = 'webhook'\nurl = 'secret:hook'\n\
         [[check]]\nname = 'broken'\ncommand = 'exit 2'\nevery = '1s'",
    )?;
    heard(&hook, "broken")?;
    let incident = mesh.incident(0, "an incident", |_| true)?;
    let id = incident["id"].as_str().context("an id")?;
    until("the log names the courier", || {
        mesh[0].ok(&["incident", "explain", id]).ok().filter(|text| text.contains("sent by h2"))
    })?;
    let warning = "only h2 has the secret of notifier";
    until("the warning", || plugin_line(&mesh[0]).filter(|line| line.contains(warning)))?;
    mesh[0].diagnoses(warning)?;
    heard(&hook, warning)?;

    // Now it has a secret, but no way to that server.
    let closed = test_support::ClosedPort::reserve()?;
    give_secret(&mesh[0], &format!("http://{}/", closed.address()))?;
    until("the warning ends", || plugin_line(&mesh[0]).filter(|line| !line.contains(warning)))?;
    mesh.apply("[[check]]\nname = 'second'\ncommand = 'exit 2'\nevery = '1s'")?;
    heard(&hook, "second")
}

#[test]
#[ignore = "slow"]
fn imported_monit_service_is_started_while_the_only_voter_is_down() -> Result<()> {
    let mut mesh = Mesh::of(&["", "role=web"])?;
    let folder = mesh.folder();
    let (file, pidfile) = (folder.join("monitrc"), folder.join("shop.pid"));
    // The process of this test stands for the service.
    fs::write(&pidfile, std::process::id().to_string())?;
    let start = format!("/bin/cp {0}/alive {0}/shop.pid", folder.display());
    fs::copy(&pidfile, folder.join("alive"))?;
    fs::write(
        &file,
        format!(
            "set daemon 1\ncheck process shop with pidfile {}\n start program = '{start}'\n",
            pidfile.display()
        ),
    )?;
    mesh.apply(&mesh[0].ok(&[
        "import",
        "monit",
        &file.to_string_lossy(),
        "--where",
        "role=web",
    ])?)?;
    let passes = |mesh: &Mesh| {
        until("it passes", || (mesh[1].peer("h2")?["health"] == "passing").then_some(()))
    };
    passes(&mesh)?;
    mesh.hosts[0].kill()?;
    // A crash leaves the file, with the ID of no process.
    let crashed = i32::MAX.to_string();
    fs::write(&pidfile, &crashed)?;
    until("h2 starts it", || (fs::read_to_string(&pidfile).ok()? != crashed).then_some(()))?;
    passes(&mesh)?;
    mesh.hosts[0].start()?;
    mesh.incident(0, "the start is logged", |one| {
        one["runbook"] == "shop" && one["state"] == "resolved"
    })
    .map(drop)
}

#[test]
fn imported_cron_job_runs_after_the_binary_is_gone() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    let file = mesh.folder().join("crontab");
    fs::write(&file, "30 2 * * * root echo done\n")?;
    let documents = mesh[0].ok(&["import", "cron", &file.to_string_lossy()])?;
    let line = documents
        .split_once("* * * root ")
        .and_then(|(_, rest)| rest.lines().next())
        .context("a line")?;
    let (before, after) = line.split_once("$(/").context("a program")?;
    let output = isolated("sh").args(["-c", &format!("{before}$(/no/such/{after}")]).output()?;
    ensure!(
        output.status.success() && output.stdout == b"done\n" && output.stderr.is_empty(),
        "{output:?}"
    );
    Ok(())
}
