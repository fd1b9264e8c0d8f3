//! Checks of the mesh itself, and the external dead man's switch that the mesh calls.

use serde_json::Value;
use std::time::Instant;
use tests::{HttpMock, Mesh, until};

/// Checks of the mesh itself. The disk limit is 1 %, so that every disk counts as full.
const CHECKS: &str = r#"
[[check]]
name       = "own-disk"
mesh       = "disk"
every      = "1s"
fail_after = 1
warn       = 1
fail       = 1
where      = { disk = "small" }

[[check]]
name  = "own-clock"
mesh  = "clock"
every = "1s"

[[check]]
name  = "own-log"
mesh  = "follower"
every = "1s"

[[check]]
name  = "own-leader"
mesh  = "leader"
every = "1s"

[[check]]
name       = "own-voters"
mesh       = "voters"
every      = "1s"
fail_after = 1

[[runbook]]
name = "own-disk"
on   = { check = "own-disk" }

[[runbook.step]]
name    = "clear"
run     = "true"
timeout = "5s"
"#;

fn open(incidents: &[Value], check: &str) -> Vec<Value> {
    let about = |incident: &&Value| {
        incident["trigger"]["check"] == *check && incident["state"] != "resolved"
    };
    incidents.iter().filter(about).cloned().collect()
}

#[test]
fn full_disk_and_lost_voter_open_incidents() {
    let mut mesh = Mesh::of(&["", "", "disk=small"]).unwrap();
    mesh.apply(CHECKS).unwrap();
    let full = mesh
        .incident(0, "the small disk is told of", |incident| {
            incident["trigger"]["check"] == "own-disk"
        })
        .unwrap();
    assert_eq!(full["host"], "h3");
    let message = full["trigger"]["summary"].as_str().unwrap();
    assert!(message.ends_with("% of the data directory's space is used"), "{message}");
    assert_eq!(full["runbook"], "own-disk");

    // The other checks pass and report their values.
    let message = |check: &str| {
        let ran = mesh[0].json(&["check", "run", check]).ok()?;
        Some((ran["verdict"].as_str()?.to_owned(), ran["summary"].as_str()?.to_owned()))
    };
    for (check, word) in
        [("own-clock", "agrees with 2 others"), ("own-log", "level with the leader's log")]
    {
        until(check, || {
            message(check).filter(|(verdict, text)| verdict == "pass" && text.contains(word))
        })
        .unwrap_or_else(|error| panic!("{error}: {:?}", message(check)));
    }

    // A voter is lost. Only the leader reports it.
    let lost = mesh.follower().unwrap();
    let name = mesh[lost].name.clone();
    mesh.hosts[lost].kill().unwrap();
    let leader = mesh.leader().unwrap();
    let missed = mesh
        .incident(leader, "the lost voter is told of", |incident| {
            incident["trigger"]["check"] == "own-voters"
        })
        .unwrap();
    assert_eq!(missed["host"], mesh[leader].name.as_str());
    let message = missed["trigger"]["summary"].as_str().unwrap();
    assert_eq!(message, format!("1 of 3 voters not heard: {name}"));
    assert_eq!(open(&mesh.incidents(leader).unwrap(), "own-voters").len(), 1);
    mesh.hosts[lost].start().unwrap();
    until("it is over", || {
        open(&mesh.incidents(leader).ok()?, "own-voters").is_empty().then_some(())
    })
    .unwrap();
    let all = mesh.incidents(leader).unwrap();
    for check in ["own-clock", "own-log", "own-leader"] {
        let about = all.iter().filter(|incident| incident["trigger"]["check"] == *check);
        assert_eq!(about.count(), 0, "{check}: {all:#?}");
    }
}

#[test]
#[ignore = "slow"]
fn only_the_leader_checks_in_and_failures_are_in_the_status() {
    let mut mesh = Mesh::sized(3).unwrap();
    let http_mock = HttpMock::open().unwrap();
    let settings = |url: &str, method: &str| {
        format!("[mesh]\ncheck_in = {{ url = \"{url}\", method = \"{method}\", every = \"1s\" }}\n")
    };
    let term = || until("the term is known", || mesh[0].status()?["term"].as_u64()).unwrap();
    let (first_term, began) = (term(), Instant::now());
    mesh.apply(&settings(&format!("{}/mesh/7", http_mock.url()), "POST")).unwrap();
    until("it is called three times", || (http_mock.asked().len() >= 3).then_some(())).unwrap();
    let asked = http_mock.asked();
    assert!(asked.iter().all(|asked| asked.what == "POST /mesh/7" && asked.body.is_empty()));

    // Each leader calls at once, and then once per second. The count begins before the first call,
    // so late calls can't exceed the limit.
    until("it is called eight times", || (http_mock.asked().len() >= 8).then_some(())).unwrap();
    let (seconds, leaders) = (began.elapsed().as_secs(), term() - first_term + 1);
    assert!(seconds + leaders >= 8, "eight calls of {leaders} leaders in {seconds} s");

    // The next leader continues the calls.
    let leader = mesh.leader().unwrap();
    mesh.hosts[leader].kill().unwrap();
    let before = http_mock.asked().len();
    let next = mesh.leader().unwrap();
    assert_ne!(next, leader);
    until("the next leader calls", || (http_mock.asked().len() >= before + 3).then_some(()))
        .unwrap();

    // Without a leader, no host calls the switch.
    let other = (0..3).find(|n| *n != leader && *n != next).unwrap();
    mesh.hosts[other].kill().unwrap();
    until("there is no quorum", || (mesh[next].status()?["quorum"] == false).then_some(()))
        .unwrap();
    let before = http_mock.asked().len();
    let began = Instant::now();
    until("three intervals pass", || (began.elapsed().as_secs() >= 3).then_some(())).unwrap();
    assert_eq!(http_mock.asked().len(), before, "a leader without a quorum does not call");
    mesh.hosts[other].start().unwrap();
    mesh.hosts[leader].start().unwrap();
    mesh.settled().unwrap();

    // If the switch does not answer, every host reports it.
    let nobody = tests::parts::free_port().unwrap();
    mesh.apply(&settings(&format!("http://127.0.0.1:{nobody}/"), "GET")).unwrap();
    for host in 0..3 {
        let answer = until("it is told", || {
            mesh[host].status()?["check_in_problem"].as_str().map(str::to_owned)
        });
        let answer = answer.unwrap();
        assert!(
            answer.starts_with("3 calls failed since") && answer.contains("refused"),
            "{answer}"
        );
    }
    let headline = mesh[0].ok(&["status"]).unwrap();
    assert!(headline.contains("CHECK-IN FAILS: 3 calls failed since"), "{headline}");
    mesh.apply(&settings(&http_mock.url(), "GET")).unwrap();
    until("it is well again", || mesh[0].status()?["check_in_problem"].is_null().then_some(()))
        .unwrap();
}
