//! Failure detection compared with serf: how soon a neighbor acts for a silent host, how often it
//! acts wrongly, and the cost of monitoring. Agents of both run on the same hosts at the same time.
//!
//! ```text
//! cargo bench -p tests --bench silence                                  everything, some hours
//! cargo bench -p tests --bench silence -- --hosts 5 --runs 3 crash unreachable
//! cargo bench -p tests --bench silence -- --hosts 30 --minutes 30 verdicts
//! ```
//!
//! It needs root and Debian's packages `serf`, `iproute2` and `nftables`. The hosts are network
//! namespaces on this machine. Both run with default settings: Hearten from the release profile (or
//! the binary in `HEARTEN_BIN`), and Debian's serf. Both meshes have the same failures at the same
//! time and start the same handler, which records the time. The parts are:
//!
//! - `idle`: CPU share, memory and sent bytes of each agent while nothing happens.
//! - `crash`: from `kill -9` of both agents on a host to the first handler. For Hearten, this is a
//!   neighbor's step, whose assignment is committed first.
//! - `unreachable`: the same for a host without network and for a host whose processes are stopped,
//!   with each packet loss.
//! - `verdicts`: wrong incidents about healthy hosts during trouble: packet loss, a sixth of the
//!   hosts stopped for 2 s of every 2.5 s, one host stopped for 10 s of each minute, or 4 busy
//!   programs with a higher priority.
//! - `partition`: effects of cutting off a third and then a quarter of the hosts again and again,
//!   every other time in only one direction.
//! - `rack`: steps and messages after a third of the hosts (one zone) loses power at once.
//!
//! Options:
//!
//! - `--hosts 5,30`
//! - `--runs 20` for `crash`, `unreachable` and `rack`
//! - `--loss 0,5,20,30`
//! - `--minutes 5` and `--trouble loss,flapping,stop,hogs` for `verdicts`
//! - `--times 100`, `--seconds 5` and `--parts 3,4` for `partition`
//! - `--out FILE` for the raw numbers, which are appended as JSON lines (default:
//!   `bench/silence.jsonl` in cargo's target directory)
//! - the names of parts (default: all)
//!
//! The table goes to standard output. If serf's own result differs by more than 25 % from its known
//! value, the run is reported as void. With several numbers of hosts, `verdicts`, `partition` and
//! `rack` are measured only with the largest mesh.

#![allow(clippy::print_stdout, reason = "a benchmark's output is its table")]

mod field;
mod figures;
mod idle;
mod onset;
mod partition;
mod rack;
mod serf;
mod verdicts;

use anyhow::{Context, Result, bail, ensure};
use field::Field;
use figures::{Raw, head, load_average};
use onset::Way;
use std::{
    path::PathBuf,
    process::ExitCode,
    str::FromStr,
    time::{Duration, SystemTime},
};
use tests::lab::require;
use verdicts::Trouble;

/// The parts in the order in which they run. `idle` is first because it needs a quiet mesh.
const NAMES: [&str; 6] = ["idle", "crash", "unreachable", "verdicts", "partition", "rack"];

/// The kinds of trouble in `verdicts`, in the order in which they run.
const TROUBLES: [&str; 4] = ["loss", "flapping", "stop", "hogs"];

struct Options {
    hosts: Vec<usize>,
    losses: Vec<u32>,
    runs: usize,
    minutes: f64,
    troubles: Vec<String>,
    times: usize,
    parts: Vec<usize>,
    seconds: f64,
    out: PathBuf,
    names: Vec<String>,
}

impl Options {
    fn wants(&self, name: &str) -> bool {
        self.names.is_empty() || self.names.iter().any(|wanted| wanted == name)
    }

    /// Returns the selected kinds of trouble for a mesh of this size.
    fn troubles(&self, hosts: usize) -> impl Iterator<Item = Trouble> {
        let losses = self.losses.iter().filter(|loss| **loss > 0).map(|l| Trouble::Loss(*l));
        let others = [Trouble::Flapping(hosts / 6), Trouble::Stop, Trouble::Hogs(4)];
        losses
            .chain(others)
            .filter(|trouble| self.troubles.iter().any(|kind| kind == trouble.kind()))
    }
}

