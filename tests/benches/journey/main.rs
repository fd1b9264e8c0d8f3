//! Measures the time from a failure to the first repair step.
//!
//! ```text
//! cargo bench -p tests --bench journey -- --runs 20
//! cargo bench -p tests --bench journey -- --runs 5 leader idle
//! ```
//!
//! The benchmarks run real agents with default settings, in a mesh of five on loopback. They use
//! the release profile, or the binary in `HEARTEN_BIN`.
//!
//! - `crash`: from `kill -9` of a service to the start of the step, compared with monit.
//! - `check`: from the end of a check's second failing run to the start of the step.
//! - `neighbor`: from `kill -9` of an agent that is not the leader to the start of a neighbor's
//!   step.
//! - `neighbor-leader`: the same for the leader.
//! - `leader`: from `kill -9` of the leader to the next committed change by an operator.
//! - `alert`: from the request with the alert to the start of the step.
//! - `prometheus`: from the kill of an exporter to the start of the step, with alerts sent by
//!   Prometheus itself. For comparison, also the time until an Alertmanager without a waiting time
//!   calls its webhook.
//! - `alertmanager`: the same, with alerts sent by that Alertmanager.
//! - `flood`: the effect of 10,000 alerts per second on one agent.
//! - `jobs`: the cost of 10,000 jobs that check in once per minute, for `--runs` minutes.
//! - `idle`: the cost of an idle agent.
//! - `idle-checks`: its cost without checks and with 20 of them, compared with serf.
//!
//! Options: `--runs N` (default: `HEARTEN_BENCH_RUNS` or 20), `--out DIR` for the raw numbers, and
//! the names of benchmarks (default: all). The table goes to standard output. The raw numbers go to
//! `bench/NAME.jsonl` in cargo's target directory, as JSON lines with the load average, which shows
//! if the machine was busy. With fewer than 100 runs, the 99th percentile is the maximum.

#![allow(clippy::print_stdout, reason = "a benchmark's output is its table")]

mod alert;
mod check;
mod crash;
mod figures;
mod idle;
mod idle_checks;
mod jobs;
mod leader;
mod neighbor;
mod prometheus;

use anyhow::{Context, Result, bail, ensure};
use figures::Figures;
use std::{path::PathBuf, process::ExitCode, time::SystemTime};
use tests::{Mesh, until};

/// The benchmarks in the order in which they run. `idle` is first because it needs a quiet mesh.
const NAMES: [&str; 12] = [
    "idle",
    "idle-checks",
    "crash",
    "check",
    "neighbor",
    "neighbor-leader",
    "leader",
    "alert",
    "prometheus",
    "alertmanager",
    "flood",
    "jobs",
];

const HOSTS: usize = 5;

/// So many that the median agent is no voter.
const IDLE_HOSTS: usize = 30;

struct Options {
    runs: u32,
    out: PathBuf,
    names: Vec<String>,
}

fn main() -> Result<ExitCode> {
    let mut arguments = std::env::args().skip(1).peekable();
    let mut benched = false;
    let mut options = Options { runs: 20, out: default_out(), names: Vec::new() };
    if let Ok(runs) = std::env::var("HEARTEN_BENCH_RUNS") {
        options.runs = runs.parse().context("HEARTEN_BENCH_RUNS is a number")?;
    }
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--bench" => benched = true,
            "--runs" => options.runs = arguments.next().context("--runs N")?.parse()?,
            "--out" => options.out = arguments.next().context("--out DIR")?.into(),
            name if NAMES.contains(&name) => options.names.push(name.to_owned()),
            other => bail!("{other:?} is no benchmark: there are {}", NAMES.join(", ")),
        }
    }
    // `cargo test --all-targets` also starts this program, but only `cargo bench` passes `--bench`.
    if !benched {
        return Ok(ExitCode::SUCCESS);
    }
    ensure!(options.runs > 0, "--runs must be 1 at least");
    std::fs::create_dir_all(&options.out)?;
    println!("load average {}, {} runs each\n", figures::load_average(), options.runs);

    let mut failed = false;
    for name in NAMES {
        if !options.names.is_empty() && !options.names.iter().any(|wanted| wanted == name) {
            continue;
        }
        let figures = Figures::new(name, &options.out)?;
        if let Err(error) = run(name, &options, figures) {
            failed = true;
            println!("{name}: FAILED: {error:?}");
        }
    }
    println!("\nthe raw numbers are in {}", options.out.display());
    Ok(if failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn run(name: &str, options: &Options, mut figures: Figures) -> Result<()> {
    let runs = options.runs;
    let by = match name {
        "prometheus" => Some(prometheus::By::Prometheus),
        "alertmanager" => Some(prometheus::By::Alertmanager),
        _ => None,
    };
    if let Some(by) = by {
        let done = prometheus::measure(by, runs, &mut figures);
        figures.show(runs);
        return done;
    }
    let mut mesh =
        if name == "idle-checks" { Mesh::sized(IDLE_HOSTS)? } else { Mesh::with_http(HOSTS)? };
    let done = match name {
        "idle" => return idle::measure(&mesh, &mut figures),
        "idle-checks" => return idle_checks::measure(&mesh, &mut figures),
        "crash" => crash::measure(&mesh, runs, &mut figures, &options.out),
        "jobs" => return jobs::measure(&mut mesh, runs, &mut figures),
        "flood" => return alert::flood(&mesh, &mut figures),
        "alert" => alert::measure(&mesh, runs, &mut figures),
        "check" => check::measure(&mesh, runs, &mut figures),
        "neighbor" => neighbor::measure(&mut mesh, runs, false, &mut figures),
        "neighbor-leader" => neighbor::measure(&mut mesh, runs, true, &mut figures),
        _ => leader::measure(&mut mesh, runs, &mut figures),
    };
    // Shows the results even after a failure, because the failed runs are often the slow ones.
    figures.show(runs);
    done
}

/// Returns `bench` in cargo's target directory.
fn default_out() -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).with_file_name("bench")
}

/// Waits until all hosts are up and no incident is open.
fn settled(mesh: &Mesh) -> Result<()> {
    mesh.settled()?;
    until("every incident is over on every host", || {
        (0..mesh.hosts.len())
            .all(|host| {
                mesh.incidents(host).is_ok_and(|incidents| {
                    incidents.iter().all(|incident| {
                        incident["state"] == "resolved" || incident["state"] == "closed"
                    })
                })
            })
            .then_some(())
    })
    .with_context(|| format!("{:#?}", mesh.incidents(0)))
}

/// Nanoseconds since 1970, as `date +%s%N` prints them.
fn now_nanos() -> Result<u64> {
    Ok(SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?.as_nanos().try_into()?)
}
