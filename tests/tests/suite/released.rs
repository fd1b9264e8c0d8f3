//! Compares the current binary with the pinned releases. See `node/book/contributing.md`.

use anyhow::{Context, Result, ensure};
use std::{
    process::Command,
    sync::{Mutex, PoisonError},
};
use tests::{Turn, hearten, lab, parts::program};

/// Runs the rest of a command in a new network namespace.
const IN_OWN_NETWORK: [&str; 6] =
    ["unshare", "--net", "sh", "-ec", "ip link set lo up; exec \"$@\"", "-"];

/// Runs a task of `tests/release/run` with the binary under test.
fn run(task: &str) -> Result<()> {
    let trial = Command::new("env").args(IN_OWN_NETWORK).arg("true").output()?;
    if trial.status.success() {
        return run_with(&IN_OWN_NETWORK, task);
    }
    // Without root, the tasks share fixed addresses. One that waits for them must not hold a turn.
    static ADDRESSES: Mutex<()> = Mutex::new(());
    let _addresses = ADDRESSES.lock().unwrap_or_else(PoisonError::into_inner);
    run_with(&[], task)
}

fn run_with(prefix: &[&str], task: &str) -> Result<()> {
    let python = program("python3", "python3")?;
    let _turn = Turn::take();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/release/run");
    let output =
        Command::new("env").args(prefix).arg(python).args([script, task]).arg(hearten()).output();
    let output = output.context("starting tests/release/run")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Like [`run`], for a task that sets the clock of its hosts to the time of the data.
fn run_in_the_past(task: &str) -> Result<()> {
    program("faketime", "faketime")?;
    run(task)
}

#[test]
#[ignore = "needs python3 and faketime"]
fn voter_reads_the_data_of_a_release() -> Result<()> {
    run_in_the_past("voter")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn log_of_a_release_gives_the_same_ledger() -> Result<()> {
    run_in_the_past("log")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn kill_during_the_first_start_loses_nothing() -> Result<()> {
    run_in_the_past("killed")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn member_alone_reads_the_data_of_a_release() -> Result<()> {
    run_in_the_past("member")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn upgraded_mesh_continues_the_work_of_a_release() -> Result<()> {
    run_in_the_past("upgrade")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn backup_of_a_release_is_restored() -> Result<()> {
    run_in_the_past("backup")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn history_of_a_release_is_still_there_years_later() -> Result<()> {
    run("later")
}

#[test]
#[ignore = "needs root"]
fn secrets_discovered_documents_check_history_and_slice_of_a_release_open_whole() -> Result<()> {
    lab::require(&[("faketime", "faketime"), ("unshare", "util-linux")])?;
    // This task has its own network.
    run_with(&[], "large")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn nothing_disappears_from_the_interface_of_a_release() -> Result<()> {
    run("interface")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn mesh_of_the_first_release_is_migrated_with_every_record() -> Result<()> {
    program("xz", "xz-utils")?;
    run_in_the_past("migrate")
}

#[test]
#[ignore = "needs python3 and faketime"]
fn documents_of_the_first_release_are_still_valid() -> Result<()> {
    run("words")
}
