//! A repair survives a restart of its agent, but always ends on time. The mesh relies on this when it
//! lets another host act.

use std::{fs, path::Path, time::Duration};
use tests::{Mesh, until};

/// A check that fails until `FOLDER/ok` exists, and a repair whose processes all have `WORD` in
/// their command line.
const DOCUMENTS: &str = r#"
[[check]]
name    = "ill"
every   = "500ms"
command = ["/bin/sh", "-c", "test -e FOLDER/ok"]

[[runbook]]
name       = "mend"
on         = { check = "ill" }
on_unknown = "ask"

[[runbook.step]]
name    = "mend"
run     = "BODY"
timeout = "TIMEOUT"
"#;

/// It acts ten times per second, ignores SIGTERM, and has a child in another session.
const STUBBORN: &str =
    "trap '' TERM; setsid sleep WORD & while sleep 0.1; do : WORD; date +%s%N >> FOLDER/acts; done";

/// The mesh assumes that an attempt can still act for this long after its time limit.
const MARGIN: Duration = Duration::from_secs(10);

struct Scene {
    mesh: Mesh,
    word: String,
}

impl Scene {
    fn of(body: &str, timeout: &str) -> Self {
        let mesh = Mesh::sized(1).unwrap();
        // A word that no other process has in its command line.
        let word = format!("9999.{:020}", rand::random::<u64>());
        let documents = DOCUMENTS
            .replace("BODY", body)
            .replace("TIMEOUT", timeout)
            .replace("WORD", &word)
            .replace("FOLDER", &mesh.folder().to_string_lossy());
        mesh.apply(&documents).unwrap();
        Self { mesh, word }
    }

    /// Returns the processes of the repair, without the guardian.
    fn alive(&self) -> Vec<i32> {
        let pids = fs::read_dir("/proc").unwrap().flatten();
        let pids = pids.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
        pids.filter(|pid| {
            let line = fs::read(Path::new("/proc").join(pid.to_string()).join("cmdline"));
            String::from_utf8_lossy(&line.unwrap_or_default()).contains(&self.word)
        })
        .collect()
    }

    /// Returns the times at which the repair acted, in nanoseconds since 1970.
    fn acts(&self) -> Vec<u128> {
        let text = fs::read_to_string(self.mesh.folder().join("acts")).unwrap_or_default();
        text.lines().filter_map(|line| line.parse().ok()).collect()
    }

    fn acting(&self) {
        until("it acts, and its child is there", || {
            (!self.acts().is_empty() && self.alive().len() >= 2).then_some(())
        })
        .unwrap();
    }

    fn gone(&self) {
        until("nothing of it is left", || self.alive().is_empty().then_some(())).unwrap();
    }

    /// Waits for the outcome of the first attempt.
    fn outcome(&self) -> String {
        until("the log has it", || {
            let incidents = self.mesh.incidents(0).ok()?;
            let outcome = &incidents.first()?["attempts"][0]["outcome"];
            outcome.as_str().map(str::to_owned)
        })
        .unwrap()
    }
}

#[test]
fn repair_ends_when_its_supervisor_is_killed() {
    let mut scene = Scene::of(STUBBORN, "10m");
    scene.acting();
    scene.mesh.hosts[0].kill_with_steps().unwrap();
    scene.gone();
    scene.mesh.hosts[0].start().unwrap();
    assert_eq!(scene.outcome(), "unknown");
}

#[test]
fn repair_ends_at_its_timeout_although_its_agent_is_suspended() {
    let scene = Scene::of(STUBBORN, "3s");
    scene.acting();
    scene.mesh.hosts[0].signal("STOP").unwrap();
    scene.gone();
    // The repair acts at most ten times per second, and less often on a slow machine.
    let acts = u64::try_from(scene.acts().len()).unwrap();
    assert!(acts <= 10 * (3 + MARGIN.as_secs()), "it acted {acts} times");
    scene.mesh.hosts[0].signal("CONT").unwrap();
    assert_eq!(scene.outcome(), "timed-out");
}

#[test]
fn repair_ends_at_its_timeout_while_no_agent_runs() {
    let mut scene = Scene::of(STUBBORN, "2s");
    scene.acting();
    scene.mesh.hosts[0].kill().unwrap();
    scene.gone();
    scene.mesh.hosts[0].start().unwrap();
    assert_eq!(scene.outcome(), "timed-out");
}

#[test]
fn repair_survives_a_restart_and_a_crash_of_its_agent() {
    let body = "echo before; date +%s%N >> FOLDER/acts; \
                until test -e FOLDER/go; do sleep 0.1; done; echo after; touch FOLDER/ok";
    let mut scene = Scene::of(body, "10m");
    until("it has started", || scene.acts().pop()).unwrap();
    let host = &mut scene.mesh.hosts[0];
    assert_eq!(host.stop().unwrap(), 0);
    assert!(!fs::read_to_string(host.log()).unwrap().contains("could not report this stop"));
    host.start().unwrap();
    host.kill().unwrap();
    host.start().unwrap();
    scene.mesh.settled().unwrap();
    fs::write(scene.mesh.folder().join("go"), "").unwrap();
    assert_eq!(scene.outcome(), "succeeded");
    let incident = scene.mesh.incident(0, "it is resolved", |it| it["state"] == "resolved");
    assert_eq!(incident.unwrap()["attempts"][0]["output"], "before\nafter\n");
    assert_eq!(scene.acts().len(), 1);
}

#[test]
fn repair_ends_when_its_host_leaves_the_mesh() {
    let scene = Scene::of(STUBBORN, "10m");
    scene.acting();
    scene.mesh[0].ok(&["leave"]).unwrap();
    scene.gone();
}

#[test]
fn service_started_by_a_repair_can_still_print_when_the_agent_is_gone() {
    // The service ends when the folder of the test is deleted.
    let body =
        "while echo alive && date +%s%N >> FOLDER/acts; do sleep 0.1; done & touch FOLDER/ok";
    let mut scene = Scene::of(body, "30s");
    assert_eq!(scene.outcome(), "succeeded");
    scene.mesh.hosts[0].kill().unwrap();
    let before = scene.acts().len();
    until("it goes on", || (scene.acts().len() > before + 3).then_some(())).unwrap();
}
