//! Notifications in the format of each channel, with secrets from the host's secrets file. The same
//! channel reports the end.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::{fs, os::unix::fs::PermissionsExt};
use tests::{Hook, Mesh, until};

const DOCUMENTS: &str = r#"
[[check]]
name    = "flag"
every   = "500ms"
command = "test $HEARTEN_HOST != h2 || test -e FOLDER/ok || exit 2"
fail_after = 1

[[check]]
name    = "other-flag"
every   = "500ms"
command = "test $HEARTEN_HOST != h2 || test -e FOLDER/ok || exit 2"
fail_after = 1

[[runbook]]
name = "page"
on   = { check = "flag" }

[[runbook.step]]
name   = "pager"
notify = "pager"

[[runbook]]
name = "chat"
on   = { check = "other-flag" }

[[runbook.step]]
name   = "chat"
notify = "chat"

[[notifier]]
name        = "pager"
kind        = "pagerduty"
url         = "PAGER"
routing_key = "secret:pagerduty"
severity    = "critical"

[[notifier]]
name = "chat"
kind = "slack"
url  = "secret:chat"
"#;

#[test]
fn notification_and_resolution_reach_pagerduty_and_slack() -> Result<()> {
    let (pager, chat) = (Hook::listen()?, Hook::listen()?);
    let mesh = Mesh::of(&["", "", ""])?;
    let folder = mesh.folder();
    let documents =
        DOCUMENTS.replace("PAGER", &pager.url()).replace("FOLDER", &folder.to_string_lossy());
    for host in &mesh.hosts {
        let file = host.data.join("secrets.toml");
        fs::write(&file, format!("pagerduty = \"k3y\"\nchat = \"{}\"\n", chat.url()))?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    }
    mesh.apply(&documents)?;
    let incident = mesh.incident(0, "somebody is to be called", |incident| {
        incident["host"] == "h2" && incident["runbook"] == "page"
    })?;
    let called = until("both are called", || {
        let first = pager.taken().first().cloned()?;
        chat.taken().first().map(|_| first)
    })?;
    let key = called["dedup_key"].clone();
    let form = format!("^mesh/[0-9a-f]{{8}}/{}$", incident["id"].as_str().unwrap_or_default());
    ensure!(regex::Regex::new(&form)?.is_match(key.as_str().unwrap_or_default()), "{key}");
    assert_eq!(
        (&called["event_action"], &called["routing_key"]),
        (&json!("trigger"), &json!("k3y"))
    );
    assert_eq!(called["payload"]["source"], "h2");
    assert_eq!(called["payload"]["severity"], "critical");
    let message = &chat.taken()[0]["attachments"][0];
    assert_eq!(
        (&message["color"], &message["fields"][0]["value"]),
        (&json!("danger"), &json!("h2"))
    );

    fs::write(folder.join("ok"), "")?;
    let is_end = |event: &Value| event["event_action"] == "resolve" && event["dedup_key"] == key;
    until("the pager hears that it is over", || pager.taken().iter().any(is_end).then_some(()))?;
    until("the chat as well", || {
        chat.taken().iter().any(|one| one["attachments"][0]["color"] == "good").then_some(())
    })?;

    // Every host can send a test message.
    for host in &mesh.hosts {
        let output = host.ok(&["notifier", "test", "chat"])?;
        ensure!(output.starts_with(&format!("chat (slack) on {}: 20", host.name)), "{output}");
    }
    let is_test = |one: &&Value| one.to_string().contains("this is a test of notifier");
    ensure!(chat.taken().iter().filter(is_test).count() == 3);
    mesh[1].refused(&["notifier", "test", "chta"], 3, &["did you mean \"chat\"?"])?;
    Ok(())
}

