//! `memory`: the used memory.

use crate::{
    Thresholds,
    schema::{Table, Value, table},
    spec::{
        kind::{Kind, Secrets},
        thresholds::{PERCENT, count_of, thresholds},
    },
};

table! {
    KEYS = "[[check]]";
    /// The used memory. Memory that the kernel can free counts as free.
    memory: Value::Table(&MEMORY), example = "{ warn = 90, fail = 95 }";
}

table! {
    /// The used memory, in percent.
    MEMORY = "memory" => MemorySpec {
        percent: Thresholds = |table| Some(thresholds(table, "warn", "fail", (90, 95))),
    };
    /// The used memory that leads to a warning. Default: 90, if `fail` is missing too.
    warn: PERCENT, example = "90";
    /// The used memory that leads to a failure. Default: 95, if `warn` is missing too.
    fail: PERCENT, example = "95";
}

impl Kind for MemorySpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = false;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn threshold_count(&self) -> usize {
        count_of(self.percent)
    }
}
