//! The cost of idle agents and the time to detect a failure, for meshes of several sizes.

use crate::usage::{cpu_seconds, load_average, loopback_bytes, mebibytes, median};
use anyhow::Result;
use serde_json::Value;
use std::{
    thread::sleep,
    time::{Duration, Instant},
};
use tests::{Mesh, until};

/// The pause after a join. Each join makes work for all hosts, and they share the processors of one
/// machine.
const JOIN_PER_HOST: Duration = Duration::from_millis(17);

/// Connections from the start of a mesh stay open for two minutes.
const WARM_UP: Duration = Duration::from_secs(140);
const WINDOW: Duration = Duration::from_secs(60);

/// The pause before each failure, so that it hits a quiet mesh.
const PAUSE: Duration = Duration::from_secs(10);

/// The pause between two lists of all hosts.
const LIST_EVERY: Duration = Duration::from_millis(100);

pub(crate) fn measure(sizes: &[u32]) -> Result<()> {
    println!(
        "| Hosts | CPU, median | CPU, leader | Memory, median | Memory, leader | Sent per host | `kill -9` | Hang | A quarter hangs | It is back | Load |"
    );
    println!("|{}", " --- |".repeat(11));
    for &size in sizes {
        // The failures of the previous size would leave open connections.
        let mut mesh = Mesh::empty()?;
        for hosts in 1..=size {
            mesh.add("")?;
            sleep(JOIN_PER_HOST * hosts);
        }
        sleep(WARM_UP);
        let leader = mesh.leader()?;
        let cpu = || mesh.hosts.iter().map(cpu_seconds).collect::<Result<Vec<_>>>();
        let (before, bytes, began) = (cpu()?, loopback_bytes()?, Instant::now());
        sleep(WINDOW);
        let (after, seconds) = (cpu()?, began.elapsed().as_secs_f64());
        let sent = (loopback_bytes()? - bytes) / seconds / f64::from(size) / 1e3;
        let percent = |host: usize| (after[host] - before[host]) / seconds * 100.0;
        let memory = mesh.hosts.iter().map(|host| mebibytes(host, "VmRSS"));
        let (memory, load) = (memory.collect::<Result<Vec<_>>>()?, load_average()?);
        let [crash, hang] = [false, true].map(|hangs| or_nan(detection(&mut mesh, leader, hangs)));
        let lost = or_nan(signal_quarter(&mesh, leader, "STOP", "agent-down"));
        let back = or_nan(signal_quarter(&mesh, leader, "CONT", "up"));
        println!(
            "| {size} | {:.2} % | {:.2} % | {:.1} MiB | {:.1} MiB | {sent:.1} kB/s | {crash:.2} s | {hang:.2} s | {lost:.1} s | {back:.1} s | {load:.1} |",
            median((0..after.len()).map(percent)),
            percent(leader),
            median(memory.iter().copied()),
            memory[leader],
        );
    }
    Ok(())
}

/// The other figures took minutes, so they are printed even if one is missing.
fn or_nan(seconds: Result<f64>) -> f64 {
    seconds.unwrap_or_else(|error| {
        eprintln!("{error:#}; HEARTEN_KEEP=1 keeps the data");
        f64::NAN
    })
}

/// Sends a signal to a quarter of the hosts. Returns the seconds until the leader shows them in this
/// state, and all other hosts as up.
fn signal_quarter(mesh: &Mesh, leader: usize, signal: &str, state: &str) -> Result<f64> {
    let query = serde_json::to_vec(&node_api::Query::Peers)?;
    let quarter = &mesh.hosts[mesh.hosts.len() - mesh.hosts.len() / 4..];
    let is_right = |row: &Value| {
        let got_signal = quarter.iter().any(|host| row["name"] == host.name);
        row["state"] == if got_signal { state } else { "up" }
    };
    sleep(PAUSE * 2);
    let began = Instant::now();
    quarter.iter().try_for_each(|host| host.signal(signal))?;
    until(&format!("a quarter of the hosts is {state}"), || {
        sleep(LIST_EVERY);
        let answer = mesh[leader].control(&query).ok()?.ok()?;
        answer["hosts"].as_array()?.iter().all(is_right).then(|| began.elapsed().as_secs_f64())
    })
}

/// The median of three times from a failure until the log contains it, in seconds.
fn detection(mesh: &mut Mesh, leader: usize, hangs: bool) -> Result<f64> {
    let mut times = Vec::new();
    for victim in (0..mesh.hosts.len()).rev().take(3) {
        let name = mesh[victim].name.clone();
        // A list of all hosts, 50 times per second, would keep the leader of a large mesh busy.
        let query = serde_json::to_vec(&node_api::Query::Peer { name: name.clone() })?;
        let reaches = |mesh: &Mesh, states: &[&str]| {
            until(&format!("{name} is one of {states:?}"), || {
                let answer = mesh[leader].control(&query).ok()?.ok()?;
                states.contains(&answer["state"].as_str()?).then_some(())
            })
        };
        sleep(PAUSE);
        let began = Instant::now();
        if hangs {
            mesh[victim].signal("STOP")?
        } else {
            mesh.hosts[victim].kill()?
        }
        reaches(mesh, &["agent-down", "unreachable"])?;
        times.push(began.elapsed().as_secs_f64());
        if hangs {
            mesh[victim].signal("CONT")?
        } else {
            mesh.hosts[victim].start()?
        }
        reaches(mesh, &["up"])?;
    }
    Ok(median(times))
}
