//! Checks of the host itself: memory, load and network interfaces.
//!
//! The files are parsed here. procfs refuses `meminfo` and `stat` if one of many lines is missing,
//! and containers emulate these files. It also reads the load as a float, but thresholds are exact.

use crate::{
    checks::result::CheckRun,
    system::{Facts, filesystems::percent},
};
use nix::net::if_::InterfaceFlags;
use protocol::{
    document::{Thresholds, spec::LoadSpec},
    types::verdict::Verdict,
};
use std::fs;

/// A value of `/proc/meminfo`.
pub(crate) fn kilobytes(meminfo: &str, key: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(':'));
    line?.split_ascii_whitespace().next()?.parse().ok()
}

/// The used memory in percent, and all memory in kilobytes.
pub(crate) fn memory_use(facts: &Facts) -> Result<(u32, u64), String> {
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
    Ok((percent(total.saturating_sub(available), total), total))
}

pub(super) fn memory(facts: &Facts, limits: &Thresholds) -> CheckRun {
    let (used, total) = match memory_use(facts) {
        Ok(found) => found,
        Err(why) => return CheckRun::new(Verdict::Unknown, why),
    };
    let summary = format!("{used} % of {} MiB are used", total / 1_024);
    CheckRun::new(limits.judge(used), summary).with(
        "memory",
        f64::from(used),
        "%",
        [limits.warn, limits.fail].map(|limit| limit.map(f64::from)),
    )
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

pub(super) fn load(facts: &Facts, probe: &LoadSpec) -> CheckRun {
    let read = |name: &str| fs::read_to_string(facts.places().proc.join(name)).unwrap_or_default();
    let place = match probe.minutes {
        1 => 0,
        5 => 1,
        _ => 2,
    };
    let load = read("loadavg").split_ascii_whitespace().nth(place).and_then(|text| {
        let (whole, hundredths) = text.split_once('.')?;
        whole.parse::<u32>().ok()?.checked_mul(100)?.checked_add(hundredths.parse().ok()?)
    });
    let is_processor = |line: &&str| {
        line.strip_prefix("cpu").is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    };
    let processors = u32::try_from(read("stat").lines().filter(is_processor).count()).unwrap_or(1);
    let (Some(load), true) = (load, processors > 0) else {
        return CheckRun::new(Verdict::Unknown, "the load cannot be read");
    };
    let each = load.div_ceil(processors);
    let number = |hundredths: u32| f64::from(hundredths) / 100.0;
    let limits = probe.hundredths;
    if !probe.per_cpu {
        let run = CheckRun::new(
            limits.judge(load),
            format!("load {:.2} over {} min", number(load), probe.minutes),
        );
        return run.with(
            "load",
            number(load),
            "",
            [limits.warn, limits.fail].map(|limit| limit.map(number)),
        );
    }
    let summary = format!(
        "load {:.2} over {} min on {processors} processors: {:.2} each",
        number(load),
        probe.minutes,
        number(each)
    );
    CheckRun::new(limits.judge(each), summary).with(
        "load_per_cpu",
        number(each),
        "",
        [limits.warn, limits.fail].map(|limit| limit.map(number)),
    )
}

/// An interface that has no carrier to report, such as a tunnel, only has to be switched on.
pub(super) fn link(name: &str) -> CheckRun {
    let flags = match nix::ifaddrs::getifaddrs() {
        Ok(mut all) => all.find(|one| one.interface_name == name).map(|one| one.flags),
        Err(error) => {
            return CheckRun::new(
                Verdict::Unknown,
                format!("the interfaces cannot be listed: {error}"),
            );
        }
    };
    match flags {
        None => CheckRun::new(Verdict::Fail, format!("there is no interface {name}")),
        Some(flags) if !flags.contains(InterfaceFlags::IFF_UP) => {
            CheckRun::new(Verdict::Fail, format!("{name} is switched off"))
        }
        Some(flags) if !flags.contains(InterfaceFlags::IFF_RUNNING) => {
            CheckRun::new(Verdict::Fail, format!("{name} has no carrier"))
        }
        Some(_) => CheckRun::new(Verdict::Pass, format!("{name} is up")),
    }
}
