//! False silences, and silences about which no host may act: hosts that move, stop and boot,
//! firewalls that answer for a running agent, losses in one direction, partitions, and slow cables.
//!
//! A test cannot wait until nothing happens. So each test also kills another agent under the same
//! conditions, and waits until that is detected.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{
    net::UdpSocket,
    time::{Duration, Instant},
};
use tests::{
    Lab,
    lab::{
        Manners, Wire,
        faults::{Cut, Wall},
        require,
    },
    until,
};

/// The neighbor's step records its own name and the silent host.
const RUNBOOK: &str = r#"
[[runbook]]
name     = "host-is-silent"
on       = { host = "silent" }
cooldown = "0s"

[[runbook.step]]
name = "note"
by   = "neighbor"
run  = "echo $HEARTEN_WORKER $HEARTEN_HOST >> FOLDER/noted"
"#;

fn lab(hosts: usize) -> Result<Lab> {
    require(&[])?;
    let lab = Lab::sized(hosts)?;
    lab.apply(&RUNBOOK.replace("FOLDER", &lab.folder().to_string_lossy()))?;
    Ok(lab)
}

/// Returns the hosts with an incident about silence.
fn found(lab: &Lab) -> Result<Vec<String>> {
    let incidents = lab.incidents(0)?;
    let silences = incidents.iter().filter(|i| i["trigger"]["kind"] == "silent");
    Ok(silences.filter_map(|i| i["host"].as_str().map(str::to_owned)).collect())
}

/// Kills an agent, waits until this is detected, and restarts it. By then, any other silence would
/// also have been detected.
fn control(lab: &mut Lab, host: usize) -> Result<()> {
    let name = lab[host].name.clone();
    let earlier = lab.incidents(0)?;
    let is_new = |i: &Value| i["host"] == *name && earlier.iter().all(|old| old["id"] != i["id"]);
    lab.hosts[host].kill()?;
    let about = |i: &Value| is_new(i) && !i["attempts"].as_array().is_none_or(Vec::is_empty);
    lab.incident(0, "the killed one is found", about)?;
    lab.hosts[host].start()?;
    let over = |i: &Value| is_new(i) && i["state"] == "resolved";
    lab.incident(0, "it is over", over).map(drop)
}

