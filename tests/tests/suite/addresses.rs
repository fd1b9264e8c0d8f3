//! Hosts whose addresses change or that are far away.

use anyhow::{Result, ensure};
use std::{fs, time::Duration};
use tests::{
    Host, Mesh,
    lab::{Lab, Manners, Wire, ready},
    parts::free_port,
    until,
};

fn edit_settings(host: &Host, old: &str, new: &str) -> Result<()> {
    let file = host.data.join("hearten.toml");
    Ok(fs::write(&file, fs::read_to_string(&file)?.replace(old, new))?)
}

fn knows_address(mesh: &Mesh, host: usize, address: &str) -> Result<()> {
    until("the log has the new address", || {
        mesh[0]
            .peer(&mesh[host].name)
            .filter(|row| row["address"] == address && row["state"] == "up")
            .map(drop)
    })
}

#[test]
#[ignore = "needs root"]
fn hosts_find_each_other_when_dhcp_changes_all_addresses() -> Result<()> {
    if !ready(&[]) {
        return Ok(());
    }
    let mut lab = Lab::sized(5)?;
    for host in lab.mesh.hosts.iter_mut().rev() {
        host.stop()?;
        // This is the default.
        edit_settings(host, &format!("listen = \"{}", host.address.ip()), "listen = \"0.0.0.0")?;
        host.start()?;
    }
    lab.settled()?;

    // One host moves while it runs.
    lab.bed.renumber(4)?;
    knows_address(&lab, 4, &format!("{}:4327", lab.bed.address(4)))?;

    lab.mesh.hosts.iter_mut().try_for_each(Host::kill)?;
    (0..4).try_for_each(|host| lab.bed.renumber(host))?;
    lab.mesh.hosts[..4].iter_mut().try_for_each(|host| host.spawn(&["run"], &[]))?;
    (0..4).try_for_each(|host| {
        knows_address(&lab, host, &format!("{}:4327", lab.bed.address(host)))
    })?;

    // This one has missed everything.
    lab.mesh.hosts[4].start()?;
    lab.settled()
}

#[test]
#[ignore = "slow"]
fn hosts_find_the_voters_by_the_names_in_their_seeds() -> Result<()> {
    let mut mesh = Mesh::sized(4)?;
    for host in &mut mesh.hosts {
        host.kill()?;
        let old = host.address.to_string();
        host.address.set_port(free_port()?);
        edit_settings(host, &old, &host.address.to_string())?;
    }
    let seeds: String =
        mesh.hosts[..3].iter().map(|host| format!("localhost:{}\n", host.address.port())).collect();
    for host in &mut mesh.hosts {
        fs::write(host.data.join("seeds"), &seeds)?;
        host.spawn(&["run"], &[])?;
    }
    (0..4).try_for_each(|host| knows_address(&mesh, host, &mesh[host].address.to_string()))?;
    assert_eq!(mesh[0].counter("own_name")?, 0);
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn distant_voter_helps_to_elect_a_leader_and_to_confirm_a_silence() -> Result<()> {
    if !ready(&[]) {
        return Ok(());
    }
    let mut lab = Lab::sized(3)?;
    let leader = lab.leader()?;
    let far = (leader + 1) % 3;
    lab.mesh.hosts[far].stop()?;
    let _wire = Wire::stretch(
        &lab.bed,
        far,
        Manners { delay: Duration::from_millis(200), jitter: Duration::ZERO, twice_percent: 0 },
    )?;
    lab.mesh.hosts[far].start()?;
    lab.settled()?;
    lab[far].diagnoses("keep the voters close together")?;
    lab.hang(leader)?;
    let incident = lab.incident(far, "the new leader misses the old one", |one| {
        one["host"] == lab[leader].name
    })?;
    ensure!(incident["trigger"]["kind"] == "silent", "{incident:#}");
    Ok(())
}
