//! Complete files as evidence, snapshots, and the search in the evidence of many hosts.

use anyhow::{Context, Result, ensure};
use node_actions::evidence::{
    archive::{Archive, BundleKind},
    store::Bundle,
};
use node_disk::durable_file::{PRIVATE, write_durably};
use protocol::types::id::{IncidentId, PeerId};
use serde_json::{Value, json};
use std::{
    fs::{self, File},
    io::Read,
    os::unix::fs::FileExt,
};
use tests::Mesh;

/// Runs a runbook with these keys on a host, and returns its incident when it is over.
fn collect(mesh: &Mesh, host: &str, keys: &str) -> Result<String> {
    let name = format!("r{}", mesh[0].revision()?);
    let keys = keys.replace("FOLDER", &mesh.folder().to_string_lossy());
    mesh.apply(&format!(
        "[[runbook]]\nname = '{name}'\non = {{ operator = true }}\n{keys}\n\
         step = [{{ name = 's', run = 'true', settle = '1ms' }}]"
    ))?;
    let id =
        mesh[0].json(&["runbook", "run", &name, "--host", host, "--reason", "test"])?["id"].take();
    let is_done =
        |it: &Value| it["id"] == id && it["state"] == "resolved" && it["has_evidence"] == true;
    // An unoptimized agent on a busy machine needs a long time for large files.
    tests::until_within(tests::PATIENCE * 4, "it is collected", || {
        mesh.incidents(0).ok()?.into_iter().find(is_done)
    })?;
    Ok(id.as_str().context("an id")?.to_owned())
}

fn download(mesh: &Mesh, id: &str, file: &str) -> Result<Vec<u8>> {
    let [file, copy] = [file, "copy"].map(|name| mesh.folder().join(name).display().to_string());
    mesh[0].ok(&["incident", "evidence", id, "--file", &file, "--output", &copy])?;
    Ok(fs::read(copy)?)
}

fn noise(bytes: usize) -> Result<Vec<u8>> {
    let mut noise = vec![0; bytes];
    File::open("/dev/urandom")?.read_exact(&mut noise)?;
    Ok(noise)
}

#[test]
#[ignore = "slow"]
fn core_dump_of_64_mib_survives_its_host_unchanged() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    mesh.add_member()?;
    mesh.settled()?;
    let core = [noise(2 << 20)?, vec![0; 61 << 20], noise(1 << 20)?].concat();
    // A sparse file does not slow down the disk for other tests.
    let file = File::create(mesh.folder().join("core"))?;
    file.write_all_at(&core[..2 << 20], 0)?;
    file.write_all_at(&core[63 << 20..], 63 << 20)?;
    File::create(mesh.folder().join("huge"))?.set_len((64 << 20) + 1)?;
    let id = collect(
        &mesh,
        "h2",
        "evidence = [{ files = ['FOLDER/core', 'FOLDER/huge'], timeout = '2m' }]",
    )?;
    let text = mesh[0].ok(&["incident", "evidence", &id])?;
    ensure!(text.contains("/core: 67108864 bytes\n[binary data]\n"), "{text:.500}");
    ensure!(text.contains("file 2 has no complete copy: it is larger than 64 MiB"));

    let part = fs::read_dir(mesh[0].data.join("evidence/files"))?.next().context("a part")??.path();
    let intact = fs::read(&part)?;
    fs::write(&part, "damaged")?;
    ensure!(download(&mesh, &id, "core")? == core, "h2 has the intact part");
    fs::write(&part, intact)?;
    mesh.hosts[1].kill()?;
    ensure!(download(&mesh, &id, "core")? == core, "h1 has all parts");
    Ok(())
}