/// Asserts that only the killed host was reported.
fn found_but(lab: &Lab, control: usize) -> Result<()> {
    let found = found(lab)?;
    ensure!(found == [lab[control].name.as_str()], "{found:?}: {:#?}", lab.incidents(0));
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn host_with_a_new_address_keeps_its_identity() -> Result<()> {
    let mut lab = lab(4)?;
    let row = |lab: &Lab, looker: usize| lab[looker].peer("h3").context("its row");
    let before = row(&lab, 0)?;
    lab.renumber(2)?;
    let address = lab[2].address.to_string();
    ensure!(before["address"] != address.as_str(), "it has moved");
    for looker in [0, 1, 3] {
        until("its new address is known", || {
            let row = lab[looker].peer("h3")?;
            (row["address"] == address.as_str() && row["state"] == "up").then_some(())
        })?;
        ensure!(row(&lab, looker)?["id"] == before["id"], "another host");
        let status = lab[looker].status().context("a status")?;
        ensure!(status["hosts"].as_array().is_some_and(|peers| peers.len() == 4), "{status:#}");
    }
    lab.settled()?;
    control(&mut lab, 3)?;
    found_but(&lab, 3)?;
    // A failure at the new address is detected.
    lab.hosts[2].kill()?;
    lab.incident(0, "it is missed", |i| i["host"] == "h3").map(drop)
}

#[test]
#[ignore = "needs root"]
fn clean_stop_and_restart_open_no_incident() -> Result<()> {
    let mut lab = lab(5)?;
    ensure!(lab.hosts[1].stop()? == 0);
    until("it is known to be away", || (lab[0].peer("h2")?["state"] != "up").then_some(()))?;
    lab.hosts[2].stop()?;
    lab.hosts[2].start()?;
    control(&mut lab, 3)?;
    found_but(&lab, 3)?;
    lab.hosts[1].start()?;
    lab.calm(0)?;
    found_but(&lab, 3)
}

#[test]
#[ignore = "needs root"]
fn reboot_during_maintenance_opens_no_incident() -> Result<()> {
    let mut lab = lab(5)?;
    let key = lab.key();
    let order = ["maintenance", "start", "kernel", "--for", "1h", "--host", "h2"];
    lab[0].ok(&[&order[..], &["--reason", "a new kernel", "--key", &key]].concat())?;
    lab.hosts[1].kill()?;
    lab.unplug(1)?;
    control(&mut lab, 3)?;
    found_but(&lab, 3)?;
    lab.bed.new_boot(1)?;
    lab.plug(1)?;
    lab.hosts[1].start()?;
    lab.calm(0)?;
    lab[0].ok(&["maintenance", "end", "kernel", "--key", &key])?;
    found_but(&lab, 3)?;
    // Without maintenance, the failure is reported.
    lab.hosts[1].kill()?;
    lab.incident(0, "it is missed", |i| i["host"] == "h2").map(drop)
}

#[test]
#[ignore = "needs root"]
fn live_agent_behind_a_rejecting_firewall_is_not_a_crash() -> Result<()> {
    let mut lab = lab(5)?;
    let crashes = |lab: &Lab| -> Result<usize> {
        let about = |i: &&Value| i["host"] == "h2" && i["trigger"]["silence"] == "agent-down";
        Ok(lab.incidents(0)?.iter().filter(about).count())
    };
    for wall in [Wall::RejectsNew, Wall::RejectsAll] {
        lab.wall(1, wall)?;
        // A new firewall looks like a crash until the agent behind it sends its next ping. Agents of
        // a service manager are spared by `restart_grace`; those of this test have none.
        control(&mut lab, 3)?;
        // A host that receives nothing becomes suspect, and stays so.
        lab.calm_except(0, &["h2"])?;
        let before = crashes(&lab)?;
        control(&mut lab, 4)?;
        lab.unwall(1)?;
        lab.calm(0)?;
        ensure!(crashes(&lab)? == before, "{wall:?}: {:#?}", lab.incidents(0)?);
    }
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn host_unreachable_from_only_one_host_opens_no_incident() -> Result<()> {
    let mut lab = lab(5)?;
    // This also holds if that other host is the leader.
    let leader = lab.leader()?;
    let quiet = (1..5).find(|host| *host != leader).context("another")?;
    let control_host = (1..5).find(|host| ![leader, quiet].contains(host)).context("another")?;
    lab.deafen(leader, &[quiet])?;
    control(&mut lab, control_host)?;
    found_but(&lab, control_host)?;
    lab.undeafen(leader)?;
    lab.calm(0)
}

#[test]
#[ignore = "needs root"]
fn suspended_host_reports_no_other_host_when_it_resumes() -> Result<()> {
    let mut lab = lab(5)?;
    // Uses the leader, because it can cause the most incidents.
    let leader = lab.leader()?;
    let looker = usize::from(leader == 0);
    let name = lab[leader].name.clone();
    lab.signal_all(leader, "STOP")?;
    lab.incident(looker, "it is missed", |i| i["host"] == *name)?;
    lab.signal_all(leader, "CONT")?;
    lab.calm(looker)?;
    let victim = (1..5).find(|host| ![leader, looker].contains(host)).context("another")?;
    control(&mut lab, victim)?;
    let (mut found, mut expected) = (found(&lab)?, vec![name, lab[victim].name.clone()]);
    found.sort();
    expected.sort();
    ensure!(found == expected, "{found:?}: {:#?}", lab.incidents(0));
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn minority_side_of_a_partition_runs_no_repairs() -> Result<()> {
    let mut lab = lab(5)?;
    for time in 0..3 {
        // The leader is on the smaller side every other time.
        let leader = lab.leader()?;
        let others: Vec<usize> = (0..5).filter(|host| *host != leader).collect();
        let side = if time % 2 == 0 { [leader, others[0]] } else { [others[0], others[1]] };
        let looker = others[3];
        let names: Vec<&str> = side.iter().map(|host| lab[*host].name.as_str()).collect();
        let before = lab.lines("noted").len();
        lab.partition(&side, Cut::Both)?;
        until("the larger side has acted for all of the smaller", || {
            let noted = lab.lines("noted").split_off(before);
            let about = |name: &&str| noted.iter().any(|line| line.ends_with(*name));
            names.iter().all(about).then_some(())
        })
        .with_context(|| format!("{:#?}", lab.incidents(looker)))?;
        let noted = lab.lines("noted").split_off(before);
        lab.rejoin()?;
        let by = |line: &String| names.contains(&line.split(' ').next().unwrap_or_default());
        ensure!(!noted.iter().any(by), "{names:?} acted: {noted:?}");
        lab.calm(looker)?;
        lab.settled()?;
    }
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn delayed_duplicated_and_reordered_packets_open_no_incident() -> Result<()> {
    let mut lab = lab(4)?;
    let manners = Manners {
        delay: Duration::from_millis(100),
        jitter: Duration::from_millis(200),
        twice_percent: 10,
    };
    let wire = Wire::stretch(&lab.bed, 1, manners)?;
    lab.loss(1, 30)?;
    for at_once in 2..7 {
        let began = Instant::now();
        let limits = format!("[limits]\nat_once = {at_once}\n");
        until("the host with the bad cable stores a change", || lab.apply_at(1, &limits).ok())?;
        eprintln!("a write took {:.2?}", began.elapsed());
    }
    control(&mut lab, 3)?;
    found_but(&lab, 3)?;
    drop(wire);
    lab.settled()?;
    found_but(&lab, 3)
}

#[test]
#[ignore = "needs root"]
fn simulated_cable_delays_packets_in_both_directions() -> Result<()> {
    require(&[])?;
    let folder = tempfile::tempdir()?;
    let bed = tests::Bed::build(2, folder.path())?;
    let delay = Duration::from_millis(50);
    let manners = Manners { delay, jitter: Duration::ZERO, twice_percent: 100 };
    let wire = Wire::stretch(&bed, 1, manners)?;
    let open = |host: usize| {
        let address = bed.address(host);
        let socket = bed.inside(&bed.host(host), || UdpSocket::bind((address, 4327)))??;
        socket.set_read_timeout(Some(Duration::from_secs(10)))?;
        anyhow::Ok(socket)
    };
    let sockets = [open(0)?, open(1)?];
    for (from, to) in [(0, 1), (1, 0)] {
        let mut bytes = [0; 16];
        let began = Instant::now();
        sockets[from].send_to(b"hello", sockets[to].local_addr()?)?;
        for _ in 0..2 {
            let (length, sender) = sockets[to].recv_from(&mut bytes).context("it is lost")?;
            ensure!(&bytes[..length] == b"hello" && sender == sockets[from].local_addr()?);
            ensure!(began.elapsed() >= delay, "after {:?}", began.elapsed());
        }
    }
    drop(wire);
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn leftover_test_network_is_removed_by_the_next_one() -> Result<()> {
    require(&[])?;
    // This process id cannot exist, because it is above the kernel's limit.
    let left = "hearten-lab-99999999-0-h1";
    tests::lab::bed::run("ip", &["netns", "add", left])?;
    let folder = tempfile::tempdir()?;
    let bed = tests::Bed::build(1, folder.path())?;
    ensure!(!std::path::Path::new("/run/netns").join(left).exists(), "it is still there");
    let name = bed.host(0);
    ensure!(std::path::Path::new("/run/netns").join(&name).exists());
    drop(bed);
    ensure!(!std::path::Path::new("/run/netns").join(&name).exists(), "it does not clean up");
    Ok(())
}
