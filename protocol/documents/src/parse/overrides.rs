//! `[[check.override]]`: other values for a group of hosts.
//!
//! The values are merged into a copy of the check's table, which is then read like any check. So
//! all rules apply to the result. A host uses only one override, so no combination is unvalidated.

use super::reader::Reader;
use crate::{
    Check, MeshProbe, Probe, Thresholds,
    check::Override,
    problem::quoted,
    schema::{Table, Value, table},
};
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

/// Keys that must be the same on all hosts, because the leader or other documents rely on them.
const FIXED: [&str; 6] = ["name", "where", "service_hours", "depends_on", "override", "from"];

table! {
    /// Other values for a group of hosts. All values that it doesn't name stay the same.
    OVERRIDE = "[[check.override]]";
    /// The hosts, among those of the check.
    where: Value::Selector, required = true, example = "{ role = \"db\" }";
    /// Keys of the check, except for `name`, `where`, `service_hours` and `depends_on`. Tables are merged, so
    /// `disk.fail = 95` keeps the path.
    set: Value::Map(&Value::Any("any value")), required = true, example = "{ every = \"10s\" }";
}

/// Reads the overrides of a check. `read` reads the check that results from one of them.
pub(super) fn overrides(
    check: &mut Reader<'_, '_>,
    probe: Option<&Probe>,
    read: fn(&mut Reader<'_, '_>) -> Option<Check>,
) -> Vec<Override> {
    if check.has("override") && check.has("from") {
        let message = "\"override\" cannot be combined with \"from\", because all hosts must run the same check";
        check.complain("override", message, Some("leave one of them out"));
    }
    if check.has("override") && (check.has("job") || check.has("aggregate")) {
        let message = "\"override\" has no effect, because no host runs this check";
        check.complain("override", message, Some("write a [[check]] for each group"));
    }
    // Each override would repeat the problems of its check.
    if check.has_problems() {
        return Vec::new();
    }
    let (original, schema) = check.raw();
    let is_alert = check.has("alert");
    let all = check.each("override", |_, reader| {
        let values = reader.value("set")?.as_table()?;
        for key in values.keys().map(|key| key.get_ref().as_ref()) {
            let hint = if is_alert && !["severity", "owner"].contains(&key) {
                "a check of alerts can only override \"severity\" and \"owner\""
            } else if FIXED.contains(&key) {
                "write a separate [[check]] for these hosts"
            } else {
                continue;
            };
            reader.complain("set", &format!("{} cannot be overridden", quoted(key)), Some(hint));
            return None;
        }
        let mut merged = original.clone();
        merged.remove("override");
        merge(&mut merged, values, Some(schema));
        let check = read(&mut reader.derived(&merged, schema))?;
        if probe.is_some_and(|probe| threshold_count(&check.probe) < threshold_count(probe)) {
            let hint =
                "write the thresholds for both the warning and the failure, here or in the check";
            reader.complain(
                "set",
                "a single threshold turns off the default of the other one",
                Some(hint),
            );
        }
        Some(Override { selector: reader.selector("where"), check })
    });
    all.into_iter().flatten().collect()
}

/// Counts the thresholds whose defaults apply only if neither of a pair is written.
fn threshold_count(probe: &Probe) -> usize {
    let count = |pair: &Thresholds| pair.warn.iter().chain(&pair.fail).count();
    match probe {
        Probe::Disk(disk) | Probe::Mount(disk) | Probe::DiskWith(disk, _) => {
            count(&disk.used) + count(&disk.inodes)
        }
        Probe::Each(probe, _) | Probe::Remote(probe, _) => threshold_count(probe),
        Probe::Cpu(average, _) | Probe::Swap(average) => count(&average.percent),
        Probe::Load(load) | Probe::TotalLoad(load) => count(&load.per_cpu_hundredths),
        Probe::Icmp(icmp) => usize::from(icmp.loss_percent.warn.is_some()),
        Probe::Memory(pair) | Probe::Mesh(MeshProbe::Disk(pair) | MeshProbe::Leader(pair)) => {
            count(pair)
        }
        Probe::Mesh(MeshProbe::Voters(pair)) => usize::from(pair.fail.is_some()),
        Probe::Mesh(MeshProbe::Clock(pair) | MeshProbe::Follower(pair)) => {
            pair.warn.iter().chain(&pair.fail).count()
        }
        Probe::Command(_)
        | Probe::Http(_)
        | Probe::HttpWith(..)
        | Probe::Tcp { .. }
        | Probe::Process(_)
        | Probe::Unit(_)
        | Probe::File(_)
        | Probe::Plugin(_)
        | Probe::Aggregate(_)
        | Probe::Alert(_)
        | Probe::Job(_)
        | Probe::CommandWith(..)
        | Probe::Request(..)
        | Probe::Socket(_)
        | Probe::Dns(_)
        | Probe::Container(_)
        | Probe::ProcessWith(..)
        | Probe::UnitWith { .. }
        | Probe::FileWith(..)
        | Probe::Log(_)
        | Probe::Link(_)
        | Probe::Smart(_) => 0,
    }
}

/// Merges tables key by key, and replaces all other values.
fn merge<'a>(target: &mut DeTable<'a>, values: &DeTable<'a>, schema: Option<&Table>) {
    for (key, value) in values {
        let name: &str = key.get_ref();
        let mut value = value.clone();
        if let (Some(old), DeValue::Table(new)) = (target.remove(name), value.get_mut()) {
            let schema = schema.and_then(|schema| schema.key(name)?.value.table());
            let mut merged = long_form(old, schema);
            merge(&mut merged, new, schema);
            *new = merged;
        }
        target.insert(key.clone(), value);
    }
}

/// A short form stands for the first key of its table: `disk = "/"` is `disk = { path = "/" }`.
fn long_form<'a>(value: Spanned<DeValue<'a>>, schema: Option<&Table>) -> DeTable<'a> {
    if let DeValue::Table(table) = value.get_ref() {
        return table.clone();
    }
    let first = schema.and_then(|schema| schema.keys.first());
    first.map(|key| (Spanned::new(value.span(), key.name.into()), value)).into_iter().collect()
}
