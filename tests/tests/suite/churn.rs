//! Many changes at once: hosts join and leave during crashes, and half of the mesh fails.

use anyhow::{Context, Result};
use tests::{Hook, Mesh, until};

const RESCUE: &str = r#"
[[notifier]]
name = "ops"
kind = "webhook"
url  = "URL"

[[runbook]]
name = "rescue"
on   = { host = "silent" }

[[runbook.step]]
name = "rescue"
by   = "neighbor"
run  = "true"
"#;

/// Stores one more check, whichever host leads.
fn write(mesh: &Mesh, number: usize) -> Result<()> {
    let check =
        format!("[[check]]\nname = 'c{number}'\nwhere = {{ role = 'none' }}\ncommand = 'true'\n");
    until("the check is stored", || mesh.apply(&check).ok()).map(drop)
}

#[test]
#[ignore = "slow"]
fn hosts_join_and_are_removed_while_voters_crash() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    let mut member = mesh.add_member()?;
    for voter in [1, 2] {
        mesh.hosts[voter].kill()?;
        write(&mesh, voter)?;
        let replaced = std::mem::replace(&mut member, mesh.add_member()?);
        mesh.hosts[replaced].kill()?;
        mesh[0].ok(&["host", "remove", &mesh[replaced].name, "--force"])?;
        mesh.hosts[voter].start()?;
    }
    let leader = mesh.leader()?;
    mesh.hosts[leader].kill()?;
    mesh.hosts[leader].start()?;
    write(&mesh, 3)?;
    for host in [0, 1, 2, member] {
        until("the host has all writes, and knows the members", || {
            let status = mesh[host].status()?;
            let up = status["hosts"].as_array()?.iter().filter(|host| host["state"] == "up");
            let names: Vec<&str> = up.filter_map(|host| host["name"].as_str()).collect();
            (names == ["h1", "h2", "h3", "h6"] && status["revision"] == 3).then_some(())
        })
        .with_context(|| format!("{:#?}", mesh[host].status()))?;
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn storm_brake_notifies_a_person_when_half_of_the_hosts_fail() -> Result<()> {
    let (mut mesh, hook) = (Mesh::sized(3)?, Hook::listen()?);
    for _ in 0..3 {
        mesh.add_member()?;
    }
    mesh.apply(&RESCUE.replace("URL", &hook.url()))?;
    for host in &mesh.hosts {
        until("it is up", || mesh[0].peer(&host.name).filter(|row| row["state"] == "up"))?;
    }
    mesh.hosts[3..].iter_mut().try_for_each(|host| host.kill())?;
    let storm = mesh.incident(0, "the brake engages", |one| one["trigger"]["kind"] == "storm")?;
    let id = storm["id"].to_string();
    until("a person knows", || hook.taken().into_iter().find(|one| one.to_string().contains(&id)))?;
    // The first failures can look like single ones, but the last one must be on hold.
    let held = mesh.incident(0, "the brake holds a repair", |one| {
        one["runbook"] == "rescue" && one["state"] == "waiting" && one["attempts"][0].is_null()
    })?;
    let id = held["id"].as_str().context("an ID")?;
    until("it names the reason", || {
        mesh[0].ok(&["incident", "explain", id]).ok()?.contains("storm").then_some(())
    })
}
