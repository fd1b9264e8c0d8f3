//! A running mesh gets slices through an upgrade.

use anyhow::{Result, ensure};
use tests::{Host, Mesh, parts::free_port, releases, until, web};

/// Only a host with the whole ledger counts the hosts.
fn has_slice(host: &Host) -> Result<()> {
    until(&format!("{} has a slice", host.name), || {
        let metrics = web::get(host.http?, "/metrics", "").ok()?.body;
        (metrics.contains("hearten_") && !metrics.contains("hearten_hosts")).then_some(())
    })
}

fn add(mesh: &mut Mesh, labels: &str, program: &std::path::Path) -> Result<usize> {
    let mut host = Host::new(&mesh.folder(), &format!("h{}", mesh.hosts.len() + 1))?;
    (host.http, host.program) = (Some(free_port()?), program.to_owned());
    mesh.join(host, &format!("zone=a,{labels}"), &["--member"])
}

#[test]
#[ignore = "slow"]
fn running_mesh_gets_slices_through_an_upgrade_and_takes_the_next_one() -> Result<()> {
    let mut mesh = Mesh::empty()?;
    let (new, next) =
        (releases::stripped(mesh.folder().join("hearten"))?, mesh.folder().join("next"));
    let old = releases::older(&new)?;
    (0..3).try_for_each(|_| add(&mut mesh, "role=web", &old).map(drop))?;
    mesh.make_large()?;
    assert_eq!(mesh[2].json(&["status"])?["format"], releases::describe(&old)?.newest_format.0);
    releases::faulty(&next, "no-host", "false")?;
    mesh.hosts[0].program.clone_from(&new);
    for binary in [new, next] {
        let starts = mesh[2].logged("this host starts");
        mesh[0].ok(&[
            "upgrade",
            &binary.to_string_lossy(),
            "--watch",
            "1ms",
            "--key",
            &mesh.key(),
        ])?;
        ensure!(mesh[2].logged("this host starts") > starts);
        has_slice(&mesh[2])?;
    }
    assert_eq!(mesh.incidents(2)?.len(), 0);
    Ok(())
}
