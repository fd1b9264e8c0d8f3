//! Backups, a quorum that is lost for good, two epochs, and the damaged store of the only voter.

use anyhow::{Context, Result};
use serde_json::Value;
use std::{collections::BTreeSet, fs, path::PathBuf};
use tests::{Hook, Host, Mesh, until};

/// The check fails on a host while a file `HOST.broken` exists. The step does not repair it.
const DOCUMENTS: &str = r#"
[[notifier]]
name = "ops"
kind = "webhook"
url  = "HOOK"

[[check]]
name    = "web"
every   = "500ms"
timeout = "5s"
command = ["/bin/sh", "-c", "test ! -e FOLDER/$HEARTEN_HOST.broken"]

[[runbook]]
name = "mend"
on   = { check = "web" }

[[runbook.step]]
name = "mend"
run  = "echo $HEARTEN_HOST >> FOLDER/executions"
"#;

/// A mesh, and what its operator keeps elsewhere.
struct Site {
    mesh: Mesh,
    hook: Hook,
}

impl Site {
    fn new(hosts: usize) -> Result<Self> {
        let site = Self { mesh: Mesh::sized(hosts)?, hook: Hook::listen()? };
        site.mesh.apply(
            &DOCUMENTS.replace("FOLDER", &site.file("")).replace("HOOK", &site.hook.url()),
        )?;
        site.has_documents(0..hosts)?;
        fs::copy(site.mesh.key(), site.file("key"))?;
        fs::write(site.file("passphrase"), "a long passphrase\n")?;
        Ok(site)
    }

    fn has_documents(&self, hosts: std::ops::Range<usize>) -> Result<()> {
        self.mesh.hosts[hosts].iter().try_for_each(|host| {
            until("it has the documents", || (host.revision().ok()? >= 1).then_some(()))
        })
    }

    fn file(&self, name: &str) -> String {
        self.mesh.folder().join(name).to_string_lossy().into_owned()
    }

    fn signed(&self, host: usize, arguments: &[&str]) -> Result<String> {
        self.mesh[host].ok(&[arguments, &["--key", &self.file("key")]].concat())
    }

    fn with_backup(&self, host: usize, command: &str) -> Result<String> {
        let file = self.file(&format!("{host}.backup"));
        self.mesh[host].ok(&[command, &file, "--passphrase-file", &self.file("passphrase")])
    }

    fn lose_disk(&mut self, host: usize) -> Result<()> {
        self.mesh.hosts[host].kill()?;
        Ok(fs::remove_dir_all(&self.mesh[host].data)?)
    }

    fn restore(&mut self, host: usize) -> Result<()> {
        self.with_backup(host, "restore")?;
        self.mesh.hosts[host].start()
    }

    fn executions(&self) -> String {
        fs::read_to_string(self.file("executions")).unwrap_or_default()
    }

    fn repaired(&self, host: &str) -> Result<()> {
        until("the step runs", || self.executions().contains(host).then_some(()))
    }

    fn notified(&self, words: &str) -> Result<()> {
        let has_words = |message: &Value| message.to_string().contains(words);
        until(words, || self.hook.taken().iter().any(has_words).then_some(()))
    }
}

fn status(host: &Host, what: &str, fits: impl Fn(&Value) -> bool) -> Result<Value> {
    until(what, || host.status().filter(&fits)).with_context(|| format!("{:?}", host.status()))
}

fn without_quorum(host: &Host) -> Result<Value> {
    status(host, "the quorum is lost", |status| status["quorum"] == false)
}

