//! `swap`: the used swap space.

use crate::{
    host_probes::Average,
    schema::{Table, Value, table},
    spec::{
        kind::{Kind, Secrets},
        thresholds::{PERCENT, PERIOD, average, count_of},
    },
};

table! {
    KEYS = "[[check]]";
    /// The used swap space.
    swap: Value::Table(&SWAP), example = "{ warn = 50, fail = 90 }";
}

table! {
    /// The used swap space, in percent.
    SWAP = "swap" => SwapSpec {
        average: Average = |table| average(table, (80, 95)),
    };
    /// The used space that leads to a warning. Default: 80, if `fail` is missing too.
    warn: PERCENT, example = "80";
    /// The used space that leads to a failure. Default: 95, if `warn` is missing too.
    fail: PERCENT, example = "95";
    /// The period of the average.
    over: PERIOD, default = "0s", example = "10m";
}

impl Kind for SwapSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 6;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = false;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn threshold_count(&self) -> usize {
        count_of(self.average.percent)
    }
}
