//! Damage to the small files of a data directory. `voters` covers the Raft store.

use anyhow::Result;
use std::fs;
use tests::{Mesh, until};

const DOCUMENTS: &str = r#"
[[check]]
name    = "web"
every   = "500ms"
timeout = "5s"
command = ["/bin/sh", "-c", "test $HEARTEN_HOST != h2"]

[[runbook]]
name = "mend"
on   = { check = "web" }

[[runbook.step]]
name    = "mend"
run     = "echo ran >> FOLDER/executions; sleep 25"
timeout = "30s"
"#;

#[test]
fn host_replaces_damaged_files_and_runs_no_step_twice() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    let folder = mesh.folder();
    mesh.apply(&DOCUMENTS.replace("FOLDER", &folder.to_string_lossy()))?;
    let executions = || fs::read_to_string(folder.join("executions")).unwrap_or_default();
    until("the step runs", || (!executions().is_empty()).then_some(()))?;

    // The voter has the ledger in its store, so it can also replace the list of hosts.
    for (host, more) in [(1, &[][..]), (0, &["generation", "hosts"])] {
        mesh.hosts[host].kill()?;
        let mut damaged = Vec::new();
        for name in ["FORMAT", "host.key", "trust", "started"].iter().chain(more) {
            let path = mesh[host].data.join(name);
            let mut bytes = fs::read(&path)?;
            let middle = bytes.len() / 2;
            bytes[middle] ^= 1;
            fs::write(&path, &bytes)?;
            damaged.push((path, bytes));
        }
        mesh.hosts[host].start()?;
        for (path, bytes) in damaged {
            assert_ne!(fs::read(&path)?, bytes, "{} is still damaged", path.display());
        }
        let given_up = mesh.incident(0, "the attempt is given up", |incident| {
            incident["attempts"][0]["outcome"] == "unknown"
        })?;
        assert_eq!(executions(), "ran\n", "{given_up:#}");
    }
    assert_eq!(mesh[1].logged("check the disk"), 4);
    until("it runs checks", || mesh[1].peer("h2").filter(|own| own["health"] == "warning"))?;
    mesh.apply_at(1, "[limits]\nat_once = 2\n").map(drop)
}
