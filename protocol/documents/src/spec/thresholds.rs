//! Pairs of keys for a warning and a failure.

use crate::{Thresholds, host_probes::Average, parse::reader::Reader, schema::Value};
use std::time::Duration;

pub(crate) const PERCENT: Value = Value::Number { min: 1, max: 100 };

pub(crate) const POSITIVE: Value = Value::Number { min: 1, max: 1_000_000 };

/// Each run adds a sample, so the period limits their number.
pub(crate) const PERIOD: Value =
    Value::Duration { min: Duration::ZERO, max: Duration::from_secs(86_400) };

/// Reads both keys with `read`. The warning must come first.
pub(crate) fn ordered<'a, 'r>(
    table: &mut Reader<'a, 'r>,
    warn: &str,
    fail: &str,
    read: impl Fn(&Reader<'a, 'r>, &str) -> Option<u32>,
) -> Thresholds {
    let found = Thresholds { warn: read(table, warn), fail: read(table, fail) };
    if found.fail.is_some() && found.warn > found.fail {
        table.complain(warn, &format!("\"{warn}\" must not be more than \"{fail}\""), None);
    }
    found
}

/// Two numbers. The defaults apply only if neither is written.
pub(crate) fn thresholds(
    table: &mut Reader<'_, '_>,
    warn: &str,
    fail: &str,
    usual: (u32, u32),
) -> Thresholds {
    if table.has(warn) || table.has(fail) {
        ordered(table, warn, fail, Reader::number)
    } else {
        Thresholds { warn: Some(usual.0), fail: Some(usual.1) }
    }
}

pub(crate) fn average(table: &mut Reader<'_, '_>, usual: (u32, u32)) -> Option<Average> {
    Some(Average {
        percent: thresholds(table, "warn", "fail", usual),
        over: table.duration("over")?,
    })
}

pub(crate) fn count_of(pair: Thresholds) -> usize {
    pair.warn.iter().chain(&pair.fail).count()
}
