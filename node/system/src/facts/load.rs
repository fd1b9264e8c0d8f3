//! How much of its memory and its processors the host uses.
//!
//! The files are parsed here. procfs refuses `meminfo` and `stat` if one of many lines is missing, and containers
//! emulate these files.

use super::{Facts, filesystems::percent};
use crate::HostResult;
use protocol::document::host_probes::CpuTime;
use std::fs;

/// A value of `/proc/meminfo`.
pub fn kilobytes(meminfo: &str, key: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(':'));
    line?.split_ascii_whitespace().next()?.parse().ok()
}

/// The used memory in percent, and all memory in kilobytes.
pub fn memory_use(facts: &Facts) -> HostResult<(u32, u64)> {
    memory_kilobytes(facts).map(|[used, total]| (percent(used, total), total))
}

/// The used memory, and all of it.
pub fn memory_kilobytes(facts: &Facts) -> HostResult<[u64; 2]> {
    let path = facts.places().proc.join("meminfo");
    let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    let kilobytes = |key: &str| kilobytes(&text, key);
    let total = kilobytes("MemTotal").filter(|total| *total > 0);
    let total = total.ok_or_else(|| format!("{} cannot be read", path.display()))?;
    let amount = |key| kilobytes(key).unwrap_or(0);
    let available = match kilobytes("MemAvailable") {
        Some(available) if (1..=total).contains(&available) => available,
        // Some containers report nonsense. `free` does the same then.
        Some(_) => amount("MemFree"),
        None => {
            let parts = ["MemFree", "Buffers", "Cached", "SReclaimable"].map(amount);
            parts.into_iter().fold(0, u64::saturating_add).saturating_sub(amount("Shmem"))
        }
    };
    let available = available.saturating_add(zfs_cache_kilobytes(facts, total).unwrap_or(0));
    Ok([total.saturating_sub(available), total])
}

/// The part of its cache that ZFS gives back when memory is needed. The kernel counts it as used.
fn zfs_cache_kilobytes(facts: &Facts, total: u64) -> Option<u64> {
    let text = fs::read_to_string(facts.places().proc.join("spl/kstat/zfs/arcstats")).ok()?;
    let kilobytes = |key: &str| {
        let line = text.lines().find(|line| line.split_whitespace().next() == Some(key))?;
        Some(line.split_whitespace().nth(2)?.parse::<u64>().ok()? / 1_024)
    };
    // A container sees the cache of its whole host.
    let size = kilobytes("size").filter(|size| *size <= total)?;
    size.checked_sub(kilobytes("c_min")?)
}

pub fn cpu_ticks(facts: &Facts, of: CpuTime) -> HostResult<(u64, u64)> {
    let path = facts.places().proc.join("stat");
    let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    let ticks: Vec<u64> =
        text.split_ascii_whitespace().skip(1).map_while(|word| word.parse().ok()).collect();
    // The time of guests is part of the user time.
    let Some(all @ [user, _nice, system, _idle, iowait, irq, softirq, steal]) =
        ticks.first_chunk().copied()
    else {
        return Err(format!("{} cannot be read", path.display()).into());
    };
    let part = match of {
        // Work with a low priority gives way to all other work.
        CpuTime::Busy => user + system + irq + softirq + steal,
        CpuTime::User => user,
        CpuTime::System => system,
        CpuTime::Iowait => iowait,
        CpuTime::Steal => steal,
    };
    Ok((part, all.iter().sum()))
}
