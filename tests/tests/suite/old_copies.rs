//! Data directories that are restored from an old copy, such as a backup or a VM snapshot.

use anyhow::{Context, Result};
use node_api::Query;
use std::{
    io::{Read, Write},
    net::Shutdown,
    os::unix::net::UnixStream,
    path::Path,
    process::Command,
    time::Instant,
};
use tests::{Host, Mesh, until};

const DOCUMENTS: &str = r#"
[mesh]
voter_gone_after = "10s"

[[check]]
name    = "web"
every   = "500ms"
timeout = "5s"
command = ["/bin/sh", "-c", "test $HEARTEN_HOST != h2 || test ! -e FOLDER/broken"]

[[runbook]]
name = "mend"
on   = { check = "web" }

[[runbook.step]]
name    = "mend"
run     = "echo $HEARTEN_INCIDENT/$HEARTEN_ATTEMPT >> FOLDER/executions; sleep 25"
timeout = "30s"
"#;

fn copy(from: &Path, to: &Path) {
    drop(std::fs::remove_dir_all(to));
    let copied = Command::new("cp").arg("-a").args([from, to]).status();
    let is_copied = copied.is_ok_and(|status| status.success());
    assert!(is_copied, "{} is not copied", from.display());
}

fn log_has(host: &Host, what: &str) -> Option<()> {
    std::fs::read_to_string(host.log()).ok()?.contains(what).then_some(())
}

#[test]
#[ignore = "slow"]
fn worker_with_an_old_copy_returns_and_runs_no_step_twice() {
    let mut mesh = Mesh::sized(3).unwrap();
    let folder = mesh.folder();
    mesh.apply(&DOCUMENTS.replace("FOLDER", &folder.to_string_lossy())).unwrap();
    let (data, backup) = (mesh[1].data.clone(), folder.join("backup"));
    mesh.hosts[1].stop().unwrap();
    copy(&data, &backup);
    mesh.hosts[1].start().unwrap();
    mesh.settled().unwrap();

    std::fs::write(folder.join("broken"), "").unwrap();
    let executions = || std::fs::read_to_string(folder.join("executions")).unwrap_or_default();
    until("the step runs", || (!executions().is_empty()).then_some(())).unwrap();
    mesh.hosts[1].kill().unwrap();
    copy(&backup, &data);
    mesh.hosts[1].start().unwrap();

    let waits = mesh.incident(0, "a person has to decide", |i| {
        i["runbook"] == "mend" && i["state"] == "waiting"
    });
    let waits = waits.unwrap();
    assert_eq!(waits["attempts"].as_array().map(Vec::len), Some(1), "{waits:#}");
    assert_eq!(waits["attempts"][0]["outcome"], "unknown", "{waits:#}");
    log_has(&mesh[1], "is an old copy").expect("the agent says what it found");
    mesh.settled().unwrap();
    assert_eq!(executions().lines().count(), 1, "{}", executions());
}

#[test]
#[ignore = "slow"]
fn old_copy_of_the_first_host_joins_the_mesh_that_went_on() -> Result<()> {
    restore_first_host(|host, backup| {
        host.stop()?;
        copy(&host.data, backup);
        host.start()
    })
}

#[test]
#[ignore = "slow"]
fn copy_of_the_running_first_host_joins_the_mesh_that_went_on() -> Result<()> {
    restore_first_host(snapshot)
}

#[test]
#[ignore = "slow"]
fn copy_of_a_running_voter_returns_with_a_new_store() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    let (voter, backup) = (mesh.follower()?, mesh.folder().join("backup"));
    snapshot(&mut mesh.hosts[voter], &backup)?;
    for at_once in [2, 3] {
        mesh.apply_at(voter, &format!("[limits]\nat_once = {at_once}\n"))?;
    }
    mesh.hosts[voter].kill()?;
    copy(&backup, &mesh[voter].data);
    mesh.hosts[voter].start()?;
    until("the copy notices", || log_has(&mesh[voter], "is an old copy"))?;
    until("it has caught up", || (mesh[voter].revision().ok()? == 2).then_some(()))
}

#[test]
#[ignore = "slow"]
fn crash_of_a_host_whose_copy_is_seven_starts_old_opens_an_incident() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    let backup = mesh.folder().join("backup");
    let starts = |mesh: &mut Mesh| {
        mesh.hosts[1].start()?;
        mesh.settled()
    };
    mesh.hosts[1].stop()?;
    copy(&mesh[1].data, &backup);
    for _ in 0..7 {
        starts(&mut mesh)?;
        mesh.hosts[1].stop()?;
    }
    copy(&backup, &mesh[1].data);
    starts(&mut mesh)?;
    log_has(&mesh[1], "is an old copy").context("the agent says what it found")?;
    mesh.hosts[1].kill()?;
    mesh.incident(0, "the crash is noticed", |one| one["trigger"]["kind"] == "silent").map(drop)
}

