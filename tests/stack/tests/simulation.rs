//! Runs the full-stack simulation, with one process for each run.

use serde_json::Value;
use std::process::Command;

fn play(arguments: &[&str]) -> Value {
    let ran = Command::new(env!("CARGO_BIN_EXE_hearten-stack")).args(arguments).output().unwrap();
    let said = String::from_utf8_lossy(&ran.stdout);
    let complained = String::from_utf8_lossy(&ran.stderr);
    let line = said.lines().last().unwrap_or_else(|| panic!("{arguments:?}: {complained}"));
    let told: Value = serde_json::from_str(line).unwrap();
    let replay = format!("hearten-stack {} --history", arguments.join(" "));
    assert!(ran.status.success(), "{replay}\n{told:#}\n{complained}");
    told
}

fn number(told: &Value, key: &str) -> u64 {
    told[key].as_u64().unwrap()
}

#[test]
#[ignore = "slow"]
fn same_seed_gives_the_same_history_and_another_seed_does_not() {
    let run = ["--seed", "3", "--trouble", "30", "--calm", "30"];
    let (once, again) = (play(&run), play(&run));
    assert_eq!(once["digest"], again["digest"]);
    let other = play(&["--seed", "4", "--trouble", "30", "--calm", "30"]);
    assert_ne!(once["digest"], other["digest"]);
}

#[test]
#[ignore = "slow"]
fn same_seed_gives_the_same_history_with_packet_loss() {
    let run = ["--seed", "7", "--loss", "30", "--trouble", "30", "--calm", "30"];
    let (once, again) = (play(&run), play(&run));
    assert_eq!(once["digest"], again["digest"]);
}

#[test]
#[ignore = "slow"]
fn undisturbed_mesh_has_no_incident_and_one_election() {
    let told = play(&["--seed", "1", "--quiet", "--trouble", "30", "--calm", "10"]);
    assert_eq!(number(&told, "incidents"), 0, "{told:#}");
    assert_eq!(number(&told, "elections"), 1, "{told:#}");
}

#[test]
#[ignore = "slow"]
fn invariants_hold_under_random_faults() {
    let mut elections = 0;
    let mut incidents = 0;
    for seed in 11..17 {
        let seed = seed.to_string();
        let told = play(&["--seed", &seed, "--trouble", "45", "--calm", "120"]);
        elections += number(&told, "elections");
        incidents += number(&told, "incidents");
    }
    // Makes sure that the runs contained enough elections and incidents.
    assert!(elections > 6 && incidents > 20, "{elections} elections, {incidents} incidents");
}

/// From nine hosts on, each host gossips with a few partners only.
#[test]
#[ignore = "slow"]
fn invariants_hold_in_a_large_mesh() {
    let told = play(&["--seed", "21", "--hosts", "12", "--trouble", "45", "--calm", "120"]);
    assert!(number(&told, "incidents") > 0, "{told:#}");
}
