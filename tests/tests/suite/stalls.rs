//! Agents that stall in a system call. strace delays the call, or suspends the agent in it.

use anyhow::{Result, ensure};
use serde_json::Value;
use std::{
    fs,
    process::{Child, Command},
};
use tests::{Host, Mesh, parts::program, until};

const DOCUMENTS: &str = r#"
[[check]]
name    = "flag"
every   = "500ms"
timeout = "5s"
command = ["/bin/sh", "-c", "test ! -e FOLDER/$HEARTEN_HOST.broken"]

[[runbook]]
name       = "mend"
on         = { check = "flag" }
on_unknown = "retry"

[[runbook.step]]
name    = "mend"
run     = "echo $HEARTEN_ATTEMPT >> FOLDER/executions; rm FOLDER/$HEARTEN_HOST.broken"
timeout = "5s"
settle  = "500ms"
"#;

/// Changes the system calls of an agent until it is dropped.
struct Tracer(Child);

impl Tracer {
    fn attach(host: &Host, options: &[&str]) -> Result<Self> {
        let (pid, log) = (host.pid()?.to_string(), host.data.with_extension("strace"));
        let mut strace = Command::new("strace");
        strace.args(["--follow-forks", "--attach", &pid]).args(options);
        let tracer = Self(strace.stderr(fs::File::create(&log)?).spawn()?);
        until("strace is attached", || {
            fs::read_to_string(&log).ok()?.contains(" attached").then_some(())
        })?;
        Ok(tracer)
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn mesh() -> Result<Mesh> {
    let mesh = Mesh::sized(4)?;
    mesh.apply(&DOCUMENTS.replace("FOLDER", &mesh.folder().to_string_lossy()))?;
    until("h4 runs the check", || mesh[0].peer("h4").filter(|row| row["health"] == "passing"))?;
    Ok(mesh)
}

fn is_resolved(incident: &Value) -> bool {
    incident["runbook"] == "mend" && incident["state"] == "resolved"
}

#[test]
#[ignore = "needs root and strace"]
fn worker_that_is_suspended_before_its_step_does_not_start_it_late() -> Result<()> {
    program("strace", "strace")?;
    let mesh = mesh()?;
    // The worker has verified the assignment when it replaces its journal of started attempts.
    let journal = format!("--trace-path={}", mesh[3].data.join("started").display());
    let tracer = Tracer::attach(&mesh[3], &[&journal, "--inject=/^rename:signal=STOP:when=1"])?;
    fs::write(mesh.folder().join("h4.broken"), "")?;
    mesh.incident(0, "the leader gives up the attempt", |incident| {
        incident["runbook"] == "mend" && incident["attempts"][0]["outcome"] == "unknown"
    })?;
    drop(tracer);
    mesh[3].signal("CONT")?;
    mesh.incident(0, "a later attempt helps", is_resolved)?;
    assert_eq!(fs::read_to_string(mesh.folder().join("executions"))?, "2\n");
    Ok(())
}

#[test]
#[ignore = "needs root and strace"]
fn no_host_counts_as_silent_if_each_sync_takes_two_seconds() -> Result<()> {
    program("strace", "strace")?;
    let mut mesh = mesh()?;
    let delay = ["--trace=fsync,fdatasync", "--inject=fsync,fdatasync:delay_enter=2s"];
    let slow_down = |host: usize| Tracer::attach(&mesh[host], &delay);

    // The founder leads. Another voter takes over, and the worker is only slower.
    let mut tracers = vec![slow_down(0)?, slow_down(3)?];
    fs::write(mesh.folder().join("h4.broken"), "")?;
    mesh.incident(1, "the repair works", is_resolved)?;
    assert_eq!(fs::read_to_string(mesh.folder().join("executions"))?.lines().count(), 1);

    tracers.extend([slow_down(1)?, slow_down(2)?]);
    // With only slow disks, a change can time out, and the mesh can lose its leader.
    for at_once in [2, 3] {
        drop(mesh.apply_at(1, &format!("[limits]\nat_once = {at_once}\n")));
    }
    drop(tracers);
    mesh.settled()?;

    mesh.hosts[3].kill()?;
    let is_silence = |incident: &Value| incident["trigger"]["kind"] == "silent";
    mesh.incident(1, "a real failure is detected", is_silence)?;
    let silences: Vec<Value> = mesh.incidents(1)?.into_iter().filter(is_silence).collect();
    ensure!(silences.len() == 1 && silences[0]["host"] == "h4", "{silences:#?}");
    Ok(())
}

#[test]
#[ignore = "needs root and strace"]
fn leader_is_elected_if_each_sync_takes_half_a_second() -> Result<()> {
    program("strace", "strace")?;
    let mut mesh = Mesh::sized(3)?;
    let delay = ["--trace=fsync,fdatasync", "--inject=fsync,fdatasync:delay_enter=500ms"];
    let leader = mesh.leader()?;
    let others = [(leader + 1) % 3, (leader + 2) % 3];
    let _tracers =
        [Tracer::attach(&mesh[others[0]], &delay)?, Tracer::attach(&mesh[others[1]], &delay)?];
    mesh.hosts[leader].kill()?;
    for (host, at_once) in others.into_iter().zip(2..) {
        until("a change is stored", || {
            mesh.apply_at(host, &format!("[limits]\nat_once = {at_once}\n")).ok()
        })?;
    }

    let host = &mut mesh.hosts[others[0]];
    host.through =
        ["strace", "--follow-forks"].into_iter().chain(delay).map(str::to_owned).collect();
    let findings = String::from_utf8(host.command_inside(&["doctor", "--json"]).output()?.stdout)?;
    ensure!(findings.contains("use a faster disk"), "{findings}");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn busy_leader_may_stall_but_gets_no_more_time_once_it_has_ended() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    mesh.grow_to(33)?;
    let leader = mesh.leader()?;
    let (busy, other) = (&mesh[leader], &mesh[(leader + 1) % 3]);
    let raise = |number| {
        let alert = serde_json::json!({ "name": format!("load-{number}"), "labels": {}, "summary": "", "is_over": false });
        let request = serde_json::json!({ "report_alert": { "alert": alert } });
        assert_eq!(busy.control(request.to_string().as_bytes()).expect("an answer").err(), None);
    };
    std::thread::scope(|scope| {
        for client in 0..24 {
            scope.spawn(move || (client * 10..).take(10).for_each(raise));
        }
    });
    let term = || other.status().and_then(|status| status["term"].as_u64()).expect("a term");
    let before = term();
    busy.signal("STOP")?;
    std::thread::sleep(std::time::Duration::from_secs(3));
    busy.signal("CONT")?;
    other.ok(&["alert", "raise", "after"])?;
    assert_eq!(term(), before);

    let has_noticed =
        |mesh: &Mesh| mesh.hosts.iter().any(|host| host.logged("the leader's agent has ended") > 0);
    assert!(!has_noticed(&mesh));
    mesh.hosts[leader].kill()?;
    until("a voter asks the leader's host", || has_noticed(&mesh).then_some(()))?;
    assert_ne!(mesh.leader()?, leader);
    Ok(())
}
