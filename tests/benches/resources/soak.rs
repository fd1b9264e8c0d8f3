//! A soak test: revisions, repairs, crashes and pauses for a long time.
//!
//! One voter and one member are paused but never killed, so their memory shows every leak.

use crate::{
    revisions::documents,
    usage::{mebibytes, median},
};
use anyhow::{Result, ensure};
use std::{
    collections::BTreeSet,
    fs,
    thread::sleep,
    time::{Duration, Instant},
};
use tests::{Mesh, until};

const DOCUMENTS: &str = r#"
# The history must be full early in the run. Otherwise, its growth would hide a leak.
[mesh]
keep_incidents = 100

[[check]]
name    = "web"
every   = "1s"
command = ["/bin/sh", "-c", "test ! -e FOLDER/$HEARTEN_HOST.broken"]

[[runbook]]
name     = "mend"
on       = { check = "web" }
cooldown = "0s"
repeat   = { within = "0s" }

[[runbook.step]]
name = "mend"
run  = "echo $HEARTEN_INCIDENT/$HEARTEN_ATTEMPT >> FOLDER/executions; rm FOLDER/$HEARTEN_HOST.broken"
"#;

/// The hosts that are never killed.
const WATCHED: [usize; 2] = [0, 3];

/// The heap may grow by this much from the third quarter of the run to the last.
const GROWTH_MIB_MAX: f64 = 1.0;

pub(crate) fn measure(minutes: u32) -> Result<()> {
    ensure!(minutes >= 4, "a soak test takes at least 4 minutes");
    let mut mesh = Mesh::sized(4)?;
    let folder = mesh.folder();
    mesh.apply(&DOCUMENTS.replace("FOLDER", &folder.to_string_lossy()))?;
    let executions = || fs::read_to_string(folder.join("executions")).unwrap_or_default();
    println!(
        "| Minute | Faults | Revisions | Repairs | Heap of a voter | Heap of a member | Open files |"
    );
    println!("|{}", " --- |".repeat(7));
    let (began, mut faults, mut revisions, mut heaps) = (Instant::now(), 0, 0, Vec::new());
    for minute in 1..=minutes {
        while began.elapsed() < Duration::from_secs(60) * minute {
            for _ in 0..20 {
                revisions += 1;
                until("a revision is stored", || mesh.apply(&documents(revisions)).ok())?;
            }
            let name = &mesh[WATCHED[faults % 2]].name;
            fs::write(folder.join(format!("{name}.broken")), "")?;
            fault(&mut mesh, faults)?;
            faults += 1;
        }
        let heap = |host: usize| mebibytes(&mesh[WATCHED[host]], "RssAnon");
        let (voter, member, repairs) = (heap(0)?, heap(1)?, executions().lines().count());
        let files = fs::read_dir(format!("/proc/{}/fd", mesh[0].pid()?))?.count();
        println!(
            "| {minute} | {faults} | {revisions} | {repairs} | {voter:.1} MiB | {member:.1} MiB | {files} |"
        );
        heaps.push([voter, member]);
    }
    let executions = executions();
    let different: BTreeSet<&str> = executions.lines().collect();
    ensure!(!different.is_empty(), "nothing was repaired");
    ensure!(different.len() == executions.lines().count(), "an attempt ran twice");
    ensure!(mesh[0].revision()? > u64::from(revisions), "an acknowledged revision is lost");
    let quarters: Vec<_> = heaps.rchunks(heaps.len() / 4).collect();
    let heap = |quarter: usize, host: usize| median(quarters[quarter].iter().map(|row| row[host]));
    let [voter, member] = [0, 1].map(|host| heap(0, host) - heap(1, host));
    println!("\ngrowth in the last quarter: voter {voter:+.1} MiB, member {member:+.1} MiB");
    ensure!(voter.max(member) <= GROWTH_MIB_MAX, "the memory still grows");
    Ok(())
}

/// Pauses or kills one host after the other, and waits until the mesh has recovered.
fn fault(mesh: &mut Mesh, turn: usize) -> Result<()> {
    let (victim, lasts) = (turn % mesh.hosts.len(), Duration::from_secs(4));
    let pauses = WATCHED.contains(&victim);
    if pauses {
        mesh[victim].signal("STOP")?
    } else {
        mesh.hosts[victim].kill()?
    }
    sleep(lasts);
    if pauses {
        mesh[victim].signal("CONT")?
    } else {
        mesh.hosts[victim].start()?
    }
    sleep(lasts);
    mesh.settled()
}
