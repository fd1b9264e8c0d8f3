//! `load`: the load average.

use crate::{
    Thresholds,
    parse::reader::Reader,
    schema::{Table, Value, table},
    spec::{
        kind::{Kind, Secrets},
        thresholds::{count_of, ordered},
    },
};

table! {
    KEYS = "[[check]]";
    /// The load average per processor.
    load: Value::Table(&LOAD), example = "{ warn = 2.0, fail = 4.0, minutes = 5 }";
}

table! {
    /// The load average per processor.
    LOAD = "load" => LoadSpec {
        hundredths: Thresholds = |table| Some(hundredths(table)),
    };
    /// The load that leads to a warning. Default: 2.0, if `fail` is missing too.
    warn: Value::Decimal, example = "2.0";
    /// The load that leads to a failure. Default: 4.0, if `warn` is missing too.
    fail: Value::Decimal, example = "4.0";
    /// The period of the average: 1, 5 or 15 minutes.
    minutes -> u32: Value::Number { min: 1, max: 15 }, default = "5";
    /// With `false`, the load is not divided by the number of processors.
    per_cpu -> bool: Value::Boolean, since = 6, default = "true";
}

impl Kind for LoadSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn validate(table: &mut Reader<'_, '_>) {
        if table.number("minutes").is_some_and(|minutes| ![1, 5, 15].contains(&minutes)) {
            table.complain("minutes", "\"minutes\" must be 1, 5 or 15", None);
        }
    }

    fn threshold_count(&self) -> usize {
        count_of(self.hundredths)
    }
}

fn hundredths(table: &mut Reader<'_, '_>) -> Thresholds {
    if table.has("warn") || table.has("fail") {
        ordered(table, "warn", "fail", Reader::hundredths)
    } else {
        Thresholds { warn: Some(200), fail: Some(400) }
    }
}
