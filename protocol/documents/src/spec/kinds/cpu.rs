//! `cpu`: the use of the processors.

use crate::{
    host_probes::{Average, CpuTime},
    schema::{Table, Value, table, words},
    spec::{
        kind::{Kind, Secrets},
        thresholds::{PERCENT, PERIOD, average, count_of},
    },
};

table! {
    KEYS = "[[check]]";
    /// The use of the processors over a period.
    cpu: Value::Table(&CPU), example = "{ warn = 90, over = \"10m\" }";
}

table! {
    /// The use of all processors together, in percent.
    CPU = "cpu" => CpuSpec {
        average: Average = |table| average(table, (90, 98)),
    };
    /// The use that leads to a warning. Default: 90, if `fail` is missing too.
    warn: PERCENT, example = "90";
    /// The use that leads to a failure. Default: 98, if `warn` is missing too.
    fail: PERCENT, example = "98";
    /// The period of the average. `0s` means since the last run.
    over: PERIOD, default = "5m";
    /// The time that counts. `busy` is all but idle time, waiting for disks, and work with a low priority (`nice`).
    of -> CpuTime: Value::Choice(&words(&CpuTime::WORDS)), default = "busy";
}

impl Kind for CpuSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 6;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn threshold_count(&self) -> usize {
        count_of(self.average.percent)
    }
}