fn main() -> Result<ExitCode> {
    let mut arguments = std::env::args().skip(1);
    let mut benched = false;
    let mut options = Options {
        hosts: vec![5, 30],
        losses: vec![0, 5, 20, 30],
        runs: 20,
        minutes: 5.0,
        troubles: TROUBLES.map(str::to_owned).into(),
        times: 100,
        parts: vec![3, 4],
        seconds: 5.0,
        out: default_out(),
        names: Vec::new(),
    };
    while let Some(argument) = arguments.next() {
        let mut value = || arguments.next().with_context(|| format!("{argument} needs a value"));
        match argument.as_str() {
            "--bench" => benched = true,
            "--hosts" => options.hosts = list(&value()?)?,
            "--loss" => options.losses = list(&value()?)?,
            "--runs" => options.runs = value()?.parse()?,
            "--minutes" => options.minutes = value()?.parse()?,
            "--trouble" => options.troubles = list(&value()?)?,
            "--times" => options.times = value()?.parse()?,
            "--parts" => options.parts = list(&value()?)?,
            "--seconds" => options.seconds = value()?.parse()?,
            "--out" => options.out = value()?.into(),
            name if NAMES.contains(&name) => options.names.push(name.to_owned()),
            other => bail!("{other:?} is no part: there are {}", NAMES.join(", ")),
        }
    }
    // `cargo test --all-targets` also starts this program, but only `cargo bench` passes `--bench`.
    if !benched {
        return Ok(ExitCode::SUCCESS);
    }
    require(&[("serf", "serf")])?;
    for kind in &options.troubles {
        let known = TROUBLES.contains(&kind.as_str());
        ensure!(known, "{kind:?} is no trouble: there are {}", TROUBLES.join(", "));
    }
    ensure!(options.hosts.iter().all(|hosts| *hosts >= 3), "--hosts must be 3 at least");
    if let Some(folder) = options.out.parent() {
        std::fs::create_dir_all(folder)?;
    }
    println!("load average {}, {} runs each\n", load_average(), options.runs);
    let raw = Raw::to(options.out.clone());
    let greatest = options.hosts.iter().max().copied();
    let mut failed = false;
    for hosts in &options.hosts {
        if let Err(error) = measure(*hosts, Some(*hosts) == greatest, &options, &raw) {
            failed = true;
            println!("{hosts} hosts: FAILED: {error:?}");
        }
    }
    println!("\nthe raw numbers are in {}", options.out.display());
    Ok(if failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Runs all selected parts with a mesh of this size.
fn measure(hosts: usize, greatest: bool, options: &Options, raw: &Raw) -> Result<()> {
    let mut field = Field::form(hosts)?;
    field.calm()?;
    if options.wants("idle") {
        idle::measure(&field, raw)?;
    }
    head();
    if options.wants("crash") {
        onset::measure(&mut field, Way::Killed, 0, options.runs, raw)?;
    }
    if options.wants("unreachable") {
        for loss in &options.losses {
            for way in [Way::Unplugged, Way::Stopped] {
                onset::measure(&mut field, way, *loss, options.runs, raw)?;
            }
        }
    }
    if !greatest {
        return Ok(());
    }
    if options.wants("verdicts") {
        let window = Duration::from_secs_f64(options.minutes * 60.0);
        for trouble in options.troubles(hosts) {
            verdicts::measure(&mut field, trouble, window, raw)?;
        }
    }
    if options.wants("partition") {
        for parts in &options.parts {
            let lasts = Duration::from_secs_f64(options.seconds);
            partition::measure(&mut field, *parts, options.times, lasts, raw)?;
        }
    }
    if options.wants("rack") {
        rack::measure(&mut field, options.runs, raw)?;
    }
    Ok(())
}

fn list<T: FromStr<Err: std::error::Error + Send + Sync + 'static>>(text: &str) -> Result<Vec<T>> {
    text.split(',').map(|one| one.parse().with_context(|| format!("{one:?} in a list"))).collect()
}

/// Returns `bench/silence.jsonl` in cargo's target directory.
fn default_out() -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).with_file_name("bench/silence.jsonl")
}

/// Nanoseconds since 1970.
fn now_nanos() -> Result<u64> {
    Ok(SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?.as_nanos().try_into()?)
}
