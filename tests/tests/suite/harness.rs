//! Tests the helpers of the other tests.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use std::{fs, io, os::unix::net::UnixListener, thread, time::Duration};
use tests::{Host, Mesh, logs, parts::program, until_within};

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

/// A stand-in for an agent that gets the first revision just before its fifth answer.
fn lagging_host(mesh: &Mesh) -> Result<Host> {
    let host = Host::new(&mesh.folder(), "late")?;
    fs::create_dir(&host.data)?;
    let listener = UnixListener::bind(host.data.join("control.sock"))?;
    thread::spawn(move || -> Result<()> {
        for revision in [0, 0, 0, 0, 1, 1] {
            let (mut stream, _) = listener.accept()?;
            io::copy(&mut stream, &mut io::sink())?;
            serde_json::to_writer(
                stream,
                &json!({ "Ok": { "quorum": true, "revision": revision } }),
            )?;
        }
        Ok(())
    });
    Ok(host)
}

#[test]
fn apply_waits_for_a_host_that_lags_but_not_for_one_that_is_down() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let [paused, killed] = [mesh.add_member()?, mesh.add_member()?];
    mesh[paused].signal("STOP")?;
    mesh.hosts[killed].kill()?;
    mesh.hosts.push(lagging_host(&mesh)?);
    mesh.apply("[limits]\nat_once = 2\n")?;
    assert_eq!(mesh[mesh.place("late")?].revision()?, 1);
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