#[test]
#[ignore = "slow"]
fn mesh_without_a_quorum_is_recovered_and_the_other_hosts_rejoin() -> Result<()> {
    let mut site = Site::new(4)?;
    site.mesh[2].refused(&["recover", "--yes"], 5, &["needs no recovery"])?;
    site.with_backup(0, "backup")?;
    site.mesh.hosts[1].kill()?;
    site.mesh.apply("[limits]\nat_once = 2\n")?;
    site.lose_disk(0)?;
    without_quorum(&site.mesh[2])?;
    without_quorum(&site.mesh[3])?;
    site.restore(0)?;
    site.mesh[0].refused(&["recover", "--yes"], 5, &["has newer data"])?;
    site.mesh[0].ok(&["recover", "--ignore", "h3", "--ignore", "h4"])?;
    let plan = site.mesh[2].json(&["recover"])?;
    assert_eq!((&plan["revision"], &plan["hosts"][1]["answers"]), (&2.into(), &false.into()));
    let shown = site.mesh[2].ok(&["recover"])?;
    assert!(shown.contains("all changes and repairs after 20"), "{shown}");
    let host_key = site.mesh[2].data.join("host.key");
    site.mesh[2].refused(&["recover", "--yes", "--key", &host_key.to_string_lossy()], 4, &[])?;
    assert_eq!(without_quorum(&site.mesh[2])?["epoch"], "initial");

    site.signed(2, &["recover", "--yes"])?;
    // A voter of the old epoch returns late.
    site.mesh.hosts[1].start()?;
    for host in &site.mesh.hosts {
        status(host, "it has rejoined", |s| s["epoch"] != "initial" && s["revision"] == 2)?;
    }
    assert!(site.mesh[3].data.join("replica.old").exists());
    site.signed(2, &["host", "promote", "h2"])?;
    site.mesh.settled()?;
    site.signed(2, &["unfreeze"])?;
    fs::write(site.file("h4.broken"), "")?;
    site.repaired("h4")?;
    assert!(site.mesh[0].ok(&["audit"])?.contains("recover"));
    site.mesh[0].ok(&["audit", "verify"]).map(drop)
}

#[test]
#[ignore = "slow"]
fn step_that_ran_after_the_backup_does_not_run_again() -> Result<()> {
    let mut site = Site::new(2)?;
    // While the mesh works, a restored host only catches up.
    let (secrets, text) = (site.mesh[1].data.join("secrets.toml"), "pager = 'a secret token'\n");
    node_disk::durable_file::write_durably(
        &secrets,
        text.as_bytes(),
        node_disk::durable_file::PRIVATE,
    )?;
    site.with_backup(1, "backup")?;
    site.lose_disk(1)?;
    site.signed(0, &["freeze", "--reason", "the backup has to see the incident"])?;
    site.restore(1)?;
    assert_eq!(fs::read_to_string(secrets)?, text);
    status(&site.mesh[1], "it has caught up", |status| !status["frozen"].is_null())?;

    fs::write(site.file("h1.broken"), "")?;
    site.mesh.incident(0, "the incident is open", |incident| incident["runbook"] == "mend")?;
    site.with_backup(0, "backup")?;
    site.signed(0, &["unfreeze"])?;
    site.repaired("h1")?;
    site.mesh.apply_at(1, "[limits]\nat_once = 2\n")?;
    site.mesh.hosts[1].stop()?;
    site.lose_disk(0)?;
    site.restore(0)?;
    assert!(site.with_backup(0, "restore").is_err(), "it overwrote a host");
    site.signed(0, &["recover", "--yes"])?;
    site.signed(0, &["unfreeze"])?;
    // This host has seen a revision that is lost now.
    site.mesh.hosts[1].start()?;
    fs::write(site.file("h2.broken"), "")?;
    site.repaired("h2")?;
    assert_eq!(site.executions(), "h1\nh2\n");
    site.mesh[1].fails(&["audit", "verify"])?;
    site.mesh[1].ok(&["audit", "repair"])?;
    site.notified("may have run already")
}

#[test]
#[ignore = "slow"]
fn backup_does_not_bring_back_a_replaced_key() -> Result<()> {
    let mut site = Site::new(2)?;
    site.with_backup(0, "backup")?;
    site.signed(1, &["operator", "rotate", &site.file("new")])?;
    site.lose_disk(0)?;
    site.restore(0)?;
    assert!(site.signed(0, &["recover", "--yes", "--force"]).is_err());
    fs::rename(site.file("new"), site.file("key"))?;
    site.signed(0, &["recover", "--yes", "--force"])?;
    site.signed(0, &["unfreeze"])?;
    // The old key has signed the runbook.
    fs::write(site.file("h2.broken"), "")?;
    site.repaired("h2")
}

