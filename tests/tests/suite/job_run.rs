//! `hearten job run`: the job behaves as without it, and its result arrives.

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::{
    fs::{self, File},
    io::{self, Read, Write},
    os::{
        fd::AsRawFd,
        unix::{
            fs::PermissionsExt,
            process::{CommandExt, ExitStatusExt},
        },
    },
    process::{Child, Command, Stdio},
};
use tests::{Mesh, hearten, local_user::require_root, parts::isolated, until};

fn mesh_with_job(hosts: usize) -> Result<Mesh> {
    let mesh = Mesh::sized(hosts)?;
    mesh.apply("[[check]]\nname = 'dump'\njob = 'dump'\nhost = 'h1'\nuser = 'nobody'\n")?;
    Ok(mesh)
}

fn wrapped(mesh: &Mesh, script: &str) -> Command {
    let mut command = mesh[0].command(&["job", "run", "dump", "--", "sh", "-c", script]);
    command.current_dir(mesh.folder()).stdin(Stdio::piped()).stdout(Stdio::piped());
    command
}

/// Returns when the script has written one byte.
fn started(mesh: &Mesh, script: &str) -> Result<Child> {
    let mut child = wrapped(mesh, script).spawn()?;
    child.stdout.as_mut().context("a pipe")?.read_exact(&mut [0])?;
    Ok(child)
}

fn recorded(mesh: &Mesh, successes: u64, failures: u64) -> Result<Value> {
    until(&format!("{successes} successes and {failures} failures are recorded"), || {
        let job = mesh[0].json(&["job", "show", "dump"]).ok()?;
        (job["checkins"] == successes && job["failures"] == failures).then_some(job)
    })
}

#[test]
fn lost_output_fails_the_job_but_unused_output_does_not() -> Result<()> {
    let mesh = mesh_with_job(1)?;
    let full = || File::options().write(true).open("/dev/full");
    ensure!(wrapped(&mesh, "echo a || exit 7").stdout(full()?).status()?.code() == Some(7));
    ensure!(wrapped(&mesh, "true").stdout(full()?).status()?.success());
    for (script, signal) in [("exec yes", Some(13)), ("echo; cat", None)] {
        let mut child = started(&mesh, script)?;
        drop(child.stdout.take());
        ensure!(child.wait()?.signal() == signal, "{script}");
    }
    recorded(&mesh, 2, 2).map(drop)
}

#[test]
fn redirected_output_keeps_its_order_and_is_reported() -> Result<()> {
    let mesh = mesh_with_job(1)?;
    let (reader, writer) = io::pipe()?;
    let script = "for _ in $(seq 300); do printf a; printf b >&2; done";
    wrapped(&mesh, script).stdout(writer.try_clone()?).stderr(writer).status()?;
    ensure!(io::read_to_string(reader)? == "ab".repeat(300));
    let log = mesh.folder().join("dump.log");
    fs::write(&log, "old\n")?;
    wrapped(&mesh, "echo new").stdout(File::options().append(true).open(&log)?).output()?;
    ensure!(fs::read_to_string(&log)? == "old\nnew\n" && recorded(&mesh, 2, 0)?["body"] == "new");
    wrapped(&mesh, "echo hidden").stdout(Stdio::null()).output()?;
    ensure!(recorded(&mesh, 3, 0)?["body"] == "hidden");
    Ok(())
}

#[test]
fn signals_reach_the_job_and_its_end_reaches_the_caller() -> Result<()> {
    let mesh = mesh_with_job(1)?;
    let handles = "trap 'exit 143' TERM; echo; while :; do sleep 0.1; done";
    for (script, signal, expected) in [
        (handles, Signal::TERM, (Some(143), None)),
        ("echo; read line", Signal::USR1, (None, Some(Signal::USR1.as_raw()))),
        ("echo; read line", Signal::KILL, (None, Some(9))),
    ] {
        let mut child = started(&mesh, script)?;
        let mut input = child.stdin.take().context("a pipe")?;
        kill_process(Pid::from_child(&child), signal)?;
        let status = child.wait()?;
        ensure!((status.code(), status.signal()) == expected, "{script}: {status}");
        until("the job is gone", || input.write_all(b"x").err())?;
    }
    recorded(&mesh, 0, 2)?;
    let mut nohup = isolated("nohup");
    nohup.arg(hearten()).arg("--data-dir").arg(&mesh[0].data);
    ensure!(
        nohup
            .args(["job", "run", "dump", "--", "sh", "-c", "kill -HUP $$"])
            .output()?
            .status
            .success()
    );
    Ok(())
}

#[test]
fn background_program_outlives_the_wrapper_with_its_input_and_output() -> Result<()> {
    let mesh = mesh_with_job(1)?;
    let mut child = wrapped(&mesh, "exec 3<&0; cat <&3 &").spawn()?;
    ensure!(until("the wrapper exits", || child.try_wait().ok()?)?.success());
    child.stdin.take().context("a pipe")?.write_all(b"later")?;
    ensure!(child.wait_with_output()?.stdout == b"later");
    Ok(())
}

#[test]
fn all_results_of_a_burst_are_recorded() -> Result<()> {
    let mesh = mesh_with_job(1)?;
    let children: io::Result<Vec<_>> = (0..40).map(|_| wrapped(&mesh, "true").spawn()).collect();
    for mut child in children? {
        ensure!(child.wait()?.success());
    }
    recorded(&mesh, 40, 0).map(drop)
}

#[test]
#[ignore = "slow"]
fn results_arrive_once_and_in_order_after_the_agent_was_down_or_frozen() -> Result<()> {
    let mut mesh = mesh_with_job(1)?;
    mesh.hosts[0].stop()?;
    wrapped(&mesh, "true").output()?;
    wrapped(&mesh, "echo no tape; exit 3").output()?;
    mesh.hosts[0].start()?;
    let job = recorded(&mesh, 1, 1)?;
    ensure!(job["state"] == "failed" && job["failed_with"] == "no tape", "{job:#}");
    mesh[0].signal("STOP")?;
    wrapped(&mesh, "false").output()?;
    mesh[0].signal("CONT")?;
    wrapped(&mesh, "true").output()?;
    ensure!(recorded(&mesh, 2, 2)?["state"] == "well");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn result_arrives_when_the_quorum_is_back() -> Result<()> {
    let mut mesh = mesh_with_job(3)?;
    mesh.hosts[1].kill()?;
    mesh.hosts[2].kill()?;
    ensure!(wrapped(&mesh, "true").output()?.status.success());
    mesh.hosts[1].start()?;
    recorded(&mesh, 1, 0).map(drop)
}

#[test]
#[ignore = "needs root"]
fn kept_result_counts_only_from_the_user_that_the_check_names() -> Result<()> {
    require_root()?;
    let mut mesh = mesh_with_job(1)?;
    mesh.hosts[0].stop()?;
    fs::set_permissions(mesh.folder(), PermissionsExt::from_mode(0o755))?;
    let program = File::open(hearten())?;
    for (user, job) in [(1, "true"), (65_534, "false")] {
        let mut command = isolated(format!("/proc/self/fd/{}", program.as_raw_fd()));
        command.arg("--data-dir").arg(&mesh[0].data).args(["job", "run", "dump", "--", job]);
        let output = command.uid(user).gid(user).current_dir("/").output()?;
        ensure!(String::from_utf8_lossy(&output.stderr).contains("is kept"), "{output:?}");
    }
    mesh.hosts[0].start()?;
    until("one is refused", || (mesh[0].logged("may not report it") > 0).then_some(()))?;
    recorded(&mesh, 0, 1).map(drop)
}