#[test]
#[ignore = "slow"]
fn two_of_three_voters_with_old_copies_do_not_mix_two_histories() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    let backup = |host: &Host| host.data.with_extension("backup");
    for host in &mut mesh.hosts[1..] {
        snapshot(host, &backup(host))?;
    }
    let check = |name| format!("[[check]]\nname = '{name}'\ncommand = 'true'\n");
    until("the first change is stored", || mesh.apply(&check("first")).ok())?;
    mesh.hosts.iter_mut().try_for_each(Host::kill)?;
    for host in &mut mesh.hosts[1..] {
        copy(&backup(host), &host.data);
        host.start()?;
    }
    until("the copies store another change", || mesh.apply_at(1, &check("second")).ok())?;
    mesh.hosts[0].start()?;
    until("all have the same documents", || {
        let documents = |host: &Host| host.ok(&["check", "list"]).ok();
        let all: Vec<String> = mesh.hosts.iter().map(documents).collect::<Option<_>>()?;
        all.iter().all(|one| one.contains("second") && !one.contains("first")).then_some(())
    })?;
    assert!(mesh.hosts.iter().all(|host| host.logged("panicked") == 0));
    Ok(())
}

#[test]
#[ignore = "slow"]
fn slow_client_does_not_keep_an_old_copy_from_returning() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let backup = mesh.folder().join("backup");
    snapshot(&mut mesh.hosts[0], &backup)?;
    mesh.add("")?;
    mesh.add("")?;
    mesh.settled()?;
    mesh.hosts[0].kill()?;
    mesh.leader()?;
    copy(&backup, &mesh[0].data);
    // The copy does not notice anything until the others call it.
    mesh.hosts[1..].iter().try_for_each(|host| host.signal("STOP"))?;
    mesh.hosts[0].start()?;

    // The error message repeats the name, so it does not fit into the buffer of the socket.
    let mut client = UnixStream::connect(mesh[0].data.join("control.sock"))?;
    client.write_all(&serde_json::to_vec(&Query::Peer { name: "x".repeat(1 << 20) })?)?;
    client.shutdown(Shutdown::Write)?;
    client.read_exact(&mut vec![0; 1 << 16])?;

    mesh.hosts[1..].iter().try_for_each(|host| host.signal("CONT"))?;
    until("the copy notices", || log_has(&mesh[0], "is an old copy"))?;
    until("it knows the others", || mesh[0].peer("h3")).map(drop)
}

/// Copies the data directory at one moment, like the snapshot of a disk.
fn snapshot(host: &mut Host, backup: &Path) -> Result<()> {
    host.signal("STOP")?;
    let threads = format!("/proc/{}/task", host.pid()?);
    until("all threads have stopped", || {
        std::fs::read_dir(&threads).ok()?.try_for_each(|thread| {
            let status = std::fs::read_to_string(thread.ok()?.path().join("status")).ok()?;
            status.contains("(stopped)").then_some(())
        })
    })?;
    copy(&host.data, backup);
    host.signal("CONT")
}

fn restore_first_host(back_up: fn(&mut Host, &Path) -> Result<()>) -> Result<()> {
    let mut mesh = Mesh::empty()?;
    mesh.add("")?;
    let (data, backup) = (mesh[0].data.clone(), mesh.folder().join("backup"));
    back_up(&mut mesh.hosts[0], &backup)?;
    mesh.add("")?;
    mesh.add("")?;
    mesh.settled()?;
    mesh.apply("[mesh]\nvoter_gone_after = \"10s\"\n")?;

    mesh.hosts[0].kill()?;
    mesh.leader()?;
    // The copy knows no other host. It can only learn from those that call it.
    copy(&backup, &data);
    let began = Instant::now();
    mesh.hosts[0].start()?;
    until("the copy notices", || log_has(&mesh[0], "is an old copy"))?;
    eprintln!("the old copy stopped leading {:.2?} after its start", began.elapsed());
    mesh.settled()?;
    assert!(data.join("raft.quarantine-1").exists());
    until("it has the documents", || (mesh[0].revision().ok()? == 1).then_some(()))?;
    mesh.apply("[limits]\nat_once = 2\n")?;
    until("all have the same documents", || {
        mesh.hosts.iter().all(|host| host.revision().ok() == Some(2)).then_some(())
    })
}
