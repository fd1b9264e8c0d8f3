//! Memory and start time after many revisions.

use crate::usage::{load_average, mebibytes};
use anyhow::Result;
use std::time::Instant;
use tests::{Mesh, until};

/// One row for this many revisions.
const STEP: u32 = 500;

/// A file of about 1 kB with ten checks, all of which change. No host has to run them.
pub(crate) fn documents(number: u32) -> String {
    let check = |check| {
        format!(
            "[[check]]\nname = 'service-{check}'\nwhere = {{ role = 'none' }}\nevery = '60s'\ncommand = 'test -e /run/service/{number}'\n"
        )
    };
    (0..10).map(check).collect()
}

/// The leader and a member run all the time. Another voter is killed and started for each row.
pub(crate) fn measure(count: u32) -> Result<()> {
    let mut mesh = Mesh::sized(4)?;
    println!("| Revisions | Heap of the leader | Heap of a member | Start of a voter | Load |");
    println!("|{}", " --- |".repeat(5));
    for number in 1..=count {
        mesh.apply(&documents(number))?;
        // Just before a snapshot, a start has the most to do.
        if number % STEP != STEP - 1 {
            continue;
        }
        mesh.hosts[2].kill()?;
        let began = Instant::now();
        mesh.hosts[2].start()?;
        until("it has all revisions", || {
            mesh[2].revision().ok().filter(|has| *has == u64::from(number))
        })?;
        let seconds = began.elapsed().as_secs_f64();
        let (leader, member) = (mebibytes(&mesh[0], "RssAnon")?, mebibytes(&mesh[3], "RssAnon")?);
        let load = load_average()?;
        println!("| {number} | {leader:.1} MiB | {member:.1} MiB | {seconds:.2} s | {load:.1} |");
    }
    Ok(())
}
