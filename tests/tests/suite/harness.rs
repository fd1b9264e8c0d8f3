//! What the other tests expect of their helpers.

use anyhow::{Context, Result, ensure};
use std::{fs, time::Duration};
use tests::{Mesh, logs, parts::program, until_within};

#[test]
fn logs_outlive_a_test_that_times_out() -> Result<()> {
    let mut written = String::new();
    let mut failing = || -> Result<()> {
        let mesh = Mesh::sized(1)?;
        written = fs::read_to_string(mesh[0].log())?;
        until_within(Duration::ZERO, "the impossible happens", || None)
    };
    ensure!(failing().is_err() && !written.is_empty());
    ensure!(fs::read_to_string(logs::folder().join("h1.log"))?.starts_with(&written));
    Ok(())
}

#[test]
fn applied_documents_are_on_each_host_that_runs() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let [running, paused, killed] = [mesh.add_member()?, mesh.add_member()?, mesh.add_member()?];
    tests::until("it follows", || {
        mesh[running].status().filter(|status| status["quorum"] == true)
    })?;
    mesh[paused].signal("STOP")?;
    mesh.hosts[killed].kill()?;
    for revision in 1..=5 {
        mesh.apply(&format!("[limits]\nat_once = {revision}\n"))?;
        assert_eq!(mesh[running].revision()?, revision);
    }
    Ok(())
}

#[test]
fn missing_program_fails_the_test() -> Result<()> {
    let error = program("no-such-program", "its-package").err().context("it is missing")?;
    assert_eq!(
        error.to_string(),
        "no-such-program is missing: install Debian's package its-package"
    );
    Ok(())
}
