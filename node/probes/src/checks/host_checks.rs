//! Checks of the host itself: memory, load and network interfaces.
//!
//! procfs reads the load as a float, but thresholds are exact.

use crate::checks::result::CheckRun;
use nix::net::if_::InterfaceFlags;
use node_system::facts::{Facts, load::memory_use};
use protocol::{
    document::{Thresholds, spec::LoadSpec},
    types::verdict::Verdict,
};
use std::fs;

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
