//! Agents with a wrong system clock. libfaketime changes the clock of a single process.

use anyhow::{Context, Result};
use protocol::types::time::Timestamp;
use std::{fs, path::Path, time::SystemTime};
use tests::{Host, Mesh, parts::program, until};

/// How many seconds the time of the log is ahead of the real time, as this host knows it.
fn log_is_ahead(host: &Host) -> Result<u64> {
    let mesh = host.control(br#""mesh""#)?.ok().context("the agent describes its mesh")?;
    let now: Timestamp = serde_json::from_value(mesh["now"].clone())?;
    Ok((now.millis() / 1_000).saturating_sub(SystemTime::UNIX_EPOCH.elapsed()?.as_secs()))
}

/// The variables with which a process reads the offset of its clock from this file.
fn fake_clock(file: &Path) -> Result<[(&str, &str); 4]> {
    Ok([
        // The program `faketime` fails if a killed process with the same ID has left its semaphore.
        ("LD_PRELOAD", "/usr/$LIB/faketime/libfaketimeMT.so.1"),
        ("FAKETIME_TIMESTAMP_FILE", file.to_str().context("the path is text")?),
        ("FAKETIME_CACHE_DURATION", "1"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ])
}

#[test]
#[ignore = "needs faketime"]
fn host_with_a_wrong_clock_does_not_lead_until_the_clock_is_set() -> Result<()> {
    program("faketime", "faketime")?;
    let mut mesh = Mesh::sized(3)?;
    // A change of voters takes two log entries, and needs the founder until both are committed.
    mesh[0].ok(&["freeze", "--reason", "test"])?;
    mesh[0].ok(&["unfreeze"])?;
    let (wrong, clock) = (mesh.leader()?, mesh.folder().join("clock"));
    let others = [(wrong + 1) % 3, (wrong + 2) % 3];
    let variables = fake_clock(&clock)?;
    let reported = |mesh: &Mesh, text: &str| {
        until(text, || mesh[others[0]].problems().filter(|all| all.contains(text)))
    };

    // The others are paused, so that the leader returns before they elect another one.
    fs::write(&clock, "+10y")?;
    others.iter().try_for_each(|other| mesh[*other].signal("STOP"))?;
    mesh.hosts[wrong].kill()?;
    mesh.hosts[wrong].start_with(&["run"], &variables)?;
    others.iter().try_for_each(|other| mesh[*other].signal("CONT"))?;
    reported(&mesh, "10 s ahead of the voters")?;
    until("a change is stored", || mesh.apply_at(wrong, "[limits]\nat_once = 2\n").ok())?;
    assert_ne!(mesh.leader()?, wrong);
    for host in &mesh.hosts {
        assert!(log_is_ahead(host)? < 10, "on {}", host.name);
    }

    fs::write(&clock, "-1h")?;
    reported(&mesh, "10 s behind the voters")?;
    mesh[others[0]].diagnoses("timedatectl set-ntp true")?;

    // One voter misses a change, and the other one dies. Then only the host with the clock can win.
    let leader = mesh.leader()?;
    let behind = 3 - leader - wrong;
    mesh.hosts[behind].kill()?;
    mesh.apply_at(wrong, "[limits]\nat_once = 3\n")?;
    mesh.hosts[leader].kill()?;
    mesh.hosts[behind].start()?;
    mesh[wrong].refused(&["unfreeze", "--key", &mesh.key()], 6, &["leader"])?;
    fs::write(&clock, "+0")?;
    until("it leads", || mesh.leader().ok().filter(|leader| *leader == wrong))?;
    until("the problem is over", || mesh[behind].problems().filter(|all| all == "[]")).map(drop)
}

#[test]
#[ignore = "needs faketime"]
fn log_of_the_only_voter_follows_its_clock_back() -> Result<()> {
    program("faketime", "faketime")?;
    let mut mesh = Mesh::sized(2)?;
    let clock = mesh.folder().join("clock");
    let variables = fake_clock(&clock)?;
    // First the host boots again with the right time. Then its clock is set while the agent runs.
    for (ahead, restarts) in [("+10y", true), ("+2h", false)] {
        fs::write(&clock, ahead)?;
        mesh.hosts[0].stop()?;
        mesh.hosts[0].start_with(&["run"], &variables)?;
        until("the log is ahead", || log_is_ahead(&mesh[1]).ok().filter(|ahead| *ahead > 7_000))?;
        if restarts {
            mesh.hosts[0].stop()?;
            mesh.hosts[0].start()?;
        }
        fs::write(&clock, "+0")?;
        for host in &mesh.hosts {
            let is_right = || log_is_ahead(host).ok().filter(|ahead| *ahead < 10);
            tests::until_within(std::time::Duration::from_secs(120), "the log is right", is_right)?;
        }
        mesh[0].ok(&["unfreeze"])?;
    }
    mesh[0].ok(&["audit", "verify"]).map(drop)
}
