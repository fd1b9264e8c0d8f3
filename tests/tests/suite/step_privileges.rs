//! Steps with another user, resource limits and secrets.

use anyhow::{Context, Result, ensure};
use node_disk::durable_file::{PRIVATE, write_durably};
use std::{fs, path::Path};
use tests::{Mesh, until};

/// Runs a step with these keys, checks its outcome, and returns its output with single spaces.
fn run(mesh: &Mesh, keys: &str, outcome: &str) -> Result<String> {
    let name = format!("r{}", mesh[0].revision()?);
    mesh.apply(&format!(
        "[[runbook]]\nname = '{name}'\non = {{ operator = true }}\n[[runbook.step]]\nname = 's'\n{keys}"
    ))?;
    mesh[0].ok(&["runbook", "run", &name, "--host", "h1", "--reason", "test"])?;
    let incident = mesh.incident(0, "the step has ended", |incident| {
        incident["runbook"] == name && incident["attempts"][0]["outcome"].is_string()
    })?;
    let attempt = &incident["attempts"][0];
    ensure!(attempt["outcome"] == outcome, "{attempt:#}");
    let output = attempt["output"].as_str().context("an output")?;
    Ok(output.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn expect(mesh: &Mesh, keys: &str, outcome: &str, parts: &[&str]) -> Result<()> {
    let output = run(mesh, keys, outcome)?;
    for part in parts {
        ensure!(output.contains(part), "{part:?} is not in {output:?}");
    }
    Ok(())
}

fn mesh_with_secret() -> Result<Mesh> {
    let mesh = Mesh::sized(1)?;
    write_durably(&mesh[0].data.join("secrets.toml"), b"db = 'hunter2'\n", PRIVATE)?;
    Ok(mesh)
}

#[test]
#[ignore = "needs root"]
fn step_runs_as_its_user_and_cannot_read_the_data_directory() -> Result<()> {
    let mesh = mesh_with_secret()?;
    let keys = format!(
        "user = 'nobody'\ngroup = 'daemon'\nsecret_files = {{ FILE = 'secret:db' }}\n\
         run = 'echo $USER $(id -un) $(id -gn) $(cat $FILE) >/dev/stderr; cat /proc/self/status {}'",
        mesh[0].data.join("host.key").display()
    );
    let parts = [
        "nobody nobody daemon ***",
        "Uid: 65534 65534 65534 65534",
        "Groups: 65534 ",
        "CapPrm: 0000000000000000",
        "NoNewPrivs: 1",
        "host.key: Permission denied",
    ];
    expect(&mesh, &keys, "failed", &parts)
}

#[test]
#[ignore = "needs root and cgroup v2"]
fn process_that_hides_is_found_through_its_cgroup() -> Result<()> {
    // The process leaves the session, empties its environment and loses its parent.
    let keys = "user = 'nobody'\ntimeout = '3s'\n\
                run = '(setsid env -i sleep 100 & echo $!); sleep 100'";
    let mesh = Mesh::sized(1)?;
    let output = run(&mesh, keys, "timed-out")?;
    let pid: u32 = output.split(' ').next().context("a process")?.parse()?;
    let command = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    ensure!(command.is_empty(), "process {pid} has survived");
    Ok(())
}

#[test]
fn resource_limits_are_enforced() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let file = mesh.folder().join("large");
    let keys = format!(
        "resources = {{ memory = '32MiB', cpu_time = '7s', open_files = 40, file_size = '4KiB' }}\n\
         run = '''cat /proc/self/limits; head -c 9000 /dev/zero > {}\n\
         for size in 1M 64M; do dd if=/dev/zero of=/dev/null bs=$size count=1 \
         && echo $size fits || echo $size fails; done'''",
        file.display()
    );
    let parts = ["cpu time 7 7 ", "open files 40 40 ", "1M fits", "64M fails"];
    expect(&mesh, &keys, "succeeded", &parts)?;
    ensure!(fs::metadata(file)?.len() == 4096);
    Ok(())
}

#[test]
fn secrets_reach_the_command_and_are_masked() -> Result<()> {
    let mesh = mesh_with_secret()?;
    let copy = mesh.folder().join("copy");
    // The step also changes the secret. The old value must still be masked.
    let keys = format!(
        "secrets = {{ WORD = 'secret:db' }}\nsecret_files = {{ FILE = 'secret:db' }}\n\
         run = 'echo $WORD $(cat $FILE) | tee {}; stat -c \"%a %n\" $FILE; : > {}'",
        copy.display(),
        mesh[0].data.join("secrets.toml").display()
    );
    let output = run(&mesh, &keys, "succeeded")?;
    ensure!(fs::read_to_string(copy)? == "hunter2 hunter2\n");
    let file = output.strip_prefix("*** *** 400 ").with_context(|| output.clone())?;
    ensure!(!Path::new(file).exists(), "{file} is left");
    let saved = until("the report is saved", || {
        let mut files = fs::read_dir(mesh[0].data.join("steps")).ok()?.flatten();
        files.find(|file| file.path().extension().is_some_and(|it| it == "json"))
    })?;
    ensure!(!fs::read_to_string(saved.path())?.contains("hunter2"));
    Ok(())
}

#[test]
fn step_is_refused_if_its_user_or_secret_is_missing() -> Result<()> {
    let mesh = mesh_with_secret()?;
    let trace = mesh.folder().join("ran");
    for (key, reason) in [
        ("user = 'no-such-user'", "this host has no user \"no-such-user\""),
        ("group = 'no-such-group'", "this host has no group \"no-such-group\""),
        ("secrets = { A = 'secret:none' }", "cannot read secret \"none\""),
    ] {
        expect(&mesh, &format!("{key}\nrun = 'touch {}'", trace.display()), "refused", &[reason])?;
    }
    ensure!(!trace.exists(), "a step ran");
    Ok(())
}