#[test]
#[ignore = "slow"]
fn two_epochs_stop_repairs_and_notify_until_an_admin_chooses_one() -> Result<()> {
    let mut site = Site::new(3)?;
    site.mesh.hosts[..2].iter_mut().try_for_each(Host::kill)?;
    without_quorum(&site.mesh[2])?;
    site.signed(2, &["recover", "--yes"])?;
    site.mesh.hosts[2].kill()?;
    site.mesh.hosts[..2].iter_mut().try_for_each(Host::start)?;
    site.mesh.leader()?;
    // After a crash, a host applies its last entry only when the new leader has committed one.
    site.has_documents(0..2)?;
    site.mesh.apply("[limits]\nat_once = 2\n")?;
    site.mesh.hosts[2].start()?;
    for host in &site.mesh.hosts {
        status(host, "it sees both", |status| status["alarms"]["two-epochs"].is_string())?;
    }
    site.notified("initial here")?;
    site.notified("initial on h")?;
    site.mesh[0].diagnoses("the mesh has two epochs")?;
    fs::write(site.file("h2.broken"), "")?;
    site.mesh
        .incident(0, "on hold", |one| one["runbook"] == "mend" && one["state"] == "waiting")?;
    assert_eq!(site.executions(), "");

    // A restart does not end the conflict, even if the other side is silent.
    site.mesh.hosts[1..].iter_mut().try_for_each(Host::kill)?;
    site.mesh.hosts[1].start()?;
    status(&site.mesh[1], "it remembers", |status| status["alarms"]["two-epochs"].is_string())?;
    site.mesh.hosts[2].start()?;

    site.mesh[0].refused(&["recover", "--yes"], 5, &["two epochs"])?;
    site.signed(0, &["recover", "--yes", "--force"])?;
    site.mesh.settled()?;
    site.signed(0, &["unfreeze"])?;
    fs::write(site.file("h3.broken"), "")?;
    site.repaired("h3")?;
    assert_eq!(site.mesh[2].revision()?, 2);
    Ok(())
}

#[test]
#[ignore = "slow"]
fn only_voter_salvages_its_damaged_store() -> Result<()> {
    let mut site = Site::new(1)?;
    let mut revision = 1;
    let mut damage = |file: &str, change: fn(&mut Vec<u8>)| {
        revision += 1;
        site.mesh.apply(&format!("[limits]\nat_once = {revision}\n"))?;
        // A stop moves all entries to sled. The copy of the ledger must not hide a loss.
        let replica = site.mesh[0].data.join("replica");
        site.mesh.hosts[0].stop()?;
        fs::remove_file(replica)?;
        let path = site.mesh[0].data.join("raft").join(file);
        let mut bytes = fs::read(&path)?;
        change(&mut bytes);
        if bytes.is_empty() {
            fs::remove_file(path)?
        } else {
            fs::write(path, bytes)?
        };
        site.mesh.hosts[0].start()?;
        let status = status(&site.mesh[0], "it leads again", |status| status["quorum"] == true)?;
        assert_eq!(status["revision"], revision, "{file}");
        assert!(site.mesh[0].data.join(format!("raft.quarantine-{}", revision - 1)).exists());
        anyhow::Ok(!status["frozen"].is_null())
    };
    assert!(!damage("log/db", |bytes| bytes[100] ^= 1)?);
    assert!(!damage("log/db", |bytes| bytes.truncate(700))?);
    assert!(!damage("FORMAT", Vec::clear)?);
    assert!(damage("wal", Vec::clear)?, "records may be lost, so repairs must be frozen");
    site.notified("may be lost")?;
    assert!(!fs::read_to_string(site.mesh[0].log())?.contains("AddLearner"), "its old store");
    site.signed(0, &["unfreeze"])?;
    fs::write(site.file("h1.broken"), "")?;
    site.repaired("h1")
}

