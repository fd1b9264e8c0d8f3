//! Checks of the host itself: processes, file systems, drives, memory, processors and its network.

use super::{
    forms::{
        HOST_OR_IP, PATH, PATH_OR_ALL, PATTERN, SHORT_TEXT, SIZE, is_printable, no_reason,
        parse_size,
    },
    reader::Reader,
};
use crate::{
    DiskProbe, IcmpProbe, LoadProbe, Probe, ProcessProbe, SmartProbe, Thresholds,
    host_probes::{Average, CpuTime, DiskOptions, ProcessOptions},
    schema::{DURATION, Form, Value, table, words},
};
use std::time::Duration;

/// The kernel's rule for the names of interfaces.
pub(super) const INTERFACE: Value =
    Value::Text(&Form::new("the name of a network interface", |text| {
        let is_special = |c: char| c.is_whitespace() || c.is_control() || "/:*".contains(c);
        no_reason(
            (1..=15).contains(&text.len())
                && !text.contains(is_special)
                && ![".", ".."].contains(&text),
        )
    }));

/// Each run adds a sample, so the period limits their number.
const PERIOD: Value = Value::Duration { min: Duration::ZERO, max: Duration::from_secs(86_400) };

pub(super) const PROCESS_NAME: Value = Value::Text(&Form::new("the name of a process", |text| {
    no_reason(!text.is_empty() && is_printable(text))
}));

const PERCENT: Value = Value::Number { min: 1, max: 100 };
const POSITIVE: Value = Value::Number { min: 1, max: 1_000_000 };
const CELSIUS: Value = Value::Number { min: 1, max: 150 };
const COUNT: Value = Value::Number { min: 0, max: 1_000_000 };

table! {
    /// How many processes of a kind must run.
    PROCESS = "process";
    /// The name of the program.
    name: PROCESS_NAME, example = "nginx";
    /// A pattern for the whole command line.
    pattern: PATTERN, example = "java .*catalina";
    /// The user that runs the processes.
    user: SHORT_TEXT, example = "www-data";
    /// The lowest number of processes. Default: 1.
    min: COUNT, example = "1";
    /// The highest number of processes. Default: no limit.
    max: COUNT, example = "20";
    /// A file with the ID of the process.
    pidfile: PATH, example = "/run/nginx.pid";
    /// Processes in containers don't count.
    host_only: Value::Boolean, default = "false";
    /// All descendants count too, for the number and for the limits.
    children: Value::Boolean, default = "false";
    /// The processor use since the last run that leads to a warning, in percent of one core.
    cpu_warn: POSITIVE, example = "80";
    /// The processor use that leads to a failure.
    cpu_fail: POSITIVE, example = "200";
    /// The resident memory of all these processes that leads to a warning.
    memory_warn: SIZE, example = "512MiB";
    /// The resident memory that leads to a failure.
    memory_fail: SIZE, example = "2GiB";
}

table! {
    /// The use of all processors together, in percent.
    CPU = "cpu";
    /// The use that leads to a warning. Default: 90, if `fail` is missing too.
    warn: PERCENT, example = "90";
    /// The use that leads to a failure. Default: 98, if `warn` is missing too.
    fail: PERCENT, example = "98";
    /// The period of the average. `0s` means since the last run.
    over: PERIOD, default = "5m";
    /// The time that counts. `busy` is all but idle time and waiting for disks.
    of: Value::Choice(&words(&CpuTime::WORDS)), default = "busy";
}

table! {
    /// The used swap space, in percent.
    SWAP = "swap";
    /// The used space that leads to a warning. Default: 80, if `fail` is missing too.
    warn: PERCENT, example = "80";
    /// The used space that leads to a failure. Default: 95, if `warn` is missing too.
    fail: PERCENT, example = "95";
    /// The period of the average.
    over: PERIOD, default = "0s", example = "10m";
}

table! {
    /// The used space of a file system, in percent.
    DISK = "disk";
    /// Any path on the file system, or its device. With `*`, all mount points that match.
    path: PATH_OR_ALL, required = true, example = "/";
    /// Whether a file can be written there.
    writable: Value::Boolean, default = "false";
    /// Whether the path must be a mount point. Otherwise, a missing mount shows the file system above it.
    mounted: Value::Boolean, default = "false";
    /// The used space that leads to a warning. Default: 80, if `fail` is missing too.
    warn: PERCENT, example = "80";
    /// The used space that leads to a failure. Default: 90, if `warn` is missing too.
    fail: PERCENT, example = "90";
    /// The used inodes that lead to a warning. Default: 80, if `inodes_fail` is missing too.
    inodes_warn: PERCENT, example = "80";
    /// The used inodes that lead to a failure. Default: 90, if `inodes_warn` is missing too.
    inodes_fail: PERCENT, example = "90";
}