#[test]
fn files_are_redacted_in_place_and_stay_within_the_budget() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let config = mesh[0].data.join("hearten.toml");
    fs::write(&config, format!("evidence_budget_mib = 2\n{}", fs::read_to_string(&config)?))?;
    write_durably(&mesh[0].data.join("secrets.toml"), b"db = 'hunter2'\n", PRIVATE)?;
    mesh.hosts[0].stop()?;
    mesh.hosts[0].start()?;
    mesh.settled()?;
    // The secret lies on the border between two windows of the search.
    let (head, tail) = (noise((256 << 10) - 3)?, noise(400 << 10)?);
    let around = |middle: &[u8]| [&head, middle, &tail].concat();
    fs::write(mesh.folder().join("a"), around(b"hunter2 password=a\xffb "))?;
    fs::write(mesh.folder().join("b"), &tail)?;
    let keys = "redact = ['password=\\S+']\nevidence = [{ files = ['FOLDER/a', 'FOLDER/b'], timeout = '2m' }]";
    let first = collect(&mesh, "h1", keys)?;
    ensure!(download(&mesh, &first, "a")? == around(b"******* ************ "));

    // New files displace the old ones, but not their text.
    let second = collect(&mesh, "h1", "evidence = [{ files = ['FOLDER/b'], timeout = '2m' }]")?;
    ensure!(download(&mesh, &second, "b")? == tail && download(&mesh, &first, "a").is_err());
    let text = mesh[0].ok(&["incident", "evidence", &first])?;
    ensure!(text.contains("increase evidence_budget_mib"), "{text}");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn snapshot_has_all_other_sections_if_the_journal_hangs() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    for (program, script) in [("journalctl", "sleep 600"), ("dpkg-query", "echo nginx 1.22")] {
        let file = mesh.folder().join(program);
        test_support::write_script(&file, &format!("#!/bin/sh\n{script}\n"))?;
    }
    let path = format!("{}:/usr/bin:/bin", mesh.folder().display());
    mesh.hosts[0].stop()?;
    mesh.hosts[0].start_with(&["run"], &[("PATH", &path)])?;
    mesh.settled()?;
    let id = collect(&mesh, "h1", "evidence = 'snapshot'")?;
    let text = mesh[0].ok(&["incident", "evidence", &id])?;
    for part in [
        "---- processes: collected\n    PID",
        "---- sockets: collected\nPROTO",
        "---- file systems: collected\n FREE_MB",
        "---- memory: collected\nMemTotal:",
        "---- load: collected\n",
        // Containers and unprivileged users cannot read it.
        if File::open("/dev/kmsg").is_ok() {
            "---- kernel log: collected"
        } else {
            "---- kernel log: failed"
        },
        "---- journal: timed out",
        "---- packages: exit code 0\nnginx 1.22",
    ] {
        ensure!(text.contains(part), "{part:?} is not in {text}");
    }
    Ok(())
}

#[test]
fn search_finds_lines_on_all_hosts_and_names_what_it_cannot_read() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    mesh.add_member()?;
    mesh.settled()?;
    let filler = "all is well in this line\n".repeat(8_000);
    fs::write(mesh.folder().join("log"), format!("{filler}segfault in the middle\n{filler}"))?;
    let keys = "evidence = [{ run = 'echo segfault on $HEARTEN_HOST' }, { files = ['FOLDER/log'], timeout = '2m' }]";
    let (first, second) = (collect(&mesh, "h1", keys)?, collect(&mesh, "h2", keys)?);
    let search = |more: &[&str]| mesh[0].json(&[&["incident", "search", "^segf"], more].concat());
    let found = search(&[])?;
    ensure!(found["hosts"] == json!(["h1", "h2"]) && found["total"] == 2, "{found}");
    ensure!(
        found["matches"][0]["incident"] == second
            && found["matches"][0]["text"] == "segfault on h2"
    );
    let found = search(&["--files", "--host", "h2"])?;
    ensure!(found["total"] == 2 && found["matches"][1]["line"] == 8_001, "{found}");
    let found = search(&["--limit", "0"])?;
    ensure!(found["total"] == 2 && found["matches"] == json!([]), "{found}");

    fs::remove_dir_all(mesh[0].data.join("evidence"))?;
    let output = mesh[0].hearten(&["incident", "search", "^segf"])?;
    let text = String::from_utf8(output.stdout)?;
    let (found, unread) = text.split_once("not searched:").context(text.clone())?;
    ensure!(found.contains("segfault on h2") && unread.contains(&first), "{text}");
    ensure!(output.status.code() == Some(7));
    Ok(())
}

#[tokio::test]
async fn arriving_file_displaces_other_incidents_but_never_its_own_parts() -> Result<()> {
    let data = tempfile::tempdir()?;
    let archive = Archive::new(data.path(), std::num::NonZeroU32::new(2));
    let mut hashes = Vec::new();
    // Nine parts fill the budget.
    for number in (1..=9).chain([10; 10]) {
        let part = Bundle::pack(noise(100 << 10)?)?;
        let added = archive.add(
            IncidentId(number),
            BundleKind::FilePart,
            part,
            PeerId::from_random(number),
        );
        hashes.extend(added.await.map(|part| part.hash));
    }
    ensure!(hashes.len() == 18, "only the last part is refused");
    for hash in &hashes[9..] {
        ensure!(archive.read(IncidentId(10), *hash).await?.is_some());
    }
    Ok(())
}

#[test]
fn neighbor_gets_the_evidence_that_its_collector_cannot_store() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    mesh.add_member()?;
    mesh.settled()?;
    fs::write(mesh[1].data.join("evidence"), "not a directory")?;
    fs::write(mesh.folder().join("log"), "no space left")?;
    let id = collect(&mesh, "h2", "evidence = [{ files = ['FOLDER/log'], timeout = '2m' }]")?;
    ensure!(download(&mesh, &id, "log")? == b"no space left");
    Ok(())
}
