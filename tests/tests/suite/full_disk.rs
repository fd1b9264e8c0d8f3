//! Agents whose data directory is on a small file system that fills up.

use anyhow::{Result, bail, ensure};
use std::{fs, path::PathBuf, process::Command};
use tests::{Host, Mesh, until};

const DOCUMENTS: &str = r#"
[[check]]
name    = "space"
every   = "500ms"
timeout = "5s"
command = ["/bin/sh", "-c", "test $HEARTEN_HOST != h1 || test ! -e FOLDER/noticed"]

[[runbook]]
name = "clean"
on   = { check = "space" }

[[runbook.step]]
name = "clean"
run  = "rm FOLDER/disk/filler FOLDER/noticed"
"#;

/// A mounted file system with the data of the first host.
struct Disk(PathBuf);

impl Disk {
    fn found(mesh: &mut Mesh) -> Result<Self> {
        Self::mounted(mesh, &["-t", "tmpfs", "-o", "size=48m", "tmpfs"])
    }

    fn mounted(mesh: &mut Mesh, options: &[&str]) -> Result<Self> {
        let path = mesh.folder().join("disk");
        fs::create_dir(&path)?;
        ensure!(Command::new("mount").args(options).arg(&path).status()?.success(), "needs root");
        let disk = Self(path);
        fs::read_dir(&disk.0)?
            .try_for_each(|lost_and_found| fs::remove_dir(lost_and_found?.path()))?;
        // A link, so that the log of the agent is on another disk.
        let host = Host::new(&mesh.folder(), "h1")?;
        std::os::unix::fs::symlink(&disk.0, &host.data)?;
        mesh.add_host(host, "")?;
        Ok(disk)
    }

    fn fill(&self) -> Result<()> {
        let mut filler =
            fs::File::options().create(true).append(true).open(self.0.join("filler"))?;
        ensure!(std::io::copy(&mut std::io::repeat(1), &mut filler).is_err());
        Ok(())
    }

    fn clean(&self) -> Result<()> {
        Ok(fs::remove_file(self.0.join("filler"))?)
    }

    /// Writes until the store has used up its own files.
    fn exhaust(&self, mesh: &Mesh) -> Result<()> {
        let comment = "# This line takes space.\n".repeat(10_000);
        for at_once in 2..100 {
            self.fill()?;
            let result = mesh.apply(&format!("{comment}[limits]\nat_once = {at_once}\n"));
            if result.is_err() || mesh[0].logged("does not vote until it can write again") > 0 {
                return Ok(());
            }
        }
        bail!("the store never needed more space")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        drop(Command::new("umount").arg("--lazy").arg(&self.0).status());
    }
}

#[test]
#[ignore = "needs root"]
fn only_voter_rejects_changes_on_a_full_disk_and_recovers_by_itself() -> Result<()> {
    let mut mesh = Mesh::empty()?;
    let disk = Disk::found(&mut mesh)?;
    mesh.apply("[limits]\nat_once = 1\n")?;
    disk.exhaust(&mesh)?;
    mesh[0].refused(&["unfreeze", "--key", &mesh.key()], 6, &["is full: free at least"])?;
    mesh[0].diagnoses("only 0 MiB are free")?;
    let acknowledged = mesh[0].revision()?;
    disk.clean()?;
    mesh.settled()?;
    until("nothing is lost", || (mesh[0].revision().ok()? >= acknowledged).then_some(()))?;
    mesh.apply("[limits]\nat_once = 100\n")?;
    assert_eq!(mesh[0].logged("this host starts"), 2, "it restarts only once");

    mesh.hosts[0].kill()?;
    disk.fill()?;
    mesh.hosts[0].spawn(&["run"], &[])?;
    until("it says why it waits", || mesh[0].refused(&["status"], 6, &["is full"]).ok())?;
    disk.clean()?;
    mesh.settled()
}

#[test]
#[ignore = "needs root"]
fn leader_with_a_full_disk_runs_the_step_that_cleans_it_and_votes_again() -> Result<()> {
    let mut mesh = Mesh::empty()?;
    let disk = Disk::found(&mut mesh)?;
    mesh.add("")?;
    mesh.add("")?;
    mesh.settled()?;
    mesh.apply(&DOCUMENTS.replace("FOLDER", &mesh.folder().to_string_lossy()))?;
    disk.exhaust(&mesh)?;
    until("others know", || mesh[1].problems().filter(|all| all.contains("h1: the disk with")))?;
    until("another leader takes changes", || mesh.apply("[limits]\nat_once = 100\n").ok())?;

    disk.fill()?;
    fs::write(mesh.folder().join("noticed"), "")?;
    mesh.incident(1, "the step ran", |one| one["attempts"][0]["outcome"] == "succeeded")?;
    until("it has restarted", || (mesh[0].logged("this host starts") == 2).then_some(()))?;
    until("the problem is over", || mesh[1].problems().filter(|all| all == "[]"))?;
    mesh.hosts[2].kill()?;
    until("its vote counts", || mesh.apply("[limits]\nat_once = 101\n").ok()).map(drop)
}

#[test]
#[ignore = "needs root"]
fn step_that_fills_the_disk_of_its_agent_ends_at_its_timeout_and_runs_once() -> Result<()> {
    let mut mesh = Mesh::empty()?;
    let disk = Disk::found(&mut mesh)?;
    mesh.add("")?;
    mesh.add("")?;
    mesh.settled()?;
    let fill = "echo $$ >> FOLDER/started; cat /dev/zero > FOLDER/disk/filler; exec sleep 600";
    let documents = DOCUMENTS.replace("rm FOLDER/disk/filler FOLDER/noticed", fill);
    let documents = documents.replace("FOLDER", &mesh.folder().to_string_lossy());
    mesh.apply(&format!("{documents}timeout = '5s'\n"))?;
    fs::write(mesh.folder().join("noticed"), "")?;
    until("others know", || mesh[1].problems().filter(|all| all.contains("h1: the disk with")))?;
    let ended = mesh.incident(1, "it ends", |one| one["attempts"][0]["outcome"].is_string())?;
    assert_eq!(ended["attempts"][0]["outcome"], "timed-out");
    disk.clean()?;
    until("the problem is over", || mesh[1].problems().filter(|all| all == "[]"))?;
    mesh.settled()?;
    let only_process: u32 = fs::read_to_string(mesh.folder().join("started"))?.trim().parse()?;
    ensure!(!fs::exists(format!("/proc/{only_process}"))?, "the step still runs");
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn only_voter_stays_up_and_names_a_file_system_that_has_aborted() -> Result<()> {
    let mut mesh = Mesh::empty()?;
    let image = mesh.folder().join("image");
    ensure!(
        Command::new("mkfs.ext4")
            .args(["-qe", "remount-ro"])
            .arg(&image)
            .arg("80M")
            .output()?
            .status
            .success()
    );
    let disk = Disk::mounted(&mut mesh, &["-o", "loop", &image.to_string_lossy()])?;
    mesh.apply("[limits]\nat_once = 1\n")?;
    // Some kernels report the abort as an error of this command.
    Command::new("mount").args(["-o", "remount,abort"]).arg(&disk.0).output()?;
    ensure!(mesh.apply("[limits]\nat_once = 2\n").is_err());
    until("it names the disk", || mesh[0].problems().filter(|all| all.contains("is read-only")))
        .map(drop)
}
