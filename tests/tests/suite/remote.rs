//! A laptop without an agent: connecting, losing hosts, scopes, and mistakes.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use tests::{Host, Mesh};

const DOCUMENTS: &str = r#"
[[check]]
name    = "web"
where   = { role = "web" }
command = "echo fine"

[[check]]
name    = "replica"
where   = { role = "db" }
command = "echo fine"

[[runbook]]
name = "mend"
on   = { check = "web" }
step = [{ name = "mend", run = "true" }]

[[runbook]]
name = "greet"
on   = { operator = true }
step = [{ name = "greet", run = "echo hello" }]
"#;

fn names(listing: &Value, list: &str) -> Vec<String> {
    let rows = listing[list].as_array().into_iter().flatten();
    rows.filter_map(|row| row["name"].as_str().map(str::to_owned)).collect()
}

#[test]
#[ignore = "slow"]
fn laptop_outlives_the_leader_and_a_removed_operator_is_refused_at_once() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    let laptop = mesh.laptop("bob", &["--role", "author"])?;
    let file = mesh.folder().join("new.toml").to_string_lossy().into_owned();
    fs::write(&file, DOCUMENTS)?;
    laptop.ok(&["apply", &file])?;
    assert_eq!(names(&laptop.json(&["host", "list"])?, "hosts"), ["h1", "h2", "h3"]);
    laptop.refused(&["leave"], 4, &["on a host"])?;

    // Each host is gone once, so the leader and the laptop's first choice are among them.
    for place in 0..3 {
        mesh.hosts[place].kill()?;
        laptop.ok(&["freeze", "--reason", "a release"])?;
        laptop.ok(&["unfreeze"])?;
        mesh.hosts[place].start()?;
        mesh.settled()?;
    }
    assert_eq!(mesh[0].ok(&["audit"])?.matches("a release").count(), 3);

    mesh[0].ok(&["operator", "remote", "bob", "--off"])?;
    laptop.refused(&["host", "list"], 4, &["hearten operator remote bob"])?;
    mesh[0].ok(&["operator", "remote", "bob"])?;
    laptop.ok(&["host", "list"])?;
    mesh[0].ok(&["operator", "remove", "bob"])?;
    laptop.refused(&["host", "list"], 4, &["revoked"])?;
    Ok(())
}

#[test]
fn operator_with_a_scope_sees_and_changes_only_these_hosts() -> Result<()> {
    let mesh = Mesh::of(&["role=db", "role=web"])?;
    mesh.apply(DOCUMENTS)?;
    let laptop = mesh.laptop("bob", &["--role", "author", "--where", "role=web"])?;
    let opened = |on: &Host, host: &str| {
        let opened = on.json(&["runbook", "run", "greet", "--host", host, "--reason", "a test"])?;
        opened["id"].as_str().map(str::to_owned).context("an ID")
    };
    let (hidden, own) = (opened(&mesh[0], "h1")?, opened(&laptop, "h2")?);

    assert_eq!(names(&laptop.json(&["host", "list"])?, "hosts"), ["h2"]);
    assert_eq!(names(&laptop.json(&["check", "list"])?, "checks"), ["web"]);
    assert_eq!(names(&laptop.json(&["document", "list"])?, "documents"), ["web", "greet", "mend"]);
    let incidents = laptop.ok(&["incident", "list"])?;
    ensure!(incidents.contains(&own) && !incidents.contains(&hidden), "{incidents}");
    ensure!(laptop.ok(&["incident", "follow", &own])?.contains("| hello"));
    ensure!(laptop.ok(&["check", "run", "web", "--all"])?.contains("passes on 1 of 1 host"));
    for command in [
        &["host", "show", "h1"][..],
        &["incident", "show", &hidden],
        &["incident", "follow", &hidden],
        &["document", "show", "check/replica"],
        &["check", "run", "replica", "--host", "h1"],
        &["check", "show", "replica", "--where", "role=db"],
        &["runbook", "run", "greet", "--host", "h1", "--reason", "a test"],
        &["pause", "--host", "h1", "--reason", "a test"],
        &["freeze", "--reason", "a test"],
        &["audit"],
    ] {
        laptop.refused(command, 4, &["bob"])?;
    }
    assert_eq!(mesh.incidents(0)?.len(), 2);
    Ok(())
}

#[test]
fn wrong_key_address_or_selector_gets_a_clear_message_and_changes_nothing() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    mesh.apply(DOCUMENTS)?;
    let address = mesh[0].ok(&["operator", "remote", "admin"])?;
    let (address, key) = (address.trim(), mesh.key());
    let laptop = Host::laptop(&mesh.folder(), "laptop")?;
    let file = laptop.data.join(".config/hearten/connection.toml");

    laptop.refused(&["status"], 6, &["hearten connect"])?;
    laptop.ok(&["operator", "key", "--create"])?;
    laptop.refused(&["connect", address], 4, &["belongs to no operator", "--key"])?;
    let (code, message) = laptop.fails(&["connect", &address[..address.len() - 3]])?;
    ensure!(code == 2 && message.contains("hearten operator remote"), "{message}");
    ensure!(!file.exists());

    // CI leaves no file behind.
    let mut job = laptop.command(&["host", "list"]);
    let listed = job.env("HEARTEN_CONNECT", address).env("HEARTEN_OPERATOR_KEY", &key).output()?;
    ensure!(listed.status.success() && !file.exists(), "{listed:?}");

    ensure!(laptop.ok(&["connect", address, "--key", &key])?.contains("as admin: admin"));
    let run = ["runbook", "run", "greet", "--reason", "a test", "--where", "role=wbe"];
    laptop.refused(&run, 3, &["no host has role=wbe"])?;
    laptop.refused(&["check", "run", "web", "--all"], 3, &["applies to none"])?;
    laptop.refused(
        &["runbook", "run", "mend", "--all", "--reason", "a test"],
        3,
        &["applies to none", "web"],
    )?;
    ensure!(mesh.incidents(0)?.is_empty());

    let saved = fs::read_to_string(&file)?;
    mesh.hosts[0].stop()?;
    let host = mesh[0].address.to_string();
    laptop.refused(&["freeze", "--reason", "a test"], 6, &["no host of the mesh", &host])?;
    assert_eq!(fs::read_to_string(&file)?, saved);
    fs::write(&file, "address = 3")?;
    laptop.refused(&["status"], 1, &["connection.toml"])?;
    laptop.ok(&["connect", "--forget"])?;
    ensure!(!file.exists());
    Ok(())
}
