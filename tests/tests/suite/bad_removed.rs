//! A removed member: no host accepts its key any more.

use anyhow::{Context, Result, ensure};
use std::time::{Duration, Instant};
use tests::{
    Mesh, Stranger,
    stranger::{Ask, MEMBER, PROBE, Papers, stolen},
};

/// Maximum time until a removed, compromised host is cut off.
const CUT_OFF_WITHIN: Duration = Duration::from_secs(5);

#[test]
#[ignore = "slow"]
fn removed_host_is_disconnected_at_once_and_cannot_return() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    // An attacker has the host's identity and open connections, but no agent runs there.
    mesh.hosts[2].kill()?;
    let papers = stolen(&mesh[2].data)?;
    let open = |papers: &Papers| {
        let call = |host: usize| Stranger::call(mesh[host].address, MEMBER, papers.clone());
        anyhow::Ok([call(0)?, call(1)?])
    };
    let lines = open(&papers)?;
    for line in &lines {
        line.ask(&Ask::Probe(stolen(&mesh[0].data)?.key.peer()))
            .context("until it is removed it is a member")?;
    }
    let began = Instant::now();
    mesh[0].ok(&["host", "remove", "h3", "--force"])?;
    for line in &lines {
        let reason = line.dismissed(CUT_OFF_WITHIN).context("it is cut off")?;
        ensure!(reason.contains("not in its roster"), "{reason}");
    }
    eprintln!("the last connection was closed {:.0?} after `host remove`", began.elapsed());
    for host in [&mesh[0], &mesh[1]] {
        ensure!(host.counter("cut_off")? >= 1, "{} has not counted it", host.name);
    }
    its_key_opens_nothing(&mesh, &papers)?;
    its_daemon_has_to_go(&mut mesh)?;
    its_host_is_let_in_as_a_new_peer_only(&mesh)?;
    mesh.apply("[limits]\nat_once = 2\n")?;
    Ok(())
}

fn its_key_opens_nothing(mesh: &Mesh, papers: &Papers) -> Result<()> {
    for host in [&mesh[0], &mesh[1]] {
        for protocol in [MEMBER, PROBE] {
            let before = host.counter("not_in_roster")?;
            let line = Stranger::call(host.address, protocol, papers.clone())?;
            let reason = line.dismissed(CUT_OFF_WITHIN)?;
            ensure!(reason.contains("not in its roster"), "{reason}");
            ensure!(line.ask(&Ask::Probe(papers.key.peer())).is_err() && !line.is_connected());
            ensure!(host.counter("not_in_roster")? > before, "{} did not count it", host.name);
        }
        let log = std::fs::read_to_string(host.log())?;
        ensure!(log.contains("not_in_roster"), "{} has not logged it", host.name);
    }
    Ok(())
}

/// The agent restarts with its old identity, and no host accepts it.
fn its_daemon_has_to_go(mesh: &mut Mesh) -> Result<()> {
    let refused = mesh[0].counter("not_in_roster")? + mesh[1].counter("not_in_roster")?;
    // Its own data still says that it is a member, so it starts and tries to connect.
    mesh.hosts[2].start()?;
    let code = mesh.hosts[2].ended().context("it learns that it was removed, and ends")?;
    ensure!(code == 5, "it ended with {code}");
    let log = std::fs::read_to_string(mesh[2].log())?;
    ensure!(log.contains("was removed from its mesh by an operator"), "{log}");
    let answer = ["was removed from its mesh", "delete the data directory"];
    mesh[2].refused(&["run"], 5, &answer)?;
    mesh[2].refused(&["status"], 6, &answer)?;
    let counted = mesh[0].counter("not_in_roster")? + mesh[1].counter("not_in_roster")?;
    ensure!(counted > refused, "it was not turned away");
    for host in [&mesh[0], &mesh[1]] {
        let listed = host.json(&["host", "list"])?;
        let alive = listed["hosts"].as_array().context("hosts")?;
        let there = alive.iter().any(|peer| peer["name"] == "h3" && peer["state"] != "stopped");
        ensure!(!there, "{} takes it for a member: {listed:#}", host.name);
        let members = host.json(&["debug", "raft"])?.to_string();
        ensure!(!members.contains("\"h3\""), "{} lets it vote: {members}", host.name);
    }
    Ok(())
}

fn its_host_is_let_in_as_a_new_peer_only(mesh: &Mesh) -> Result<()> {
    let token = mesh[0].ok(&["token", "create"])?;
    let peer = mesh[0].address.to_string();
    let join = ["join", "--name", "h3", "--http", "off", "--via", &peer, token.trim()];
    mesh[2].refused(
        &join,
        5,
        &["holds a host already", "was removed", "delete the data directory"],
    )?;
    // The host has only its old key and no other old data, so it asks for its old id again.
    let rest = mesh.folder().join("h3-again");
    std::fs::create_dir_all(&rest)?;
    std::fs::copy(mesh[2].data.join("host.key"), rest.join("host.key"))?;
    let output = tests::parts::isolated(tests::hearten())
        .arg("--data-dir")
        .arg(&rest)
        .args(join)
        .output()?;
    let text = String::from_utf8(output.stderr)?;
    ensure!(output.status.code() == Some(5), "{:?}: {text}", output.status);
    ensure!(text.contains("is taken"), "{text}");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn running_non_voter_learns_that_it_was_removed() -> Result<()> {
    let mut mesh = Mesh::sized(4)?;
    let leader = mesh.leader()?;
    let votes =
        |host: &usize| mesh[leader].peer(&mesh[*host].name).is_some_and(|p| p["role"] == "voter");
    let worker =
        (0..4).filter(|host| *host != leader).find(|host| !votes(host)).context("a worker")?;
    let name = mesh[worker].name.clone();
    let answer = ["host", "remove", name.as_str(), "--force"];
    mesh[leader].ok(&answer)?;
    ensure!(mesh.hosts[worker].ended()? == 5, "its agent ends");
    mesh[worker].refused(&["run"], 5, &["was removed from its mesh by an operator"])?;
    Ok(())
}

#[test]
#[ignore = "slow"]
fn host_removed_while_off_learns_it_although_a_voter_is_down() -> Result<()> {
    let mut mesh = Mesh::sized(4)?;
    let leader = mesh.leader()?;
    let votes =
        |host: &usize| mesh[0].peer(&mesh[*host].name).is_some_and(|row| row["role"] != "member");
    let removed = (1..4).find(|host| !votes(host)).context("a host that does not vote")?;
    let silent = (1..4).find(|host| *host != removed && *host != leader).context("a voter")?;
    mesh.hosts[removed].kill()?;
    let name = mesh[removed].name.clone();
    mesh[0].ok(&["host", "remove", &name, "--force"])?;
    mesh.hosts[silent].kill()?;
    mesh.hosts[removed].start()?;
    ensure!(mesh.hosts[removed].ended()? == 5, "its agent ends");
    mesh[removed].refused(&["run"], 5, &["was removed from its mesh by an operator at 2"])?;
    Ok(())
}
