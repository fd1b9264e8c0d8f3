//! `hearten upgrade`, and two releases in one mesh.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{
    fs,
    path::PathBuf,
    process::Stdio,
    time::{Duration, Instant},
};
use tests::{Host, Mesh, releases, until, until_within};

fn state(host: &Host) -> Option<Value> {
    host.control(br#"{"upgrade": {"request": "state"}}"#).ok()?.ok()
}

fn version(host: &Host) -> Result<Value> {
    until("its start is in the log", || state(host).filter(|state| state["problem"].is_null()))?;
    Ok(host.peer(&host.name).context("the host knows itself")?["version"].take())
}

#[test]
#[ignore = "slow"]
fn two_releases_take_writes_together_until_all_hosts_are_upgraded() -> Result<()> {
    let mut mesh = Mesh::empty()?;
    let new_path = releases::stripped(mesh.folder().join("hearten"))?;
    let old_path = releases::older(&new_path)?;
    let (old, new) = (releases::describe(&old_path)?, releases::describe(&new_path)?);
    for name in ["h1", "h2", "h3", "h4"] {
        let mut host = Host::new(&mesh.folder(), name)?;
        host.program.clone_from(&old_path);
        mesh.add_host(host, "")?;
    }
    mesh.settled()?;
    let key = mesh.key();
    let upgrade = ["upgrade", &new_path.to_string_lossy(), "--watch", "1ms", "--key", &key];

    // The fourth host stays behind. Writes go through the two other voters in turn.
    mesh.hosts[3].kill()?;
    until("h4 is down", || mesh[0].peer("h4").filter(|row| row["state"] == "agent-down"))?;
    let mut rollout = mesh[0].command(&upgrade).stderr(Stdio::piped()).spawn()?;
    let (mut writes, mut longest) = (0, Duration::ZERO);
    while rollout.try_wait()?.is_none() {
        writes += 1;
        let limits = format!("[limits]\nat_once = {writes}\n");
        let began = Instant::now();
        until("a write succeeds", || (1..3).find_map(|host| mesh.apply_at(host, &limits).ok()))?;
        longest = longest.max(began.elapsed());
        std::thread::sleep(Duration::from_millis(200));
    }
    eprintln!("the slowest of {writes} writes during the upgrade took {longest:.2?}");
    let text = String::from_utf8(rollout.wait_with_output()?.stderr)?;
    ensure!(text.contains("except those that are down (h4)"), "{text}");
    mesh.hosts[3].start()?;
    mesh.settled()?;
    until("the old host has all writes", || mesh[3].revision().ok().filter(|has| *has == writes))?;
    mesh.apply_at(3, "[limits]\nat_once = 1000\n")?;
    assert_eq!([version(&mesh[0])?, version(&mesh[3])?], [&*new.version, &*old.version]);
    mesh[3].diagnoses("the hosts differ")?;

    // A host on trial does not raise the format. After a crash, it runs the old binary.
    let slowly = ["upgrade", upgrade[1], "--watch", "1h", "--key", &key];
    let mut rollout = mesh[0].command(&slowly).stderr(Stdio::piped()).spawn()?;
    // The download comes first, and the command allows it ten minutes.
    let is_on_trial = until_within(Duration::from_secs(660), "h4 is on trial", || {
        let is_on_trial = state(&mesh[3]).is_some_and(|now| now["is_on_trial"] == true);
        (is_on_trial || !matches!(rollout.try_wait(), Ok(None))).then_some(is_on_trial)
    });
    rollout.kill()?;
    let printed = String::from_utf8(rollout.wait_with_output()?.stderr)?;
    ensure!(is_on_trial.context(printed.clone())?, "{printed}");
    assert_eq!(version(&mesh[3])?, new.version);
    assert_eq!(mesh[3].json(&["status"])?["format"], old.newest_format.0);
    mesh.hosts[3].kill()?;
    until("the new agent is gone", || {
        let lock = fs::File::open(mesh[3].data.join("lock")).ok()?;
        lock.try_lock().ok()?;
        // Closing is not enough, because a child of a parallel test can have a copy.
        lock.unlock().ok()
    })?;
    mesh.hosts[3].start()?;
    assert_eq!(version(&mesh[3])?, old.version);

    until("the last host is upgraded", || mesh[0].ok(&upgrade).ok())?;
    assert_eq!(mesh[3].json(&["status"])?["format"], new.newest_format.0);
    assert_eq!(mesh[0].logged("this host starts"), 3, "upgraded hosts are left alone");
    mesh.hosts[3].stop()?;
    mesh.hosts[3].start()?;
    assert_eq!(version(&mesh[3])?, new.version, "the installed binary starts the new one");

    if old.newest_format < new.newest_format {
        let back = ["upgrade", &old_path.to_string_lossy(), "--key", &key];
        mesh[0].refused(&back, 5, &["does not support format"])?;
        // A new package replaces the upgrade. The old one then refuses the data directory.
        mesh.hosts[3].stop()?;
        mesh.hosts[3].program.clone_from(&new_path);
        mesh.hosts[3].start()?;
        assert_eq!(state(&mesh[3]).context("it answers")?["binary"], Value::Null);
        mesh.hosts[3].stop()?;
        mesh.hosts[3].program = old_path;
        mesh[3].refused(&["run"], 1, &["use the version that wrote it"])?;
        ensure!(text.contains("also update the package"), "{text}");
        installed_command_runs_the_new_binary(&mesh[2])?;
        only_the_new_release_restores(&mut mesh.hosts[2], new_path)?;
    }
    Ok(())
}

/// Only the binary of the upgrade can read what the agent stores now.
fn installed_command_runs_the_new_binary(host: &Host) -> Result<()> {
    let mut command =
        host.command(&["apply", "--dry-run", "/dev/stdin"]).stdin(Stdio::piped()).spawn()?;
    let program = format!("/proc/{}/exe", command.id());
    let has_handed_over = until("the new binary runs", || {
        fs::read_link(&program).ok().filter(|path| path.to_string_lossy().contains("/releases/"))
    });
    std::io::Write::write_all(
        &mut command.stdin.take().context("it has an input")?,
        b"[limits]\nat_once = 7\n",
    )?;
    ensure!(command.wait()?.success());
    has_handed_over.map(drop)
}

/// The installed program of this host is older than the format of its mesh.
fn only_the_new_release_restores(host: &mut Host, new: PathBuf) -> Result<()> {
    let [file, secret] =
        ["backup", "passphrase"].map(|name| new.with_file_name(name).display().to_string());
    fs::write(&secret, "a long passphrase")?;
    let with_backup = |command: &'static str| [command, &file, "--passphrase-file", &secret];
    host.ok(&with_backup("backup"))?;
    let old = std::mem::replace(&mut host.program, new);
    host.stop()?;
    fs::remove_dir_all(&host.data)?;
    host.ok(&with_backup("restore"))?;
    host.program = old;
    host.refused(&with_backup("restore"), 1, &["install the version that the mesh ran"])?;
    host.refused(&["run"], 1, &["use the version that wrote it"]).map(drop)
}

/// Its check fails while the process in `HOST.pid` lives.
fn mesh_with_a_check() -> Result<Mesh> {
    let mesh = Mesh::sized(2)?;
    let folder = mesh.folder().display().to_string();
    mesh.apply(&format!(
        "[[check]]
name = 'web'
every = '500ms'
timeout = '5s'
flapping = false
\
         command = 'test ! -e /proc/$(cat {folder}/$HEARTEN_HOST.pid || echo none) || exit 2'
"
    ))?;
    Ok(mesh)
}

/// Runs `fault` before each start of the new binary on these hosts. `$2` is the data directory.
fn upgrade(
    mesh: &Mesh,
    (hosts, fault): (&str, &str),
    options: &[&str],
) -> Result<(Option<i32>, String)> {
    let (path, key) = (mesh.folder().join("new").display().to_string(), mesh.key());
    mesh.settled()?;
    for host in &mesh.hosts {
        until("the check passes", || state(host).filter(|now| now["passing_checks"][0] == "web"))?;
    }
    releases::faulty(path.as_ref(), hosts, fault)?;
    let output =
        mesh[0].command(&[&["upgrade", &path, "--key", &key], options].concat()).output()?;
    Ok((output.status.code(), String::from_utf8(output.stderr)?))
}

fn has_rolled_back(mesh: &Mesh, (code, text): (Option<i32>, String), reason: &str) -> Result<()> {
    ensure!(
        code == Some(1)
            && text.contains(&format!("{reason}; all hosts run their previous version")),
        "{text}"
    );
    for host in &mesh.hosts {
        assert_eq!(state(host).context("it answers")?["binary"], Value::Null, "{text}");
        assert!(fs::read_link(host.data.join("releases/current")).is_err());
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn all_hosts_roll_back_if_one_crashes_hangs_or_fails_a_check() -> Result<()> {
    let mesh = mesh_with_a_check()?;
    mesh[0].refused(
        &["upgrade", "/bin/true", "--key", &mesh.key()],
        1,
        &["not a working binary"],
    )?;
    for (host, fault, options, reason) in [
        ("h1", "exit 3", &["--watch=1ms"][..], "the new agent ended with exit status: 3"),
        (
            "h2",
            "exec sleep 600",
            &["--timeout=2s"],
            "the new agent was not healthy: it does not answer",
        ),
        (
            "h2",
            "echo $$ >$2.pid",
            &OBSERVING,
            "the check web does not pass any more, but passes with the old version",
        ),
    ] {
        let starts = mesh[0].logged("this host starts");
        has_rolled_back(
            &mesh,
            upgrade(&mesh, (host, fault), options)?,
            &format!("failed on {host}: {reason}"),
        )?;
        let has_restarted = mesh[0].logged("this host starts") > starts;
        assert_eq!(has_restarted, host == "h1", "the leader goes last, and only if h2 is healthy");
    }
    Ok(())
}

/// Long enough for a check to fail on a busy machine.
const OBSERVING: [&str; 2] = ["--watch=12s", "--timeout=20s"];

#[test]
#[ignore = "slow"]
fn check_that_stays_broken_with_the_old_binary_stops_an_upgrade_only_on_a_second_host() -> Result<()>
{
    let mesh = mesh_with_a_check()?;
    let reason = "it is broken on 2 of 2 upgraded hosts, and on 0 of 0 others";
    has_rolled_back(&mesh, upgrade(&mesh, ("h?", "echo 1 >$2.pid"), &OBSERVING)?, reason)?;
    for host in ["h1", "h2"] {
        fs::remove_file(mesh.folder().join(format!("{host}.pid")))?;
    }
    let (code, text) = upgrade(&mesh, ("h2", "echo 1 >$2.pid"), &OBSERVING)?;
    ensure!(code == Some(0) && text.contains("h2: the version makes no difference"), "{text}");
    ensure!(mesh.hosts.iter().all(|host| host.data.join("releases/current").exists()));
    Ok(())
}
