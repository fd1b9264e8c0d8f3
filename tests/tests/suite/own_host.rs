//! Pauses, the umask of steps, exhausted descriptors and clones, with real agents.

use anyhow::{Context, Result, ensure};
use std::{fs, os::unix::fs::PermissionsExt, process::Command};
use tests::{Host, Mesh, until};

/// A check that needs a file, and a step that creates it. `keys` are more keys for the step.
fn needs_file(mesh: &Mesh, name: &str, keys: &str) -> String {
    let file = mesh.folder().join(name);
    format!(
        "[[check]]\nname = '{name}'\nevery = '200ms'\nfile = {file:?}\n\
         [[runbook]]\nname = '{name}'\non = {{ check = '{name}' }}\n\
         [[runbook.step]]\nname = 'create'\nrun = ['touch', {file:?}]\n{keys}\n"
    )
}

#[test]
fn files_of_steps_are_readable_unless_the_step_sets_a_umask() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    mesh.apply(&(needs_file(&mesh, "page", "") + &needs_file(&mesh, "key", "umask = '077'")))?;
    for (name, mode) in [("page", 0o644), ("key", 0o600)] {
        let file = until("the step has run", || fs::metadata(mesh.folder().join(name)).ok())?;
        assert_eq!(file.permissions().mode() & 0o777, mode, "{name}");
    }
    Ok(())
}

#[test]
fn deploy_leaves_the_pause_of_an_admin_alone() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let deploy = |host: &Host| -> Result<String> {
        let script = r#""$0" pause --quiet --for 90m --reason deploy && "$0" unpause && true"#;
        let mut shell = Command::new("sh");
        shell.args(["-c", script]).arg(&host.program).env("HEARTEN_DATA_DIR", &host.data);
        let output = shell.output()?;
        ensure!(output.status.success(), "{output:?}");
        Ok(String::from_utf8(output.stderr)?)
    };
    mesh[0].ok(&["pause", "--for", "1h", "--reason", "new kernel"])?;
    let said = deploy(&mesh[0])?;
    ensure!(said.contains("another pause goes on") && said.contains("(new kernel)"), "{said}");
    mesh.hosts[0].kill()?;
    deploy(&mesh[0])?;
    mesh.hosts[0].start()?;
    let status = until("the agent answers", || mesh[0].status())?;
    assert_eq!(status["pauses"][0]["reason"], "new kernel");
    mesh[0].ok(&["unpause"])?;
    assert_eq!(mesh[0].status().context("a status")?["pauses"], serde_json::json!([]));
    Ok(())
}

#[test]
#[ignore = "slow"]
fn pause_needs_no_agent_and_outlasts_a_restart() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    mesh[0].refused(&["pause", "--for", "3h"], 2, &["at most 2h", "hearten maintenance start"])?;
    mesh.hosts[0].stop()?;
    mesh[0].ok(&["pause", "--for", "1h", "--reason", "new kernel"])?;
    mesh.hosts[0].start()?;
    until("documents are applied", || mesh.apply(&needs_file(&mesh, "page", "")).ok())?;
    mesh.incident(0, "it is held", |incident| incident["state"] == "waiting")?;
    mesh.hosts[0].kill()?;
    mesh.hosts[0].start()?;
    let status = mesh[0].status().context("a status")?;
    assert_eq!(status["pauses"][0]["reason"], "new kernel");
    ensure!(!mesh.folder().join("page").exists(), "a step ran during the pause");
    mesh[0].ok(&["unpause"])?;
    mesh.incident(0, "it is repaired", |incident| incident["state"] == "resolved")?;
    let audit = until("the audit log has it", || {
        mesh[0].ok(&["audit"]).ok().filter(|it| it.contains("unpause"))
    })?;
    assert_eq!(audit.matches("new kernel").count(), 1, "{audit}");
    mesh[0].ok(&["audit", "verify"]).map(drop)
}

#[test]
#[ignore = "slow"]
fn leader_without_descriptors_reports_unknown_and_gives_up_the_lead() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    let service = std::net::TcpListener::bind("127.0.0.1:0")?;
    mesh.apply(&format!(
        "[[check]]\nname = 'web'\nevery = '1s'\ntcp = '{}'\n",
        service.local_addr()?
    ))?;
    std::thread::spawn(move || service.incoming().for_each(drop));
    let starved = mesh.leader()?;
    let (other, name) = (&mesh[(starved + 1) % 3], &mesh[starved].name);
    let limit = |files: &str| -> Result<()> {
        let arguments = [format!("--pid={}", mesh[starved].pid()?), format!("--nofile={files}:")];
        ensure!(Command::new("prlimit").args(arguments).status()?.success(), "prlimit failed");
        Ok(())
    };
    limit("3")?;
    until("another host leads", || {
        other.status().filter(|status| status["quorum"] == true && status["leader"] != **name)
    })?;
    until("it is reported", || other.problems().filter(|all| all.contains("file descriptors")))?;
    until("its check is unknown", || other.peer(name).filter(|host| host["health"] == "unknown"))?;
    limit("1024")?;
    until("it is over", || other.problems().filter(|all| all == "[]"))?;
    assert_eq!(mesh.incidents(starved)?, Vec::<serde_json::Value>::new());
    Ok(())
}

#[test]
fn clone_ends_and_the_original_keeps_its_place() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    let mut clone = Host::new(&mesh.folder(), "clone")?;
    mesh.hosts[1].stop()?;
    ensure!(Command::new("cp").arg("-aT").args([&mesh[1].data, &clone.data]).status()?.success());
    mesh.hosts[1].start()?;
    let settings = clone.data.join("hearten.toml");
    let moved = fs::read_to_string(&settings)?
        .replace(&mesh[1].address.to_string(), &clone.address.to_string());
    fs::write(settings, moved)?;
    clone.spawn(&["run"], &[])?;
    assert_eq!(clone.ended()?, 1);
    assert_eq!(clone.logged("another agent with the key of this host runs at"), 1);
    until("it is reported", || mesh[0].problems().filter(|all| all.contains("a clone at")))?;
    assert!(mesh.hosts[1].is_running());
    Ok(())
}