#[test]
#[ignore = "slow"]
fn second_host_repairs_again_after_the_only_voter_has_lost_a_revision() -> Result<()> {
    let mut site = Site::new(2)?;
    let data = site.mesh[0].data.clone();
    site.mesh.hosts[0].stop()?;
    let earlier = ["raft/log/db", "replica"].map(|name| (name, fs::read(data.join(name))));
    site.mesh.hosts[0].start()?;
    site.mesh.settled()?;
    site.mesh.apply_at(1, "[limits]\nat_once = 2\n")?;
    site.mesh.hosts[0].kill()?;
    earlier.into_iter().try_for_each(|(name, bytes)| fs::write(data.join(name), bytes?))?;
    fs::remove_file(data.join("raft/wal"))?;
    site.mesh.hosts[0].start()?;
    site.notified("run `hearten recover --yes --force`")?;
    assert_eq!(site.mesh[0].revision()?, 1);
    site.signed(0, &["recover", "--yes", "--force"])?;
    site.signed(0, &["unfreeze"])?;
    fs::write(site.file("h2.broken"), "")?;
    site.repaired("h2")
}

/// The file comes from an earlier build. If this fails, the change needs a new format.
#[test]
fn backup_of_format_5_can_still_be_restored() -> Result<()> {
    let mesh = Mesh::empty()?;
    let (host, passphrase) = (Host::new(&mesh.folder(), "h1")?, mesh.folder().join("passphrase"));
    fs::write(&passphrase, "a long passphrase")?;
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/format-5.backup");
    let restored =
        host.hearten(&["restore", file, "--passphrase-file", &passphrase.to_string_lossy()])?;
    let output = String::from_utf8(restored.stderr)?;
    assert!(restored.status.success(), "{output}");
    assert!(output.contains("does not contain /etc/hearten-example/tokens"), "{output}");
    assert!(fs::read_to_string(host.data.join("FORMAT"))?.starts_with("5 "));
    Ok(())
}

#[test]
#[ignore = "slow"]
fn scheduled_backups_are_rotated_and_failures_are_reported() -> Result<()> {
    let mut site = Site::new(1)?;
    let (directory, passphrase) = (site.file("backups"), site.file("passphrase"));
    let config = site.mesh[0].data.join("hearten.toml");
    let table = format!(
        "[backup]\ndirectory = {directory:?}\npassphrase_file = {passphrase:?}\nevery = \"1s\"\nkeep = 2\n"
    );
    fs::write(&config, fs::read_to_string(&config)? + &table)?;
    site.mesh.hosts[0].stop()?;
    site.mesh.hosts[0].start()?;
    site.notified("the scheduled backup fails")?;
    site.mesh[0].diagnoses("its scheduled backup fails")?;
    fs::create_dir(&directory)?;
    let foreign = PathBuf::from(site.file("backups/by-hand.backup"));
    site.mesh[0].ok(&["backup", &foreign.to_string_lossy()])?;
    let mut seen = BTreeSet::new();
    let backups = || -> Option<BTreeSet<_>> {
        let files = fs::read_dir(&directory).ok()?.flatten().map(|file| file.path());
        Some(files.filter(|file| file.extension() == foreign.extension()).collect())
    };
    let kept = until("the oldest backup is deleted", || {
        let files = backups()?;
        seen.extend(files.clone());
        (seen.len() > 3 && files.len() == 3).then_some(files)
    })?;
    assert!(kept.contains(&foreign));
    status(&site.mesh[0], "the alarm ends", |status| status["alarms"]["backup-fails"].is_null())?;
    site.mesh.hosts[0].kill()?;
    let files = backups().context("the directory")?;
    let newest = files.last().context("a backup")?.to_string_lossy();
    site.mesh[0].ok(&["restore", &newest, "--dry-run"])?;
    fs::write(passphrase, "another passphrase")?;
    site.mesh[0].refused(&["restore", &newest], 1, &["passphrase is wrong"]).map(drop)
}
