//! A revision that starts on one host.

use anyhow::{Result, ensure};
use std::fs;
use tests::{Mesh, until};

/// A check and a runbook. Both write their version into a file of their host.
fn documents(mesh: &Mesh, version: u32) -> String {
    let host = format!("{}/$HEARTEN_HOST", mesh.folder().display());
    format!(
        "[[check]]\nname = 'web'\nevery = '200ms'\nfail_after = 1\nflapping = false\n\
         command = 'echo {version} > {host}.checked; test ! -e {host}.broken'\n\
         [[runbook]]\nname = 'mend'\non = {{ check = 'web' }}\ncooldown = '0s'\n\
         step = [{{ name = 'mend', run = 'echo {version} > {host}.mended; rm {host}.broken' }}]\n"
    )
}

/// Breaks each host, and returns the versions of the check and the step that ran.
fn versions(mesh: &Mesh) -> Result<Vec<String>> {
    let (revision, mut found) = (mesh[0].revision()?, Vec::new());
    for host in &mesh.hosts {
        let file = |ending: &str| mesh.folder().join(format!("{}.{ending}", host.name));
        until("it has the revision", || (host.revision().ok()? == revision).then_some(()))?;
        fs::write(file("broken"), "")?;
        found.push(until("it is repaired", || {
            let is_over = !file("broken").exists() && mesh[0].status()?["incidents"]["open"] == 0;
            let read = |ending| fs::read_to_string(file(ending)).ok()?.chars().next();
            is_over.then_some(format!("{}/{}", read("checked")?, read("mended")?))
        })?);
    }
    Ok(found)
}

#[test]
fn canary_changes_one_host_until_it_is_rolled_back_or_applied_to_all() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    let file = mesh.folder().join("new.toml").display().to_string();
    let canary = ["apply", &file, "--canary", "h1"];
    mesh.apply(&documents(&mesh, 1))?;
    fs::write(&file, "[limits]\nat_once = 2\n")?;
    ensure!(mesh[0].fails(&canary)?.1.contains("neither a check nor a runbook"));
    fs::write(&file, documents(&mesh, 2))?;
    ensure!(mesh[0].fails(&["apply", &file, "--canary", "h9"])?.0 == 3);

    mesh[0].ok(&canary)?;
    mesh.hosts[1].stop()?;
    mesh.hosts[1].start()?;
    mesh.settled()?;
    assert_eq!(versions(&mesh)?, ["2/2", "1/1"]);
    ensure!(mesh[0].ok(&["status"])?.contains("revision 2 is only on h1"));
    let other = mesh.apply("[limits]\nat_once = 2\n").expect_err("it would end the canary");
    ensure!(other.to_string().contains("hearten document rollback 1"), "{other}");

    mesh[0].ok(&["document", "rollback", "1"])?;
    assert_eq!(versions(&mesh)?, ["1/1", "1/1"]);
    mesh[0].ok(&canary)?;
    mesh[0].ok(&["apply", &file])?;
    assert_eq!(versions(&mesh)?, ["2/2", "2/2"]);
    Ok(())
}
