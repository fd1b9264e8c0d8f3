//! The load on the mesh, and the checker that knows every acknowledged write and every executed step.

use anyhow::{Context, Result, ensure};
use std::{collections::BTreeSet, fs};
use tests::{Host, Mesh, until};

/// The file `executions` is not on the disk that fails.
pub(crate) const DOCUMENTS: &str = r#"
[mesh]
voter_gone_after = "10s"

[limits]
at_once  = 3
per_hour = 100000

[[check]]
name    = "never-fails"
every   = "1h"
command = "exit 0"

[[runbook]]
name     = "count"
on       = { check = "never-fails" }
cooldown = "0s"
repeat   = { times = 20, within = "1s" }

[[runbook.step]]
name    = "count"
run     = "echo $HEARTEN_INCIDENT >> FOLDER/executions; sleep 0.2"
timeout = "2s"
settle  = "100ms"
"#;

/// How many writes are tried around each fault. All of them must fit below the limit of active alerts.
const WRITES: usize = 12;

/// Raises alerts through one host, and starts a step on another. Returns the acknowledged alerts.
pub(crate) fn load(through: &Host, worker: &str, key: &str, round: usize) -> Vec<String> {
    // The previous step may still be open. `check` counts the steps that ran.
    drop(through.ok(&["runbook", "run", "count", "--host", worker, "--key", key]));
    let names = (0..WRITES).map(|number| format!("w-{round}-{number}"));
    names.take_while(|name| through.ok(&["alert", "raise", name]).is_ok()).collect()
}

/// Checks that the host has all acknowledged writes, and that no step ran twice. Returns the number of
/// steps.
pub(crate) fn check(mesh: &Mesh, host: usize, acknowledged: &[String]) -> Result<usize> {
    let mut missing = None;
    until("the host has all acknowledged writes", || {
        let list = mesh[host].json(&["alert", "list"]).ok()?;
        let names = list["alerts"].as_array()?.iter().filter_map(|alert| alert["name"].as_str());
        let names: BTreeSet<&str> = names.collect();
        missing = acknowledged.iter().find(|name| !names.contains(name.as_str()));
        missing.is_none().then_some(())
    })
    .with_context(|| format!("{} has lost {missing:?}", mesh[host].name))?;
    let executions = fs::read_to_string(mesh.folder().join("executions"))?;
    let mut seen = BTreeSet::new();
    for incident in executions.lines() {
        ensure!(seen.insert(incident), "the step of {incident} ran twice");
    }
    Ok(seen.len())
}

/// Waits until all hosts vote with their current stores. Meanwhile, closes the incidents that wait for
/// an operator, such as those about bad disks.
pub(crate) fn heal(mesh: &Mesh, key: &str) -> Result<()> {
    until("all hosts vote again", || {
        let open = mesh[0].json(&["incident", "list", "--open"]).ok()?;
        for incident in open["incidents"].as_array()? {
            if incident["state"] == "waiting" || incident["state"] == "handed-over" {
                let id = incident["id"].as_str()?;
                mesh[0].ok(&["incident", "close", id, "--reason", "seen", "--key", key]).ok()?;
            }
        }
        mesh.hosts.iter().all(|host| votes(host) == Some(true)).then_some(())
    })
}

fn votes(host: &Host) -> Option<bool> {
    let has_vote = || {
        let own = host.peer(&host.name)?;
        Some(own["state"] == "up" && (own["role"] == "voter" || own["role"] == "leader"))
    };
    // A change of the voters is visible before it is committed, and an old copy shows an old group.
    let had_vote = has_vote()?;
    host.ok(&["alert", "raise", "probe"]).ok()?;
    host.ok(&["alert", "clear", "probe"]).ok()?;
    Some(had_vote && has_vote()?)
}