table! {
    /// The used memory, in percent.
    MEMORY = "memory";
    /// The used memory that leads to a warning. Default: 90, if `fail` is missing too.
    warn: PERCENT, example = "90";
    /// The used memory that leads to a failure. Default: 95, if `warn` is missing too.
    fail: PERCENT, example = "95";
}

table! {
    /// The load average per processor.
    LOAD = "load";
    /// The load that leads to a warning. Default: 2.0, if `fail` is missing too.
    warn: Value::Decimal, example = "2.0";
    /// The load that leads to a failure. Default: 4.0, if `warn` is missing too.
    fail: Value::Decimal, example = "4.0";
    /// The period of the average: 1, 5 or 15 minutes.
    minutes: Value::Number { min: 1, max: 15 }, default = "5";
    /// With `false`, the load is not divided by the number of processors.
    per_cpu: Value::Boolean, default = "true";
}

table! {
    /// Echo requests to a host. The check always fails if none is answered.
    ICMP = "icmp";
    /// The host that has to answer.
    host: HOST_OR_IP, required = true, example = "192.0.2.1";
    /// The number of requests in each run. They share the `timeout` of the check.
    count: Value::Number { min: 1, max: 20 }, default = "3";
    /// The share of lost requests that leads to a warning. Default: 50, if `loss_fail` is missing too.
    loss_warn: PERCENT, example = "50";
    /// The share of lost requests that leads to a failure.
    loss_fail: PERCENT, example = "100";
    /// The average round-trip time that leads to a warning.
    rtt_warn: DURATION, example = "100ms";
    /// The average round-trip time that leads to a failure.
    rtt_fail: DURATION, example = "500ms";
}

table! {
    /// The health of a drive. The check always fails if the drive predicts its own failure.
    SMART = "smart";
    /// The drive.
    device: PATH, required = true, example = "/dev/sda";
    /// How to reach the drive, as in `smartctl --device`.
    type: SHORT_TEXT, default = "auto", example = "megaraid,0";
    /// The number of bad sectors or media errors that leads to a warning. Default: 1.
    defects_warn: POSITIVE, example = "1";
    /// The number of bad sectors or media errors that leads to a failure.
    defects_fail: POSITIVE, example = "100";
    /// The used endurance of an NVMe or SAS drive that leads to a warning, in percent. Default: 90.
    wear_warn: PERCENT, example = "90";
    /// The used endurance that leads to a failure.
    wear_fail: PERCENT, example = "100";
    /// The temperature that leads to a warning, in degrees Celsius.
    temperature_warn: CELSIUS, example = "55";
    /// The temperature that leads to a failure.
    temperature_fail: CELSIUS, example = "70";
}

pub(super) fn process(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    let Some(mut table) = reader.table("process") else {
        let name = Some(reader.string("process")?);
        return Some(Probe::Process(ProcessProbe {
            name,
            pattern: None,
            user: None,
            min: 1,
            max: None,
        }));
    };
    if !table.has("name") && !table.has("pattern") && !table.has("pidfile") {
        let hint = Some("write name = \"nginx\"");
        table.complain("name", "\"name\", \"pattern\" or \"pidfile\" is missing", hint);
    }
    let max = table.number("max");
    let min = table.number("min").unwrap_or_else(|| max.map_or(1, |max| max.min(1)));
    if max.is_some_and(|max| max < min) {
        table.complain("max", "\"max\" must not be less than \"min\"", None);
    }
    let (name, pattern) = (table.string("name"), table.pattern("pattern"));
    let probe = ProcessProbe { name, pattern, user: table.string("user"), min, max };
    if !table.has_newer(&[
        "pidfile",
        "host_only",
        "children",
        "cpu_warn",
        "cpu_fail",
        "memory_warn",
        "memory_fail",
    ]) {
        return Some(Probe::Process(probe));
    }
    let kib = |key| Some(u32::try_from(parse_size(table.text(key)?)? >> 10).unwrap_or(u32::MAX));
    let options = ProcessOptions {
        pidfile: table.string("pidfile"),
        is_host_only: table.boolean("host_only"),
        includes_children: table.boolean("children"),
        cpu_percent: Thresholds { warn: table.number("cpu_warn"), fail: table.number("cpu_fail") },
        memory_kib: Thresholds { warn: kib("memory_warn"), fail: kib("memory_fail") },
    };
    check_order(&mut table, options.cpu_percent, "cpu_warn", "cpu_fail");
    check_order(&mut table, options.memory_kib, "memory_warn", "memory_fail");
    Some(Probe::ProcessWith(probe, options))
}