#[test]
fn undelivered_notification_is_shown_in_status_and_incidents() -> Result<()> {
    let closed = test_support::ClosedPort::reserve()?;
    let pager = closed.address();
    let mesh = Mesh::of(&["", ""])?;
    let (runbooks, _) = DOCUMENTS.split_once("[[notifier]]").unwrap_or_default();
    let mut documents = runbooks.replace("FOLDER", &mesh.folder().to_string_lossy());
    for name in ["pager", "chat"] {
        let notifier = "[[notifier]]\nkind = \"webhook\"";
        documents += &format!("{notifier}\nname = \"{name}\"\nurl = \"http://{pager}/\"\n");
    }
    mesh.apply(&documents)?;
    let words = "no one could be notified: notifier \"pager\": ";
    for host in &mesh.hosts {
        let list = until("the listing says so", || {
            host.ok(&["incident", "list"]).ok().filter(|list| list.contains(words))
        })?;
        assert!(list.contains("next at") && list.contains("refused"), "{list}");
        let before = list.split(words).next().unwrap_or_default();
        let id = before
            .lines()
            .filter_map(|line| line.split(' ').next())
            .rfind(|word| word.starts_with("INC-"))
            .unwrap_or_default();
        let output = host.ok(&["incident", "explain", id])?;
        assert!(output.contains(words), "{output}");
        assert!(!output.contains("a person was notified"), "{output}");
        let status = Vec::from_iter(host.ok(&["status"])?.split_whitespace()).join(" ");
        assert!(status.contains(&format!("{id}: {words}")), "{status}");
    }
    Ok(())
}

/// Two checks that fail if a file exists, each with its own notifier.
const TWO: &str = r#"
[[check]]
name       = "one"
every      = "500ms"
command    = "test ! -e FOLDER/$HEARTEN_HOST-one || exit 2"
fail_after = 1

[[check]]
name       = "two"
every      = "500ms"
command    = "test ! -e FOLDER/$HEARTEN_HOST-two || exit 2"
fail_after = 1

[[runbook]]
name = "one"
on   = { check = "one" }

[[runbook.step]]
name   = "slow"
notify = "slow"

[[runbook]]
name = "two"
on   = { check = "two" }

[[runbook.step]]
name   = "quick"
notify = "quick"

[[notifier]]
name = "slow"
kind = "webhook"
url  = "SLOW"

[[notifier]]
name = "quick"
kind = "webhook"
url  = "QUICK"
"#;

fn two(mesh: &Mesh, slow: &Hook, quick: &Hook) -> Result<()> {
    let documents = TWO.replace("SLOW", &slow.url()).replace("QUICK", &quick.url());
    mesh.apply(&documents.replace("FOLDER", &mesh.folder().to_string_lossy()))?;
    Ok(())
}

#[test]
#[ignore = "slow"]
fn unresponsive_receiver_does_not_delay_other_notifications() -> Result<()> {
    let (slow, quick) = (Hook::listen()?, Hook::listen()?);
    slow.answer(false);
    let mesh = Mesh::of(&["", "", ""])?;
    two(&mesh, &slow, &quick)?;
    for host in ["h1", "h2"] {
        fs::write(mesh.folder().join(format!("{host}-one")), "")?;
    }
    until("two calls wait for an answer", || (slow.waiting().ok()? == 2).then_some(()))?;
    fs::write(mesh.folder().join("h3-two"), "")?;
    let output = until("the other one is told meanwhile", || quick.taken().first().cloned())?;
    ensure!(output["event"] == "problem" && output["host"] == "h3", "{output}");
    ensure!(slow.waiting()? > 0, "nobody waits any more: it was told one after the other");
    Ok(())
}

#[test]
fn next_leader_resends_an_unconfirmed_notification_with_its_key() -> Result<()> {
    let (slow, quick) = (Hook::listen()?, Hook::listen()?);
    slow.answer(false);
    let mut mesh = Mesh::of(&["", "", ""])?;
    two(&mesh, &slow, &quick)?;
    let leader = mesh.leader()?;
    // The failing host is not the leader, because the leader's death causes a different
    // notification.
    let ill = mesh[(leader + 1) % 3].name.clone();
    let file = mesh.folder().join(format!("{ill}-one"));
    fs::write(&file, "")?;
    let first = until("the call is out", || slow.taken().first().cloned())?;
    mesh.hosts[leader].kill()?;
    slow.answer(true);
    // The silence of the old leader causes a notification of its own.
    let again = until("the next leader calls", || {
        slow.taken().into_iter().skip(1).find(|call| call["key"] == first["key"])
    })?;
    ensure!(again["event"] == "problem", "{first}, {again}");
    let next = mesh.leader()?;
    ensure!(next != leader, "another one leads");
    let id = first["incident"].as_str().unwrap_or_default();
    until("the log has it", || {
        let incident = mesh[next].json(&["incident", "show", id]).ok()?;
        (incident["notifications"][0]["delivered"] == true).then_some(())
    })?;
    fs::remove_file(&file)?;
    let about = |one: &Value| one["incident"] == first["incident"] && one["event"] == "resolved";
    until("whoever was called hears that it is over", || {
        slow.taken().iter().any(about).then_some(())
    })?;
    Ok(())
}

