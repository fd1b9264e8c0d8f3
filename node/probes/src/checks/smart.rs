//! The `smart` check: `smartctl` asks an ATA, NVMe or SCSI drive about its health.
//!
//! A drive that can't be opened or is slow is `unknown`. So neither a mistyped path nor a sleeping
//! drive starts a disk replacement.

use super::result::{CheckRun, timed_out};
use node_system::{
    environment::Environment,
    process::{self, ExitReason, RunOptions},
};
use protocol::{
    document::{command::Command, spec::SmartSpec},
    types::verdict::Verdict,
};
use serde_json::Value;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const NVME_LOG: &str = "nvme_smart_health_information_log";
/// The ATA attribute that counts reallocated sectors. Its name depends on the vendor.
const REALLOCATED: u64 = 5;
/// The ATA attributes 197 and 198. Some vendors count other things in them, under other names.
const UNREADABLE: [&str; 3] =
    ["Current_Pending_Sector", "Offline_Uncorrectable", "Offline_Scan_UNC_SectCt"];

pub(super) async fn probe(
    probe: &SmartSpec,
    environment: &Environment,
    timeout: Duration,
) -> CheckRun {
    let kind = format!("--device={}", probe.device_type);
    let argv = [
        "smartctl",
        "--json",
        "--info",
        "--health",
        "--attributes",
        "--log=selftest",
        &kind,
        &probe.device,
    ];
    let argv = argv.map(str::to_owned).to_vec();
    let options = RunOptions { apart: true, ..RunOptions::new(timeout) };
    let command = Command::Argv(argv.clone());
    let ran = process::run(&command, environment, options, &CancellationToken::new()).await;
    // The exit code is a bit mask that also reports old errors, so only the report counts.
    let run = match serde_json::from_str(&ran.output) {
        Ok(report) => judge(probe, &report),
        Err(_) if ran.end == ExitReason::TimedOut => {
            CheckRun::new(Verdict::Unknown, timed_out(timeout))
        }
        Err(_) => {
            let hint = "install smartmontools 7.0 or newer";
            CheckRun::new(
                Verdict::Unknown,
                format!("no report from smartctl ({}): {hint}", ran.end),
            )
        }
    };
    CheckRun { errors: ran.errors, command: argv, end: Some(ran.end), ..run }
}

fn judge(probe: &SmartSpec, report: &Value) -> CheckRun {
    let device = &probe.device;
    let mut run = match report["smart_status"]["passed"].as_bool() {
        Some(true) => CheckRun::new(Verdict::Pass, format!("{device} passes its self-assessment")),
        Some(false) => CheckRun::new(Verdict::Fail, format!("{device} fails its self-assessment")),
        None => {
            let why = report["smartctl"]["messages"][0]["string"].as_str();
            let why = why.unwrap_or("SMART is unavailable or disabled");
            CheckRun::new(Verdict::Unknown, format!("{device} reports no health: {why}"))
        }
    };
    for warning in warnings(report) {
        run.verdict = run.verdict.worse(Verdict::Warn);
        run.summary.push_str(&format!(", {warning}"));
    }
    let lacks_attributes =
        report["device"]["protocol"] == "ATA" && attributes(report).next().is_none();
    if lacks_attributes && run.verdict == Verdict::Pass {
        run = CheckRun::new(Verdict::Unknown, format!("the attributes of {device} cannot be read"));
    }
    let wear = report[NVME_LOG]["percentage_used"].as_u64();
    let wear = wear.or(report["scsi_percentage_used_endurance_indicator"].as_u64());
    for (label, value, unit, limits) in [
        ("defects", defects(report), "", probe.defects),
        ("wear", wear, "%", probe.wear_percent),
        ("temperature", report["temperature"]["current"].as_u64(), "C", probe.temperature_celsius),
    ] {
        let Some(value) = value else { continue };
        let value = u32::try_from(value).unwrap_or(u32::MAX);
        let verdict = limits.judge(value);
        let remark = if verdict == Verdict::Pass { "" } else { " (too high)" };
        run.verdict = run.verdict.worse(verdict);
        run.summary.push_str(&format!(", {label} {value}{unit}{remark}"));
        let limits = [limits.warn, limits.fail].map(|limit| limit.map(f64::from));
        run = run.with(label, f64::from(value), unit, limits);
    }
    run
}

fn attributes(report: &Value) -> impl Iterator<Item = &Value> {
    report["ata_smart_attributes"]["table"].as_array().into_iter().flatten()
}

/// Attributes below their thresholds, and failed self-tests. `smartd` warns of them too.
fn warnings(report: &Value) -> Vec<String> {
    let failing = attributes(report).filter(|one| one["when_failed"] == "now");
    let failing =
        failing.map(|one| format!("{} is failing", one["name"].as_str().unwrap_or("an attribute")));
    let ata = &report["ata_smart_self_test_log"]["standard"];
    let ata = ata["error_count_total"].as_u64() > ata["error_count_outdated"].as_u64().or(Some(0));
    // These logs begin with the newest test. A long test that has passed outdates the older ones.
    let has_failed = |tests: Vec<&Value>, [kind, result]: [&str; 2], first_failure: u64| {
        let tests = tests
            .into_iter()
            .map(|test| (test[kind]["value"].as_u64(), test[result]["value"].as_u64()));
        let mut current = tests.take_while(|test| !matches!(test, (Some(2 | 6), Some(0))));
        current
            .any(|(_, result)| result.is_some_and(|result| (first_failure..=7).contains(&result)))
    };
    let scsi = (0..20).map(|number| &report[format!("scsi_self_test_{number}")]).collect();
    let nvme = report["nvme_self_test_log"]["table"].as_array().into_iter().flatten().collect();
    let has_failed_test = ata
        || has_failed(scsi, ["code", "result"], 3)
        || has_failed(nvme, ["self_test_code", "self_test_result"], 5);
    failing.chain(has_failed_test.then(|| "a self-test has failed".to_owned())).collect()
}

/// Reallocated and unreadable sectors (ATA), media errors (NVMe), or grown defects (SCSI).
fn defects(report: &Value) -> Option<u64> {
    // Some vendors pack several counters into the raw value. Its text begins with the count.
    let count =
        |one: &Value| one["raw"]["string"].as_str()?.split([' ', '/']).next()?.parse::<u64>().ok();
    let sectors = report["user_capacity"]["blocks"].as_u64().unwrap_or_else(|| u32::MAX.into());
    let unreadable =
        attributes(report).filter(|one| UNREADABLE.iter().any(|name| one["name"] == *name));
    // These attributes mostly count the same sectors. Some drives report nonsense in them.
    let unreadable =
        unreadable.filter_map(count).map(|count| if count < sectors { count } else { 0 }).max();
    attributes(report)
        .filter(|one| one["id"] == REALLOCATED)
        .filter_map(count)
        .chain(unreadable)
        .chain(report[NVME_LOG]["media_errors"].as_u64())
        .chain(report["scsi_grown_defect_list"].as_u64())
        .reduce(u64::saturating_add)
}
