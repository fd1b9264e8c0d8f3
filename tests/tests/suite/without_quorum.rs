//! A host repairs itself while the only voter is down.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use std::fs;
use tests::{Mesh, until};

#[test]
#[ignore = "slow"]
fn host_repairs_itself_and_its_journal_is_merged_once_after_a_restart() -> Result<()> {
    let mut mesh = Mesh::of(&["", "role=web"])?;
    let folder = mesh.folder();
    mesh.apply(&format!(
        r#"
[[check]]
name       = "web"
where      = {{ role = "web" }}
every      = "200ms"
fail_after = 1
command    = "test ! -e {0}/broken"

[[runbook]]
name = "mend"
on   = {{ check = "web" }}

[[runbook.step]]
name           = "mend"
run            = "cd {0}; echo $HEARTEN_INCIDENT >> runs; rm broken; echo it is mended"
without_quorum = true
"#,
        folder.display()
    ))?;
    until("h2 has a budget", || {
        let list = mesh[1].json(&["runbook", "list"]).ok()?;
        (list["runbooks"][0]["budgets"] == json!(["h2"])).then_some(())
    })?;
    mesh.hosts[0].kill()?;
    fs::write(folder.join("broken"), "")?;
    until("h2 repairs itself", || (!folder.join("broken").exists()).then_some(()))?;

    mesh.hosts[1].kill()?;
    mesh.hosts[1].start()?;
    mesh.hosts[0].start()?;
    let incident = mesh.incident(0, "the journal is merged", |one| one["runbook"] == "mend")?;
    let id = incident["id"].as_str().context("id")?;
    assert_eq!(incident["state"], "resolved");
    ensure!(incident.to_string().contains("it is mended"), "{incident:#}");
    let scenario = mesh[0].ok(&["incident", "explain", id])?;
    ensure!(scenario.contains("h2 starts step \"mend\" without a quorum"), "{scenario}");
    assert_eq!(mesh.incidents(0)?.iter().filter(|one| one["runbook"] == "mend").count(), 1);
    assert_eq!(fs::read_to_string(folder.join("runs"))?, format!("{id}\n"));
    Ok(())
}