const ALERTS: &str = r#"
[[check]]
name  = "raid"
alert = { alertname = "RaidDegraded" }

[[runbook]]
name = "raid"
on   = { check = "raid" }

[runbook.params.array]
from    = "alert:array"
pattern = "md[0-9]"

[[runbook.step]]
name    = "add"
run     = "echo $HEARTEN_PARAM_ARRAY >> FOLDER/added"
timeout = "5s"
settle  = "0s"

[[runbook.step]]
name   = "call"
notify = "on-call"

[[notifier]]
name = "on-call"
kind = "route"

[[notifier.route]]
notify   = "pager"
severity = "critical"

[[notifier.route]]
notify = "chat"
where  = { team = "storage" }

[[notifier.route]]
notify = "pager"

[[notifier]]
name        = "pager"
kind        = "pagerduty"
url         = "PAGER"
routing_key = "secret:pagerduty"

[[notifier]]
name  = "chat"
kind  = "slack"
url   = "CHAT"
title = "{severity}: {alert.array} on {host}"
"#;

#[test]
fn alert_labels_select_the_notifier_and_reach_the_repair() -> Result<()> {
    let (pager, chat) = (Hook::listen()?, Hook::listen()?);
    let mesh = Mesh::of(&["", ""])?;
    let documents = ALERTS.replace("PAGER", &pager.url()).replace("CHAT", &chat.url());
    for host in &mesh.hosts {
        let file = host.data.join("secrets.toml");
        fs::write(&file, "pagerduty = \"k3y\"\n")?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    }
    mesh.apply(&documents.replace("FOLDER", &mesh.folder().to_string_lossy()))?;
    let signal = |host: &str, severity: &str, array: &str| {
        let array = format!("array={array}");
        let labels = ["--host", host, "--label", &array, "--label", "team=storage"];
        let words = ["alert", "raise", "RaidDegraded", "--severity", severity];
        mesh[0].ok(&[words.as_slice(), labels.as_slice()].concat())
    };
    signal("h1", "warning", "md0")?;
    let message = until("the chat is told", || chat.taken().first().cloned())?;
    let message = &message["attachments"][0];
    ensure!(message["title"] == "warning: md0 on h1", "{message}");
    let fields = message["fields"].as_array().cloned().unwrap_or_default();
    let field =
        |title: &str| fields.iter().find(|one| one["title"] == *title).map(|one| &one["value"]);
    ensure!(field("Alert") == Some(&json!("RaidDegraded")), "{message}");
    let ran = field("Ran").and_then(Value::as_str).unwrap_or_default();
    ensure!(ran.starts_with("add on h1: succeeded"), "{message}");
    let added = || fs::read_to_string(mesh.folder().join("added")).unwrap_or_default();
    ensure!(added().lines().all(|line| line == "md0") && !added().is_empty(), "{}", added());
    ensure!(pager.taken().is_empty(), "a warning wakes nobody");

    // A label value that the parameter does not allow is not passed on, and the incident gives the
    // reason.
    let before = added();
    signal("h2", "page", "md0; reboot")?;
    mesh.incident(0, "it is held back", |incident| {
        let waits = incident["waiting_for"].as_str();
        incident["host"] == "h2" && waits.is_some_and(|text| text.contains("\"array\""))
    })?;
    ensure!(added() == before, "{}", added());
    Ok(())
}
