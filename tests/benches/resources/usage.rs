//! Reads what a process has used from `/proc`.

use anyhow::{Context, Result};
use std::fs;
use tests::Host;

/// The processor time of all threads of an agent.
pub(crate) fn cpu_seconds(host: &Host) -> Result<f64> {
    let stat = fs::read_to_string(format!("/proc/{}/stat", host.pid()?))?;
    let (_, after_name) = stat.rsplit_once(") ").context("a process has a name")?;
    // User and system time, in hundredths of a second.
    Ok((column(after_name, 11)? + column(after_name, 12)?) / 100.0)
}

/// A kind of memory, such as `VmRSS` for all of it, or `RssAnon` without the program's code.
pub(crate) fn mebibytes(host: &Host, kind: &str) -> Result<f64> {
    Ok(column(&line(&format!("/proc/{}/status", host.pid()?), kind)?, 0)? / 1024.0)
}

/// The bytes on the loopback device of this network namespace, including IP headers.
pub(crate) fn loopback_bytes() -> Result<f64> {
    column(&line("/proc/net/dev", "lo")?, 0)
}

pub(crate) fn load_average() -> Result<f64> {
    column(&fs::read_to_string("/proc/loadavg")?, 0)
}

pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

fn line(file: &str, key: &str) -> Result<String> {
    let text = fs::read_to_string(file)?;
    let found = text.lines().find_map(|line| line.trim().strip_prefix(key)?.strip_prefix(':'));
    found.map(str::to_owned).with_context(|| format!("{file} has no line {key}"))
}

fn column(text: &str, place: usize) -> Result<f64> {
    Ok(text.split_whitespace().nth(place).context("a column is missing")?.parse()?)
}
