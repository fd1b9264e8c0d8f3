//! A mesh without a leader: hosts must not report the last known leader, and people are notified.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use std::time::Duration;
use tests::{Hook, Mesh, until, until_within};

/// Returns `Some` if all commands on this host report that there is no leader.
fn nobody_leads(mesh: &Mesh, host: usize) -> Option<()> {
    let status = mesh[host].status()?;
    let members = mesh[host].json(&["debug", "raft"]).ok()?;
    let roles = members["members"].as_array()?.iter().chain(status["hosts"].as_array()?);
    let leads = roles.into_iter().any(|member: &Value| member["role"] == "leader");
    let answer = status["leader"] == json!(null) && members["leader"] == json!(null);
    (answer && status["quorum"] == false && !leads).then_some(())
}

/// Starts a mesh of four hosts. Returns the leader and another voter, then the other two: a voter
/// and a member without a vote.
fn four() -> Result<(Mesh, [usize; 2], [usize; 2])> {
    let mut mesh = Mesh::sized(4)?;
    let leader = mesh.leader()?;
    let (mut voters, mut workers) = (Vec::new(), Vec::new());
    for host in (0..4).filter(|host| *host != leader) {
        let peer = mesh[leader].peer(&mesh[host].name).context("every host is in the roster")?;
        if peer["role"] == "voter" { voters.push(host) } else { workers.push(host) }
    }
    Ok((mesh, [leader, voters[1]], [voters[0], workers[0]]))
}

fn is_told_that_nobody_leads(mesh: &Mesh, host: usize) -> Result<()> {
    until("nobody leads", || nobody_leads(mesh, host))?;
    let status = mesh[host].hearten(&["status"])?;
    assert_eq!(status.status.code(), Some(6), "no leader, by the exit code as well");
    let text = String::from_utf8(status.stdout)?;
    assert!(text.contains("no leader (term ") && !text.contains("(term 0)"), "{text}");
    let key = mesh.key();
    let freeze = ["freeze", "--reason", "a try", "--key", &key];
    let output = mesh[host].refused(&freeze, 6, &["hearten status"])?;
    assert!(!output.contains("host p"), "hosts are called by their names: {output}");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn stopped_leader_is_no_longer_shown_as_leader() -> Result<()> {
    let (mut mesh, [leader, voter], left) = four()?;
    // Kills the voter, because a voter that stops cleanly may be replaced in time, and then a
    // leader is elected.
    mesh.hosts[voter].kill()?;
    assert_eq!(mesh.hosts[leader].stop()?, 0);
    for host in left {
        is_told_that_nobody_leads(&mesh, host)?;
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn suspended_leader_is_no_longer_shown_as_leader() -> Result<()> {
    let (mesh, gone, left) = four()?;
    for host in gone {
        mesh[host].signal("STOP")?;
    }
    for host in left {
        is_told_that_nobody_leads(&mesh, host)?;
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn lost_quorum_is_reported_once_and_so_is_its_return() -> Result<()> {
    let hook = Hook::listen()?;
    let mut mesh = Mesh::sized(5)?;
    mesh.settled()?;
    let notifier = "[[notifier]]\nname = \"ops\"\nkind = \"webhook\"\n";
    mesh.apply(&format!("{notifier}url = \"{}\"\n", hook.url()))?;
    for host in &mut mesh.hosts[2..] {
        host.kill()?;
    }
    let events = || {
        let messages = hook.taken().into_iter().filter(|message| message["check"] == "quorum");
        messages.map(|message| message["event"].clone()).collect::<Vec<_>>()
    };
    let patience = Duration::from_secs(180);
    until_within(patience, "the loss is reported", || (events() == ["problem"]).then_some(()))?;
    let text = hook.taken()[0]["text"].to_string();
    assert!(
        text.contains("h3, h4, h5 are down or cut off. h1, h2: the mesh has no quorum."),
        "{text}"
    );
    let status = String::from_utf8(mesh[0].hearten(&["status"])?.stdout)?;
    assert!(status.contains("NO QUORUM"), "{status}");
    mesh.hosts[2].start()?;
    let both = || (events() == ["problem", "resolved"]).then_some(());
    until_within(patience, "the return is reported", both)
}
