//! `icmp`: echo requests, as `ping` sends them.

use crate::{
    Thresholds,
    parse::{forms::HOST_OR_IP, reader::Reader},
    schema::{DURATION, Table, Value, table},
    spec::{
        kind::{Kind, Secrets},
        thresholds::{PERCENT, ordered, thresholds},
    },
};

table! {
    KEYS = "[[check]]";
    /// A host that must answer echo requests (ping).
    icmp: Value::Either(&HOST_OR_IP, &Value::Table(&ICMP)), example = "192.0.2.1";
}

table! {
    /// Echo requests to a host. The check always fails if none is answered.
    ICMP = "icmp" => IcmpSpec {
        loss_percent: Thresholds = |table| Some(thresholds(table, "loss_warn", "loss_fail", (50, 100))),
        rtt_millis: Thresholds = |table| Some(ordered(table, "rtt_warn", "rtt_fail", Reader::millis)),
    };
    /// The host that has to answer.
    host -> String: HOST_OR_IP, required = true, example = "192.0.2.1";
    /// The number of requests in each run. They share the `timeout` of the check.
    count -> u32: Value::Number { min: 1, max: 20 }, default = "3";
    /// The share of lost requests that leads to a warning. Default: 50, if `loss_fail` is missing too.
    loss_warn: PERCENT, example = "50";
    /// The share of lost requests that leads to a failure.
    loss_fail: PERCENT, example = "100";
    /// The average round-trip time that leads to a warning.
    rtt_warn: DURATION, example = "100ms";
    /// The average round-trip time that leads to a failure.
    rtt_fail: DURATION, example = "500ms";
}

impl Kind for IcmpSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn threshold_count(&self) -> usize {
        usize::from(self.loss_percent.warn.is_some())
    }
}
