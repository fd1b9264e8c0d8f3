//! `[[check.override]]`: other values for a group of hosts.
//!
//! The values are merged into a copy of the check's table, which is then read like any check. So
//! all rules apply to the result. A host uses only one override, so no combination is unvalidated.

use super::reader::{Reader, long_form};
use crate::{Check, Probe, Selector, problem::quoted, schema::Table};
use toml::de::{DeTable, DeValue};

/// Keys that must be the same on all hosts, because the leader or other documents rely on them.
const FIXED: [&str; 6] = ["name", "where", "service_hours", "depends_on", "override", "from"];

/// Reads the overrides of a check. `read` reads the check that results from one of them.
pub(super) fn overrides<T>(
    check: &mut Reader<'_, '_>,
    probe: Option<&Probe>,
    read: impl Fn(&mut Reader<'_, '_>) -> Option<(Check, T)>,
) -> Vec<(Selector, Check, T)> {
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
        let (check, stored) = read(&mut reader.derived(&merged, schema))?;
        if probe.is_some_and(|probe| check.probe.threshold_count() < probe.threshold_count()) {
            let hint =
                "write the thresholds for both the warning and the failure, here or in the check";
            reader.complain(
                "set",
                "a single threshold turns off the default of the other one",
                Some(hint),
            );
        }
        Some((reader.selector("where"), check, stored))
    });
    all.into_iter().flatten().collect()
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
