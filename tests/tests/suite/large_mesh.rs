//! A mesh that grows beyond 128 members, so that most hosts stop gossiping. Only eight agents run; `tests/swarm` runs all.

use anyhow::{Context, Result, ensure};
use std::fs;
use tests::{Mesh, until};

const DOCUMENTS: &str = r#"
[[check]]
name    = "flag"
every   = "1s"
command = "test ! -e FOLDER/$HEARTEN_HOST.broken || exit 2"

[[runbook]]
name = "mend"
on   = { check = "flag" }
step = [{ name = "mend", run = "echo $HEARTEN_HOST >>FOLDER/steps; rm FOLDER/$HEARTEN_HOST.broken" }]
"#;

fn sees(mesh: &Mesh, reader: usize, name: &str, key: &str, value: &str) -> Result<()> {
    until(&format!("{} sees {name} as {value}", mesh[reader].name), || {
        mesh[reader].peer(name).filter(|row| row[key] == value).map(drop)
    })
}

#[test]
#[ignore = "slow"]
fn hosts_without_gossip_are_shown_and_repaired_although_the_leader_dies() -> Result<()> {
    // Of one zone, only the oldest member keeps gossiping.
    let mut mesh = Mesh::of(&["zone=a"; 8])?;
    mesh.make_large()?;
    until("two hosts stop gossiping", || {
        (6..8).all(|host| mesh[host].logged("NoOne") > 0).then_some(())
    })?;
    mesh.apply(&DOCUMENTS.replace("FOLDER", &mesh.folder().to_string_lossy()))?;
    for (reader, name) in [(0, "h8"), (4, "h8"), (5, "h8"), (6, "h8"), (6, "h1")] {
        sees(&mesh, reader, name, "health", "passing")?;
    }

    // The report is older than the leader that acts on it.
    mesh[0].ok(&["freeze", "--reason", "test"])?;
    fs::write(mesh.folder().join("h8.broken"), "")?;
    sees(&mesh, 6, "h8", "health", "failing")?;
    let leader = mesh.leader()?;
    mesh.hosts[leader].kill()?;
    until("repairs go on", || mesh[6].ok(&["unfreeze", "--key", &mesh.key()]).ok())?;
    mesh.incident(6, "the repair", |one| one["runbook"] == "mend" && one["state"] == "resolved")?;
    assert_eq!(fs::read_to_string(mesh.folder().join("steps"))?, "h8\n");

    // A voter that restarts gets the reports again, although they don't change.
    mesh.hosts[leader].start()?;
    sees(&mesh, leader, "h7", "health", "passing")?;
    mesh.hosts[7].kill()?;
    sees(&mesh, 6, "h8", "state", "agent-down")?;
    mesh.hosts[7].start()?;
    sees(&mesh, 6, "h8", "health", "passing")?;
    ensure!(mesh[6].status().context("a status")?["quorum"] == true);

    // A slice survives a restart, and takes alerts through its voter.
    mesh.hosts[6].stop()?;
    ensure!(mesh[6].data.join("slice").exists() && !mesh[6].data.join("replica").exists());
    mesh.hosts[6].start()?;
    sees(&mesh, 6, "h7", "state", "up")?;
    let alert = br#"{"report_alert": {"alert": {"name": "load", "host": "h100", "labels": {}, "summary": "", "is_over": false}}}"#;
    for is_news in [true, false] {
        assert_eq!(
            mesh[6].control(alert)?.map(|answer| answer["changed"].clone()),
            Ok(is_news.into())
        );
    }

    // The audit log needs the whole ledger, and so does a vote.
    ensure!(mesh[6].ok(&["audit"])?.contains("unfreeze"));
    mesh[0].ok(&["host", "promote", "h8"])?;
    until("h8 stores the whole ledger when it stops", || {
        mesh.hosts[7].stop().ok()?;
        let is_whole =
            mesh[7].data.join("replica").exists() && !mesh[7].data.join("slice").exists();
        mesh.hosts[7].start().ok()?;
        sees(&mesh, 7, "h8", "state", "up").ok().filter(|()| is_whole)
    })?;
    Ok(())
}
