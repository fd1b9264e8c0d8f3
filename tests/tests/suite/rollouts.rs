//! One fault on all hosts: a canary rollout, and a lock that two runbooks share.

use anyhow::{Context, Result};
use std::fs;
use tests::{Mesh, until};

#[test]
fn rollout_waits_for_its_lock_stops_after_a_useless_canary_and_continues() -> Result<()> {
    let mesh = Mesh::sized(3)?;
    let folder = mesh.folder();
    mesh.apply(&format!(
        r#"
[[check]]
name       = "web"
every      = "200ms"
fail_after = 1
flapping   = false
command    = "cd {0}; test ! -e broken || test -e $HEARTEN_HOST.mended"

[[runbook]]
name    = "mend"
on      = {{ check = "web" }}
rollout = "canary"
lock    = "shop"
step    = [{{ name = "mend", run = "cd {0}; echo >> runs; cp cure $HEARTEN_HOST.mended" }}]

[[runbook]]
name = "deploy"
on   = {{ operator = true }}
lock = "shop"
step = [{{ name = "deploy", run = "cd {0}; touch broken; while test -e busy; do sleep 0.1; done" }}]
"#,
        folder.display()
    ))?;
    let runs = || fs::read_to_string(folder.join("runs")).unwrap_or_default().lines().count();
    let explained = |hosts: usize, text: &str| {
        until(text, || {
            let says = |host: &&str| {
                let output = mesh[0].hearten(&["explain", "--check", "web", "--host", host]);
                output.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains(text))
            };
            (["h1", "h2", "h3"].into_iter().filter(says).count() == hosts).then_some(())
        })
    };
    fs::write(folder.join("busy"), "")?;
    mesh[0].ok(&["runbook", "run", "deploy", "--host", "h1", "--reason", "a release"])?;
    explained(3, "lock \"shop\" is held by")?;
    assert_eq!(runs(), 0);

    fs::remove_file(folder.join("busy"))?;
    explained(2, "rollout stopped")?;
    assert_eq!(runs(), 1);

    fs::write(folder.join("cure"), "")?;
    let canary = mesh.incident(0, "the canary", |one| one["state"] == "handed-over")?;
    mesh[0].ok(&[
        "incident",
        "close",
        canary["id"].as_str().context("id")?,
        "--reason",
        "fixed",
    ])?;
    until("the others are repaired", || {
        (mesh[0].status()?["incidents"]["open"] == 0).then_some(())
    })?;
    assert_eq!(runs(), 3);
    Ok(())
}

#[test]
#[ignore = "slow"]
fn rollout_stops_when_the_repair_of_the_canary_breaks_another_check() -> Result<()> {
    let mesh = Mesh::sized(3)?;
    let folder = mesh.folder();
    mesh.apply(&format!(
        r#"
[[check]]
name       = "web"
every      = "200ms"
fail_after = 1
command    = "cd {0}; test ! -e broken || test -e $HEARTEN_HOST.mended"

[[check]]
name       = "mail"
every      = "200ms"
timeout    = "200ms"
fail_after = 1
command    = "test ! -e {0}/$HEARTEN_HOST.mended"

[[runbook]]
name    = "mend"
on      = {{ check = "web" }}
rollout = "canary"
step    = [{{ name = "mend", run = "cd {0}; echo >> runs; until test -e go-on; do sleep 0.1; done; touch $HEARTEN_HOST.mended", settle = "1s" }}]
"#,
        folder.display()
    ))?;
    until("all checks pass", || {
        let hosts = mesh[0].status()?["hosts"].take();
        hosts.as_array()?.iter().all(|host| host["health"] == "passing").then_some(())
    })?;
    fs::write(folder.join("broken"), "")?;
    until("all hosts have failed", || (mesh.incidents(0).ok()?.len() == 3).then_some(()))?;
    fs::write(folder.join("go-on"), "")?;
    let is_canary =
        |one: &serde_json::Value| one["trigger"]["check"] == "web" && one["state"] == "handed-over";
    let canary = mesh.incident(0, "the canary is handed over", is_canary)?;
    assert!(canary["timeline"].to_string().contains("passed before the repair"), "{canary:#}");
    until("the others wait", || {
        let stopped =
            |one: &&serde_json::Value| one["waiting_for"].to_string().contains("rollout stopped");
        (mesh.incidents(0).ok()?.iter().filter(stopped).count() == 2).then_some(())
    })
    .with_context(|| format!("{:?}", mesh[0].hearten(&["status"])))?;
    assert_eq!(fs::read_to_string(folder.join("runs"))?, "\n");
    Ok(())
}