pub(super) fn disk(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    const USUAL: (u32, u32) = (80, 90);
    let Some(mut table) = reader.table("disk") else {
        let (path, usual) =
            (reader.string("disk")?, Thresholds { warn: Some(USUAL.0), fail: Some(USUAL.1) });
        reader.note_newer_unless(path != "*", "disk");
        return Some(Probe::Disk(DiskProbe { path, used: usual, inodes: usual }));
    };
    let used = thresholds(&mut table, "warn", "fail", USUAL);
    let inodes = thresholds(&mut table, "inodes_warn", "inodes_fail", USUAL);
    let probe = DiskProbe { path: table.string("path")?, used, inodes };
    table.note_newer_unless(probe.path != "*", "disk");
    table.has_newer(&["mounted", "writable"]);
    Some(match (table.boolean("mounted"), table.boolean("writable")) {
        (false, false) => Probe::Disk(probe),
        (true, false) => Probe::Mount(probe),
        (must_be_mounted, must_be_writable) => {
            Probe::DiskWith(probe, DiskOptions { must_be_mounted, must_be_writable })
        }
    })
}

pub(super) fn cpu(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    let mut table = reader.table("cpu")?;
    Some(Probe::Cpu(average(&mut table, (90, 98))?, table.choice("of", &CpuTime::WORDS)?))
}

pub(super) fn swap(reader: &mut Reader<'_, '_>) -> Option<Average> {
    average(&mut reader.table("swap")?, (80, 95))
}

fn average(table: &mut Reader<'_, '_>, usual: (u32, u32)) -> Option<Average> {
    Some(Average {
        percent: thresholds(table, "warn", "fail", usual),
        over: table.duration("over")?,
    })
}

pub(super) fn memory(reader: &mut Reader<'_, '_>) -> Option<Thresholds> {
    Some(thresholds(&mut reader.table("memory")?, "warn", "fail", (90, 95)))
}

/// Two thresholds. The defaults apply only if neither is written.
fn thresholds(
    table: &mut Reader<'_, '_>,
    warn: &str,
    fail: &str,
    (usual_warn, usual_fail): (u32, u32),
) -> Thresholds {
    if !table.has(warn) && !table.has(fail) {
        return Thresholds { warn: Some(usual_warn), fail: Some(usual_fail) };
    }
    let found = Thresholds { warn: table.number(warn), fail: table.number(fail) };
    check_order(table, found, warn, fail);
    found
}

pub(super) fn check_order(table: &mut Reader<'_, '_>, found: Thresholds, warn: &str, fail: &str) {
    if found.fail.is_some() && found.warn > found.fail {
        table.complain(warn, &format!("\"{warn}\" must not be more than \"{fail}\""), None);
    }
}

pub(super) fn load(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    let mut table = reader.table("load")?;
    let per_cpu_hundredths = if table.has("warn") || table.has("fail") {
        let found = Thresholds { warn: table.hundredths("warn"), fail: table.hundredths("fail") };
        check_order(&mut table, found, "warn", "fail");
        found
    } else {
        Thresholds { warn: Some(200), fail: Some(400) }
    };
    let minutes = table.number("minutes")?;
    if ![1, 5, 15].contains(&minutes) {
        table.complain("minutes", "\"minutes\" must be 1, 5 or 15", None);
    }
    let probe = LoadProbe { per_cpu_hundredths, minutes };
    let is_total = table.has_newer(&["per_cpu"]) && !table.boolean("per_cpu");
    Some(if is_total { Probe::TotalLoad(probe) } else { Probe::Load(probe) })
}

pub(super) fn icmp(reader: &mut Reader<'_, '_>) -> Option<IcmpProbe> {
    const LOSS: (u32, u32) = (50, 100);
    let Some(mut table) = reader.table("icmp") else {
        let loss_percent = Thresholds { warn: Some(LOSS.0), fail: Some(LOSS.1) };
        let host = reader.string("icmp")?;
        return Some(IcmpProbe { host, count: 3, loss_percent, rtt_millis: Thresholds::default() });
    };
    let loss_percent = thresholds(&mut table, "loss_warn", "loss_fail", LOSS);
    let rtt_millis = Thresholds { warn: table.millis("rtt_warn"), fail: table.millis("rtt_fail") };
    check_order(&mut table, rtt_millis, "rtt_warn", "rtt_fail");
    Some(IcmpProbe {
        host: table.string("host")?,
        count: table.number("count")?,
        loss_percent,
        rtt_millis,
    })
}

pub(super) fn smart(reader: &mut Reader<'_, '_>) -> Option<SmartProbe> {
    let (device, device_type) = match reader.table("smart") {
        Some(table) => (table.string("device")?, table.string("type")?),
        None => (reader.string("smart")?, "auto".to_owned()),
    };
    let mut limits = |warn, fail, usual_warn| {
        let found = reader.table("smart").map_or_else(Thresholds::default, |mut table| {
            let found = Thresholds { warn: table.number(warn), fail: table.number(fail) };
            check_order(&mut table, found, warn, fail);
            found
        });
        Thresholds { warn: found.warn.or(usual_warn), ..found }
    };
    Some(SmartProbe {
        device,
        device_type,
        defects: limits("defects_warn", "defects_fail", Some(1)),
        wear_percent: limits("wear_warn", "wear_fail", Some(90)),
        temperature_celsius: limits("temperature_warn", "temperature_fail", None),
    })
}
